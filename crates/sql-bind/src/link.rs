//! Puts a statement together: inlines `WITH` queries, and drops the subqueries that nothing refers to.

use std::mem;

use sql_ir::{CteId, Expr, Output, Relation, Statement, SubqueryId};
use sql_types::Result;

use crate::binder::Binder;
use crate::expr::BoundSubquery;
use crate::query::{Cte, Target, one_row};

impl Binder<'_> {
    pub(crate) fn finish(mut self, mut root: Relation, targets: Option<Vec<Target>>) -> Result<Statement> {
        let rules = self.rules()?;
        let output = |Target { name, value, .. }| Output {
            name: name.to_string(),
            origin: self.variables.origin(&value),
            value,
        };
        let mut outputs: Option<Vec<_>> = targets.map(|targets| targets.into_iter().map(output).collect());
        let (bound_subqueries, bound_ctes) = (self.subqueries.into_vec(), self.ctes.into_vec());
        let mut linker = Linker {
            subquery_ids: vec![None; bound_subqueries.len()],
            cte_ids: vec![None; bound_ctes.len()],
            bound_subqueries,
            bound_ctes,
            subqueries: Vec::new(),
            ctes: Vec::new(),
        };
        linker.statement(&mut root, outputs.as_deref_mut().unwrap_or_default());
        Ok(Statement {
            root,
            outputs,
            subqueries: linker.subqueries,
            ctes: linker.ctes,
            parameters: self.parameters.finish()?,
            vars: self.variables.labels(),
            rules,
            requirements: self.footprint.requirements(),
            is_transient: self.footprint.is_transient(),
        })
    }
}

struct Linker {
    bound_subqueries: Vec<BoundSubquery>,
    bound_ctes: Vec<Cte>,
    /// The new ids of the queries that have been reached.
    subquery_ids: Vec<Option<SubqueryId>>,
    cte_ids: Vec<Option<CteId>>,
    subqueries: Vec<Relation>,
    ctes: Vec<(Relation, Vec<Expr>)>,
}

impl Linker {
    fn statement(&mut self, root: &mut Relation, outputs: &mut [Output]) {
        if self.bound_subqueries.is_empty() && self.bound_ctes.is_empty() {
            return;
        }
        for position in 0..self.bound_ctes.len() {
            if matches!(self.bound_ctes[position].relation, Relation::Write(_)) {
                self.keep_cte(position);
            }
        }
        self.relation(root);
        outputs.iter_mut().for_each(|output| self.expr(&mut output.value));
    }

    fn relation(&mut self, relation: &mut Relation) {
        match relation {
            Relation::Cte { id, columns } if self.bound_ctes[id.0].is_inlined() => {
                let (input, values) = self.take_cte(id.0);
                let columns = columns.iter().copied().zip(values).collect();
                *relation = Relation::Project { input: Box::new(input), columns };
            }
            Relation::Cte { id, .. } => *id = self.keep_cte(id.0),
            _ => {
                let (inputs, exprs) = relation.parts_mut();
                inputs.into_iter().for_each(|input| self.relation(input));
                exprs.into_iter().for_each(|value| self.expr(value));
            }
        }
    }

    fn expr(&mut self, value: &mut Expr) {
        if let Expr::Subquery(id, _) = value {
            *id = self.keep_subquery(id.0);
        }
        value.children_mut().into_iter().for_each(|child| self.expr(child));
    }

    fn take_cte(&mut self, position: usize) -> (Relation, Vec<Expr>) {
        let cte = &mut self.bound_ctes[position];
        let mut relation = mem::replace(&mut cte.relation, one_row());
        let mut values: Vec<_> =
            cte.targets.take().into_iter().flatten().map(|target| target.value).collect();
        self.relation(&mut relation);
        values.iter_mut().for_each(|value| self.expr(value));
        (relation, values)
    }

    fn keep_cte(&mut self, position: usize) -> CteId {
        if let Some(id) = self.cte_ids[position] {
            return id;
        }
        let cte = self.take_cte(position);
        self.ctes.push(cte);
        *self.cte_ids[position].insert(CteId(self.ctes.len() - 1))
    }

    fn keep_subquery(&mut self, position: usize) -> SubqueryId {
        if let Some(id) = self.subquery_ids[position] {
            return id;
        }
        let mut relation = mem::replace(&mut self.bound_subqueries[position].relation, one_row());
        self.relation(&mut relation);
        self.subqueries.push(relation);
        *self.subquery_ids[position].insert(SubqueryId(self.subqueries.len() - 1))
    }
}

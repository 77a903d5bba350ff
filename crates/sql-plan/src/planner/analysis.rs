//! What expressions and relations depend on, including through their subqueries.

use sql_functions::Volatility;
use sql_types::{Result, bail};

use super::walk::{Vars, own_vars};
use sql_ir::{Comparison, Expr, Locking, Relation, Statement, Subquery, SubqueryId};

/// How deep operators may nest, counting through subqueries and `WITH` queries. They are planned and run by recursion.
pub(super) const MAX_DEPTH: usize = 300;

/// What is known of a relation as a whole.
#[derive(Clone, Default)]
pub(super) struct Summary {
    /// The variables of queries around it that it uses.
    pub free: Vars,
    /// The variables that it defines.
    pub defined: Vars,
    /// Whether running it again may give other rows, or have an effect.
    pub volatile: bool,
    depth: usize,
}

pub(super) struct Analysis {
    subqueries: Vec<Option<Summary>>,
    ctes: Vec<Option<Summary>>,
    /// What is made of the rows of each subquery. If it appears several times, those differ only in their columns.
    usages: Vec<Option<Subquery>>,
}

static NOTHING: Summary = Summary { free: Vars::new(), defined: Vars::new(), volatile: false, depth: 0 };

impl Analysis {
    pub fn new(statement: &Statement) -> Result<Self> {
        let mut analysis = Self {
            subqueries: vec![None; statement.subqueries.len()],
            ctes: vec![None; statement.ctes.len()],
            usages: vec![None; statement.subqueries.len()],
        };
        (0..statement.ctes.len()).for_each(|id| analysis.visit_cte(id, statement));
        analysis.visit(&statement.root, statement);
        let outputs = statement.outputs.iter().flatten().map(|output| &output.value);
        outputs.for_each(|output| analysis.visit_expr(output, statement));
        let root = analysis.summary(&statement.root);
        let nested = analysis.subqueries.iter().chain(&analysis.ctes).flatten();
        check_depth(nested.map(|summary| summary.depth).fold(root.depth, usize::max))?;
        Ok(analysis)
    }

    fn visit(&mut self, relation: &Relation, statement: &Statement) {
        if let Relation::Cte { id, .. } = relation {
            self.visit_cte(id.0, statement);
        }
        let (inputs, exprs) = relation.parts();
        inputs.into_iter().for_each(|input| self.visit(input, statement));
        exprs.into_iter().for_each(|expr| self.visit_expr(expr, statement));
    }

    fn visit_cte(&mut self, id: usize, statement: &Statement) {
        if self.ctes[id].is_none() {
            let (relation, values) = &statement.ctes[id];
            self.visit(relation, statement);
            values.iter().for_each(|value| self.visit_expr(value, statement));
            let mut summary = self.summary(relation);
            values.iter().for_each(|value| self.add_expr(value, &mut summary));
            self.ctes[id] = Some(summary.closed());
        }
    }

    fn visit_expr(&mut self, expr: &Expr, statement: &Statement) {
        if let Expr::Subquery(SubqueryId(id), usage) = expr
            && self.subqueries[*id].is_none()
        {
            self.visit(&statement.subqueries[*id], statement);
            self.subqueries[*id] = Some(self.summary(&statement.subqueries[*id]));
            self.usages[*id] = Some((**usage).clone());
        }
        expr.children().into_iter().for_each(|child| self.visit_expr(child, statement));
    }

    /// Takes note of a new subquery.
    pub fn add_subquery(&mut self, relation: &Relation, usage: &Subquery) {
        self.subqueries.push(Some(self.summary(relation)));
        self.usages.push(Some(usage.clone()));
    }

    pub fn subquery(&self, id: SubqueryId) -> &Summary {
        self.subqueries[id.0].as_ref().unwrap_or(&NOTHING)
    }

    pub fn cte(&self, id: usize) -> &Summary {
        self.ctes[id].as_ref().unwrap_or(&NOTHING)
    }

    pub fn usage(&self, id: SubqueryId) -> Option<&Subquery> {
        self.usages[id.0].as_ref()
    }

    /// Returns whether the subquery is that of an `IN` whose rows never change.
    pub fn has_members(&self, id: SubqueryId) -> bool {
        let Some(Subquery::Any(test)) = self.usage(id) else { return false };
        let Summary { free, defined, .. } = self.subquery(id);
        let compares_member = |term: &Expr| {
            matches!(term, Expr::Compare(Comparison::Equal, sides)
                if self.uses(&sides[0]).is_disjoint(defined) && self.uses(&sides[1]).is_subset(defined))
        };
        free.is_empty() && test.terms().iter().all(compares_member)
    }

    pub fn summary(&self, relation: &Relation) -> Summary {
        let mut summary = Summary::default();
        self.add_relation(relation, &mut summary);
        summary.closed()
    }

    /// Returns the variables that must be set before an expression is evaluated.
    pub fn uses(&self, expr: &Expr) -> Vars {
        self.of_expr(expr).free
    }

    pub fn is_volatile(&self, expr: &Expr) -> bool {
        self.of_expr(expr).volatile
    }

    /// Returns whether an expression has one value for all the rows that set these variables.
    pub fn is_independent(&self, expr: &Expr, vars: &Vars) -> bool {
        let summary = self.of_expr(expr);
        !summary.volatile && summary.free.is_disjoint(vars)
    }

    /// Returns whether an expression depends on these variables at most.
    pub fn is_within(&self, expr: &Expr, vars: &Vars) -> bool {
        let summary = self.of_expr(expr);
        !summary.volatile && summary.free.is_subset(vars)
    }

    fn of_expr(&self, expr: &Expr) -> Summary {
        let mut summary = Summary::default();
        self.add_expr(expr, &mut summary);
        summary.closed()
    }

    fn add_relation(&self, relation: &Relation, summary: &mut Summary) {
        let beside = std::mem::take(&mut summary.depth);
        summary.defined.extend(own_vars(relation));
        match relation {
            Relation::Cte { id, .. } => summary.add_nested(self.cte(id.0)),
            Relation::Write(_) | Relation::Table { locking: Some(Locking { is_explicit: true, .. }), .. } => {
                summary.volatile = true
            }
            _ => {}
        }
        let (inputs, exprs) = relation.parts();
        inputs.into_iter().for_each(|input| self.add_relation(input, summary));
        exprs.into_iter().for_each(|expr| self.add_expr(expr, summary));
        summary.depth = beside.max(summary.depth + 1);
    }

    fn add_expr(&self, expr: &Expr, summary: &mut Summary) {
        expr.children().into_iter().for_each(|child| self.add_expr(child, summary));
        match expr {
            Expr::Var(var, _) => summary.free.extend([*var]),
            Expr::Let(var, _) | Expr::Quantified { element: var, .. } => summary.defined.extend([*var]),
            Expr::Call(call) => summary.volatile |= call.function.volatility == Volatility::Volatile,
            Expr::Subquery(id, _) => {
                let nested = self.subquery(*id);
                summary.free.retain(|var| !nested.defined.contains(var));
                summary.add_nested(nested);
            }
            _ => {}
        }
    }
}

impl Summary {
    fn add_nested(&mut self, nested: &Self) {
        self.free.extend(&nested.free);
        // What uses no outer variable runs only once.
        self.volatile |= nested.volatile && !nested.free.is_empty();
        self.depth = self.depth.max(nested.depth + 2);
    }

    fn closed(mut self) -> Self {
        self.free.retain(|var| !self.defined.contains(var));
        self
    }
}

pub(super) fn check_depth(depth: usize) -> Result<()> {
    if depth > MAX_DEPTH {
        bail!(STATEMENT_TOO_COMPLEX, "statement is too complex: its plan has more than {MAX_DEPTH} levels");
    }
    Ok(())
}

//! `GROUP BY`, and the rule that whatever follows it uses only what has one value in each group.

use std::collections::BTreeSet;
use std::mem;

use pg_query::NodeEnum;
use pg_query::protobuf::{CoercionForm, GroupingSetKind, Node};
use sql_ir::{Expr, Relation, Var};
use sql_types::{Error, Result, Type};

use super::Target;
use super::select::SelectList;
use crate::binder::{Binder, Role};
use crate::expr::{Clause, SetCall, join_sets};
use crate::scope::Item;
use crate::walk;

impl Binder<'_> {
    /// Returns the positions of the keys in the list.
    pub(super) fn group_by(&mut self, nodes: &[Node], list: &mut SelectList) -> Result<BTreeSet<usize>> {
        let mut keys = BTreeSet::new();
        for node in nodes {
            match &node.node {
                Some(NodeEnum::RowExpr(row)) if row.row_format() == CoercionForm::CoerceImplicitCast => {
                    keys.extend(self.group_by(&row.args, list)?);
                }
                Some(NodeEnum::GroupingSet(set)) if set.kind() == GroupingSetKind::GroupingSetEmpty => {}
                Some(NodeEnum::GroupingSet(set)) => {
                    return Err(
                        Error::unsupported("GROUP BY with ROLLUP, CUBE or GROUPING SETS").at(set.location)
                    );
                }
                _ => {
                    let position = self.key_position(node, list, Clause::GroupBy)?;
                    if keys.insert(position) {
                        self.check_key(&list.targets[position])?;
                    }
                }
            }
        }
        Ok(keys)
    }

    /// A key that is a column of the result was bound under the rules of that list.
    fn check_key(&self, key: &Target) -> Result<()> {
        let mut roles = Vec::new();
        walk::vars(&key.value, &mut |var| {
            roles.extend(
                Some(self.variables.info(var))
                    .filter(|it| it.level == self.scopes.current_number())
                    .map(|it| it.role),
            );
        });
        if roles.contains(&Role::Aggregate) {
            fail!(key.location, GROUPING_ERROR, "aggregate functions are not allowed in GROUP BY");
        }
        if roles.contains(&Role::Window) {
            fail!(key.location, WINDOWING_ERROR, "window functions are not allowed in GROUP BY");
        }
        Ok(())
    }

    /// Groups the rows, and rewrites what is evaluated afterwards to use the keys. Its references begin at `mark`.
    pub(super) fn group(
        &mut self,
        input: Relation,
        positions: &BTreeSet<usize>,
        targets: &mut [Target],
        having: Option<&mut Expr>,
        mark: usize,
    ) -> Result<Relation> {
        let mut keys = Vec::new();
        for &position in positions {
            let Target { name, value, .. } = &targets[position];
            let name = if let Expr::Var(var, _) = value { &self.variables.info(*var).name } else { name };
            keys.push((self.var_for(name.clone(), Role::Temporary, value)?, value.clone()));
        }
        let input = join_sets(input, self.take_sets_of(&keys));
        let level = self.scopes.current_mut();
        let (mut windows, mut sets) = (mem::take(&mut level.windows), mem::take(&mut level.sets));
        let mut grouping = Grouping::new(self, &keys, mark);
        let later = targets.iter_mut().map(|target| &mut target.value).chain(having);
        for value in later.chain(windows.keys.iter_mut().map(|(_, key)| key)) {
            grouping.rewrite(value)?;
        }
        for argument in sets.iter_mut().flat_map(|set| set.call.children_mut()) {
            grouping.rewrite(argument)?;
        }
        let dependents = Vec::from_iter(grouping.dependents);
        self.note_primary_keys(&keys, &dependents);
        let level = self.scopes.current_mut();
        (level.windows, level.sets) = (windows, sets);
        let aggregates = mem::take(&mut level.aggregates);
        Ok(Relation::Group { input: Box::new(input), keys, dependents, aggregates })
    }

    /// Records for a new view which primary keys make columns other than the keys constant.
    fn note_primary_keys(&mut self, keys: &[(Var, Expr)], dependents: &[Var]) {
        let is_key = |var: &Var| keys.iter().any(|(_, key)| matches!(key, Expr::Var(it, _) if it == var));
        for var in dependents.iter().filter(|var| !is_key(var)) {
            let table =
                self.variables.info(*var).origin.and_then(|(table, _)| self.catalog().table(table).ok());
            if let Some((table, view)) = table.zip(self.views.dependencies())
                && !view.keys.contains(&table.primary.id)
            {
                view.keys.push(table.primary.id);
            }
        }
    }

    /// Removes the set-returning calls that the keys need. They run before the grouping, like items of `FROM`.
    fn take_sets_of(&mut self, keys: &[(Var, Expr)]) -> Vec<SetCall> {
        let mut needed = BTreeSet::new();
        keys.iter().for_each(|(_, key)| walk::vars(key, &mut |var| needed.extend([var])));
        for set in self.scopes.current().sets.iter().rev() {
            if needed.contains(&set.result) {
                walk::vars(&set.call, &mut |var| needed.extend([var]));
            }
        }
        let is_needed = |set: &mut SetCall| needed.contains(&set.result);
        let sets: Vec<_> = self.scopes.current_mut().sets.extract_if(.., is_needed).collect();
        sets.iter().for_each(|set| self.variables.info_mut(set.result).role = Role::Column);
        sets
    }
}

struct Grouping<'a> {
    binder: &'a Binder<'a>,
    keys: &'a [(Var, Expr)],
    mark: usize,
    /// The columns that are keys, or belong to a table whose primary key is among the keys.
    constant: BTreeSet<Var>,
    /// Those of them that are used as they are.
    dependents: BTreeSet<Var>,
}

impl<'a> Grouping<'a> {
    fn new(binder: &'a Binder<'a>, keys: &'a [(Var, Expr)], mark: usize) -> Self {
        let columns =
            keys.iter().filter_map(|(_, key)| if let Expr::Var(var, _) = key { Some(*var) } else { None });
        let mut constant: BTreeSet<_> = columns.collect();
        for item in &binder.scopes.current().items {
            if !item.key.is_empty() && item.key.iter().all(|var| constant.contains(var)) {
                item.columns
                    .iter()
                    .for_each(|column| walk::vars(&column.value, &mut |var| constant.extend([var])));
            }
        }
        Self { binder, keys, mark, constant, dependents: BTreeSet::new() }
    }

    fn rewrite(&mut self, value: &mut Expr) -> Result<()> {
        if let Expr::Const(..) | Expr::Parameter(..) = value {
            return Ok(());
        }
        if let Some((var, _)) = self.keys.iter().find(|(_, key)| self.binder.same(key, value)) {
            *value = Expr::Var(*var, value.ty());
            return Ok(());
        }
        match value {
            // A comparison leaves out the cast of a `varchar` to `text`, which a key may have.
            Expr::Compare(_, sides) | Expr::NotDistinct(sides) => {
                for side in sides.iter_mut().filter(|side| side.ty().base() == Type::VARCHAR) {
                    let is_its_text = |key: &Expr| matches!(key, Expr::Cast(inner, Type::TEXT, _) if self.binder.same(inner, side));
                    if let Some((var, _)) = self.keys.iter().find(|(_, key)| is_its_text(key)) {
                        *side = Expr::Var(*var, Type::TEXT);
                    }
                }
            }
            Expr::Var(var, _) => {
                let info = self.binder.variables.info(*var);
                if info.level == self.binder.scopes.current_number()
                    && info.role == Role::Column
                    && !self.keep(*var)
                {
                    fail!(
                        self.binder
                            .variables
                            .uses_since(self.mark)
                            .find(|it| it.var == *var)
                            .map_or(-1, |it| it.location),
                        GROUPING_ERROR,
                        "column \"{}\" must appear in the GROUP BY clause or be used in an aggregate function",
                        self.name(*var)
                    );
                }
            }
            Expr::Subquery(id, _) => {
                for outer in &self.binder.subqueries.get(*id).correlation {
                    if !self.keep(outer.var) {
                        let name = self.name(outer.var);
                        fail!(
                            outer.location,
                            GROUPING_ERROR,
                            "subquery uses ungrouped column \"{name}\" from outer query"
                        );
                    }
                }
            }
            _ => {}
        }
        value.children_mut().into_iter().try_for_each(|child| self.rewrite(child))
    }

    /// Keeps a column beyond the grouping, if it has one value in each group.
    fn keep(&mut self, var: Var) -> bool {
        let is_constant = self.constant.contains(&var);
        self.dependents.extend(is_constant.then_some(var));
        is_constant
    }

    fn name(&self, var: Var) -> String {
        let in_item = |item: &Item| {
            let column =
                item.columns.iter().find(|column| matches!(column.value, Expr::Var(it, _) if it == var))?;
            Some(format!("{}.{}", item.name.as_deref().unwrap_or("unnamed_subquery"), column.name))
        };
        self.binder
            .scopes
            .current()
            .items
            .iter()
            .find_map(in_item)
            .unwrap_or_else(|| self.binder.variables.info(var).name.to_string())
    }
}

//! Removes the variables that merely rename another, so that views and subqueries hide no column from an index.

use std::collections::BTreeMap;

use sql_types::Type;

use super::walk::{defined, substitute};
use sql_ir::{Expr, Relation, Statement, Var, WriteKind};

pub(super) fn remove_aliases(statement: &mut Statement) {
    let mut aliases = Aliases::default();
    let Statement { root, outputs, subqueries, ctes, .. } = statement;
    let mut exprs: Vec<_> = outputs.iter_mut().flatten().map(|output| &mut output.value).collect();
    let mut relations = vec![root];
    relations.extend(subqueries);
    for (relation, values) in ctes {
        relations.push(relation);
        exprs.extend(values);
    }
    relations.iter_mut().for_each(|relation| aliases.collect(relation));
    if !aliases.0.is_empty() {
        relations.into_iter().for_each(|relation| aliases.rename(relation));
        exprs.into_iter().for_each(|expr| aliases.rename_in(expr));
    }
}

#[derive(Default)]
struct Aliases(BTreeMap<Var, Var>);

impl Aliases {
    fn resolve(&self, var: Var) -> Var {
        self.0.get(&var).copied().unwrap_or(var)
    }

    fn collect(&mut self, relation: &mut Relation) {
        relation.parts_mut().0.into_iter().for_each(|input| self.collect(input));
        let Relation::Project { input, columns } = relation else { return };
        // A copy of an outer variable must stay, because an outer join may clear it and not the original.
        let below = defined(input);
        columns.retain(|(alias, value)| match value {
            Expr::Var(var, _) if below.contains(&self.resolve(*var)) => {
                self.0.insert(*alias, self.resolve(*var));
                false
            }
            _ => true,
        });
        if columns.is_empty() {
            *relation = std::mem::replace(input, Relation::Values { rows: Vec::new(), columns: Vec::new() });
        }
    }

    fn rename(&self, relation: &mut Relation) {
        let vars = match relation {
            Relation::Group { dependents, .. } => dependents.as_mut_slice(),
            Relation::Write(write) => match &mut write.kind {
                WriteKind::Update { old, .. } | WriteKind::Delete { old } => old.as_mut_slice(),
                WriteKind::Insert { .. } => &mut [],
            },
            _ => &mut [],
        };
        vars.iter_mut().for_each(|var| *var = self.resolve(*var));
        let (inputs, exprs) = relation.parts_mut();
        inputs.into_iter().for_each(|input| self.rename(input));
        exprs.into_iter().for_each(|expr| self.rename_in(expr));
    }

    fn rename_in(&self, expr: &mut Expr) {
        substitute(expr, &|var| self.0.get(&var).map(|original| Expr::Var(*original, Type::UNKNOWN)));
    }
}

//! `JOIN`.

use std::collections::BTreeSet;
use std::sync::Arc;

use pg_query::protobuf::{JoinExpr, JoinType};
use sql_ir::{Expr, JoinKind, Relation};
use sql_types::{Result, bail};

use super::from::alias_name;
use super::join;
use crate::binder::Binder;
use crate::expr::{Clause, Operand, all};
use crate::scope::{Access, Column, Item};
use crate::tree::{required, strings};

impl Binder<'_> {
    pub(super) fn join_item(&mut self, node: &JoinExpr, is_nullable: bool) -> Result<(Relation, Item)> {
        let pads_left = matches!(node.jointype(), JoinType::JoinRight | JoinType::JoinFull);
        let pads_right = matches!(node.jointype(), JoinType::JoinLeft | JoinType::JoinFull);
        let first = self.scopes.current().items.len();
        let left = self.bind_item(required(node.larg.as_deref())?, is_nullable || pads_left)?;
        let second = self.scopes.current().items.len();
        self.set_access(first, if pads_left { Access::Premature } else { Access::Allowed });
        let right = self.bind_item(required(node.rarg.as_deref())?, is_nullable || pads_right)?;
        self.set_access(first, Access::Allowed);
        self.scopes.current().check_names(first, second)?;
        let (condition, item) = self.join_columns(node, first, second)?;
        let relation = match (pads_left, pads_right) {
            (false, false) => join(JoinKind::Inner, left, right, condition),
            (false, true) => join(JoinKind::Left, left, right, condition),
            (true, false) => join(JoinKind::Left, right, left, condition),
            (true, true) => join(JoinKind::Full, left, right, condition),
        };
        Ok((relation, item))
    }

    fn set_access(&mut self, first: usize, access: Access) {
        self.scopes.current_mut().items.iter_mut().skip(first).for_each(|item| item.access = access);
    }

    /// Returns the condition and the columns of a join, whose sides begin at the items `first` and `second`.
    fn join_columns(&mut self, node: &JoinExpr, first: usize, second: usize) -> Result<(Option<Expr>, Item)> {
        let mut left = required(self.scopes.current().items.get(second - 1))?.columns.clone();
        let mut right = required(self.scopes.current().items.last())?.columns.clone();
        self.expand(left.len() + right.len())?;
        let (mut columns, tests) = self.merge_columns(node, &mut left, &mut right)?;
        self.scopes.current_mut().begin_clause(Clause::JoinCondition, first);
        let condition = match node.quals.as_deref() {
            Some(condition) => Some(self.condition(condition, "JOIN/ON")?),
            None => (!tests.is_empty()).then(|| all(tests)),
        };
        if let Some(name) = alias_name(node.join_using_alias.as_ref()) {
            let position = self.scopes.current().items.len();
            self.scopes.current_mut().items.push(Item::new(Some(name), columns.clone()));
            self.scopes.current().check_names(first, position)?;
        }
        self.scopes.current().locks.forbid_name(alias_name(node.alias.as_ref()), "a join")?;
        for side in self.scopes.current_mut().items.iter_mut().skip(first) {
            side.is_qualified_only = true;
            side.name.take_if(|_| node.alias.is_some());
        }
        columns.extend(left.into_iter().chain(right));
        Ok((condition, Item::new(None, columns).with_alias(node.alias.as_ref())?))
    }

    /// Takes the columns of `USING` or `NATURAL` out of both sides. Returns them merged, with their comparisons.
    fn merge_columns(
        &mut self,
        node: &JoinExpr,
        left: &mut Vec<Column>,
        right: &mut Vec<Column>,
    ) -> Result<(Vec<Column>, Vec<Expr>)> {
        let names: Vec<Arc<str>> = if node.is_natural {
            let on_right: BTreeSet<_> = right.iter().map(|column| &column.name).collect();
            left.iter().map(|column| column.name.clone()).filter(|name| on_right.contains(name)).collect()
        } else {
            strings(&node.using_clause).into_iter().map(Arc::from).collect()
        };
        let (mut merged, mut tests) = (Vec::<Column>::new(), Vec::new());
        for name in names {
            if merged.iter().any(|column| column.name == name) {
                bail!(DUPLICATE_COLUMN, "column name \"{name}\" appears more than once in USING clause");
            }
            let (left, right) = (take_column(left, &name, "left")?, take_column(right, &name, "right")?);
            self.note_use(&left.value, -1);
            self.note_use(&right.value, -1);
            tests.push(self.binary("=", left.clone(), right.clone(), -1)?);
            let (mut values, ty) = self.unify("JOIN/USING", vec![left.clone(), right.clone()])?;
            // Of an inner join, either side would do, so one that needs no cast is taken.
            let value = match node.jointype() {
                JoinType::JoinFull => Expr::Coalesce(values, ty),
                JoinType::JoinRight => values.swap_remove(1),
                JoinType::JoinInner if left.ty() != ty && right.ty() == ty => values.swap_remove(1),
                _ => values.swap_remove(0),
            };
            let value = self.cast(Operand::implied(value), ty)?;

            merged.push(Column { name, value });
        }
        Ok((merged, tests))
    }
}

fn take_column(columns: &mut Vec<Column>, name: &str, side: &str) -> Result<Operand> {
    let mut matches = columns.extract_if(.., |column| &*column.name == name);
    match (matches.next(), matches.next()) {
        (Some(column), None) => Ok(Operand::implied(column.value)),
        (Some(_), Some(_)) => {
            bail!(AMBIGUOUS_COLUMN, "common column name \"{name}\" appears more than once in {side} table")
        }
        (None, _) => bail!(
            UNDEFINED_COLUMN,
            "column \"{name}\" specified in USING clause does not exist in {side} table"
        ),
    }
}

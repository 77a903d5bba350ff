//! The `FROM` clause.

use pg_query::NodeEnum;
use pg_query::protobuf::{Alias, Node, RangeSubselect};
use sql_ir::{Expr, JoinKind, Locking, Relation};
use sql_types::{Result, Type};

use super::{Usage, compute, join};
use crate::binder::{Binder, Role};
use crate::expr::{Clause, boolean};
use crate::scope::Item;
use crate::tree::{self, required};

pub(super) fn alias_name(alias: Option<&Alias>) -> Option<&str> {
    alias.map(|alias| alias.aliasname.as_str())
}

impl Binder<'_> {
    /// Joins the items to `relation`, which is the table of an `UPDATE` or a `DELETE`, and makes them visible.
    pub(crate) fn bind_from(
        &mut self,
        nodes: &[Node],
        mut relation: Option<Relation>,
    ) -> Result<Option<Relation>> {
        for node in nodes {
            let first = self.scopes.current().items.len();
            let next = self.nested(nodes.len(), |binder| binder.bind_item(node, false))?;
            self.scopes.current().check_names(0, first)?;
            relation = Some(match relation {
                Some(left) => join(JoinKind::Inner, left, next, None),
                None => next,
            });
        }
        self.scopes.current_mut().hidden = 0;
        Ok(relation)
    }

    /// Binds an item, and appends it to the level. It is nullable if an outer join may pad its columns.
    pub(super) fn bind_item(&mut self, node: &Node, is_nullable: bool) -> Result<Relation> {
        let (relation, item) = match required(node.node.as_ref())? {
            NodeEnum::RangeVar(name) => {
                self.named_item(name, is_nullable).map_err(|error| error.at(name.location))
            }
            NodeEnum::RangeSubselect(subquery) => self.subquery_item(subquery, is_nullable),
            NodeEnum::RangeFunction(functions) => self.function_item(functions),
            NodeEnum::JoinExpr(join) => self.nested(1, |binder| binder.join_item(join, is_nullable)),
            _ => Err(tree::unsupported(node)),
        }?;
        self.add_item(relation, item, is_nullable)
    }

    pub(crate) fn add_item(
        &mut self,
        mut relation: Relation,
        mut item: Item,
        is_nullable: bool,
    ) -> Result<Relation> {
        self.variables.count_from_item();
        for column in &item.columns {
            if let Expr::Var(var, _) = column.value {
                let qualifier = &mut self.variables.info_mut(var).qualifier;
                *qualifier = qualifier.take().or_else(|| item.name.clone());
            }
        }
        if !is_nullable {
            item.presence = None;
        } else if item.presence.is_none() && item.name.is_some() && !item.is_scalar {
            let var = self.new_var("present", Role::Column)?;
            relation = compute(relation, vec![(var, boolean(true))]);
            item.presence = Some(Expr::Var(var, Type::BOOL));
        }
        self.scopes.current_mut().items.push(item);
        Ok(relation)
    }

    fn subquery_item(&mut self, subquery: &RangeSubselect, is_nullable: bool) -> Result<(Relation, Item)> {
        let alias = subquery.alias.as_ref();
        let locking = self.locking(alias_name(alias), is_nullable)?;
        let level = self.scopes.current_mut();
        level.begin_clause(Clause::FromSubquery, if subquery.lateral { 0 } else { level.items.len() });
        let query =
            self.subselect(required(subquery.subquery.as_deref())?, Usage { locking, keeps_unknown: false })?;
        let (relation, columns) = self.materialize(query, self.scopes.current_number())?;
        Ok((relation, Item::new(None, columns).with_alias(alias)?))
    }

    pub(super) fn locking(&self, name: Option<&str>, is_nullable: bool) -> Result<Option<Locking>> {
        let locking = self.scopes.current().locks.cover(name);
        if locking.is_some() && is_nullable {
            let spelling = self.scopes.current().locks.spelling();
            fail!(
                -1,
                FEATURE_NOT_SUPPORTED,
                "{spelling} cannot be applied to the nullable side of an outer join"
            );
        }
        Ok(locking)
    }
}

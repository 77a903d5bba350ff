//! The SQL that descriptors store as text: defaults and checks.

use std::collections::BTreeSet;

use pg_query::protobuf::Node;
use sql_catalog::{Action, Column, ColumnDefault, SUPERUSER, Table, Target};
use sql_functions::cast::Coercion;
use sql_ir::{Expr, RowRules, Var};
use sql_types::{Error, Oid, Result, Type, Value, error};

use crate::binder::{Binder, Change};
use crate::expr::{Clause, Operand};
use crate::parse::parse;
use crate::scope::Item;
use crate::tree::required;

/// About how many bytes of SQL make one node of a tree.
pub(crate) const BYTES_PER_NODE: usize = 4;

impl Binder<'_> {
    fn parse_expression(
        &mut self,
        text: &str,
        bind: impl FnOnce(&mut Self, &Node) -> Result<Expr>,
    ) -> Result<Expr> {
        self.expand(text.len() / BYTES_PER_NODE)?;
        let parsed = parse(&format!("SELECT {text}"))?;
        let select = contents!(required(parsed.first())?.node, SelectStmt)?;
        let target = contents!(required(select.target_list.first())?, ResTarget)?;
        bind(self, required(target.val.as_deref())?)
    }

    /// Makes the columns of a table visible, as its checks see them.
    pub(crate) fn show_row(&mut self, table: &Table) -> Result<Vec<Var>> {
        let (vars, columns) = self.new_columns(table.columns.iter().map(|it| (it.name.as_str(), it.ty)))?;
        let item = Item::new(Some(&table.name), columns);
        self.scopes.current_mut().items.push(Item { schema: Some(table.schema), ..item });
        Ok(vars)
    }

    pub(crate) fn check(&mut self, node: &Node) -> Result<Expr> {
        self.scopes.current_mut().clause = Clause::Check;
        self.condition(node, "CHECK")
    }

    pub(crate) fn default_expression(&mut self, node: &Node, column: &str, ty: Type) -> Result<Expr> {
        self.scopes.current_mut().clause = Clause::Default;
        let operand = self.operand(node)?;
        let from = operand.ty();
        self.coerce(operand, ty, Coercion::Assignment)?.ok_or_else(|| {
            let (ty, from) = (self.describe(ty), self.describe(from));
            error!(
                DATATYPE_MISMATCH,
                "column \"{column}\" is of type {ty} but default expression is of type {from}"
            )
            .with_hint("You will need to rewrite or cast the expression.")
        })
    }

    /// Returns what a column gets in place of a value.
    pub(crate) fn default_of(&mut self, column: &Column) -> Result<Expr> {
        match &column.default {
            None => Ok(Expr::Const(Value::Null, column.ty)),
            Some(ColumnDefault::Expression(text)) => self.in_isolation(|binder| {
                binder.parse_expression(text, |binder, node| {
                    binder.default_expression(node, &column.name, column.ty)
                })
            }),
            Some(ColumnDefault::Sequence(id) | ColumnDefault::Identity(_, id)) => {
                let sequence = Expr::Const(Value::Int((*id).into()), Type::REGCLASS);
                let next = self.call_built_in("nextval", vec![Operand::implied(sequence)])?;
                self.convert(Operand::implied(next), column.ty, Coercion::Assignment)
            }
        }
    }

    /// Returns the rules of the tables that the statement changes, and of those that its cascades can reach.
    pub(crate) fn rules(&mut self) -> Result<Vec<RowRules>> {
        let catalog = self.catalog();
        let mut pending = self.footprint.take_changes();
        let owner = |(table, _): &(Oid, Change)| Ok(catalog.table(*table)?.access.owner);
        let owners = pending.iter().map(owner).chain([Ok(SUPERUSER)]).collect::<Result<Vec<_>>>()?;
        // The foreign tables are the reached tables that have other owners.
        let (mut reached, mut foreign) = (BTreeSet::new(), BTreeSet::new());
        while let Some((parent, change)) = pending.pop() {
            if !reached.insert((parent, change)) || change == Change::Insert {
                continue;
            }
            for &child in &catalog.table(parent)?.referenced_by {
                for key in catalog.table(child)?.foreign_keys.iter().filter(|key| key.parent == parent) {
                    let waiting = pending.len();
                    match if change == Change::Delete { key.on_delete } else { key.on_update } {
                        Action::NoAction | Action::Restrict => {}
                        Action::Cascade => pending.push((child, change)),
                        Action::SetNull | Action::SetDefault => pending.push((child, Change::Update)),
                    }
                    let is_updated = pending[waiting..].contains(&(child, Change::Update));
                    if is_updated && !owners.contains(&catalog.table(child)?.access.owner) {
                        foreign.insert(child);
                    }
                }
            }
        }
        let tables: BTreeSet<Oid> = reached.into_iter().map(|(table, _)| table).collect();
        let rules = |id| {
            let (table, calls) = (catalog.table(id)?, self.footprint.volatile_calls());
            let rules = self.in_isolation(|binder| binder.rules_of(table))?;
            // They would run with the privileges of whoever changes the parent. PostgreSQL uses those of their owner.
            if foreign.contains(&id) && self.footprint.volatile_calls() > calls {
                return Err(Error::unsupported(format!(
                    "a cascade into \"{}\", which has another owner and a volatile check or default,",
                    table.name
                )));
            }
            Ok(rules)
        };
        tables.into_iter().map(rules).collect()
    }

    fn rules_of(&mut self, table: &Table) -> Result<RowRules> {
        let row = self.show_row(table)?;
        let checks = table.checks.iter().map(|check| self.parse_expression(&check.expression, Self::check));
        let checks = checks.collect::<Result<_>>()?;
        let resetting =
            table.foreign_keys.iter().filter(|it| [it.on_delete, it.on_update].contains(&Action::SetDefault));
        let reset: BTreeSet<_> = resetting.flat_map(|key| &key.columns).collect();
        let columns = table.columns.iter().filter(|column| reset.contains(&column.id));
        let defaults =
            columns.map(|column| Ok((column.id, self.default_of(column)?))).collect::<Result<_>>()?;
        let (mut pending_checks, mut views) = (Vec::new(), crate::views_of(table, self.environment)?);
        // Nothing keeps what a build names from being dropped, and that must not fail a writer.
        for build in &table.builds {
            match &build.target {
                Target::Check(check) => {
                    let check = self.parse_expression(&check.expression, Self::check);
                    pending_checks.extend(check.map(|check| (build.id(), check)));
                }
                Target::View(view) => views.extend(crate::view_rules(view, build.id(), self.environment)),
                _ => {}
            }
        }
        Ok(RowRules { table: table.id, row, checks, defaults, pending_checks, views })
    }
}

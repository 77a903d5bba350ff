//! `RETURNING`.

use pg_query::protobuf::{ReturningClause, ReturningOptionKind};
use sql_ir::{Expr, Var};
use sql_types::{Result, Type, Value};

use super::Destination;
use crate::binder::Binder;
use crate::expr::Clause;
use crate::query::Target;
use crate::scope::{Access, Item};
use crate::tree::required;

/// Which of the rows `old` and `new` a write has.
#[derive(Clone, Copy)]
pub(super) enum Versions {
    Old,
    New,
    Both,
    /// `ON CONFLICT DO UPDATE`, which has an old row only sometimes.
    Either,
}

impl Binder<'_> {
    /// Returns the variables of the row as it was written, and the list. The first item is the row before the write.
    pub(super) fn returning(
        &mut self,
        destination: Destination<'_>,
        clause: Option<&ReturningClause>,
        versions: Versions,
    ) -> Result<(Vec<Var>, Option<Vec<Target>>)> {
        let (result, written) = self.destination_row(destination)?;
        let Some(clause) = clause else { return Ok((result, None)) };
        let visible = self.scopes.current().items.clone();
        let (old, new) = match versions {
            Versions::Old => (written.clone(), absent(&written)),
            Versions::New => (absent(&written), written.clone()),
            Versions::Both => (required(visible.first())?.clone(), written.clone()),
            Versions::Either => {
                let access = Access::Unsupported("RETURNING the old row of ON CONFLICT DO UPDATE");
                (Item { access, ..written.clone() }, written.clone())
            }
        };
        self.scopes.current_mut().items.splice(..visible.len().min(1), [written]);
        self.show_versions(clause, old, new)?;
        let mut targets = self.target_list(&clause.exprs, Clause::Returning)?;
        if targets.is_empty() {
            fail!(-1, SYNTAX_ERROR, "RETURNING must have at least one column");
        }
        targets.iter_mut().try_for_each(|target| self.settle_target(target))?;
        self.scopes.current_mut().items = visible;
        Ok((result, Some(targets)))
    }

    /// Shows the two rows under the names that `WITH (…)` gives them, or as `old` and `new` unless those are taken.
    fn show_versions(&mut self, clause: &ReturningClause, old: Item, new: Item) -> Result<()> {
        let (mut old, mut new) = (Some(old), Some(new));
        for node in &clause.options {
            let option = contents!(node, ReturningOption)?;
            let is_old = option.option() == ReturningOptionKind::ReturningOptionOld;
            let Some(item) = (if is_old { old.take() } else { new.take() }) else {
                let word = if is_old { "OLD" } else { "NEW" };
                fail!(option.location, SYNTAX_ERROR, "{word} cannot be specified multiple times")
            };
            if !self.show_version(&option.value, item) {
                fail!(
                    option.location,
                    DUPLICATE_ALIAS,
                    "table name \"{}\" specified more than once",
                    option.value
                );
            }
        }
        for (name, item) in [("old", old), ("new", new)] {
            if let Some(item) = item {
                self.show_version(name, item);
            }
        }
        Ok(())
    }

    /// Returns whether the name was free.
    fn show_version(&mut self, name: &str, item: Item) -> bool {
        let is_free = !self.scopes.current().items.iter().any(|item| item.name.as_deref() == Some(name));
        if is_free {
            self.scopes.current_mut().items.push(Item {
                name: Some(name.into()),
                schema: None,
                is_qualified_only: true,
                ..item
            });
        }
        is_free
    }
}

/// Returns a row like this one that does not exist.
fn absent(row: &Item) -> Item {
    let mut item = Item { presence: Some(Expr::Const(Value::Null, Type::BOOL)), ..row.clone() };
    item.columns.iter_mut().for_each(|column| column.value = Expr::Const(Value::Null, column.value.ty()));
    item
}

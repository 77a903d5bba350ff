//! `INSERT`.

use std::mem;

use pg_query::protobuf::{InsertStmt, Node, OverridingKind, SelectStmt};
use sql_catalog::{ColumnDefault, Table};
use sql_ir::{Expr, Relation, WriteKind};
use sql_types::{Error, Result, error};

use super::BoundWrite;
use super::assign::{Source, is_always_generated, position_of};
use super::returning::Versions;
use crate::binder::{Binder, Change, Role};
use crate::expr::{Clause, join_sets};
use crate::query::{Usage, one_row};
use crate::stored::BYTES_PER_NODE;
use crate::tree::{self, required};

/// What an `INSERT` says about the columns of its table.
struct Layout<'a> {
    table: &'a Table,
    /// For each value of a row, its position in [`Table::columns`] and the location of that name.
    columns: Vec<(usize, i32)>,
    /// Whether the statement lists them, so that each needs a value.
    is_listed: bool,
    overriding: OverridingKind,
    /// The defaults that have been bound, by position.
    defaults: Vec<Option<Expr>>,
    /// A column that is `GENERATED ALWAYS` and was given a value. Any other error goes first.
    forced: Option<usize>,
}

impl<'a> Layout<'a> {
    fn new(table: &'a Table, insert: &InsertStmt) -> Result<Self> {
        let mut columns = Vec::new();
        for node in &insert.cols {
            let target = contents!(node, ResTarget)?;
            let position = position_of(table, target)?;
            if !target.indirection.is_empty() {
                return Err(Error::unsupported("inserting into a part of a column").at(target.location));
            }
            if columns.iter().any(|(known, _)| *known == position) {
                fail!(
                    target.location,
                    DUPLICATE_COLUMN,
                    "column \"{}\" specified more than once",
                    target.name
                );
            }
            columns.push((position, target.location));
        }
        let is_listed = !columns.is_empty();
        if !is_listed {
            columns.extend((0..table.columns.len()).map(|position| (position, -1)));
        }
        let defaults = vec![None; table.columns.len()];
        Ok(Self { table, columns, is_listed, overriding: insert.r#override(), defaults, forced: None })
    }
}

/// Returns the rows of a `VALUES` without further clauses. Only there can a value be `DEFAULT`.
fn plain_rows(select: &SelectStmt) -> &[Node] {
    let has_limit = select.limit_count.is_some() || select.limit_offset.is_some();
    let has_clauses = !select.sort_clause.is_empty() || !select.locking_clause.is_empty();
    if has_limit || has_clauses || select.with_clause.is_some() { &[] } else { &select.values_lists }
}

impl Binder<'_> {
    pub(crate) fn insert(&mut self, insert: &InsertStmt) -> Result<BoundWrite> {
        self.with_clause(insert.with_clause.as_ref())?;
        let destination = self.destination(required(insert.relation.as_ref())?, Change::Insert)?;
        let table = destination.table;
        let mut layout = Layout::new(table, insert)?;
        let (input, given) = match insert.select_stmt.as_deref() {
            Some(node) => self.insert_input(contents!(node, SelectStmt)?, &mut layout)?,
            None => (one_row(), Vec::new()),
        };
        let mut values = vec![None; table.columns.len()];
        layout.columns.iter().zip(given).for_each(|((position, _), value)| values[*position] = Some(value));
        let values = values.into_iter().enumerate().map(|(position, value)| match value {
            Some(value) => Ok(value),
            None => self.insert_default(position, &mut layout),
        });
        let values = values.collect::<Result<_>>()?;
        let on_conflict =
            insert.on_conflict_clause.as_deref().map(|it| self.on_conflict(destination, it)).transpose()?;
        let updates = on_conflict.as_ref().is_some_and(|it| it.update.is_some());
        let versions = if updates { Versions::Either } else { Versions::New };
        let (result, targets) = self.returning(destination, insert.returning_clause.as_ref(), versions)?;
        if let Some(position) = layout.forced {
            let name = &table.columns[position].name;
            return Err(error!(GENERATED_ALWAYS, "cannot insert a non-DEFAULT value into column \"{name}\"")
                .with_detail(format!("Column \"{name}\" is an identity column defined as GENERATED ALWAYS."))
                .with_hint("Use OVERRIDING SYSTEM VALUE to override."));
        }
        Ok((destination.write(input, WriteKind::Insert { values, on_conflict }, result), targets))
    }

    /// Returns the rows, and their values for the first of the layout's columns.
    fn insert_input(
        &mut self,
        select: &SelectStmt,
        layout: &mut Layout<'_>,
    ) -> Result<(Relation, Vec<Expr>)> {
        match plain_rows(select) {
            [] => {
                let query = self.query(select, Usage { keeps_unknown: true, locking: None })?;
                let sources = query.targets.into_iter().map(|target| Some(target.into_operand())).collect();
                Ok((query.relation, self.insert_row(sources, layout)?))
            }
            [row] => {
                self.scopes.current_mut().clause = Clause::SingleRow;
                let sources = self.sources(&contents!(row, List)?.items)?;
                let values = self.insert_row(sources, layout)?;
                Ok((join_sets(one_row(), mem::take(&mut self.scopes.current_mut().sets)), values))
            }
            rows => self.insert_rows(rows, layout),
        }
    }

    fn insert_rows(&mut self, nodes: &[Node], layout: &mut Layout<'_>) -> Result<(Relation, Vec<Expr>)> {
        self.scopes.current_mut().clause = Clause::Values;
        let mut rows: Vec<Vec<Expr>> = Vec::with_capacity(nodes.len());
        self.each_item(nodes, |binder, node, _| {
            let items = &contents!(node, List)?.items;
            let sources = binder.sources(items)?;
            if rows.first().is_some_and(|first| first.len() != sources.len()) {
                fail!(
                    items.first().map_or(-1, tree::location),
                    SYNTAX_ERROR,
                    "VALUES lists must all be the same length"
                );
            }
            rows.push(binder.insert_row(sources, layout)?);
            Ok(())
        })?;
        let (mut columns, mut values) = (Vec::new(), Vec::new());
        for (position, _) in layout.columns.iter().take(rows.first().map_or(0, Vec::len)) {
            let column = &layout.table.columns[*position];
            let var = self.new_var(column.name.as_str(), Role::Column)?;
            columns.push(var);
            values.push(Expr::Var(var, column.ty));
        }
        Ok((Relation::Values { rows, columns }, values))
    }

    fn insert_row(&mut self, sources: Vec<Source>, layout: &mut Layout<'_>) -> Result<Vec<Expr>> {
        if let Some(extra) = sources.get(layout.columns.len()) {
            let location = extra.as_ref().map_or(-1, |operand| operand.location);
            fail!(location, SYNTAX_ERROR, "INSERT has more expressions than target columns");
        }
        if let Some((_, location)) = layout.columns.get(sources.len()).filter(|_| layout.is_listed) {
            fail!(*location, SYNTAX_ERROR, "INSERT has more target columns than expressions");
        }
        let mut values = Vec::with_capacity(sources.len());
        for (number, source) in sources.into_iter().enumerate() {
            let position = layout.columns[number].0;
            let column = &layout.table.columns[position];
            let given = source.map(|operand| self.assign(operand, &column.name, column.ty)).transpose()?;
            let is_ignored = layout.overriding == OverridingKind::OverridingUserValue
                && matches!(column.default, Some(ColumnDefault::Identity(..)));
            let Some(value) = given.filter(|_| !is_ignored) else {
                values.push(self.insert_default(position, layout)?);
                continue;
            };
            if is_always_generated(column) && layout.overriding != OverridingKind::OverridingSystemValue {
                layout.forced.get_or_insert(position);
            }
            values.push(value);
        }
        Ok(values)
    }

    /// Returns the default of a column, which is parsed once however many rows ask for it.
    fn insert_default(&mut self, position: usize, layout: &mut Layout<'_>) -> Result<Expr> {
        let column = &layout.table.columns[position];
        match &mut layout.defaults[position] {
            Some(default) => {
                if let Some(ColumnDefault::Expression(text)) = &column.default {
                    self.expand(text.len() / BYTES_PER_NODE)?;
                }
                Ok(default.clone())
            }
            unbound => Ok(unbound.insert(self.default_of(column)?).clone()),
        }
    }
}

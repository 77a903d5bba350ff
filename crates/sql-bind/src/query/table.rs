//! Tables, system tables and views in `FROM`.

use std::sync::Arc;

use pg_query::protobuf::RangeVar;
use sql_catalog::{ColumnId, IndexKind, Kind, Name, Object, Privileges, Table, View, ViewSource};
use sql_ir::{Expr, Locking, Relation, Var};
use sql_system::{Found, SystemTable};
use sql_types::{Error, Oid, Result, Type, Value, bail, error};

use super::from::alias_name;
use super::{Query, Usage};
use crate::binder::{Binder, Role};
use crate::names::{dotted, relation_name};
use crate::parse::parse;
use crate::scope::{Column, Item};
use crate::stored::BYTES_PER_NODE;
use crate::tree::required;

/// What expanding a view costs beyond its text, in nodes. It limits a statement to some thousand views.
const VIEW_COST: usize = 100;

impl Binder<'_> {
    pub(super) fn named_item(&mut self, node: &RangeVar, is_nullable: bool) -> Result<(Relation, Item)> {
        let alias = node.alias.as_ref();
        let visible_name = alias_name(alias).or(Some(&node.relname));
        if node.schemaname.is_empty()
            && let Some((relation, item)) = self.cte_reference(&node.relname)?
        {
            self.scopes.current().locks.forbid_name(visible_name, "a WITH query")?;
            return Ok((relation, item.with_alias(alias)?));
        }
        let name = relation_name(node, self.environment)?;
        let found = self.find_relation(&name)?;
        let locking = self.locking(visible_name, is_nullable)?;
        let (relation, mut item) = match found {
            Found::User(Kind::Table, id) => {
                let table = self.catalog().table(id)?;
                let (row, item) = self.table_row(table)?;
                (scan(table, &row, locking), item)
            }
            Found::User(Kind::MaterializedView, _) if locking.is_some() => {
                bail!(WRONG_OBJECT_TYPE, "cannot lock rows in materialized view \"{}\"", name.name)
            }
            Found::User(Kind::View | Kind::MaterializedView, id) => {
                self.view_item(self.catalog().view(id)?, locking)?
            }
            Found::User(Kind::Sequence, _) => return Err(Error::unsupported("a sequence in FROM")),
            Found::User(Kind::Index, _) => bail!(WRONG_OBJECT_TYPE, "cannot open relation \"{}\"", name.name),
            Found::System(_) if locking.is_some() => {
                return Err(Error::unsupported("locking the rows of a system table"));
            }
            Found::System(table) => self.system_item(table)?,
        };
        if let Found::User(_, id) = found {
            self.require(id, Privileges::SELECT);
            if locking.is_some() {
                self.require(id, Privileges::UPDATE);
            }
            // A view has looked its names up when it was created.
            if let (None, Some(schema)) = (self.views.current(), item.schema) {
                self.require(schema, Privileges::USAGE);
            }
            self.track_source(name, id, &mut item);
        }
        Ok((relation, item.with_alias(alias)?))
    }

    /// Looks up a relation. Within a view, a name means what it did when the view was created.
    pub(crate) fn find_relation(&self, name: &Name) -> Result<Found> {
        let find =
            |name: &Name| sql_system::find_relation(self.catalog(), self.environment.search_path(), name);
        let in_schema =
            |schema: &str| find(&Name { schema: Some(schema.to_owned()), name: name.name.clone() });
        let found =
            match self.views.current().map(|view| view.sources.iter().find(|source| source.name == *name)) {
                Some(Some(source)) => match self.catalog().object(source.id) {
                    Some(Object::Table(_)) => Some(Found::User(Kind::Table, source.id)),
                    Some(Object::View(view)) => Some(Found::User(view.kind(), source.id)),
                    _ => None,
                },
                // Only system tables are not among the sources.
                Some(None) if name.schema.is_none() => match in_schema("pg_catalog")? {
                    None => in_schema("information_schema")?,
                    found => found,
                },
                _ => find(name)?,
            };
        if let Some(Found::User(_, id)) = found
            && let Ok(schema) = self.catalog().table(id).map(|table| table.schema)
            && self.catalog().schema(schema)?.gateway.is_some()
            && self.environment.search_path().temporary != Some(schema)
        {
            return Err(Error::unsupported("using the temporary tables of another session"));
        }
        found.ok_or_else(|| error!(UNDEFINED_TABLE, "relation \"{}\" does not exist", dotted(name)))
    }

    /// Returns new variables for a whole row of a table, and the item that shows them.
    pub(crate) fn table_row(&mut self, table: &Table) -> Result<(Vec<Var>, Item)> {
        let (mut row, columns) =
            self.new_columns(table.columns.iter().map(|it| (it.name.as_str(), it.ty)))?;
        for (var, column) in row.iter().zip(&table.columns) {
            self.variables.info_mut(*var).origin = Some((table.id, column.id));
        }
        if table.has_row_id() {
            row.push(self.new_var("rowid", Role::Column)?);
        }
        let var_of =
            |id| table.row_columns().zip(&row).find(|(column, _)| *column == id).map(|(_, var)| *var);
        let key: Vec<_> = table.primary.columns.iter().filter_map(|key| var_of(key.column)).collect();
        let first = table.primary.columns.first().and_then(|key| table.column(key.column));
        let presence = key.first().map(|var| Expr::Var(*var, first.map_or(Type::INT8, |column| column.ty)));
        let key = if table.primary.kind == IndexKind::PrimaryKey { key } else { Vec::new() };
        let item = Item::new(Some(&table.name), columns);
        Ok((row, Item { schema: Some(table.schema), table: Some(table.id), key, presence, ..item }))
    }

    fn system_item(&mut self, table: &'static SystemTable) -> Result<(Relation, Item)> {
        let (vars, columns) = self.new_columns(table.columns.iter().copied())?;
        for (var, id) in vars.iter().zip(1..) {
            self.variables.info_mut(*var).origin = Some((table.id, id));
        }
        // The catalogs that begin with an oid have it as their primary key.
        let has_key = matches!(table.columns.first(), Some(("oid", _)));
        let key = vars.first().copied().filter(|_| has_key);
        let item = Item {
            schema: Some(table.schema),
            table: Some(table.id),
            key: key.into_iter().collect(),
            presence: key.map(|var| Expr::Var(var, Type::OID)),
            ..Item::new(Some(table.name), columns)
        };
        Ok((Relation::System { table, columns: vars }, item))
    }

    pub(crate) fn view_query(&mut self, view: &Arc<View>, locking: Option<Locking>) -> Result<Query> {
        self.expand(VIEW_COST + view.query.len() / BYTES_PER_NODE)?;
        self.in_view(view, |binder| {
            let parsed = parse(&view.query)?;
            binder.subselect(&required(parsed.first())?.node, Usage { locking, keeps_unknown: false })
        })
    }

    fn view_item(&mut self, view: &Arc<View>, locking: Option<Locking>) -> Result<(Relation, Item)> {
        let mut query = self.view_query(view, locking)?;
        if let Some(table) = view.table {
            let stored = self.catalog().table(table)?.views.iter().find(|stored| stored.view == view.id);
            let stored = stored.ok_or_else(|| Error::internal("a table has lost a view"))?;
            self.split_view(view, &mut query, stored.storage)?;
        }
        let (relation, mut columns) = self.materialize(query, self.scopes.current_number())?;
        for ((column, declared), id) in columns.iter_mut().zip(&view.columns).zip(1..) {
            column.name = declared.name.as_str().into();
            if let Expr::Var(var, _) = column.value {
                self.variables.info_mut(var).origin = Some((view.id, id));
            }
        }
        Ok((relation, Item { schema: Some(view.schema), ..Item::new(Some(&view.name), columns) }))
    }

    /// Records the columns of a relation for a new view, or gives an existing view those that it recorded.
    fn track_source(&mut self, name: Name, id: Oid, item: &mut Item) {
        if let Some(view) = self.views.current() {
            let Some(source) = view.sources.iter().find(|source| source.name == name) else { return };
            let id_of = |column: &Column| self.variables.origin(&column.value).map(|(_, id)| id);
            let column = |(id, name): &(ColumnId, String)| {
                // One that has been dropped is not used, but keeps its place for a list of aliases.
                let position = item.columns.binary_search_by_key(&Some(*id), id_of);
                let value = position
                    .map_or(Expr::Const(Value::Null, Type::TEXT), |it| item.columns[it].value.clone());
                Column { name: name.as_str().into(), value }
            };
            item.columns = source.columns.iter().map(column).collect();
            item.name = Some(name.name.into());
        } else if self.views.is_creating() {
            let columns = item
                .columns
                .iter()
                .filter_map(|it| Some((self.variables.origin(&it.value)?.1, it.name.to_string())));
            let columns = columns.collect();
            let source =
                self.views.note_source(name, |name| ViewSource { name, id, columns, used: Vec::new() });
            for column in &item.columns {
                if let Expr::Var(var, _) = column.value {
                    let info = self.variables.info_mut(var);
                    info.source = source.zip(info.origin.map(|(_, column)| column));
                }
            }
        }
    }
}

/// Returns the rows of a table, with a variable for each of [`Table::row_columns`].
pub(crate) fn scan(table: &Arc<Table>, row: &[Var], locking: Option<Locking>) -> Relation {
    Relation::Table {
        table: table.clone(),
        columns: table.row_columns().zip(row.iter().copied()).collect(),
        locking,
    }
}

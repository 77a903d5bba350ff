//! What the names of columns and of the items of `FROM` mean.

use std::collections::BTreeMap;
use std::sync::Arc;

use pg_query::protobuf::{Alias, ColumnRef};
use sql_functions::resolve;
use sql_ir::{Aggregate, Expr, Var};
use sql_types::{Error, Oid, Result, Type, Value, bail, error};

use crate::binder::Binder;
use crate::expr::{Clause, SetCall, Windows};
use crate::query::{Locks, Target};
use crate::tree::{ends_with_star, strings};

/// One `SELECT`, `INSERT`, `UPDATE` or `DELETE`, while it is being bound.
#[derive(Default)]
pub(crate) struct Level {
    /// The items of `FROM` so far. A join follows its sides.
    pub items: Vec<Item>,
    /// The number of items, from the first, that the current clause cannot see.
    pub hidden: usize,
    /// The names of `WITH` queries, with their positions in [`Ctes`](crate::query::Ctes) once they are bound.
    pub ctes: Vec<(String, Option<usize>)>,
    pub clause: Clause,
    pub aggregates: Vec<Aggregate>,
    pub windows: Windows,
    pub sets: Vec<SetCall>,
    pub locks: Locks,
    /// The name of the first column of each subquery, by its location.
    pub subquery_names: BTreeMap<i32, Arc<str>>,
}

/// A table, subquery, function or join in `FROM`.
#[derive(Clone, Default)]
pub(crate) struct Item {
    /// The name that qualifies its columns.
    pub name: Option<Arc<str>>,
    /// The schema that may precede the name, if that is not an alias.
    pub schema: Option<Oid>,
    /// The id, if it is a table.
    pub table: Option<Oid>,
    pub columns: Vec<Column>,
    /// Whether `*` and unqualified names skip it, as they do the sides of a join.
    pub is_qualified_only: bool,
    /// Whether its name alone means its only column, as for a function that returns no record.
    pub is_scalar: bool,
    /// The columns of its primary key.
    pub key: Vec<Var>,
    /// On the nullable side of an outer join, a value that is NULL just when there is no row.
    pub presence: Option<Expr>,
    pub access: Access,
}

/// What happens when an item is referred to.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum Access {
    #[default]
    Allowed,
    /// Its rows do not exist yet where the reference is, even with `LATERAL`.
    Premature,
    Unsupported(&'static str),
}

#[derive(Clone)]
pub(crate) struct Column {
    pub name: Arc<str>,
    /// A variable, or an expression over the sides of a join.
    pub value: Expr,
}

impl Item {
    pub(crate) fn new(name: Option<&str>, columns: Vec<Column>) -> Self {
        Self { name: name.map(Arc::from), columns, ..Self::default() }
    }

    /// Renames the item and its first columns.
    pub(crate) fn with_alias(mut self, alias: Option<&Alias>) -> Result<Self> {
        let Some(Alias { aliasname, colnames }) = alias else { return Ok(self) };
        let (available, specified) = (self.columns.len(), colnames.len());
        if specified > available {
            bail!(
                INVALID_COLUMN_REFERENCE,
                "table \"{aliasname}\" has {available} columns available but {specified} columns specified"
            );
        }
        for (column, name) in self.columns.iter_mut().zip(strings(colnames)) {
            column.name = name.into();
        }
        Ok(Self { name: Some(aliasname.as_str().into()), schema: None, ..self })
    }

    fn column(&self, name: &str) -> Result<Option<Expr>> {
        let mut matches = self.columns.iter().filter(|column| &*column.name == name);
        match (matches.next(), matches.next(), self.table, name) {
            (Some(_), Some(_), ..) => Err(ambiguous(name)),
            (Some(column), ..) => Ok(Some(column.value.clone())),
            (None, _, Some(id), "tableoid") => {
                Ok(Some(self.if_present(Expr::Const(Value::Int(id.into()), Type::OID))))
            }
            (None, _, Some(_), "ctid" | "xmin" | "xmax" | "cmin" | "cmax") => {
                Err(Error::unsupported(format!("the system column \"{name}\"")))
            }
            _ => Ok(None),
        }
    }

    fn whole_row(&self) -> Expr {
        match self.columns.first() {
            Some(column) if self.is_scalar => column.value.clone(),
            _ => {
                let fields = self.columns.iter().map(|column| (column.name.clone(), column.value.clone()));
                self.if_present(Expr::Record(fields.collect()))
            }
        }
    }

    fn if_present(&self, value: Expr) -> Expr {
        let Some(presence) = self.presence.clone() else { return value };
        let ty = value.ty();
        Expr::Case(
            vec![(Expr::IsNull(Box::new(presence)), Expr::Const(Value::Null, ty))],
            Box::new(value),
            ty,
        )
    }

    fn check_access(&self) -> Result<&Self> {
        match self.access {
            Access::Allowed => Ok(self),
            Access::Premature => bail!(
                INVALID_COLUMN_REFERENCE,
                "invalid reference to FROM-clause entry for table \"{}\"",
                self.name.as_deref().unwrap_or("unnamed_join")
            ),
            Access::Unsupported(what) => Err(Error::unsupported(what)),
        }
    }
}

impl Level {
    /// Begins a clause that cannot see the first `hidden` items.
    pub(crate) fn begin_clause(&mut self, clause: Clause, hidden: usize) {
        (self.clause, self.hidden) = (clause, hidden);
    }

    fn visible_items(&self) -> impl Iterator<Item = &Item> {
        self.items.iter().skip(self.hidden)
    }

    /// Looks up an unqualified column.
    pub(crate) fn column(&self, name: &str) -> Result<Option<Expr>> {
        let mut found = None;
        for item in self.visible_items().filter(|item| !item.is_qualified_only) {
            if let Some(value) = item.column(name)? {
                item.check_access()?;
                if found.replace(value).is_some() {
                    return Err(ambiguous(name));
                }
            }
        }
        Ok(found)
    }

    /// Checks that the items from `second` on have other names than those from `first` to there.
    pub(crate) fn check_names(&self, first: usize, second: usize) -> Result<()> {
        for new in self.items.iter().skip(second) {
            let Some(name) = &new.name else { continue };
            let in_other_schema =
                |old: &Item| old.schema.zip(new.schema).is_some_and(|(old, new)| old != new);
            if self
                .items
                .iter()
                .take(second)
                .skip(first)
                .any(|old| old.name == new.name && !in_other_schema(old))
            {
                bail!(DUPLICATE_ALIAS, "table name \"{name}\" specified more than once");
            }
        }
        Ok(())
    }
}

fn ambiguous(name: &str) -> Error {
    error!(AMBIGUOUS_COLUMN, "column reference \"{name}\" is ambiguous")
}

impl Binder<'_> {
    /// Binds a column, or the whole row of an item.
    pub(crate) fn column_ref(&mut self, reference: &ColumnRef) -> Result<Expr> {
        if self.scopes.current().clause == Clause::Default {
            fail!(
                reference.location,
                FEATURE_NOT_SUPPORTED,
                "cannot use column reference in DEFAULT expression"
            );
        }
        let value = self.look_up(reference).map_err(|error| error.at(reference.location))?;
        let mark = self.variables.mark();
        self.note_use(&value, reference.location);
        self.expand((self.variables.mark() - mark).saturating_sub(1))?;
        Ok(value)
    }

    fn look_up(&self, reference: &ColumnRef) -> Result<Expr> {
        let parts = strings(&reference.fields);
        let Some((name, qualifier)) = parts.split_last().filter(|_| !ends_with_star(&reference.fields))
        else {
            return Ok(self.require_item(&parts)?.whole_row());
        };
        if let Some(table) = qualifier.last() {
            let column = self.require_item(qualifier)?.column(name)?;
            return column.ok_or_else(|| {
                match resolve::function(name, &[Type::RECORD], sql_system::FUNCTIONS, self.names()) {
                    Ok(_) => {
                        Error::unsupported(format!("writing the call {name}({table}) as {table}.{name}"))
                    }
                    Err(_) => error!(UNDEFINED_COLUMN, "column {table}.{name} does not exist"),
                }
            });
        }
        for level in self.scopes.visible() {
            if let Some(value) = level.column(name)? {
                return Ok(value);
            }
        }
        let item = self.find_item(None, name)?;
        item.map(Item::whole_row).ok_or_else(|| error!(UNDEFINED_COLUMN, "column \"{name}\" does not exist"))
    }

    fn find_item(&self, schema: Option<&str>, name: &str) -> Result<Option<&Item>> {
        let schema = schema.map(|schema| self.catalog().schema_named(schema, self.environment.search_path()));
        let in_schema = |item: &Item| match schema {
            None => true,
            Some(Some(schema)) if item.schema == Some(schema.id) => true,
            // The schema may have been renamed since the view was created.
            Some(found) => found.is_none() && self.views.current().is_some(),
        };
        for level in self.scopes.visible() {
            let mut matches =
                level.visible_items().filter(|it| it.name.as_deref() == Some(name) && in_schema(it));
            match (matches.next(), matches.next()) {
                (Some(_), Some(_)) => bail!(AMBIGUOUS_ALIAS, "table reference \"{name}\" is ambiguous"),
                (Some(item), None) => return item.check_access().map(Some),
                (None, _) => {}
            }
        }
        Ok(None)
    }

    fn require_item(&self, parts: &[&str]) -> Result<&Item> {
        let (schema, name) = self.qualified(parts)?;
        self.find_item(schema, name)?.ok_or_else(|| {
            if self
                .scopes
                .visible()
                .flat_map(|level| &level.items)
                .any(|item| item.name.as_deref() == Some(name))
            {
                error!(UNDEFINED_TABLE, "invalid reference to FROM-clause entry for table \"{name}\"")
            } else {
                error!(UNDEFINED_TABLE, "missing FROM-clause entry for table \"{name}\"")
            }
        })
    }

    /// Expands `*` or `name.*`.
    pub(crate) fn star(&mut self, reference: &ColumnRef) -> Result<Vec<Target>> {
        let (parts, location) = (strings(&reference.fields), reference.location);
        let items: Vec<_> = if parts.is_empty() {
            self.scopes.current().visible_items().filter(|item| !item.is_qualified_only).collect()
        } else {
            vec![self.require_item(&parts).map_err(|error| error.at(location))?]
        };
        if items.is_empty() {
            fail!(location, SYNTAX_ERROR, "SELECT * with no tables specified is not valid");
        }
        let columns = items.into_iter().flat_map(|item| &item.columns).cloned();
        let targets: Vec<_> =
            columns.map(|Column { name, value }| Target { name, value, location }).collect();
        self.expand(targets.len())?;
        for target in &targets {
            self.note_use(&target.value, location);
        }
        Ok(targets)
    }
}

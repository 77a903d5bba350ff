//! Everything that has a row in `pg_class`, and its columns.

use sql_catalog::{
    Catalog, Column, ColumnDefault, ColumnId, Identity, Index, IndexKind, KeyColumn, Object, Sequence, Table,
    View,
};
use sql_types::text::{quote_identifier, quote_literal};
use sql_types::{Oid, Type};

use crate::SystemTable;
use crate::lookup::Lookup;
use crate::table::Scope;

/// A table, view, sequence or index.
#[derive(Clone, Copy)]
pub(crate) struct Relation<'a> {
    pub(crate) id: Oid,
    pub(crate) schema: Oid,
    pub(crate) name: &'a str,
    pub(crate) comment: Option<&'a str>,
    pub(crate) source: Source<'a>,
}

/// The descriptor of a relation.
#[derive(Clone, Copy)]
pub(crate) enum Source<'a> {
    Table(&'a Table),
    Index(&'a Table, &'a Index),
    View(&'a View),
    Sequence(&'a Sequence),
    System(&'static SystemTable),
}

/// A column of a relation.
#[derive(Clone, Copy)]
pub(crate) struct Attribute<'a> {
    pub(crate) number: ColumnId,
    pub(crate) name: &'a str,
    pub(crate) ty: Type,
    pub(crate) not_null: bool,
    pub(crate) default: Option<&'a ColumnDefault>,
    pub(crate) has_missing: bool,
    pub(crate) comment: Option<&'a str>,
}

impl<'a> Relation<'a> {
    pub(crate) fn new(source: Source<'a>) -> Self {
        let (id, schema, name, comment) = match source {
            Source::Table(table) => (table.id, table.schema, &*table.name, table.comment.as_deref()),
            Source::Index(table, index) => (index.id, table.schema, &*index.name, index.comment.as_deref()),
            Source::View(view) => (view.id, view.schema, &*view.name, view.comment.as_deref()),
            Source::Sequence(it) => (it.id, it.schema, &*it.name, it.comment.as_deref()),
            Source::System(table) => (table.id, table.schema, table.name, None),
        };
        Self { id, schema, name, comment, source }
    }

    fn of(object: &'a Object) -> Option<Self> {
        Some(Self::new(match object {
            Object::Table(table) => Source::Table(table),
            Object::View(view) => Source::View(view),
            Object::Sequence(sequence) => Source::Sequence(sequence),
            Object::Schema(_) | Object::Enum(_) | Object::Role(_) | Object::Database(_) => return None,
        }))
    }

    pub(crate) fn with_id(catalog: &'a Catalog, id: Oid) -> Option<Self> {
        if let Some(object) = catalog.object(id) {
            return Self::of(object);
        }
        match catalog.index(id) {
            Some((_, index)) if index.kind == IndexKind::RowId => None,
            Some((table, index)) => Some(Self::new(Source::Index(table, index))),
            None => Some(Self::new(Source::System(SystemTable::with_id(id)?))),
        }
    }

    pub(crate) fn all(scope: Scope<'a>) -> impl Iterator<Item = Self> {
        let system = SystemTable::all().filter(move |table| scope.includes(table.id, table.name));
        scope
            .objects(None)
            .filter_map(Self::of)
            .flat_map(|relation| {
                let indexes = relation.table().into_iter().flat_map(indexes);
                std::iter::once(relation)
                    .chain(indexes.map(|(table, index)| Self::new(Source::Index(table, index))))
            })
            .chain(system.map(|table| Self::new(Source::System(table))))
    }

    pub(crate) fn table(self) -> Option<&'a Table> {
        match self.source {
            Source::Table(table) => Some(table),
            _ => None,
        }
    }

    /// Returns `relkind`.
    pub(crate) fn kind(self) -> char {
        match self.source {
            Source::View(view) if view.table.is_some() => 'm',
            Source::View(_) => 'v',
            Source::System(table) if table.is_view() => 'v',
            Source::Table(_) | Source::System(_) => 'r',
            Source::Index(..) => 'i',
            Source::Sequence(_) => 'S',
        }
    }

    /// Returns whether it is a table or a view.
    pub(crate) fn has_row_type(self) -> bool {
        matches!(self.kind(), 'r' | 'v' | 'm')
    }

    /// Returns `relpersistence`.
    pub(crate) fn persistence(self, catalog: &Catalog) -> char {
        match self.source {
            _ if catalog.schema(self.schema).is_ok_and(|schema| schema.gateway.is_some()) => 't',
            Source::Table(table) | Source::Index(table, _) if table.unlogged => 'u',
            _ => 'p',
        }
    }

    /// Returns the storage parameters.
    pub(crate) fn options(self) -> &'a [String] {
        match self.source {
            Source::Table(table) => &table.options,
            Source::Index(_, index) => &index.options,
            _ => &[],
        }
    }

    pub(crate) fn has_indexes(self) -> bool {
        self.table().is_some_and(|table| indexes(table).next().is_some())
    }

    /// Returns whether PostgreSQL would have triggers on it, which is how it enforces foreign keys.
    pub(crate) fn has_triggers(self) -> bool {
        self.table().is_some_and(|table| !table.foreign_keys.is_empty() || !table.referenced_by.is_empty())
    }

    /// Returns the columns, without those that were dropped.
    pub(crate) fn attributes(self) -> Vec<Attribute<'a>> {
        let plain = |(number, (name, ty))| Attribute::new(number, name, ty);
        match self.source {
            Source::Table(table) => table.columns.iter().map(Attribute::of).collect(),
            Source::Index(table, index) => {
                let columns = index.columns.iter().filter_map(|key| table.column(key.column));
                (1..).zip(columns.map(|column| (&*column.name, column.ty))).map(plain).collect()
            }
            Source::View(view) => (1..)
                .zip(&view.columns)
                .map(|(number, column)| Attribute {
                    comment: column.comment.as_deref(),
                    ..Attribute::new(number, &column.name, column.ty)
                })
                .collect(),
            Source::Sequence(_) => (1..)
                .zip([("last_value", Type::INT8), ("log_cnt", Type::INT8), ("is_called", Type::BOOL)])
                .map(|column| Attribute { not_null: true, ..plain(column) })
                .collect(),
            Source::System(table) => (1..).zip(table.columns.iter().copied()).map(plain).collect(),
        }
    }
}

impl<'a> Attribute<'a> {
    pub(crate) fn new(number: ColumnId, name: &'a str, ty: Type) -> Self {
        Self { number, name, ty, not_null: false, default: None, has_missing: false, comment: None }
    }

    pub(crate) fn of(column: &'a Column) -> Self {
        Self {
            number: column.id,
            name: &column.name,
            ty: column.ty,
            not_null: column.not_null,
            default: column.default.as_ref(),
            has_missing: column.missing.is_some(),
            comment: column.comment.as_deref(),
        }
    }

    pub(crate) fn identity(self) -> Option<(Identity, Oid)> {
        match self.default? {
            ColumnDefault::Identity(identity, sequence) => Some((*identity, *sequence)),
            _ => None,
        }
    }

    /// Returns the sequence from which it takes its default.
    pub(crate) fn sequence(self) -> Option<Oid> {
        match self.default? {
            ColumnDefault::Sequence(sequence) | ColumnDefault::Identity(_, sequence) => Some(*sequence),
            ColumnDefault::Expression(_) => None,
        }
    }

    /// Returns whether it has a row in `pg_attrdef`, which an identity column has not.
    pub(crate) fn has_default(self) -> bool {
        self.default.is_some() && self.identity().is_none()
    }

    /// Returns the default as SQL.
    pub(crate) fn default_text(self, lookup: Lookup<'_>) -> Option<String> {
        match self.default? {
            ColumnDefault::Expression(text) => Some(lookup.shown(text)),
            ColumnDefault::Sequence(id) => {
                let name = lookup.relation_name(Relation::with_id(lookup.catalog, *id)?);
                Some(format!("nextval({}::regclass)", quote_literal(&name)))
            }
            ColumnDefault::Identity(..) => None,
        }
    }
}

/// Returns the indexes of a table that users can see.
pub(crate) fn indexes(table: &Table) -> impl Iterator<Item = (&Table, &Index)> {
    table.all_indexes().filter(|index| index.kind != IndexKind::RowId).map(move |index| (table, index))
}

/// Returns whether a sequence is that of an identity column.
pub(crate) fn is_identity(catalog: &Catalog, sequence: &Sequence) -> bool {
    let owner = sequence.owner.and_then(|(table, column)| catalog.table(table).ok()?.column(column));
    owner.and_then(|owner| Attribute::of(owner).identity()).is_some_and(|(_, id)| id == sequence.id)
}

/// Returns the name of a column as SQL.
pub(crate) fn column_name(table: &Table, id: ColumnId) -> String {
    table.column(id).map(|column| quote_identifier(&column.name)).unwrap_or_default()
}

/// Returns the statement that creates an index. The pretty form leaves out the schema of a visible table.
pub(crate) fn index_definition(lookup: Lookup<'_>, table: &Table, index: &Index, pretty: bool) -> String {
    let key = |key: &KeyColumn| {
        let order = match (key.direction.descending, key.direction.nulls_first) {
            (false, false) => "",
            (false, true) => " NULLS FIRST",
            (true, false) => " DESC NULLS LAST",
            (true, true) => " DESC",
        };
        let class = key.class.map(|class| format!(" {}", class.name())).unwrap_or_default();
        column_name(table, key.column) + &class + order
    };
    let table_name = if pretty {
        lookup.relation_name(Relation::new(Source::Table(table)))
    } else {
        lookup.qualify(table.schema, &table.name)
    };
    let options: Vec<_> = index.options.iter().map(|option| quote_option(option)).collect();
    let options = if options.is_empty() { String::new() } else { format!(" WITH ({})", options.join(", ")) };
    format!(
        "CREATE {}INDEX {} ON {table_name} USING btree ({}){options}",
        if index.is_unique() { "UNIQUE " } else { "" },
        quote_identifier(&index.name),
        index.columns.iter().map(key).collect::<Vec<_>>().join(", ")
    )
}

/// Returns `name=value` as SQL, which has the value in quotes unless it is a plain word.
fn quote_option(option: &str) -> String {
    match option.split_once('=') {
        Some((name, value)) if quote_identifier(value) != value => format!("{name}={}", quote_literal(value)),
        _ => option.to_owned(),
    }
}

/// Returns the query of a view. PostgreSQL would lay it out anew, with all names qualified.
pub(crate) fn view_definition(view: &View) -> String {
    format!(" {};", view.query)
}

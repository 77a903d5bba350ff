//! The descriptor of a table, with its columns, indexes and constraints.

use serde::{Deserialize, Serialize};
use sql_types::key::Direction;
use sql_types::{Oid, Type};

use crate::{Access, Build};

/// The id of a column in its table, and its `attnum`. Ids begin at 1, and are never reused.
pub type ColumnId = u16;

/// A table.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Table {
    /// The id.
    pub id: Oid,
    /// The id of its schema.
    pub schema: Oid,
    /// The name.
    pub name: String,
    /// The columns in the order of their ids, without those that were dropped.
    pub columns: Vec<Column>,
    /// The id for the next column.
    pub next_column: ColumnId,
    /// The index whose values are the rows. Without a primary key, its only column is [`Table::ROW_ID`].
    pub primary: Index,
    /// The other indexes.
    pub indexes: Vec<Index>,
    /// The materialized views.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub views: Vec<Materialized>,
    /// What is being filled or validated. Writers maintain that, and nothing else sees it.
    #[serde(rename = "pending", default, skip_serializing_if = "Vec::is_empty")]
    pub builds: Vec<Build>,
    /// The `CHECK` constraints, in the order of their names.
    pub checks: Vec<Check>,
    /// The foreign keys of this table.
    pub foreign_keys: Vec<ForeignKey>,
    /// The tables with a foreign key to this one, which may include itself.
    pub referenced_by: Vec<Oid>,
    /// What a commit does to it, if it is temporary.
    pub on_commit: OnCommit,
    /// Whether it was declared `UNLOGGED`, which has no effect.
    pub unlogged: bool,
    /// The storage parameters as `reloptions` lists them, such as `fillfactor=70`. They have no effect.
    pub options: Vec<String>,
    /// The text of `COMMENT ON`.
    pub comment: Option<String>,
    /// Its owner, and the privileges of others.
    #[serde(default, skip_serializing_if = "Access::is_default")]
    pub access: Access,
}

impl Table {
    /// The hidden `bigint` column of a table without a primary key. It is not in [`Table::columns`].
    pub const ROW_ID: ColumnId = 0;
    /// The highest id of a column.
    pub const MAX_COLUMNS: ColumnId = 1600;

    /// Returns the column with this id.
    #[must_use]
    pub fn column(&self, id: ColumnId) -> Option<&Column> {
        self.columns.get(self.position(id)?)
    }

    /// Returns where a column is in a whole row: see [`Table::row_columns`].
    #[must_use]
    pub fn position(&self, id: ColumnId) -> Option<usize> {
        match id {
            Self::ROW_ID => self.has_row_id().then_some(self.columns.len()),
            _ => self.columns.binary_search_by_key(&id, |column| column.id).ok(),
        }
    }

    /// Returns the column with this name.
    #[must_use]
    pub fn column_named(&self, name: &str) -> Option<&Column> {
        self.columns.iter().find(|column| column.name == name)
    }

    /// Returns whether the rows are keyed by [`Table::ROW_ID`].
    #[must_use]
    pub fn has_row_id(&self) -> bool {
        self.primary.kind == IndexKind::RowId
    }

    /// Returns the primary index, and then the others.
    pub fn all_indexes(&self) -> impl Iterator<Item = &Index> {
        std::iter::once(&self.primary).chain(&self.indexes)
    }

    /// Returns the oids of its indexes, constraints and columns.
    pub(crate) fn parts(&self) -> impl Iterator<Item = Oid> {
        let constraints = self.all_indexes().filter(|index| index.is_constraint());
        (self.all_indexes().map(|index| index.id))
            .chain(constraints.map(|index| index.id.saturating_add(1)))
            .chain(self.checks.iter().map(|check| check.id))
            .chain(self.foreign_keys.iter().map(|key| key.id))
            .chain(self.columns.iter().map(|column| column.oid))
    }

    pub(crate) fn constraint_names(&self) -> impl Iterator<Item = &str> {
        (self.all_indexes().filter(|index| index.is_constraint()).map(|index| &*index.name))
            .chain(self.checks.iter().map(|check| &*check.name))
            .chain(self.foreign_keys.iter().map(|key| &*key.name))
            .chain(self.columns.iter().filter_map(|column| column.not_null_name.as_deref()))
    }

    /// Returns the texts of its defaults and checks.
    pub(crate) fn expressions(&self) -> impl Iterator<Item = &str> {
        let defaults = self.columns.iter().filter_map(|column| match &column.default {
            Some(ColumnDefault::Expression(text)) => Some(&**text),
            _ => None,
        });
        defaults.chain(self.checks.iter().map(|check| &*check.expression))
    }

    /// Returns the storage ids of its indexes and views.
    pub fn storages(&self) -> impl Iterator<Item = Oid> {
        self.all_indexes().map(|index| index.storage).chain(self.views.iter().map(|view| view.storage))
    }

    /// Returns the number of [`Table::storages`].
    #[must_use]
    pub fn storage_count(&self) -> u32 {
        self.storages().fold(0, |count, _| count + 1)
    }

    /// Returns the same table with consecutive storage ids, from `first` on.
    #[must_use]
    pub fn with_storage(&self, first: Oid) -> Self {
        let mut table = self.clone();
        let indexes = std::iter::once(&mut table.primary).chain(&mut table.indexes);
        let storages = indexes
            .map(|index| &mut index.storage)
            .chain(table.views.iter_mut().map(|view| &mut view.storage));
        storages.zip(first..).for_each(|(storage, id)| *storage = id);
        table
    }

    /// Returns whether a write to it would have been allowed, and have stored and checked the same, with a later descriptor.
    #[must_use]
    pub fn is_written_like(&self, later: &Self) -> bool {
        self == later || later.access.includes(&self.access) && self.for_writers() == later.for_writers()
    }

    /// Returns it without its comments and privileges, and without whether its older rows have been validated.
    fn for_writers(&self) -> Self {
        let mut table =
            Self { comment: None, access: Access::default(), options: Vec::new(), ..self.clone() };
        for column in &mut table.columns {
            (column.comment, column.not_null_comment) = (None, None);
        }
        for index in std::iter::once(&mut table.primary).chain(&mut table.indexes) {
            (index.comment, index.constraint_comment) = (None, None);
        }
        table.checks.iter_mut().for_each(|check| (check.validated, check.comment) = (false, None));
        table.foreign_keys.iter_mut().for_each(|key| (key.validated, key.comment) = (false, None));
        table
    }

    /// Returns the ids of the values in a whole row: those of the columns, and then the row id if there is one.
    pub fn row_columns(&self) -> impl Iterator<Item = ColumnId> {
        self.columns.iter().map(|column| column.id).chain(self.has_row_id().then_some(Self::ROW_ID))
    }
}

/// `ON COMMIT`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the names are those of SQL")]
pub enum OnCommit {
    #[default]
    PreserveRows,
    DeleteRows,
    Drop,
}

/// A column of a table.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Column {
    /// The id.
    pub id: ColumnId,
    /// The id of its default in `pg_attrdef`, and of its `NOT NULL` constraint in `pg_constraint`.
    pub oid: Oid,
    /// The name.
    pub name: String,
    /// The type.
    pub ty: Type,
    /// Whether it is `NOT NULL`.
    pub not_null: bool,
    /// The name of its `NOT NULL` constraint, if it has one.
    pub not_null_name: Option<String>,
    /// The text of `COMMENT ON` that constraint.
    pub not_null_comment: Option<String>,
    /// What an `INSERT` stores if it has no value.
    pub default: Option<ColumnDefault>,
    /// The value in rows that are older than the column, encoded as a row of this one column. Otherwise it is NULL.
    pub missing: Option<Vec<u8>>,
    /// The text of `COMMENT ON`.
    pub comment: Option<String>,
}

impl Column {
    /// Returns one that may be NULL, and has no default.
    #[must_use]
    pub fn new(id: ColumnId, oid: Oid, name: String, ty: Type) -> Self {
        let (not_null, not_null_name, not_null_comment, default, missing, comment) = Default::default();
        Self { id, oid, name, ty, not_null, not_null_name, not_null_comment, default, missing, comment }
    }
}

/// The default of a column.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum ColumnDefault {
    /// An expression, as `pg_get_expr` shows it with an empty search path. See [`crate::Catalog::shorten`].
    Expression(String),
    /// `nextval` of a sequence, as with `SERIAL`.
    Sequence(Oid),
    /// `GENERATED … AS IDENTITY`, with its sequence.
    Identity(Identity, Oid),
}

/// When an identity column is generated.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Identity {
    /// `ALWAYS`.
    Always,
    /// `BY DEFAULT`.
    ByDefault,
}

/// An index.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Index {
    /// The id in `pg_class`. Its constraint, if it has one, has the next id.
    pub id: Oid,
    /// The id in its keys. `TRUNCATE` replaces it.
    pub storage: Oid,
    /// The name, which its constraint shares.
    pub name: String,
    /// What it enforces.
    pub kind: IndexKind,
    /// The columns of its key.
    pub columns: Vec<KeyColumn>,
    /// The storage parameters, as in [`Table::options`].
    pub options: Vec<String>,
    /// The text of `COMMENT ON INDEX`.
    pub comment: Option<String>,
    /// The text of `COMMENT ON CONSTRAINT`.
    pub constraint_comment: Option<String>,
}

impl Index {
    /// Returns whether no two rows have the same key, unless that has a NULL.
    #[must_use]
    pub fn is_unique(&self) -> bool {
        self.kind != IndexKind::Plain
    }

    /// Returns whether it belongs to a `PRIMARY KEY` or `UNIQUE` constraint.
    #[must_use]
    pub fn is_constraint(&self) -> bool {
        matches!(self.kind, IndexKind::PrimaryKey | IndexKind::UniqueConstraint)
    }
}

/// A materialized view of a table. Its keys have the prefix of the table.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Materialized {
    /// The id of the view.
    pub view: Oid,
    /// The id in its keys, as in [`Index::storage`].
    pub storage: Oid,
}

/// What an index enforces, and how it was declared.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum IndexKind {
    /// The hidden primary index of a table without a primary key.
    RowId,
    /// `PRIMARY KEY`.
    PrimaryKey,
    /// A `UNIQUE` constraint.
    UniqueConstraint,
    /// `CREATE UNIQUE INDEX`.
    Unique,
    /// `CREATE INDEX`.
    Plain,
}

/// A column of an index.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct KeyColumn {
    /// The id of the column.
    pub column: ColumnId,
    /// Its order.
    pub direction: Direction,
    /// Its operator class, unless that is the default.
    pub class: Option<OperatorClass>,
}

/// An operator class for `LIKE`. With the collation `C`, it sorts as the default class does.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the names are those of pg_opclass")]
pub enum OperatorClass {
    TextPatternOps,
    VarcharPatternOps,
    BpcharPatternOps,
}

impl OperatorClass {
    /// Returns `opcname`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::TextPatternOps => "text_pattern_ops",
            Self::VarcharPatternOps => "varchar_pattern_ops",
            Self::BpcharPatternOps => "bpchar_pattern_ops",
        }
    }
}

/// A `CHECK` constraint.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Check {
    /// The id.
    pub id: Oid,
    /// The name.
    pub name: String,
    /// The condition, as `pg_get_expr` shows it with an empty search path. See [`crate::Catalog::shorten`].
    pub expression: String,
    /// The columns that it uses.
    pub columns: Vec<ColumnId>,
    /// Whether the rows that are older than the constraint were checked. `NOT VALID` skips them.
    pub validated: bool,
    /// The text of `COMMENT ON`.
    pub comment: Option<String>,
}

/// A foreign key.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct ForeignKey {
    /// The id.
    pub id: Oid,
    /// The name.
    pub name: String,
    /// The referencing columns.
    pub columns: Vec<ColumnId>,
    /// The referenced table.
    pub parent: Oid,
    /// The referenced columns, one for each of `columns`.
    pub parent_columns: Vec<ColumnId>,
    /// The unique index of the parent that has those columns, in any order.
    pub parent_index: Oid,
    /// Whether it is `MATCH FULL`.
    pub match_full: bool,
    /// `ON DELETE`.
    pub on_delete: Action,
    /// `ON UPDATE`.
    pub on_update: Action,
    /// When it is checked.
    pub deferral: Deferral,
    /// Whether the rows that are older than the constraint were checked. `NOT VALID` skips them.
    pub validated: bool,
    /// The text of `COMMENT ON`.
    pub comment: Option<String>,
}

/// What happens to the referencing rows when their parent is deleted, or its key changes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the names are those of SQL")]
pub enum Action {
    NoAction,
    Restrict,
    Cascade,
    SetNull,
    SetDefault,
}

/// When a foreign key is checked.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the names are those of SQL")]
pub enum Deferral {
    NotDeferrable,
    InitiallyImmediate,
    InitiallyDeferred,
}

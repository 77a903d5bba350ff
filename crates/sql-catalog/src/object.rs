//! The objects of the catalog. Each is stored under a key of its own.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use sql_types::{Label, Oid, Scalar, Type};

use crate::{Access, ColumnDefault, ColumnId, Database, IndexKind, Name, Role, Table};

/// An object with a descriptor.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "see the types")]
pub enum Object {
    Schema(Arc<Schema>),
    Table(Arc<Table>),
    View(Arc<View>),
    Sequence(Arc<Sequence>),
    Enum(Arc<Enum>),
    Role(Arc<Role>),
    Database(Arc<Database>),
}

impl Object {
    /// Returns the id.
    #[must_use]
    pub fn id(&self) -> Oid {
        match self {
            Self::Schema(schema) => schema.id,
            Self::Table(table) => table.id,
            Self::View(view) => view.id,
            Self::Sequence(sequence) => sequence.id,
            Self::Enum(ty) => ty.id,
            Self::Role(role) => role.id,
            Self::Database(database) => database.id,
        }
    }

    /// Returns whether it belongs to no database, and all see it.
    #[must_use]
    pub fn is_shared(&self) -> bool {
        matches!(self, Self::Role(_) | Self::Database(_))
    }

    /// Returns which of the variants it is.
    #[must_use]
    pub fn class(&self) -> Class {
        match self {
            Self::Schema(_) => Class::Schema,
            Self::Table(_) => Class::Table,
            Self::View(_) => Class::View,
            Self::Sequence(_) => Class::Sequence,
            Self::Enum(_) => Class::Enum,
            Self::Role(_) => Class::Role,
            Self::Database(_) => Class::Database,
        }
    }

    /// Returns the id of its schema, if it is in one.
    #[must_use]
    pub fn schema(&self) -> Option<Oid> {
        match self {
            Self::Table(table) => Some(table.schema),
            Self::View(view) => Some(view.schema),
            Self::Sequence(sequence) => Some(sequence.schema),
            Self::Enum(ty) => Some(ty.schema),
            Self::Schema(_) | Self::Role(_) | Self::Database(_) => None,
        }
    }

    /// Returns whether two descriptors are equal, or both missing. That is quick if they share their memory.
    #[must_use]
    pub fn are_same(first: Option<&Self>, second: Option<&Self>) -> bool {
        let address = |object: &Self| match object {
            Self::Schema(schema) => Arc::as_ptr(schema).addr(),
            Self::Table(table) => Arc::as_ptr(table).addr(),
            Self::View(view) => Arc::as_ptr(view).addr(),
            Self::Sequence(sequence) => Arc::as_ptr(sequence).addr(),
            Self::Enum(ty) => Arc::as_ptr(ty).addr(),
            Self::Role(role) => Arc::as_ptr(role).addr(),
            Self::Database(database) => Arc::as_ptr(database).addr(),
        };
        first.map(address) == second.map(address) || first == second
    }

    /// Returns the names that it takes among the relations of its schema, each with what it means.
    pub(crate) fn relations(&self) -> Vec<(&str, (Kind, Oid))> {
        match self {
            Self::Table(table) => {
                let named = table.all_indexes().filter(|index| index.kind != IndexKind::RowId);
                let indexes = named.map(|index| (&*index.name, (Kind::Index, index.id)));
                indexes.chain([(&*table.name, (Kind::Table, table.id))]).collect()
            }
            Self::View(view) => vec![(&view.name, (view.kind(), view.id))],
            Self::Sequence(sequence) => vec![(&sequence.name, (Kind::Sequence, sequence.id))],
            Self::Schema(_) | Self::Enum(_) | Self::Role(_) | Self::Database(_) => Vec::new(),
        }
    }

    /// Returns its name, and those of its indexes and constraints.
    #[must_use]
    pub fn names(&self) -> Vec<&str> {
        match self {
            Self::Table(table) => {
                self.relations().into_iter().map(|(name, _)| name).chain(table.constraint_names()).collect()
            }
            _ => vec![self.title().1],
        }
    }

    /// Returns the enums that its columns have as their types.
    pub(crate) fn column_enums(&self) -> Vec<Oid> {
        let enum_of = |ty: Type| if let Scalar::Enum(id) = ty.scalar { Some(id) } else { None };
        match self {
            Self::Table(table) => table.columns.iter().filter_map(|column| enum_of(column.ty)).collect(),
            Self::View(view) => view.columns.iter().filter_map(|column| enum_of(column.ty)).collect(),
            _ => Vec::new(),
        }
    }

    /// Returns the ids of the objects and indexes that it depends on, apart from its owner and its grantees, and from
    /// what its defaults and checks spell.
    pub(crate) fn used_ids(&self) -> Vec<Oid> {
        let mut ids = self.column_enums();
        ids.extend(self.schema());
        match self {
            Self::Table(table) => {
                ids.extend(table.foreign_keys.iter().map(|key| key.parent));
                ids.extend(table.columns.iter().filter_map(|column| match column.default {
                    Some(ColumnDefault::Sequence(id) | ColumnDefault::Identity(_, id)) => Some(id),
                    _ => None,
                }));
            }
            Self::View(view) => {
                ids.extend(view.sources.iter().map(|source| source.id));
                ids.extend(view.types.iter().map(|(_, id)| id).chain(&view.keys));
            }
            Self::Sequence(sequence) => ids.extend(sequence.owner.map(|(table, _)| table)),
            Self::Role(role) => ids.extend(&role.member_of),
            Self::Schema(_) | Self::Enum(_) | Self::Database(_) => {}
        }
        ids
    }

    /// Returns what messages call its kind, and its name.
    #[must_use]
    pub fn title(&self) -> (&str, &str) {
        match self {
            Self::Schema(schema) => ("schema", &schema.name),
            Self::Table(table) => ("table", &table.name),
            Self::View(view) if view.table.is_some() => ("materialized view", &view.name),
            Self::View(view) => ("view", &view.name),
            Self::Sequence(sequence) => ("sequence", &sequence.name),
            Self::Enum(ty) => ("type", &ty.name),
            Self::Role(role) => ("role", &role.name),
            Self::Database(database) => ("database", &database.name),
        }
    }

    /// Returns who may use it. A role has no owner.
    #[must_use]
    pub fn access(&self) -> Option<&Access> {
        match self {
            Self::Schema(schema) => Some(&schema.access),
            Self::Table(table) => Some(&table.access),
            Self::View(view) => Some(&view.access),
            Self::Sequence(sequence) => Some(&sequence.access),
            Self::Enum(ty) => Some(&ty.access),
            Self::Database(database) => Some(&database.access),
            Self::Role(_) => None,
        }
    }

    /// Like [`Object::access`], to change that.
    pub fn access_mut(&mut self) -> Option<&mut Access> {
        match self {
            Self::Schema(schema) => Some(&mut Arc::make_mut(schema).access),
            Self::Table(table) => Some(&mut Arc::make_mut(table).access),
            Self::View(view) => Some(&mut Arc::make_mut(view).access),
            Self::Sequence(sequence) => Some(&mut Arc::make_mut(sequence).access),
            Self::Enum(ty) => Some(&mut Arc::make_mut(ty).access),
            Self::Database(database) => Some(&mut Arc::make_mut(database).access),
            Self::Role(_) => None,
        }
    }
}

/// The variants of [`Object`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[expect(missing_docs, reason = "see the types")]
pub enum Class {
    Schema,
    Table,
    View,
    Sequence,
    Enum,
    Role,
    Database,
}

/// The kinds of objects that share the names of a schema.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[expect(missing_docs, reason = "the names are those of SQL")]
pub enum Kind {
    Table,
    View,
    MaterializedView,
    Sequence,
    Index,
}

/// A schema.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Schema {
    /// The id.
    pub id: Oid,
    /// The name.
    pub name: String,
    /// For the temporary schema of a session, the id of its gateway.
    pub gateway: Option<u64>,
    /// The text of `COMMENT ON`.
    pub comment: Option<String>,
    /// Its owner, and the privileges of others.
    #[serde(default, skip_serializing_if = "Access::is_default")]
    pub access: Access,
}

/// A view.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct View {
    /// The id.
    pub id: Oid,
    /// The id of its schema.
    pub schema: Oid,
    /// The name.
    pub name: String,
    /// The columns. The id of each is its position, from 1.
    pub columns: Vec<ViewColumn>,
    /// The text of its `SELECT`.
    pub query: String,
    /// What the names in the query meant when the view was created. So renames and new columns do not change it.
    pub sources: Vec<ViewSource>,
    /// The enums that the query names.
    pub types: Vec<(Name, Oid)>,
    /// The literals that depend on the time or on the time zone, each with its type and what it meant at the creation.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub literals: Vec<(String, Type, String)>,
    /// The primary indexes whose keys it groups by, in order to use the other columns of their tables.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub keys: Vec<Oid>,
    /// Its table, if it is materialized.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub table: Option<Oid>,
    /// The text of `COMMENT ON`.
    pub comment: Option<String>,
    /// Its owner, and the privileges of others.
    #[serde(default, skip_serializing_if = "Access::is_default")]
    pub access: Access,
}

impl View {
    /// Returns which kind of view it is.
    #[must_use]
    pub fn kind(&self) -> Kind {
        if self.table.is_some() { Kind::MaterializedView } else { Kind::View }
    }
}

/// A column of a view.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct ViewColumn {
    /// The name.
    pub name: String,
    /// The type.
    pub ty: Type,
    /// The text of `COMMENT ON`.
    pub comment: Option<String>,
}

/// A table, view or sequence that a view uses.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct ViewSource {
    /// The name, as the query spells it.
    pub name: Name,
    /// The id.
    pub id: Oid,
    /// All columns that it had, with their names at that time.
    pub columns: Vec<(ColumnId, String)>,
    /// The columns that the query uses.
    pub used: Vec<ColumnId>,
}

/// A sequence. Its last value is under a key of its own, which changes outside transactions.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Sequence {
    /// The id.
    pub id: Oid,
    /// The id of its schema.
    pub schema: Oid,
    /// The name.
    pub name: String,
    /// The id in the key of its value. `RESTART` replaces it, and so discards the values that gateways have reserved.
    pub storage: Oid,
    /// The first value under that key.
    pub first: i64,
    /// `AS`.
    pub ty: Type,
    /// `START`.
    pub start: i64,
    /// `INCREMENT`.
    pub increment: i64,
    /// `MINVALUE`.
    pub min: i64,
    /// `MAXVALUE`.
    pub max: i64,
    /// `CACHE`.
    pub cache: i64,
    /// `CYCLE`.
    pub cycle: bool,
    /// The table and the column with which it is dropped.
    pub owner: Option<(Oid, ColumnId)>,
    /// The text of `COMMENT ON`.
    pub comment: Option<String>,
    /// Its owner, and the privileges of others.
    #[serde(default, skip_serializing_if = "Access::is_default")]
    pub access: Access,
}

impl Sequence {
    /// Returns the lowest and the highest value of a type, if a sequence can have that type.
    #[must_use]
    pub fn bounds(ty: Type) -> Option<(i64, i64)> {
        match ty {
            Type::INT2 => Some((i16::MIN.into(), i16::MAX.into())),
            Type::INT4 => Some((i32::MIN.into(), i32::MAX.into())),
            Type::INT8 => Some((i64::MIN, i64::MAX)),
            _ => None,
        }
    }
}

/// An enum.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Enum {
    /// The id. Its array type has the next one.
    pub id: Oid,
    /// The id of its schema.
    pub schema: Oid,
    /// The name.
    pub name: String,
    /// The values, in their order.
    pub labels: Vec<Arc<Label>>,
    /// The text of `COMMENT ON`.
    pub comment: Option<String>,
    /// Its owner, and the privileges of others.
    #[serde(default, skip_serializing_if = "Access::is_default")]
    pub access: Access,
}

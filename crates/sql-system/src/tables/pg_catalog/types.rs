//! Types, and how their values are compared.

use sql_catalog::PG_CATALOG;
use sql_types::{NoNames, Oid, Scalar, Type};

use super::BTREE;
use crate::procedure::support_function;
use crate::relation::Relation;
use crate::table::{NULL, Scope, objects, table};
use crate::type_info::{self, C_COLLATION, DEFAULT_COLLATION, OPERATOR_CLASSES};
use crate::{SystemTable, name, role};

/// The ids and names of the collations. All compare bytes.
pub(crate) const COLLATIONS: [(Oid, &str); 3] =
    [(DEFAULT_COLLATION, "default"), (C_COLLATION, "C"), (951, "POSIX")];

pub(in crate::tables) static TABLES: &[SystemTable] = &[
    table!("pg_type", 1247, |scope| for entry in Entry::all(scope) => {
        oid: OID = entry.id,
        typname: NAME = &entry.name,
        typnamespace: OID = entry.schema,
        typowner: OID = role::owner(scope.catalog, entry.id),
        typlen: INT2 = entry.ty.length(),
        typbyval: BOOL = type_info::is_by_value(entry.ty),
        typtype: CHAR = entry.kind(),
        typcategory: CHAR = if entry.is_row { 'C' } else { entry.ty.category() },
        typispreferred: BOOL = entry.ty.is_preferred(),
        typisdefined: BOOL = true,
        typdelim: CHAR = ',',
        typrelid: OID = if entry.is_row { entry.id } else { 0 },
        typsubscript: REGPROC = match entry.ty {
            Type::NAME => support_function("raw_array", "subscript_handler"),
            ty if ty.element().is_some() => support_function("array", "subscript_handler"),
            _ => entry.function("subscript_handler"),
        },
        typelem: OID = if entry.ty == Type::NAME { Type::CHAR.oid() } else { entry.ty.element().map_or(0, Type::oid) },
        typarray: OID = if has_array(entry.ty) && !entry.is_row { entry.ty.array().oid() } else { 0 },
        typinput: REGPROC = entry.function("in"),
        typoutput: REGPROC = entry.function("out"),
        typreceive: REGPROC = entry.function("recv"),
        typsend: REGPROC = entry.function("send"),
        typmodin: REGPROC = entry.modifier_function("typmodin"),
        typmodout: REGPROC = entry.modifier_function("typmodout"),
        typanalyze: REGPROC = entry.function("typanalyze"),
        typalign: CHAR = type_info::alignment(entry.ty),
        typstorage: CHAR = type_info::storage(entry.ty),
        typnotnull: BOOL = false,
        typbasetype: OID = 0,
        typtypmod: INT4 = -1,
        typndims: INT4 = 0,
        typcollation: OID = type_info::collation(entry.ty),
        typdefaultbin: TEXT = NULL,
        typdefault: TEXT = NULL,
        typacl: [TEXT] = NULL,
    })
    .keyed_by(&["oid"])
    .named_by(&["typname"]),
    table!("pg_enum", 3501, |scope| for (id, (ty, label)) in (sql_catalog::FIRST_USER_OID..).zip(
        objects!(scope, Enum).flat_map(|ty| ty.labels.iter().map(move |label| (ty, label)))
    ) => {
        // Labels have no ids of their own, so this one changes when other labels are added.
        oid: OID = id,
        enumtypid: OID = ty.id,
        enumsortorder: FLOAT4 = label.order as f32,
        enumlabel: NAME = &label.name,
    }),
    table!("pg_collation", 3456, |_| for (id, name) in COLLATIONS => {
        oid: OID = id,
        collname: NAME = name,
        collnamespace: OID = PG_CATALOG,
        collowner: OID = sql_catalog::SUPERUSER,
        collprovider: CHAR = if id == DEFAULT_COLLATION { 'd' } else { 'c' },
        collisdeterministic: BOOL = true,
        collencoding: INT4 = -1,
        collcollate: TEXT = (id != DEFAULT_COLLATION).then_some(name),
        collctype: TEXT = (id != DEFAULT_COLLATION).then_some(name),
        colllocale: TEXT = NULL,
        collicurules: TEXT = NULL,
        collversion: TEXT = NULL,
    }),
    table!("pg_opclass", 2616, |_| for &(id, name, family, ty) in OPERATOR_CLASSES => {
        oid: OID = id,
        opcmethod: OID = BTREE,
        opcname: NAME = name,
        opcnamespace: OID = PG_CATALOG,
        opcowner: OID = sql_catalog::SUPERUSER,
        opcfamily: OID = family,
        opcintype: OID = ty,
        opcdefault: BOOL = type_info::is_default_class(name),
        opckeytype: OID = 0,
    }),
];

/// A row of `pg_type`.
struct Entry {
    id: Oid,
    schema: Oid,
    name: String,
    ty: Type,
    /// Whether it is the type of the rows of a relation, with which it shares its id.
    is_row: bool,
}

impl Entry {
    fn all(scope: Scope<'_>) -> impl Iterator<Item = Self> {
        let entry = |schema, name, ty: Type| Self { id: ty.oid(), schema, name, ty, is_row: false };
        let built_in = Type::built_in()
            .flat_map(|ty| std::iter::once(ty).chain(has_array(ty).then(|| ty.array())))
            .map(move |ty| entry(PG_CATALOG, ty.name(&NoNames), ty))
            .filter(move |entry| scope.includes(entry.id, &entry.name));
        let enums = objects!(scope, Enum).flat_map(move |it| {
            let ty = Type::of(Scalar::Enum(it.id));
            let array_name = format!("_{}", name::clip(&it.name, name::MAX_BYTES - 1));
            [entry(it.schema, it.name.clone(), ty), entry(it.schema, array_name, ty.array())]
        });
        let rows =
            Relation::all(scope).filter(|relation| relation.has_row_type()).map(move |relation| Self {
                id: relation.id,
                is_row: true,
                ..entry(relation.schema, relation.name.to_owned(), Type::RECORD)
            });
        built_in.chain(enums).chain(rows)
    }

    /// Returns `typtype`.
    fn kind(&self) -> char {
        match self.ty.scalar {
            _ if self.is_row => 'c',
            Scalar::Unknown | Scalar::Record | Scalar::Void => 'p',
            Scalar::Enum(_) if !self.ty.is_array => 'e',
            _ => 'b',
        }
    }

    /// Returns the function that does a task for values of the type.
    fn function(&self, task: &str) -> Oid {
        let subject = match self.ty.scalar {
            _ if self.ty.is_array => "array",
            Scalar::Enum(_) => "enum",
            Scalar::Record => "record",
            _ => &self.name,
        };
        support_function(subject, task)
    }

    /// Returns the function that does a task for the modifier of the type, which an array shares with its elements.
    fn modifier_function(&self, task: &str) -> Oid {
        if self.schema == PG_CATALOG { support_function(self.name.trim_start_matches('_'), task) } else { 0 }
    }
}

fn has_array(ty: Type) -> bool {
    !ty.is_array && !matches!(ty.scalar, Scalar::Unknown | Scalar::Void)
}

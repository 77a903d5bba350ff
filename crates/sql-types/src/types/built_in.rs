//! What `pg_type` says about each type.

use super::{Oid, Scalar, Type};
use crate::Names;
use crate::text::quote_identifier;

#[derive(Clone, Copy)]
struct Entry {
    scalar: Scalar,
    name: &'static str,
    sql_name: &'static str,
    oid: Oid,
    /// 0 if there are no arrays of the type.
    array_oid: Oid,
    length: i16,
    category: char,
}

const fn entry(
    scalar: Scalar,
    name: &'static str,
    sql_name: &'static str,
    oid: Oid,
    array_oid: Oid,
    length: i16,
    category: char,
) -> Entry {
    Entry { scalar, name, sql_name, oid, array_oid, length, category }
}

/// The common types come first, because the table is searched from the top.
static BUILT_IN: &[Entry] = &[
    entry(Scalar::Int4, "int4", "integer", 23, 1007, 4, 'N'),
    entry(Scalar::Text, "text", "text", 25, 1009, -1, 'S'),
    entry(Scalar::Int8, "int8", "bigint", 20, 1016, 8, 'N'),
    entry(Scalar::Unknown, "unknown", "unknown", 705, 0, -2, 'X'),
    entry(Scalar::Bool, "bool", "boolean", 16, 1000, 1, 'B'),
    entry(Scalar::Int2, "int2", "smallint", 21, 1005, 2, 'N'),
    entry(Scalar::Float4, "float4", "real", 700, 1021, 4, 'N'),
    entry(Scalar::Float8, "float8", "double precision", 701, 1022, 8, 'N'),
    entry(Scalar::Numeric, "numeric", "numeric", 1700, 1231, -1, 'N'),
    entry(Scalar::Varchar, "varchar", "character varying", 1043, 1015, -1, 'S'),
    entry(Scalar::Bpchar, "bpchar", "character", 1042, 1014, -1, 'S'),
    entry(Scalar::Bytea, "bytea", "bytea", 17, 1001, -1, 'U'),
    entry(Scalar::Uuid, "uuid", "uuid", 2950, 2951, 16, 'U'),
    entry(Scalar::Date, "date", "date", 1082, 1182, 4, 'D'),
    entry(Scalar::Time, "time", "time without time zone", 1083, 1183, 8, 'D'),
    entry(Scalar::Timestamp, "timestamp", "timestamp without time zone", 1114, 1115, 8, 'D'),
    entry(Scalar::TimestampTz, "timestamptz", "timestamp with time zone", 1184, 1185, 8, 'D'),
    entry(Scalar::Interval, "interval", "interval", 1186, 1187, 16, 'T'),
    entry(Scalar::Json, "json", "json", 114, 199, -1, 'U'),
    entry(Scalar::Jsonb, "jsonb", "jsonb", 3802, 3807, -1, 'U'),
    entry(Scalar::Inet, "inet", "inet", 869, 1041, -1, 'I'),
    entry(Scalar::Cidr, "cidr", "cidr", 650, 651, -1, 'I'),
    entry(Scalar::Name, "name", "name", 19, 1003, 64, 'S'),
    entry(Scalar::Char, "char", "\"char\"", 18, 1002, 1, 'Z'),
    entry(Scalar::Oid, "oid", "oid", 26, 1028, 4, 'N'),
    entry(Scalar::RegClass, "regclass", "regclass", 2205, 2210, 4, 'N'),
    entry(Scalar::RegType, "regtype", "regtype", 2206, 2211, 4, 'N'),
    entry(Scalar::RegNamespace, "regnamespace", "regnamespace", 4089, 4090, 4, 'N'),
    entry(Scalar::RegProc, "regproc", "regproc", 24, 1008, 4, 'N'),
    entry(Scalar::Int2Vector, "int2vector", "int2vector", 22, 1006, -1, 'A'),
    entry(Scalar::OidVector, "oidvector", "oidvector", 30, 1013, -1, 'A'),
    entry(Scalar::Record, "record", "record", 2249, 2287, -1, 'P'),
    entry(Scalar::Void, "void", "void", 2278, 0, 4, 'P'),
];

impl Scalar {
    /// Returns the entry of a built-in type, or one without names for an enum.
    fn entry(self) -> Entry {
        match (self, BUILT_IN.iter().find(|entry| entry.scalar == self)) {
            (_, Some(entry)) => *entry,
            (Self::Enum(oid), None) => entry(self, "???", "???", oid, oid.wrapping_add(1), 4, 'E'),
            (_, None) => entry(self, "???", "???", 0, 0, -1, 'U'),
        }
    }

    /// Returns the name in SQL of a built-in type.
    pub(crate) fn sql_name(self) -> &'static str {
        self.entry().sql_name
    }
}

impl Type {
    /// Returns the built-in types that are not arrays.
    pub fn built_in() -> impl Iterator<Item = Self> {
        BUILT_IN.iter().map(|entry| Self::of(entry.scalar))
    }

    /// Returns the built-in type with this `typname`, such as `int4` or `_text`. `string` is `text`.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        let find = |name| BUILT_IN.iter().find(|entry| entry.name == name);
        match name.strip_prefix('_') {
            Some(element) => {
                find(element).filter(|entry| entry.array_oid != 0).map(|entry| Self::of(entry.scalar).array())
            }
            None if name == "string" => Some(Self::TEXT),
            None => find(name).map(|entry| Self::of(entry.scalar)),
        }
    }

    /// Returns the built-in type with this oid.
    #[must_use]
    pub fn with_oid(oid: Oid) -> Option<Self> {
        let entry = BUILT_IN.iter().find(|entry| oid != 0 && (entry.oid == oid || entry.array_oid == oid))?;
        Some(Self { is_array: entry.array_oid == oid, ..Self::of(entry.scalar) })
    }

    /// Returns the oid.
    #[must_use]
    pub fn oid(self) -> Oid {
        let Entry { oid, array_oid, .. } = self.scalar.entry();
        if self.is_array { array_oid } else { oid }
    }

    /// Returns `typlen`.
    #[must_use]
    pub fn length(self) -> i16 {
        if self.is_array { -1 } else { self.scalar.entry().length }
    }

    /// Returns `typcategory`.
    #[must_use]
    pub fn category(self) -> char {
        if self.is_array && self.scalar != Scalar::Record { 'A' } else { self.scalar.entry().category }
    }

    /// Returns `typispreferred`.
    #[must_use]
    pub fn is_preferred(self) -> bool {
        use Scalar::{Bool, Float8, Inet, Interval, Oid, Text, TimestampTz};
        !self.is_array && matches!(self.scalar, Bool | Float8 | Inet | Interval | Oid | Text | TimestampTz)
    }

    /// Returns `typname`.
    #[must_use]
    pub fn name(self, names: &dyn Names) -> String {
        let name = self.enum_name(names).unwrap_or(self.scalar.entry().name);
        if self.is_array { format!("_{name}") } else { name.to_owned() }
    }

    /// Returns the name as `format_type` and error messages have it, such as `character varying(10)[]`.
    #[must_use]
    pub fn describe(self, names: &dyn Names) -> String {
        let name = self.enum_name(names).map_or_else(|| self.scalar.sql_name().to_owned(), quote_identifier);
        let (name, zone) = match self.scalar {
            Scalar::Time | Scalar::Timestamp | Scalar::TimestampTz => {
                name.split_at(name.find(' ').unwrap_or(name.len()))
            }
            _ => (name.as_str(), ""),
        };
        format!("{name}{}{zone}{}", self.describe_modifier(), if self.is_array { "[]" } else { "" })
    }

    fn enum_name(self, names: &dyn Names) -> Option<&str> {
        match self.scalar {
            Scalar::Enum(oid) => names.enum_name(oid),
            _ => None,
        }
    }
}

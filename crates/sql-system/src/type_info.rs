//! What PostgreSQL's catalogs say about the storage, collation and order of a type.

use sql_catalog::OperatorClass;
use sql_types::{Oid, Scalar, Type};

/// The id of the collation `default`.
pub(crate) const DEFAULT_COLLATION: Oid = 100;
/// The id of the collation `C`.
pub(crate) const C_COLLATION: Oid = 950;

const ANYARRAY: Oid = 2277;
const ANYENUM: Oid = 3500;

/// The operator classes of B-trees, with the id, name, family and type of each.
pub(crate) const OPERATOR_CLASSES: &[(Oid, &str, Oid, Oid)] = &[
    (1978, "int4_ops", 1976, 23),
    (1979, "int2_ops", 1976, 21),
    (1981, "oid_ops", 1989, 26),
    (3122, "date_ops", 434, 1082),
    (3123, "float8_ops", 1970, 701),
    (3124, "int8_ops", 1976, 20),
    (3125, "numeric_ops", 1988, 1700),
    (3126, "text_ops", 1994, 25),
    (3127, "timestamptz_ops", 434, 1184),
    (3128, "timestamp_ops", 434, 1114),
    (4217, "text_pattern_ops", 2095, 25),
    (4218, "varchar_pattern_ops", 2095, 25),
    (4219, "bpchar_pattern_ops", 2097, 1042),
    (10000, "array_ops", 397, ANYARRAY),
    (10003, "bool_ops", 424, 16),
    (10004, "bpchar_ops", 426, 1042),
    (10006, "bytea_ops", 428, 17),
    (10007, "char_ops", 429, 18),
    (10012, "float4_ops", 1970, 700),
    (10015, "inet_ops", 1974, 869),
    (10022, "interval_ops", 1982, 1186),
    (10028, "name_ops", 1994, 19),
    (10032, "oidvector_ops", 1991, 30),
    (10038, "time_ops", 1996, 1083),
    (10065, "uuid_ops", 2968, 2950),
    (10069, "enum_ops", 3522, ANYENUM),
    (10088, "jsonb_ops", 4033, 3802),
];

/// Returns the operator class of an index on this type, which may have `chosen` one.
pub(crate) fn operator_class(ty: Type, chosen: Option<OperatorClass>) -> Oid {
    let input = match ty.scalar {
        _ if ty.is_array => ANYARRAY,
        Scalar::Int2Vector => ANYARRAY,
        Scalar::Enum(_) => ANYENUM,
        Scalar::Varchar => Type::TEXT.oid(),
        Scalar::Cidr => Type::INET.oid(),
        Scalar::RegClass | Scalar::RegType | Scalar::RegNamespace | Scalar::RegProc => Type::OID.oid(),
        _ => ty.oid(),
    };
    let found = OPERATOR_CLASSES.iter().find(|&&(_, name, _, ty)| match chosen {
        Some(chosen) => name == chosen.name(),
        None => ty == input && is_default_class(name),
    });
    found.map_or(0, |class| class.0)
}

/// Returns whether an operator class is the default for its type.
pub(crate) fn is_default_class(name: &str) -> bool {
    !name.ends_with("_pattern_ops")
}

/// Returns `typcollation`.
pub(crate) fn collation(ty: Type) -> Oid {
    match ty.scalar {
        Scalar::Text | Scalar::Varchar | Scalar::Bpchar => DEFAULT_COLLATION,
        Scalar::Name => C_COLLATION,
        _ => 0,
    }
}

/// Returns `typbyval`.
pub(crate) fn is_by_value(ty: Type) -> bool {
    (1..=8).contains(&ty.length())
}

/// Returns `typalign`.
pub(crate) fn alignment(ty: Type) -> char {
    match ty.scalar {
        Scalar::Int8 | Scalar::Float8 | Scalar::Record => 'd',
        Scalar::Time | Scalar::Timestamp | Scalar::TimestampTz | Scalar::Interval => 'd',
        _ if ty.is_array => 'i',
        Scalar::Bool | Scalar::Char | Scalar::Name | Scalar::Uuid | Scalar::Unknown => 'c',
        Scalar::Int2 => 's',
        _ => 'i',
    }
}

/// Returns `typstorage`.
pub(crate) fn storage(ty: Type) -> char {
    match ty.scalar {
        _ if ty.is_array => 'x',
        Scalar::Numeric | Scalar::Inet | Scalar::Cidr => 'm',
        Scalar::Int2Vector | Scalar::OidVector => 'p',
        _ if ty.length() == -1 => 'x',
        _ => 'p',
    }
}

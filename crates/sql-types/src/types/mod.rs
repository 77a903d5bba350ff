//! The types of values.

mod built_in;
mod modifier;

use serde::{Deserialize, Serialize};

/// The id of a type or of another object, as clients see it.
pub type Oid = u32;

/// A type that is not an array. Descriptors store the names of these variants.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the names are those of pg_type")]
pub enum Scalar {
    Bool,
    Int2,
    Int4,
    Int8,
    Float4,
    Float8,
    Numeric,
    Text,
    Varchar,
    Bpchar,
    Bytea,
    Uuid,
    Date,
    Time,
    Timestamp,
    TimestampTz,
    Interval,
    Json,
    Jsonb,
    Inet,
    Cidr,
    /// The oid of its array type is one higher.
    Enum(Oid),
    // The system catalogs need these.
    Name,
    /// `"char"`, with the quotes.
    Char,
    Oid,
    RegClass,
    RegType,
    RegNamespace,
    RegProc,
    Int2Vector,
    OidVector,
    // No column has these.
    /// A quoted literal, `NULL` or a parameter, until its context gives it a type.
    Unknown,
    Record,
    Void,
}

/// The type of a column or of an expression.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct Type {
    /// The type itself, or that of its elements.
    pub scalar: Scalar,
    /// Whether it is a one-dimensional array.
    pub is_array: bool,
    /// The length or precision, encoded as in `atttypmod`. It is -1 if there is none.
    pub modifier: i32,
}

#[expect(missing_docs, reason = "the names are those of pg_type")]
impl Type {
    pub const BOOL: Self = Self::of(Scalar::Bool);
    pub const INT2: Self = Self::of(Scalar::Int2);
    pub const INT4: Self = Self::of(Scalar::Int4);
    pub const INT8: Self = Self::of(Scalar::Int8);
    pub const FLOAT4: Self = Self::of(Scalar::Float4);
    pub const FLOAT8: Self = Self::of(Scalar::Float8);
    pub const NUMERIC: Self = Self::of(Scalar::Numeric);
    pub const TEXT: Self = Self::of(Scalar::Text);
    pub const VARCHAR: Self = Self::of(Scalar::Varchar);
    pub const BPCHAR: Self = Self::of(Scalar::Bpchar);
    pub const BYTEA: Self = Self::of(Scalar::Bytea);
    pub const UUID: Self = Self::of(Scalar::Uuid);
    pub const DATE: Self = Self::of(Scalar::Date);
    pub const TIME: Self = Self::of(Scalar::Time);
    pub const TIMESTAMP: Self = Self::of(Scalar::Timestamp);
    pub const TIMESTAMPTZ: Self = Self::of(Scalar::TimestampTz);
    pub const INTERVAL: Self = Self::of(Scalar::Interval);
    pub const JSON: Self = Self::of(Scalar::Json);
    pub const JSONB: Self = Self::of(Scalar::Jsonb);
    pub const INET: Self = Self::of(Scalar::Inet);
    pub const CIDR: Self = Self::of(Scalar::Cidr);
    pub const NAME: Self = Self::of(Scalar::Name);
    pub const CHAR: Self = Self::of(Scalar::Char);
    pub const OID: Self = Self::of(Scalar::Oid);
    pub const REGCLASS: Self = Self::of(Scalar::RegClass);
    pub const REGTYPE: Self = Self::of(Scalar::RegType);
    pub const REGNAMESPACE: Self = Self::of(Scalar::RegNamespace);
    pub const REGPROC: Self = Self::of(Scalar::RegProc);
    pub const INT2VECTOR: Self = Self::of(Scalar::Int2Vector);
    pub const OIDVECTOR: Self = Self::of(Scalar::OidVector);
    pub const UNKNOWN: Self = Self::of(Scalar::Unknown);
    pub const RECORD: Self = Self::of(Scalar::Record);
    pub const VOID: Self = Self::of(Scalar::Void);
}

impl Type {
    /// Returns the type without a modifier.
    #[must_use]
    pub const fn of(scalar: Scalar) -> Self {
        Self { scalar, is_array: false, modifier: -1 }
    }

    /// Returns the type of arrays of this type.
    #[must_use]
    pub const fn array(self) -> Self {
        Self { is_array: true, ..self }
    }

    /// Returns the type of the elements, if this is an array or one of the two vectors.
    #[must_use]
    pub const fn element(self) -> Option<Self> {
        match self.scalar {
            _ if self.is_array => Some(Self { is_array: false, ..self }),
            Scalar::Int2Vector => Some(Self::INT2),
            Scalar::OidVector => Some(Self::OID),
            _ => None,
        }
    }

    /// Returns this type without its modifier.
    #[must_use]
    pub const fn base(self) -> Self {
        Self { modifier: -1, ..self }
    }

    /// Returns whether values can be compared, and so be sorted, grouped and indexed. `json` cannot.
    #[must_use]
    pub fn is_ordered(self) -> bool {
        !matches!(self.scalar, Scalar::Json | Scalar::Void)
    }
}

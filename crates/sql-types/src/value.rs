//! Values, and their order.

use std::cmp::Ordering;
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::datetime::{Date, Interval, Time, Timestamp};
use crate::json::Json;
use crate::{Error, Numeric, Result, Type};

/// A value of any type. Clones are cheap.
///
/// `Ord` is the order of `ORDER BY`, with NULL last and equal to itself. So `1.0` equals `1.00`, and `0` equals `-0`.
#[derive(Clone, Debug, Default)]
pub enum Value {
    /// NULL, and the only value of `void`.
    #[default]
    Null,
    /// `boolean`.
    Bool(bool),
    /// Integers of any width, `oid`, and the `reg` types.
    Int(i64),
    /// `real` and `double precision`. A `real` holds a number that an `f32` can represent.
    Float(f64),
    /// `numeric`.
    Numeric(Numeric),
    /// `text`, `varchar`, `name`, `"char"`, `json` and `unknown`.
    Text(Arc<str>),
    /// `char(n)`, whose trailing spaces do not count in comparisons.
    Bpchar(Arc<str>),
    /// `bytea`.
    Bytea(Bytes),
    /// `uuid`.
    Uuid([u8; 16]),
    /// `date`.
    Date(Date),
    /// `time`.
    Time(Time),
    /// `timestamp`, and `timestamptz` in UTC.
    Timestamp(Timestamp),
    /// `interval`.
    Interval(Interval),
    /// `jsonb`.
    Jsonb(Arc<Json>),
    /// A value of an enum.
    Enum(Arc<Label>),
    /// An array or a vector.
    Array(Arc<Array>),
    /// `ROW(…)`.
    Record(Arc<[Field]>),
}

/// A value of an enum, as its type defines it.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Label {
    /// The text.
    pub name: String,
    /// Its place in the order. It never changes, and is what rows and keys store.
    pub order: f64,
}

/// A one-dimensional array.
#[derive(Clone, Debug)]
pub struct Array {
    /// The subscript of the first element: 1 by default, and 0 in vectors.
    pub lower_bound: i32,
    /// The elements.
    pub elements: Vec<Value>,
}

/// A field of a record.
#[derive(Clone, Debug)]
pub struct Field {
    /// The name, such as `f1`.
    pub name: Arc<str>,
    /// The type.
    pub ty: Type,
    /// The value.
    pub value: Value,
}

/// Declares methods that return the contents of a variant. Types are checked before a statement runs, so another
/// variant is a bug.
macro_rules! accessors {
    ($($name:ident -> $ty:ty: $pattern:pat => $contents:expr;)*) => {$(
        #[doc = concat!("Returns the contents of `", stringify!($pattern), "`, or an internal error.")]
        pub fn $name(&self) -> Result<$ty> {
            match self {
                $pattern => Ok($contents),
                _ => Err(Error::internal(concat!("a value is not ", stringify!($pattern)))),
            }
        }
    )*};
}

impl Value {
    /// The size of the largest value that a function may return, in bytes. It equals that of a message.
    pub const MAX_BYTES: usize = 16 << 20;

    accessors! {
        as_bool -> bool: Self::Bool(value) => *value;
        as_int -> i64: Self::Int(value) => *value;
        as_float -> f64: Self::Float(value) => *value;
        as_numeric -> &Numeric: Self::Numeric(value) => value;
        as_text -> &str: Self::Text(value) | Self::Bpchar(value) => value;
        as_bytea -> &Bytes: Self::Bytea(value) => value;
        as_date -> Date: Self::Date(value) => *value;
        as_time -> Time: Self::Time(value) => *value;
        as_timestamp -> Timestamp: Self::Timestamp(value) => *value;
        as_interval -> Interval: Self::Interval(value) => *value;
        as_jsonb -> &Arc<Json>: Self::Jsonb(value) => value;
        as_array -> &Array: Self::Array(value) => value;
    }

    /// Returns a `text`.
    pub fn text(text: impl Into<Arc<str>>) -> Self {
        Self::Text(text.into())
    }

    /// Returns an array whose first subscript is 1.
    pub fn array(elements: impl IntoIterator<Item = Self>) -> Self {
        Self::Array(Arc::new(Array { lower_bound: 1, elements: elements.into_iter().collect() }))
    }

    /// Returns whether this is NULL.
    #[must_use]
    pub fn is_null(&self) -> bool {
        matches!(self, Self::Null)
    }

    /// Returns whether nothing can tell the two apart. `1.0` and `1.00` are equal, but not identical.
    #[must_use]
    pub fn is_identical(&self, _other: &Self) -> bool {
        todo!()
    }

    /// Returns roughly how many bytes of memory the value takes, including itself.
    #[must_use]
    pub fn size(&self) -> usize {
        todo!()
    }
}

impl Ord for Value {
    fn cmp(&self, _other: &Self) -> Ordering {
        todo!()
    }
}

impl PartialOrd for Value {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Value {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Value {}

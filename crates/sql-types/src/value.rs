//! Values, and their order.

use std::cmp::Ordering;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::datetime::{Date, Interval, Time, Timestamp};
use crate::json::Json;
use crate::{Error, Numeric, Result, Type, error};

const LEAST_MAX_BYTES: usize = 16 << 20;
/// See [`Value::max_bytes`]. It is set once, when the program starts.
static MAX_BYTES: AtomicUsize = AtomicUsize::new(LEAST_MAX_BYTES);

/// A value of any type. Clones are cheap.
///
/// `Ord` is the order of `ORDER BY`, with NULL last and equal to itself. So `1.0` equals `1.00`, and `0` equals `-0`.
#[derive(Clone, Debug, Default)]
pub enum Value {
    /// NULL.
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
    /// `text`, `varchar`, `name`, `json`, `unknown`, and `void`, which is empty.
    /// A `"char"` has its byte as a code point, or nothing for 0.
    Text(Arc<str>),
    /// `char(n)`, whose trailing spaces do not count in comparisons.
    Bpchar(Arc<str>),
    /// `bytea`, and also `inet` and `cidr`: see [`crate::network`].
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
    /// Whether it was cut from an array with NULLs. PostgreSQL's binary format then says that it may have some.
    pub had_nulls: bool,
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
    /// Returns the size of the largest value, in bytes.
    #[must_use]
    pub fn max_bytes() -> usize {
        MAX_BYTES.load(Relaxed)
    }

    /// Adapts that size to the memory of the process. Functions make several copies of a value before any budget counts
    /// it, so a larger value could get the whole process killed.
    pub fn set_max_bytes_for(memory_bytes: usize) {
        MAX_BYTES.store((memory_bytes / 16).clamp(LEAST_MAX_BYTES, 1 << 30), Relaxed);
    }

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

    /// Returns a `"char"`.
    #[must_use]
    pub fn from_char(byte: u8) -> Self {
        if byte == 0 { Self::text("") } else { Self::text(char::from(byte).to_string()) }
    }

    /// Returns the byte of a `"char"`, or an internal error.
    pub fn as_char(&self) -> Result<u8> {
        Ok(self.as_text()?.chars().next().map_or(0, |first| first as u8))
    }

    /// Returns the elements of an array, or none for NULL. The array stays shared, so it still counts as used memory.
    /// Any other value is an internal error.
    pub fn into_elements(self) -> Result<impl Iterator<Item = Self>> {
        let length = if self.is_null() { 0 } else { self.as_array()?.elements.len() };
        Ok((0..length).filter_map(move |index| self.as_array().ok()?.elements.get(index).cloned()))
    }

    /// Returns an array whose first subscript is 1.
    pub fn array(elements: impl IntoIterator<Item = Self>) -> Self {
        Self::Array(Arc::new(Array::new(1, elements.into_iter().collect())))
    }

    /// Like [`Value::array`], but stops at the first error, and refuses an array beyond [`Value::max_bytes`].
    pub fn try_array(elements: impl IntoIterator<Item = Result<Self>>) -> Result<Self> {
        Self::try_array_from(1, elements)
    }

    /// Like [`Value::try_array`], with the subscript of the first element.
    pub fn try_array_from(
        lower_bound: i32,
        elements: impl IntoIterator<Item = Result<Self>>,
    ) -> Result<Self> {
        let (mut size, mut all) = (0, Vec::new());
        for element in elements {
            let element = element?;
            size += element.size();
            Self::check_size(size)?;
            all.push(element);
        }
        if lower_bound.checked_add(all.len() as i32).is_none() {
            return Err(error!(PROGRAM_LIMIT_EXCEEDED, "array lower bound is too large: {lower_bound}"));
        }
        let lower_bound = if all.is_empty() { 1 } else { lower_bound };
        Ok(Self::Array(Arc::new(Array::new(lower_bound, all))))
    }

    /// Refuses a value of more than [`Value::max_bytes`].
    pub fn check_size(bytes: usize) -> Result<()> {
        if bytes > Self::max_bytes() {
            return Err(error!(PROGRAM_LIMIT_EXCEEDED, "value is too large")
                .with_detail(format!("A value may take up to {} MiB.", Self::max_bytes() >> 20))
                .with_hint("The limit is a sixteenth of --memory-bytes of kv-sql, up to 1 GiB."));
        }
        Ok(())
    }

    /// Returns whether this is NULL.
    #[must_use]
    pub fn is_null(&self) -> bool {
        matches!(self, Self::Null)
    }

    /// Returns whether nothing can tell the two apart. `1.0` and `1.00` are equal, but not identical.
    #[must_use]
    pub fn is_identical(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Float(a), Self::Float(b)) => a.to_bits() == b.to_bits() || a.is_nan() && b.is_nan(),
            (Self::Numeric(a), Self::Numeric(b)) => a.scale() == b.scale() && a == b,
            (Self::Bpchar(a), Self::Bpchar(b)) => a == b,
            (Self::Interval(a), Self::Interval(b)) => a == b,
            (Self::Enum(a), Self::Enum(b)) => a == b,
            // Only the scales of their numbers can differ, which their texts show.
            (Self::Jsonb(a), Self::Jsonb(b)) => Arc::ptr_eq(a, b) || a == b && a.text() == b.text(),
            (Self::Array(a), Self::Array(b)) => {
                a.shape() == b.shape() && a.elements.iter().zip(&b.elements).all(|(a, b)| a.is_identical(b))
            }
            (Self::Record(a), Self::Record(b)) => {
                let same = |(a, b): (&Field, &Field)| {
                    a.name == b.name && a.ty == b.ty && a.value.is_identical(&b.value)
                };
                a.len() == b.len() && a.iter().zip(b.iter()).all(same)
            }
            _ => self.rank() == other.rank() && self == other,
        }
    }

    /// Returns roughly how many bytes of memory the value takes, including itself.
    #[must_use]
    pub fn size(&self) -> usize {
        /// The counters of an `Arc`.
        const SHARED: usize = 16;

        size_of::<Self>()
            + match self {
                Self::Numeric(number) => number.size(),
                Self::Text(text) | Self::Bpchar(text) => SHARED + text.len(),
                Self::Bytea(bytes) => bytes.len(),
                Self::Jsonb(json) => SHARED + json.size(),
                Self::Array(array) => {
                    SHARED + size_of::<Array>() + array.elements.iter().map(Self::size).sum::<usize>()
                }
                Self::Record(fields) => {
                    let label = size_of::<Field>() - size_of::<Self>();
                    SHARED + fields.iter().map(|field| label + field.value.size()).sum::<usize>()
                }
                _ => 0,
            }
    }

    /// Returns about as much as [`Value::size`], in constant time, because it does not look into elements.
    #[must_use]
    pub fn shallow_size(&self) -> usize {
        size_of::<Self>()
            * match self {
                Self::Array(array) => array.elements.len(),
                Self::Record(fields) => fields.len(),
                Self::Jsonb(json) => match &**json {
                    Json::Array(elements) => elements.len(),
                    Json::Object(members) => members.len(),
                    _ => return self.size(),
                },
                _ => return self.size(),
            }
    }

    /// Returns whether dropping this value would free memory, because it has some and no clone shares it.
    #[must_use]
    pub fn is_unique(&self) -> bool {
        match self {
            Self::Numeric(number) => number.is_unique(),
            Self::Text(text) | Self::Bpchar(text) => Arc::strong_count(text) == 1,
            Self::Bytea(bytes) => bytes.is_unique(),
            Self::Jsonb(json) => Arc::strong_count(json) == 1,
            Self::Array(array) => Arc::strong_count(array) == 1,
            Self::Record(fields) => Arc::strong_count(fields) == 1,
            _ => false,
        }
    }

    /// Orders values of different variants. Apart from NULL, they only meet as the fields of records.
    fn rank(&self) -> u8 {
        match self {
            Self::Bool(_) => 0,
            Self::Int(_) => 1,
            Self::Float(_) => 2,
            Self::Numeric(_) => 3,
            Self::Text(_) => 4,
            Self::Bpchar(_) => 5,
            Self::Bytea(_) => 6,
            Self::Uuid(_) => 7,
            Self::Date(_) => 8,
            Self::Time(_) => 9,
            Self::Timestamp(_) => 10,
            Self::Interval(_) => 11,
            Self::Jsonb(_) => 12,
            Self::Enum(_) => 13,
            Self::Array(_) => 14,
            Self::Record(_) => 15,
            Self::Null => 16,
        }
    }
}

impl Array {
    /// Returns an array whose first element has this subscript.
    #[must_use]
    pub fn new(lower_bound: i32, elements: Vec<Value>) -> Self {
        Self { lower_bound, elements, had_nulls: false }
    }

    /// Returns the flag for NULLs of the binary format.
    #[must_use]
    pub fn may_have_nulls(&self) -> bool {
        self.had_nulls || self.elements.iter().any(Value::is_null)
    }

    /// Returns the number of elements and the first subscript. All empty arrays are alike.
    pub(crate) fn shape(&self) -> (usize, i32) {
        (self.elements.len(), if self.elements.is_empty() { 1 } else { self.lower_bound })
    }
}

impl Ord for Value {
    fn cmp(&self, other: &Self) -> Ordering {
        match (self, other) {
            (Self::Bool(a), Self::Bool(b)) => a.cmp(b),
            (Self::Int(a), Self::Int(b)) => a.cmp(b),
            (Self::Float(a), Self::Float(b)) => a.partial_cmp(b).unwrap_or(a.is_nan().cmp(&b.is_nan())),
            (Self::Numeric(a), Self::Numeric(b)) => a.cmp(b),
            (Self::Text(a), Self::Text(b)) => a.cmp(b),
            (Self::Bpchar(a), Self::Bpchar(b)) => a.trim_end_matches(' ').cmp(b.trim_end_matches(' ')),
            (Self::Bytea(a), Self::Bytea(b)) => a.cmp(b),
            (Self::Uuid(a), Self::Uuid(b)) => a.cmp(b),
            (Self::Date(a), Self::Date(b)) => a.cmp(b),
            (Self::Time(a), Self::Time(b)) => a.cmp(b),
            (Self::Timestamp(a), Self::Timestamp(b)) => a.cmp(b),
            (Self::Interval(a), Self::Interval(b)) => a.span().cmp(&b.span()),
            (Self::Jsonb(a), Self::Jsonb(b)) => a.cmp(b),
            (Self::Enum(a), Self::Enum(b)) => a.order.total_cmp(&b.order),
            (Self::Array(a), Self::Array(b)) => a.elements.cmp(&b.elements).then(a.shape().cmp(&b.shape())),
            (Self::Record(a), Self::Record(b)) => {
                a.iter().map(|field| &field.value).cmp(b.iter().map(|field| &field.value))
            }
            _ => self.rank().cmp(&other.rank()),
        }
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

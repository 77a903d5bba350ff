//! What conversions of values need to know beyond the values themselves.

use std::sync::Arc;

use jiff::tz::TimeZone;

use crate::datetime::Timestamp;
use crate::{Error, Label, Oid, Result, Scalar, Type, Value, error};

/// The part of the catalog that types depend on.
pub trait Names: Send + Sync {
    /// Returns the labels of an enum, in their order.
    fn labels(&self, ty: Oid) -> &[Arc<Label>];

    /// Returns whether the present transaction has added a label to an enum that existed before.
    fn is_uncommitted(&self, _ty: Oid, _label: &Label) -> bool {
        false
    }
    /// Returns the name of an enum, without schema or quotes.
    fn enum_name(&self, ty: Oid) -> Option<&str>;

    /// Returns the text of a value of a `reg` type: quoted if needed, and with its schema unless that is searched.
    fn name_of(&self, kind: Scalar, oid: Oid) -> Option<String>;

    /// Returns the value of a `reg` type for a text that is not a number.
    fn oid_of(&self, kind: Scalar, name: &str) -> Result<Oid>;
}

impl dyn Names + '_ {
    /// Returns the value for a label of an enum. As in PostgreSQL, a new label cannot be used before its commit.
    pub fn enum_value(&self, ty: Oid, label: &Arc<Label>) -> Result<Value> {
        if self.is_uncommitted(ty, label) {
            let ty = Type::of(Scalar::Enum(ty)).describe(self);
            return Err(error!(
                UNSAFE_NEW_ENUM_VALUE_USAGE,
                "unsafe use of new value \"{}\" of enum type {ty}", label.name
            )
            .with_hint("New enum values must be committed before they can be used."));
        }
        Ok(Value::Enum(label.clone()))
    }
}

/// An empty catalog.
#[derive(Clone, Copy, Debug)]
pub struct NoNames;

impl Names for NoNames {
    fn labels(&self, _: Oid) -> &[Arc<Label>] {
        &[]
    }

    fn enum_name(&self, _: Oid) -> Option<&str> {
        None
    }

    fn name_of(&self, _: Scalar, _: Oid) -> Option<String> {
        None
    }

    fn oid_of(&self, _: Scalar, name: &str) -> Result<Oid> {
        Err(Error::unsupported(format!("looking up \"{name}\" here")))
    }
}

/// What the text of a value depends on.
#[derive(Clone, Copy)]
pub struct Context<'a> {
    /// The catalog.
    pub names: &'a dyn Names,
    /// The setting `TimeZone`.
    pub time_zone: &'a TimeZone,
    /// The start of the transaction, for `'now'` and `'today'`.
    pub now: Timestamp,
    /// The setting `extra_float_digits`.
    pub extra_float_digits: i32,
    /// Whether the setting `IntervalStyle` is `iso_8601`, and not `postgres`.
    pub has_iso_intervals: bool,
}

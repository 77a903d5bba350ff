//! JSON, as `jsonb` keeps it.

/// A value of `jsonb`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Json;

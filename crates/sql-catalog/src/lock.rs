//! The lock of a large commit, which only gateways of version 0.2.0 take.

use serde::Deserialize;
use sql_types::Oid;

/// Keeps writers away from some tables, and all schema changes away from the catalog, while a transaction commits in
/// many writes. So a catalog has at most one, and its version identifies that.
#[derive(Clone, PartialEq, Eq, Debug, Deserialize)]
pub struct Lock {
    /// The tables, in the order of their ids.
    pub tables: Vec<Oid>,
}

impl Lock {
    /// Returns whether a key belongs to one of its tables.
    #[must_use]
    pub fn covers(&self, key: &[u8]) -> bool {
        crate::keys::table_of(key).is_some_and(|table| self.tables.binary_search(&table).is_ok())
    }
}

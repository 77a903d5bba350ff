//! Reads at a timestamp. They return the newest version of each key at or below the timestamp, unless it is a
//! tombstone.
//!
//! Garbage collection may run at the same time. Each read therefore opens its cursor first and checks the threshold
//! afterwards: everything that was dropped before the cursor was opened was below a threshold that the check sees.

mod changes;
mod point;
mod read_timestamp;
mod rows;
mod scan;

pub(crate) use changes::changes_page;
pub use point::Versions;
pub(crate) use point::{Current, newest};
pub(in crate::range) use point::{find, last_change, last_version, size};
pub use read_timestamp::{Admission, admit};
pub(in crate::range) use rows::{Changed, FoundRow, Left, first_change, forward};

use keys::Timestamp;
use storage::engine::View;

use crate::command::request::{Limits, Page, RequestError, Scan, Versioned};
use crate::range::RangeError;

/// Reads at a timestamp that has been applied. Scans need a view, and gets take any [`Versions`].
pub struct Reader<'a, V, T> {
    view: &'a V,
    at: Timestamp,
    threshold: T,
}

impl<'a, V: Versions, T: Fn() -> Timestamp> Reader<'a, V, T> {
    /// Reads `view` at `at`, which must have been applied before the view was created ([`admit`]). `threshold` returns
    /// the current GC threshold, and is called again for every read.
    pub fn new(view: &'a V, at: Timestamp, threshold: T) -> Self {
        Self { view, at, threshold }
    }

    /// Checks the threshold. To be called once the cursor is open.
    fn check(&self) -> Result<(), RangeError> {
        let oldest = (self.threshold)();
        if self.at < oldest {
            return Err(RequestError::TooOld { timestamp: self.at, oldest }.into());
        }
        Ok(())
    }

    /// Returns the value of a key.
    ///
    /// # Errors
    /// The timestamp is too old, or the replica must stop.
    pub fn get(&self, key: &[u8]) -> Result<Option<Versioned>, RangeError> {
        point::get(self.view, key, self.at, || self.check())
    }
}

impl<V: View, T: Fn() -> Timestamp> Reader<'_, V, T> {
    /// Returns a page of keys. Adds the cost of finding them to `looked_at`, in units of versions with small values.
    ///
    /// # Errors
    /// The timestamp is too old, the bounds are reversed, or the replica must stop.
    pub fn scan(&self, scan: &Scan, limits: &Limits, looked_at: &mut usize) -> Result<Page, RangeError> {
        scan::page(self.view, scan, self.at, limits, looked_at, || self.check())
    }
}

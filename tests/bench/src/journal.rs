//! A list of acknowledged writes, with which the events of watches are compared.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

/// An acknowledged write of one key.
#[derive(Clone, Copy, Debug)]
pub struct Write {
    /// The version that it created.
    pub version: u64,
    /// The number of the key.
    pub key: usize,
    /// Its scheduled start.
    pub due: Instant,
}

/// Lists the writes between [`Journal::open`] and [`Journal::close`].
#[derive(Debug, Default)]
pub struct Journal(Mutex<Option<Vec<Write>>>);

impl Journal {
    /// Begins an empty list.
    pub fn open(&self) {
        *self.writes() = Some(Vec::new());
    }

    /// Adds a write, if the journal is open.
    pub fn note(&self, write: Write) {
        if let Some(writes) = &mut *self.writes() {
            writes.push(write);
        }
    }

    /// Returns the number of writes so far.
    pub fn count(&self) -> usize {
        self.writes().as_ref().map_or(0, Vec::len)
    }

    /// Ends the list, and returns it.
    pub fn close(&self) -> Vec<Write> {
        self.writes().take().unwrap_or_default()
    }

    fn writes(&self) -> MutexGuard<'_, Option<Vec<Write>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the highest version of `writes`, or 0 if there are none.
#[must_use]
pub fn newest(writes: &[Write]) -> u64 {
    writes.iter().map(|write| write.version).max().unwrap_or(0)
}

//! Starts compactions only if they fit on the disk. A compaction that fills the disk would end the process, and the
//! next one too. Databases are therefore opened without compactions, which are enabled while there is room.

use std::sync::atomic::{AtomicBool, Ordering};

use rocksdb::DB;

use super::pieces::Pieces;
use super::tables::Tables;
use crate::disk::Cause;

/// New tables can be larger than those that they replace, usually by less than this many bytes.
const MARGIN: u64 = 1 << 20;

/// Returns the free space that a compaction can take, even after the database has grown.
pub(crate) fn compaction_bytes(pieces: Pieces, tables: &Tables) -> u64 {
    tables.largest_compaction().max(pieces.compaction() as u64)
}

/// Returns the free space that the next compaction can take.
pub(crate) fn needed_bytes(pieces: Pieces, tables: &Tables) -> u64 {
    compaction_bytes(pieces, tables).min(tables.bytes() + MARGIN)
}

/// Controls whether a database compacts.
#[derive(Debug)]
pub(crate) struct Space {
    pieces: Pieces,
    compacts: AtomicBool,
}

impl Space {
    /// Creates the state of a database that was opened without compactions.
    pub(crate) fn new(pieces: Pieces) -> Self {
        Self { pieces, compacts: AtomicBool::new(false) }
    }

    pub(crate) fn compacts(&self) -> bool {
        self.compacts.load(Ordering::Relaxed)
    }

    /// Enables or disables compactions, depending on the free space. Returns how much more than
    /// [`Pieces::compaction`] the next one can take, for example after a stall, or if the tables were created with
    /// other settings.
    pub(crate) fn look(&self, db: &DB, tables: &Tables, free: u64) -> Result<u64, Cause> {
        let needed = needed_bytes(self.pieces, tables);
        let fits = free >= needed;
        if fits != self.compacts() {
            db.set_options(&[("disable_auto_compactions", if fits { "false" } else { "true" })])?;
            self.compacts.store(fits, Ordering::Relaxed);
            if !fits {
                tracing::warn!(
                    target: "node::rocks::space",
                    database = %db.path().display(),
                    free_bytes = free,
                    needed_bytes = needed,
                    "the disk is too full for a compaction: delete files that are not this node's, or grow the volume"
                );
            }
        }
        Ok(needed.saturating_sub(self.pieces.compaction() as u64))
    }
}

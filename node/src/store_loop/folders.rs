//! Checks whether both log and data exist. If they are on separate volumes, one of them may not be mounted, and a
//! copy of a data folder may be incomplete. Neither is a lost disk, because the next start may find everything.

use std::path::{Path, PathBuf};

use super::fault::Fault;
use storage_rocks::DATABASE_PARTS;

pub(crate) const LOG: &str = "log";
pub(crate) const ENGINE: &str = "engine";

/// Returns whether a folder contains no part of a database. Must be called before the database is opened, which
/// creates one.
fn is_empty(folder: &Path) -> bool {
    DATABASE_PARTS.iter().all(|part| !folder.join(part).exists())
}

/// Which of the two databases exist in a data folder at startup.
pub(super) struct Folders {
    data: PathBuf,
    has_log: bool,
    has_engine: bool,
}

impl Folders {
    pub(super) fn of(data: &Path) -> Self {
        let has = |name| !is_empty(&data.join(name));
        Self { data: data.to_owned(), has_log: has(LOG), has_engine: has(ENGINE) }
    }

    /// Fails if there is data without a log, which is always created first.
    pub(super) fn check_log(&self) -> Result<(), Fault> {
        if self.has_log || !self.has_engine { Ok(()) } else { Err(self.lacks(LOG, ENGINE)) }
    }

    /// Fails if the log has replicas and there is no data, which is always created before them.
    pub(super) fn check_engine(&self, has_replicas: bool) -> Result<(), Fault> {
        if self.has_engine || !has_replicas { Ok(()) } else { Err(self.lacks(ENGINE, LOG)) }
    }

    fn lacks(&self, missing: &str, found: &str) -> Fault {
        Fault::MissingFolder { missing: self.data.join(missing), found: self.data.join(found) }
    }
}

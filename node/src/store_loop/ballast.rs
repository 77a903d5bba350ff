//! Sets disk space aside for the next start. Without any free space, the databases cannot be opened, so nothing could
//! be deleted either.

use std::fs::{self, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};

use rustix::fs::{FallocateFlags, fallocate};
use storage_rocks::disk::delete;

use super::fault::Fault;

const NAME: &str = "ballast";
/// The maximum size, until the memtables grow. A start needs no more than this to write what was in them into tables.
const MAX: u64 = 192 << 20;

/// A file that only occupies space.
pub(super) struct Ballast {
    path: PathBuf,
    /// The size that was found at the start or last asked for, even if that failed.
    bytes: u64,
    /// The free space that the file must leave.
    reserve: u64,
}

impl Ballast {
    /// Opens the ballast in a data folder. Deletes it if there is less free space than it occupies. The memtables
    /// of the data can grow to `max_scale` times their size.
    ///
    /// # Errors
    /// The file cannot be deleted.
    pub(super) fn open(data: &Path, reserve: u64, max_scale: f64, free: u64) -> io::Result<Self> {
        let path = data.join(NAME);
        let mut bytes = if path.try_exists()? { path.metadata()?.len() } else { 0 };
        if bytes > wanted_bytes(reserve, max_scale) {
            // The data was on a larger disk before.
            fs::remove_file(&path)?;
            bytes = 0;
        }
        if bytes > 0 && free < bytes.max(wanted_bytes(reserve, 1.0)) {
            fs::remove_file(&path)?;
            tracing::warn!(
                free_bytes = free,
                released_bytes = bytes,
                "the disk is full: this node starts with space that it had set aside; free some, or grow the volume"
            );
            bytes = 0;
        }
        let mut ballast = Self { path, bytes, reserve };
        ballast.keep(free, 1.0);
        Ok(ballast)
    }

    /// Checks whether the file was [released](release) since it was opened, so that it is created again in time.
    pub(super) fn refresh(&mut self) {
        if !self.path.exists() {
            self.bytes = 0;
        }
    }

    /// Creates or enlarges the file for memtables of this `scale`, if there is enough space. It never shrinks here,
    /// because the scale falls when the disk fills up, and the large memtables may not be flushed yet.
    pub(super) fn keep(&mut self, free: u64, scale: f64) {
        let bytes = wanted_bytes(self.reserve, scale);
        if self.bytes >= bytes || free < self.reserve.saturating_add(2 * bytes) {
            return;
        }
        // A failure is not retried: under a quota, each attempt would briefly take all space that is left.
        self.bytes = bytes;
        if let Err(error) = enlarge(&self.path, bytes) {
            tracing::info!(%error, bytes, "cannot set space aside for a start on a full disk");
        }
    }
}

/// Deletes the ballast of a data folder. Returns whether there was one.
pub(super) fn release(data: &Path) -> Result<bool, Fault> {
    delete(&data.join(NAME)).map_err(|error| Fault::NoFreeSpace { detail: error.to_string() })
}

/// Creates or enlarges a file. If that fails, tries to give back what it has taken.
fn enlarge(path: &Path, bytes: u64) -> io::Result<()> {
    let file = OpenOptions::new().write(true).create(true).truncate(false).open(path)?;
    let before = file.metadata()?.len();
    fallocate(&file, FallocateFlags::empty(), 0, bytes).map_err(|error| {
        let _ = if before == 0 { fs::remove_file(path) } else { file.set_len(before) };
        error.into()
    })
}

fn wanted_bytes(reserve: u64, scale: f64) -> u64 {
    (reserve / 4).min((MAX as f64 * scale) as u64)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt;

    use super::*;

    #[test]
    fn the_file_exists_unless_space_is_short() {
        const RESERVE: u64 = 1 << 20;
        let folder = tempfile::tempdir().unwrap();
        let there = || fs::metadata(folder.path().join(NAME)).ok().map(|file| file.blocks() * 512);
        let open = |free| Ballast::open(folder.path(), RESERVE, 1.0, free).unwrap();
        let mut ballast = open(0);
        ballast.keep(RESERVE, 1.0);
        assert_eq!(there(), None, "it must not use the reserve");
        ballast.keep(RESERVE * 2, 1.0);
        assert!(there().is_some_and(|bytes| bytes >= RESERVE / 4), "it occupies its space: {:?}", there());
        open(RESERVE);
        assert!(there().is_some());
        Ballast::open(folder.path(), RESERVE / 2, 1.0, RESERVE * 2).unwrap();
        assert!(
            there().is_some_and(|bytes| bytes < RESERVE / 4),
            "it shrinks with the reserve: {:?}",
            there()
        );
        open(RESERVE / 4 - 1).keep(RESERVE / 4, 1.0);
        assert_eq!(there(), None);
    }

    #[test]
    fn a_released_file_is_created_again() {
        const RESERVE: u64 = 1 << 20;
        let folder = tempfile::tempdir().unwrap();
        let mut ballast = Ballast::open(folder.path(), RESERVE, 1.0, 2 * RESERVE).unwrap();
        assert_eq!([(); 2].map(|()| release(folder.path())), [Ok(true), Ok(false)]);
        ballast.refresh();
        ballast.keep(2 * RESERVE, 1.0);
        assert!(folder.path().join(NAME).exists());
    }

    #[test]
    fn a_failure_leaves_the_file_as_it_was() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join(NAME);
        assert!(enlarge(&path, u64::MAX).is_err() && !path.exists());
        enlarge(&path, 1 << 20).unwrap();
        assert!(enlarge(&path, u64::MAX).is_err());
        let file = fs::metadata(&path).unwrap();
        assert!(file.len() == 1 << 20 && file.blocks() * 512 >= file.len(), "{file:?}");
    }

    #[test]
    fn the_file_grows_with_the_memtables() {
        const RESERVE: u64 = 100 * MAX;
        let folder = tempfile::tempdir().unwrap();
        let open = |free| Ballast::open(folder.path(), RESERVE, 2.0, free).unwrap();
        let there = || fs::metadata(folder.path().join(NAME)).ok().map(|file| file.len());
        let mut ballast = open(2 * RESERVE);
        ballast.keep(RESERVE, 1.5);
        assert_eq!(there(), Some(MAX), "there is no room for more");
        ballast.keep(2 * RESERVE, 1.5);
        open(2 * RESERVE);
        assert_eq!(there(), Some(MAX + MAX / 2), "it has grown, and a start keeps that");
        open(MAX);
        assert_eq!(there(), None, "a start may need all of it");
    }
}

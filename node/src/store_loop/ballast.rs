//! Sets disk space aside for the next start. Without any free space, the databases cannot be opened, so nothing could
//! be deleted either.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use rustix::fs::{FallocateFlags, fallocate};

const NAME: &str = "ballast";
/// The maximum size, unless the memtables can grow. A start needs no more than this to write what was in them into tables.
const MAX: u64 = 192 << 20;

/// A file that only occupies space.
pub(super) struct Ballast {
    path: PathBuf,
    bytes: u64,
    /// The free space that the file must leave.
    reserve: u64,
    is_there: bool,
}

impl Ballast {
    /// Opens the ballast in a data folder. Deletes it if there is less free space than it should occupy. The memtables
    /// of the data can grow to `max_scale` times their size.
    ///
    /// # Errors
    /// The file cannot be deleted.
    pub(super) fn open(data: &Path, reserve: u64, max_scale: f64, free: u64) -> io::Result<Self> {
        let path = data.join(NAME);
        let bytes = (reserve / 4).min((MAX as f64 * max_scale) as u64);
        let mut is_there = path.try_exists()?;
        if is_there && path.metadata()?.len() > bytes {
            // The data was on a larger disk before.
            fs::remove_file(&path)?;
            is_there = false;
        }
        if is_there && free < bytes {
            fs::remove_file(&path)?;
            is_there = false;
            tracing::warn!(
                free_bytes = free,
                released_bytes = bytes,
                "the disk is full: this node starts with space that it had set aside; free some, or grow the volume"
            );
        }
        // A smaller file is replaced once there is room.
        let is_there = is_there && path.metadata()?.len() == bytes;
        let mut ballast = Self { path, bytes, reserve, is_there };
        ballast.keep(free);
        Ok(ballast)
    }

    /// Creates the file if it does not exist and there is enough space.
    pub(super) fn keep(&mut self, free: u64) {
        if self.is_there || free < self.reserve.saturating_add(2 * self.bytes) {
            return;
        }
        // Set even if this fails: a file system that cannot preallocate space never will.
        self.is_there = true;
        let kept = File::create(&self.path)
            .and_then(|file| Ok(fallocate(&file, FallocateFlags::empty(), 0, self.bytes)?));
        if let Err(error) = kept {
            tracing::info!(%error, "cannot set space aside for a start on a full disk");
            // A partial file is useless.
            let _ = fs::remove_file(&self.path);
        }
    }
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
        ballast.keep(RESERVE);
        assert_eq!(there(), None, "it must not use the reserve");
        ballast.keep(RESERVE * 2);
        assert!(there().is_some_and(|bytes| bytes >= RESERVE / 4), "it occupies its space: {:?}", there());
        open(RESERVE);
        assert!(there().is_some());
        Ballast::open(folder.path(), RESERVE / 2, 1.0, RESERVE * 2).unwrap();
        assert!(
            there().is_some_and(|bytes| bytes < RESERVE / 4),
            "it shrinks with the reserve: {:?}",
            there()
        );
        open(RESERVE / 4 - 1).keep(RESERVE / 4);
        assert_eq!(there(), None);
    }

    #[test]
    fn the_file_grows_with_the_memtables() {
        const RESERVE: u64 = 100 * MAX;
        let folder = tempfile::tempdir().unwrap();
        let bytes_after = |max_scale, free| {
            Ballast::open(folder.path(), RESERVE, max_scale, free).unwrap();
            fs::metadata(folder.path().join(NAME)).unwrap().len()
        };
        assert_eq!(bytes_after(1.0, 2 * RESERVE), MAX);
        assert_eq!(bytes_after(1.5, RESERVE), MAX, "there is no room for more");
        assert_eq!(bytes_after(1.5, 2 * RESERVE), MAX + MAX / 2);
    }
}

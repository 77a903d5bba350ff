//! Measures how much of its disk a node could use: what is free, and what its own files take.

use std::collections::HashSet;
use std::path::Path;
use std::time::{Duration, Instant};

use store::replica::Pause;
use walkdir::WalkDir;
use walkdir::os::unix::MetadataExt;

use super::fault::Fault;
use super::space::free_bytes;

/// The time between two measurements, and its minimum.
const PAUSE: Pause = Pause { multiple: 200, longest: Duration::from_secs(300) };
const SHORTEST_PAUSE: Duration = Duration::from_secs(5);
/// The unit in which file systems report the space of a file, in bytes.
const BLOCK: u64 = 512;

/// Decides when to measure.
pub(super) struct Capacity {
    due: Instant,
}

impl Capacity {
    pub(super) fn new() -> Self {
        Self { due: Instant::now() }
    }

    pub(super) fn is_due(&self) -> bool {
        self.due <= Instant::now()
    }

    /// Returns the capacity for the data folder, in bytes.
    pub(super) fn measure(&mut self, data: &Path) -> Result<u64, Fault> {
        let begun = Instant::now();
        let bytes = used_bytes(data).saturating_add(free_bytes(data)?);
        self.due = begun + PAUSE.after(begun.elapsed()).max(SHORTEST_PAUSE);
        Ok(bytes)
    }
}

/// Returns the space that the files in a folder take. Those with several names count once, and those that disappear in the
/// meantime not at all.
fn used_bytes(folder: &Path) -> u64 {
    let mut linked = HashSet::new();
    let entries = WalkDir::new(folder).same_file_system(true).into_iter();
    let files = entries.filter_map(|entry| entry.ok()?.metadata().ok()).filter(|file| file.is_file());
    files
        .filter(|file| file.nlink() == 1 || linked.insert(file.ino()))
        .map(|file| file.blocks() * BLOCK)
        .sum()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use tempfile::TempDir;

    use super::*;

    #[test]
    fn files_count_once_wherever_they_are() {
        let folder = TempDir::new().unwrap();
        let path = |name| folder.path().join(name);
        fs::create_dir(path("staged")).unwrap();
        for name in ["a", "staged/b"] {
            fs::write(path(name), (0..1 << 20).map(|_| rand::random()).collect::<Vec<u8>>()).unwrap();
        }
        fs::hard_link(path("staged/b"), path("b")).unwrap();
        assert_eq!(used_bytes(folder.path()) >> 20, 2);
    }
}

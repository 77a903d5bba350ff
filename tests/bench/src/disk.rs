//! The size and the cached pages of folders, and the speed and the writes of their disk.

use std::collections::BTreeSet;
use std::fs::{File, read_to_string, remove_file};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Instant;

use rand::rngs::SmallRng;
use rand::{Rng, SeedableRng};
use rustix::fs::{Advice, fadvise, major, minor};
use walkdir::os::unix::MetadataExt;
use walkdir::{DirEntry, WalkDir, metadata};

use crate::error::BenchError;

const PIECE: usize = 1 << 20;
/// Unit of the number of blocks that Linux reports for a file or a device.
const BLOCK: u64 = 512;

/// Returns the disk space that all files in `folder` and its subfolders use. Files with several hard links count once.
#[must_use]
pub fn used(folder: &Path) -> u64 {
    let (mut bytes, mut linked) = (0, BTreeSet::new());
    for file in files(folder).filter_map(|entry| entry.metadata().ok()) {
        if file.nlink() <= 1 || linked.insert((file.dev(), file.ino())) {
            bytes += file.blocks() * BLOCK;
        }
    }
    bytes
}

/// Makes the kernel drop what it has cached of the files in `folder` and its subfolders.
pub fn evict(folder: &Path) {
    for file in files(folder).filter_map(|entry| File::open(entry.path()).ok()) {
        // It is only advice.
        let _ = fadvise(file, 0, None, Advice::DontNeed);
    }
}

/// Files may disappear at any time, so errors are skipped.
fn files(folder: &Path) -> impl Iterator<Item = DirEntry> {
    WalkDir::new(folder).into_iter().flatten().filter(|entry| entry.file_type().is_file())
}

/// Returns how many bytes the device of `folder` has written, for all processes. `None` if it has no device of its own.
#[must_use]
pub fn written(folder: &Path) -> Option<u64> {
    let device = metadata(folder).ok()?.dev();
    parse_written(&read_to_string(format!("/sys/dev/block/{}:{}/stat", major(device), minor(device))).ok()?)
}

fn parse_written(stat: &str) -> Option<u64> {
    Some(stat.split_ascii_whitespace().nth(6)?.parse::<u64>().ok()? * BLOCK)
}

/// Returns how many bytes per second the disk of `folder` accepts: writes `bytes` bytes in order, and syncs once.
///
/// # Errors
/// Fails if the file cannot be written.
pub async fn speed(folder: &Path, bytes: usize) -> Result<f64, BenchError> {
    let path = folder.join("disk-speed");
    let written = tokio::task::spawn_blocking({
        let path = path.clone();
        move || write(path, bytes)
    });
    let written = written.await.unwrap_or_else(|error| Err(io::Error::other(error)));
    written.map_err(BenchError::file(path))
}

/// Writes and syncs `bytes` bytes. Returns the bytes per second.
fn write(path: PathBuf, bytes: usize) -> io::Result<f64> {
    let mut file = File::create(&path)?;
    // Without a name, the file disappears even if this process is killed.
    remove_file(path)?;
    let mut piece = vec![0; PIECE];
    SmallRng::seed_from_u64(0).fill_bytes(&mut piece);
    let start = Instant::now();
    for written in (0..bytes).step_by(PIECE) {
        file.write_all(&piece[..PIECE.min(bytes - written)])?;
    }
    file.sync_all()?;
    Ok(bytes as f64 / start.elapsed().as_secs_f64())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hard_links_count_once() {
        let folder = tempfile::tempdir().unwrap();
        let (first, below) = (folder.path().join("first"), folder.path().join("below"));
        std::fs::create_dir(&below).unwrap();
        std::fs::write(&first, vec![1; 1 << 20]).unwrap();
        File::open(&first).unwrap().sync_all().unwrap();
        let one = used(folder.path());
        assert!(one >= 1 << 20, "{one}");
        std::fs::hard_link(&first, below.join("second")).unwrap();
        assert_eq!(used(folder.path()), one);
        std::fs::copy(&first, below.join("third")).unwrap();
        File::open(below.join("third")).unwrap().sync_all().unwrap();
        assert!(used(folder.path()) >= 2 << 20);
        assert_eq!(used(&folder.path().join("missing")), 0);
    }

    #[test]
    fn a_device_reports_its_writes_in_sectors() {
        assert_eq!(parse_written("  11 12 13 14   21 22 23 24   0 31 32\n"), Some(23 * 512));
        assert_eq!(written(Path::new("/proc")), None);
    }

    #[test]
    fn measuring_the_speed_leaves_no_file() {
        let folder = tempfile::tempdir().unwrap();
        assert!(write(folder.path().join("file"), 4 * PIECE).unwrap() > 0.0);
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0);
    }
}

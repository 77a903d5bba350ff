//! Checks whether the disk answers, by writing and syncing a few bytes in place. A disk that is busy with the
//! databases for minutes still answers this.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::mpsc::Receiver;

use super::folders::{ENGINE, LOG};
use super::watchdog::Pulse;
use storage_rocks::disk::is_mount_point;

const NAME: &str = "probe";
/// The smallest unit that file systems write.
const BYTES: [u8; 4 << 10] = [0; 4 << 10];

/// Writes once for each question, until the sender is gone. Only the time of the response matters: if the disk reports
/// an error, the databases will report it too.
pub(super) fn respond(questions: &Receiver<()>, data: &Path, pulse: &Pulse) {
    let mut files = Vec::new();
    while questions.recv().is_ok() {
        pulse.begin();
        if let Err(error) = touch(data, &mut files) {
            tracing::warn!(%error, "a small write to the disk failed");
        }
        pulse.end();
    }
}

fn touch(data: &Path, files: &mut Vec<File>) -> io::Result<()> {
    if files.is_empty() {
        let created: io::Result<Vec<File>> =
            volumes(data).iter().map(|folder| File::create(folder.join(NAME))).collect();
        *files = created?;
    }
    for file in files {
        file.write_all_at(&BYTES, 0)?;
        file.sync_data()?;
    }
    Ok(())
}

/// Returns the data folder, and the folders of databases that are on volumes of their own.
fn volumes(data: &Path) -> Vec<PathBuf> {
    let databases = [LOG, ENGINE].map(|name| data.join(name));
    let apart = databases.into_iter().filter(|folder| is_mount_point(folder).unwrap_or(false));
    [data.to_owned()].into_iter().chain(apart).collect()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn databases_on_other_volumes_are_probed_too() {
        let folder = tempfile::tempdir().unwrap();
        let data = folder.path();
        fs::create_dir(data.join(ENGINE)).unwrap();
        assert_eq!(volumes(data), [data]);
        // Links to a folder that is a separate file system on every Linux.
        std::os::unix::fs::symlink("/dev/shm", data.join(LOG)).unwrap();
        assert_eq!(volumes(data), [data.to_owned(), data.join(LOG)]);
    }
}

//! Durable changes to folders, and questions about their volumes.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// Creates a folder and its parents durably.
pub fn create_folder(path: &Path) -> io::Result<()> {
    if path.is_dir() {
        return Ok(());
    }
    create_folder(parent(path))?;
    fs::create_dir(path)?;
    sync_folder(parent(path))
}

/// Syncs a folder, so that its entries are durable.
pub fn sync_folder(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

/// Deletes a file or a folder durably. Returns whether it existed.
pub fn delete(path: &Path) -> io::Result<bool> {
    match if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) } {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
        deleted => deleted.and_then(|()| sync_folder(parent(path))).map(|()| true),
    }
}

/// Returns the free space on the disk of a folder, for users without privileges.
pub fn free_bytes(folder: &Path) -> io::Result<u64> {
    let found = rustix::fs::statvfs(folder)?;
    Ok(found.f_bavail.saturating_mul(found.f_frsize))
}

/// Returns whether a folder is on another volume than the one that contains it. It may also be a link to there.
pub fn is_mount_point(folder: &Path) -> io::Result<bool> {
    Ok(folder.metadata()?.dev() != parent(folder).metadata()?.dev())
}

/// Returns the folder that contains a path, which may be a bare name.
pub(super) fn parent(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

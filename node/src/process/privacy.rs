//! Keeps the data from the other users of the machine.

use std::fs;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use rustix::fs::Mode;

const OF_OTHERS: Mode = Mode::RWXG.union(Mode::RWXO);

/// Makes every file that this process creates from now on private to its user, including those of RocksDB.
pub fn create_private_files() {
    rustix::process::umask(OF_OTHERS);
}

/// Closes a folder that exists already, and with it the files that were created with wider permissions.
pub(super) fn make_private(folder: &Path) -> io::Result<()> {
    let mode = Mode::from_raw_mode(folder.metadata()?.permissions().mode());
    if mode.contains(Mode::SVTX) {
        return Err(io::Error::other("it is shared, as /tmp is"));
    }
    if mode.intersects(OF_OTHERS) {
        fs::set_permissions(folder, PermissionsExt::from_mode(mode.difference(OF_OTHERS).as_raw_mode()))?;
    }
    Ok(())
}

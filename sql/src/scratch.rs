//! The scratch space of the gateway: files without names, which are never synced and vanish with the process.

use std::fs;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use sql_spill::{Disk, File, Limits, Scratch};

use crate::failure::Failure;

/// Unlike `/tmp`, this is rarely kept in memory.
const DEFAULT_FOLDER: &str = "/var/tmp";

struct Folder(PathBuf);

struct Unnamed(fs::File);

/// Returns the scratch space in a folder. By default it may take half of the space that is free there now.
pub fn open(folder: Option<&Path>, bytes: Option<u64>) -> Result<Scratch, Failure> {
    let disk = Folder(folder.unwrap_or(Path::new(DEFAULT_FOLDER)).to_owned());
    let free = disk.create().and_then(|_| Ok(rustix::fs::statvfs(&disk.0)?));
    let half = match free {
        Ok(free) => free.f_bavail.saturating_mul(free.f_frsize) / 2,
        Err(error) if folder.is_some() => return Err(Failure::Scratch(disk.0, error)),
        // All statements that fit into memory still work, and the others get the same error.
        Err(error) => {
            tracing::warn!("{}", Failure::Scratch(disk.0.clone(), error));
            0
        }
    };
    Ok(Scratch::new(disk, Limits::new(bytes.unwrap_or(half))))
}

impl Disk for Folder {
    fn create(&self) -> io::Result<Box<dyn File>> {
        Ok(Box::new(Unnamed(tempfile::tempfile_in(&self.0)?)))
    }
}

impl File for Unnamed {
    fn write(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.0.write_all_at(bytes, offset)
    }

    fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        self.0.read_exact_at(buffer, offset)
    }
}

//! The folder in which version 0.1.0 kept the files of snapshots. If it was installing one, the next start finishes that
//! from these files. Apart from that they are not needed, and are deleted.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use storage::engine::EngineError;

use storage_rocks::disk;

/// The folder with the files.
pub(super) struct ReleasedSnapshots {
    folder: PathBuf,
}

impl ReleasedSnapshots {
    pub(super) fn of(data: &Path) -> Self {
        Self { folder: data.join("snapshots") }
    }

    /// Reads a file, or returns no bytes if it does not exist.
    pub(super) fn read(&self, name: &str) -> Result<Bytes, EngineError> {
        match fs::read(self.folder.join(name)) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Bytes::new()),
            read => read.map(Bytes::from).map_err(|error| failed("read a file", &error)),
        }
    }

    /// Deletes all files.
    pub(super) fn delete(&self) -> Result<(), EngineError> {
        disk::delete(&self.folder).map(drop).map_err(|error| failed("delete a folder", &error))
    }
}

fn failed(action: &'static str, error: &io::Error) -> EngineError {
    EngineError::Io { action, detail: error.to_string() }
}

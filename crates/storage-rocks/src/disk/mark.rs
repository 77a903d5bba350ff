//! The mark of a database or of segments: a file beside them that records how far they were reported durable.
//!
//! If the length of a record reaches beyond the end of a write-ahead log or a manifest, RocksDB assumes that a crash
//! tore the record, and drops it and everything after it. A flipped bit in a length looks the same. The mark is
//! written after a sync succeeded and before anybody is told. It is not synced itself, so after a loss of power it
//! may be old, but it is never too new. A database that opens with less than its mark says was damaged.

use std::fs::{File, OpenOptions};
use std::io::{self, Read};
use std::os::unix::fs::FileExt;
use std::path::Path;

use super::failure::Cause;

/// The sequence number and its CRC-32, both little-endian. They fit into one sector, so they are never torn.
const LENGTH: usize = 12;

/// The mark of a database.
#[derive(Debug)]
pub(crate) struct Mark {
    file: File,
}

impl Mark {
    /// Opens the mark, or creates it, and returns its value.
    pub(crate) fn open(path: &Path) -> Result<(Self, Option<u64>), Cause> {
        let mut file = OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path)?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        let mark = Self { file };
        if bytes.is_empty() {
            return Ok((mark, None));
        }
        let damaged = || Cause::Corruption(format!("{} has a wrong checksum", path.display()));
        let number = bytes.first_chunk().map(|number| u64::from_le_bytes(*number)).ok_or_else(damaged)?;
        if bytes != encode(number) {
            return Err(damaged());
        }
        Ok((mark, Some(number)))
    }

    /// Marks everything up to this sequence number as durable.
    pub(crate) fn set(&self, sequence: u64) -> io::Result<()> {
        self.file.write_all_at(&encode(sequence), 0)
    }

    /// Syncs the mark itself.
    pub(crate) fn sync(&self) -> io::Result<()> {
        self.file.sync_all()
    }
}

fn encode(sequence: u64) -> [u8; LENGTH] {
    let mut bytes = [0; LENGTH];
    let (number, checksum) = bytes.split_at_mut(8);
    number.copy_from_slice(&sequence.to_le_bytes());
    checksum.copy_from_slice(&crc32fast::hash(number).to_le_bytes());
    bytes
}

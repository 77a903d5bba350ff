//! Writes to the newest segment.
//!
//! A sync that only overwrites blocks takes less than half as long as one that makes its file longer, because the file
//! system has no metadata to write. So a file that is not recycled grows in steps of zeros, ahead of its records.

use std::fs::File;
use std::os::unix::fs::FileExt;

use rustix::fs::{Advice, fadvise};

use super::record::Cursor;
use crate::disk::Cause;

/// Writes end at a multiple of this. Otherwise the kernel would first have to read the rest of a recycled page.
pub(super) const PAGE: usize = 4 << 10;
/// A file reaches its full size in this many steps. The record that waits for a step should hardly notice.
const STEPS: usize = 32;
/// A step is only worth its bytes if it has room for this many records like the current one.
const RECORDS_PER_STEP: usize = 8;

/// The newest segment.
pub(super) struct Tail {
    pub(super) file: File,
    /// Where the next record begins.
    pub(super) cursor: Cursor,
    pub(super) checkpoint_bytes: usize,
    /// The length of the file.
    pub(super) file_bytes: usize,
}

impl Tail {
    /// Appends a record that ends at `end`, and syncs it. The segment is `full` at about that size.
    pub(super) fn append(&mut self, record: &mut Vec<u8>, end: Cursor, full: usize) -> Result<(), Cause> {
        let (start, padded_end) = (self.cursor.offset as usize, (end.offset as usize).next_multiple_of(PAGE));
        let step = (full / STEPS).next_multiple_of(PAGE);
        let grown = (padded_end + step).min(full.next_multiple_of(PAGE));
        if self.file_bytes < padded_end.min(grown) && record.len() * RECORDS_PER_STEP <= step {
            self.grow(grown)?;
        }
        record.resize(padded_end - start, 0);
        self.file.write_all_at(record, start as u64)?;
        self.file.sync_data()?;
        (self.cursor, self.file_bytes) = (end, self.file_bytes.max(padded_end));
        Ok(())
    }

    /// Fills the file with zeros up to this length, if the disk has room.
    fn grow(&mut self, file_bytes: usize) -> Result<(), Cause> {
        let start = self.file_bytes;
        match self.file.write_all_at(&vec![0; file_bytes - start], start as u64).map_err(Cause::from) {
            // The record may still fit, and the next start needs what is left.
            Err(Cause::NoSpace) => return self.shorten(start),
            written => written?,
        }
        self.file.sync_data()?;
        self.file_bytes = file_bytes;
        // The page cache may hold the zeros in one piece, all of which would count as dirty after each record.
        _ = fadvise(&self.file, start as u64, None, Advice::DontNeed);
        Ok(())
    }

    /// Cuts the file to this length.
    pub(super) fn shorten(&mut self, file_bytes: usize) -> Result<(), Cause> {
        self.file.set_len(file_bytes as u64)?;
        self.file_bytes = file_bytes;
        Ok(())
    }
}

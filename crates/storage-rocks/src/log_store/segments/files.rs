//! The folder of the segments.
//!
//! ```text
//!   0000000001.segment   the segments, without a gap in their numbers
//!   next                 a segment that does not have its checkpoint yet
//!   mark                 how far records were reported durable
//! ```

use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use crate::disk::{delete, sync_folder};

const EXTENSION: &str = ".segment";

/// The segments by number.
pub(super) type Segments = BTreeMap<u32, Segment>;

pub(super) struct Segment {
    pub(super) file: File,
    /// Where its last record ends, or zero while it is the newest one. A recycled file can be longer.
    pub(super) bytes: u32,
}

pub(super) struct Folder(PathBuf);

impl Folder {
    pub(super) fn new(path: &Path) -> Self {
        Self(path.to_owned())
    }

    pub(super) fn path(&self) -> &Path {
        &self.0
    }

    pub(super) fn mark(&self) -> PathBuf {
        self.0.join("mark")
    }

    pub(super) fn segment(&self, number: u32) -> PathBuf {
        self.0.join(format!("{number:010}{EXTENSION}"))
    }

    fn next(&self) -> PathBuf {
        self.0.join("next")
    }

    /// Returns the numbers of the segments, in order.
    pub(super) fn numbers(&self) -> io::Result<Vec<u32>> {
        let mut numbers = Vec::new();
        for file in fs::read_dir(&self.0)? {
            let file = file?;
            let number =
                file.file_name().to_str().and_then(|name| name.strip_suffix(EXTENSION)?.parse().ok());
            numbers.extend(number.filter(|number| self.segment(*number) == file.path()));
        }
        numbers.sort_unstable();
        Ok(numbers)
    }

    pub(super) fn open(&self, number: u32) -> io::Result<File> {
        OpenOptions::new().read(true).write(true).open(self.segment(number))
    }

    /// Creates a segment durably. It only gets its name once it has this content, so that is never torn.
    pub(super) fn create(&self, number: u32, content: &[u8], recycled: Option<u32>) -> io::Result<File> {
        if let Some(old) = recycled {
            fs::rename(self.segment(old), self.next())?;
            // With its old name and its new content, it would look damaged.
            sync_folder(&self.0)?;
        }
        let file =
            OpenOptions::new().read(true).write(true).create(true).truncate(false).open(self.next())?;
        file.write_all_at(content, 0)?;
        file.sync_data()?;
        fs::rename(self.next(), self.segment(number))?;
        sync_folder(&self.0)?;
        Ok(file)
    }

    /// Deletes a segment. After a crash it may be back, even if a later one is not.
    pub(super) fn delete(&self, number: u32) -> io::Result<()> {
        fs::remove_file(self.segment(number))
    }

    /// Deletes a segment whose creation was interrupted.
    pub(super) fn delete_next(&self) -> io::Result<()> {
        delete(&self.next()).map(drop)
    }
}

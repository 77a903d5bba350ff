//! Gathers the rows of a span, and stores them in files.

use bytes::Bytes;
use proto::backup::v1::{File, Row, Span};
use recovery::Digest;

use crate::Error;
use crate::storage::{Folder, Storage, memory};

/// The span that is being written.
pub(super) struct SpanWriter<'a> {
    storage: &'a Storage,
    folder: &'a Folder,
    file_bytes: usize,
    start: Bytes,
    files: Vec<File>,
    rows: Vec<Row>,
    /// The memory of these rows.
    bytes: usize,
    /// Only for a base.
    digest: Option<Digest>,
}

impl<'a> SpanWriter<'a> {
    pub(super) fn new(
        storage: &'a Storage,
        folder: &'a Folder,
        file_bytes: usize,
        start: Bytes,
        is_base: bool,
    ) -> Self {
        let digest = is_base.then(Digest::default);
        Self { storage, folder, file_bytes, start, files: Vec::new(), rows: Vec::new(), bytes: 0, digest }
    }

    /// Adds rows. They must have later versions than those of the same keys so far.
    pub(super) async fn add(&mut self, rows: Vec<Row>) -> Result<(), Error> {
        if let Some(digest) = &mut self.digest {
            rows.iter().filter(|row| row.ttl_millis == 0).for_each(|row| *digest += Digest::of_row(row));
        }
        self.bytes += rows.iter().map(memory).sum::<usize>();
        self.rows.extend(rows);
        if self.bytes >= self.file_bytes { self.flush().await } else { Ok(()) }
    }

    /// Returns whether a file was stored, so that the span should end where it can.
    pub(super) fn is_full(&self) -> bool {
        !self.files.is_empty()
    }

    async fn flush(&mut self) -> Result<(), Error> {
        if !self.rows.is_empty() {
            self.bytes = 0;
            self.files.push(self.storage.write_rows(self.folder, std::mem::take(&mut self.rows)).await?);
        }
        Ok(())
    }

    /// Returns the span up to `end`, and begins the next one there.
    pub(super) async fn close(&mut self, end: Bytes) -> Result<Span, Error> {
        self.flush().await?;
        let digest = self.digest.as_mut().map(std::mem::take).map(Digest::to_bytes).unwrap_or_default();
        let start = std::mem::replace(&mut self.start, end.clone());
        Ok(Span { start, end, files: std::mem::take(&mut self.files), digest })
    }
}

//! Ingestion: writes entries into separate files, then links all of them into the database at once. A volume
//! without hard links gets copies.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;

use rocksdb::{IngestExternalFileOptions, SstFileWriter};
use storage::engine::{Engine, EngineError, IngestEntry, Span};

use super::{RocksEngine, is_empty};
use crate::disk::{Cause, create_folder, sync_folder};

/// Creates the folder for incoming files, and deletes files that a crash left there.
pub(super) fn empty(incoming: &Path) -> io::Result<()> {
    create_folder(incoming)?;
    for file in fs::read_dir(incoming)? {
        fs::remove_file(file?.path())?;
    }
    sync_folder(incoming)
}

/// Implements [`Engine::ingest`].
pub(super) fn ingest(
    engine: &RocksEngine,
    spans: &[Span],
    entries: &mut dyn Iterator<Item = IngestEntry>,
) -> Result<(), EngineError> {
    let mut files = Files::new(engine, spans)?;
    files.write(spans, entries)?;
    files.ingest()
}

pub(super) fn refused(detail: &str) -> EngineError {
    EngineError::Refused { detail: detail.into() }
}

/// Makes a hard link. Returns `false` if the file system cannot do that.
fn try_link(file: &Path, link: &Path) -> io::Result<bool> {
    use io::ErrorKind::{CrossesDevices, PermissionDenied, Unsupported};
    match fs::hard_link(file, link) {
        Err(error) if matches!(error.kind(), Unsupported | PermissionDenied | CrossesDevices) => Ok(false),
        linked => linked.map(|()| true),
    }
}

/// Returns whether the volume of the folder for incoming files has hard links. If that cannot be found out, as on a full
/// disk, it is taken to have them.
pub(super) fn has_hard_links(incoming: &Path) -> bool {
    let (file, link) = (incoming.join("probe"), incoming.join("probe.link"));
    let is_linked = fs::write(&file, b"").and_then(|()| try_link(&file, &link));
    // If they cannot be deleted, the next start deletes them.
    let _ = [link, file].map(fs::remove_file);
    is_linked.unwrap_or(true)
}

/// Files to ingest.
pub(super) struct Files<'a> {
    engine: &'a RocksEngine,
    /// The files in the folder for incoming files. They are deleted at the end; the database has its own links or copies.
    paths: Vec<PathBuf>,
    /// The files of another database that could not be linked.
    unlinked: Vec<PathBuf>,
}

impl<'a> Files<'a> {
    /// Starts an ingestion into `spans`, which must be in order and empty.
    pub(super) fn new(engine: &'a RocksEngine, spans: &[Span]) -> Result<Self, EngineError> {
        engine.shared.failed.check()?;
        if !Span::are_ordered(spans) {
            return Err(refused("spans to ingest into are not in order"));
        }
        let view = engine.view();
        for span in spans {
            if !is_empty(&view, span)? {
                return Err(refused("a span to ingest into is not empty"));
            }
        }
        Ok(Self { engine, paths: Vec::new(), unlinked: Vec::new() })
    }

    /// Adds all files to the database at once, after making everything written before durable.
    pub(super) fn ingest(&mut self) -> Result<(), EngineError> {
        self.engine.change("ingest", |shared| {
            shared.flush()?;
            let files = [&self.paths[..], &self.unlinked].concat();
            if files.is_empty() {
                return Ok(());
            }
            let mut options = IngestExternalFileOptions::default();
            // RocksDB moves a file by linking it, and falls back to a copy only after some errors.
            options.set_move_files(self.unlinked.is_empty() && shared.has_hard_links);
            // The mark of a staging area has to cover the files, so they need sequence numbers, which RocksDB assigns
            // only while there is a view. In other databases, the next flush moves the mark, and a compaction would
            // soon rewrite all of the files to remove the numbers.
            let _view = (!shared.database.compacts()).then(|| self.engine.view());
            shared.database.db.ingest_external_file_opts(&options, files)?;
            // Moves the mark. Other ranges may have written since the flush above, and that is not durable yet.
            shared.flush()
        })?;
        self.clear();
        Ok(())
    }

    /// Adds a file of another database, which must be as it was ingested there.
    pub(super) fn add(&mut self, file: &Path) -> Result<(), EngineError> {
        let path = self.next_path();
        if !self.engine.change("link a file to ingest", |_| Ok(try_link(file, &path)?))? {
            self.paths.pop();
            self.unlinked.push(file.to_owned());
        }
        Ok(())
    }

    fn clear(&mut self) {
        self.unlinked.clear();
        for path in self.paths.drain(..) {
            // Moved files are already gone. If another one cannot be deleted, the next start deletes it.
            let _ = fs::remove_file(path);
        }
    }

    /// Writes the entries. Each span gets files of its own, so that no file contains data of several ranges.
    fn write(
        &mut self,
        spans: &[Span],
        entries: &mut dyn Iterator<Item = IngestEntry>,
    ) -> Result<(), EngineError> {
        // The same size as RocksDB's own tables.
        let table = self.engine.shared.settings.pieces().table() as u64;
        let mut spans = spans.iter();
        let mut span = spans.next();
        let mut open = None;
        let mut last = None;
        for entry in entries {
            let (key, value) = entry?;
            if last.as_ref().is_some_and(|last| *last >= key) {
                return Err(refused("entries to ingest are not in order"));
            }
            while span.is_some_and(|span| !span.contains(&key)) {
                span = spans.next();
                self.finish(open.take())?;
            }
            if span.is_none() {
                return Err(refused("an entry to ingest is outside of the spans"));
            }
            if open.as_ref().is_some_and(|file: &SstFileWriter<'_>| file.file_size() >= table) {
                self.finish(open.take())?;
            }
            let file = match &mut open {
                Some(file) => file,
                None => open.insert(self.create()?),
            };
            self.written(file.put(&key, &value))?;
            last = Some(key);
        }
        self.finish(open)
    }

    fn create(&mut self) -> Result<SstFileWriter<'a>, EngineError> {
        let file = SstFileWriter::create(&self.engine.shared.options);
        let path = self.next_path();
        self.written(file.open(path))?;
        Ok(file)
    }

    fn next_path(&mut self) -> PathBuf {
        let shared = &self.engine.shared;
        let number = shared.files.fetch_add(1, Ordering::Relaxed);
        let path = shared.incoming.join(format!("{number}.sst"));
        self.paths.push(path.clone());
        path
    }

    /// Finishes and syncs a file.
    fn finish(&self, file: Option<SstFileWriter<'_>>) -> Result<(), EngineError> {
        self.written(file.map_or(Ok(()), |mut file| file.finish()))
    }

    fn written(&self, result: Result<(), rocksdb::Error>) -> Result<(), EngineError> {
        let result = result.map_err(|error| Cause::from(error).of_engine("write a file to ingest"));
        self.engine.shared.failed.keep(result)
    }
}

impl Drop for Files<'_> {
    fn drop(&mut self) {
        self.clear();
    }
}

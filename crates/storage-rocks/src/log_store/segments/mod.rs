//! The logs of all ranges in a row of numbered files, the *segments*. Each batch is appended to the newest one as a
//! single record, and synced. An index in memory knows everything but the content of entries, and where those are.
//!
//! Every segment begins with a *checkpoint* of that state, without the entries. So the oldest segment is no longer
//! needed once it has no live entry. Its file is then recycled, because a sync of blocks that a file already has needs no
//! commit of the file system's journal.
//!
//! ```text
//!   recovery  opens the files, and tells a torn write from damage
//!   cleaner   moves the entries that would keep old segments alive
//!   reader    reads entries
//!   index     the state in memory
//!   tail      writes to the newest segment
//!   change    the content of a record
//!   record    the format of a segment
//!   files     the folder, and the files that are open
//! ```

mod change;
mod cleaner;
mod files;
mod index;
mod reader;
mod record;
mod recovery;
mod tail;

use std::path::Path;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use storage::log_store::{LogBatch, LogItem, LogShape, LogStore, LogStoreError};

use self::change::Encoder;
use self::cleaner::Cleaner;
use self::files::{Folder, Segment, Segments};
use self::index::Index;
use self::record::Cursor;
use self::tail::{PAGE, Tail};
use super::LogSettings;
use crate::disk::{Cause, Failed, Mark, create_folder};

pub use reader::SegmentReader;

/// How much of the buffer is kept after a large batch, in bytes.
const BUFFER: usize = 4 << 20;
/// Unneeded segments wait to be recycled while they take less than this many full ones, or than a flush frees. One
/// cut of a busy log frees almost as many.
const SPARE_SEGMENTS: usize = 7;
/// One write deletes at most this many others.
const DELETIONS: usize = 8;
/// The cleaner moves this many bytes in one record while nobody writes.
const IDLE_STEP: usize = 256 << 10;
/// A segment takes at least this many times the size of its checkpoint.
const CHECKPOINT_SHARE: usize = 5;

/// What the writer shares with readers. A reader holds the lock while it reads a file, so nothing is recycled under it.
#[derive(Default)]
struct State {
    index: Index,
    segments: Segments,
}

#[derive(Clone)]
struct Shared(Arc<RwLock<State>>);

impl Shared {
    fn read(&self) -> RwLockReadGuard<'_, State> {
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self) -> RwLockWriteGuard<'_, State> {
        self.0.write().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Writes the logs.
pub(super) struct SegmentLog {
    folder: Folder,
    segment_bytes: usize,
    /// The size of the unneeded segments that may wait to be recycled.
    spare_bytes: u64,
    shared: Shared,
    tail: Tail,
    /// The position up to which records were reported durable.
    mark: Mark,
    shape: LogShape,
    cleaner: Cleaner,
    buffer: Vec<u8>,
    failed: Failed<LogStoreError>,
}

impl SegmentLog {
    /// Creates empty logs in a folder that does not exist yet.
    pub(super) fn create(path: &Path, settings: &LogSettings) -> Result<Self, Cause> {
        create_folder(path)?;
        let folder = Folder::new(path);
        let (mark, _) = Mark::open(&folder.mark())?;
        mark.set(0)?;
        mark.sync()?;
        let state = State::default();
        let tail = begin_segment(&folder, Cursor::origin(rand::random()), &state.index, None)?;
        Self::new(folder, settings, state, tail, mark)
    }

    /// Opens the logs in a folder, and verifies every record.
    pub(super) fn open(path: &Path, settings: &LogSettings) -> Result<Self, Cause> {
        let folder = Folder::new(path);
        let (state, tail, mark) = recovery::recover(&folder)?;
        Self::new(folder, settings, state, tail, mark)
    }

    fn new(
        folder: Folder,
        &LogSettings { segment_bytes, flush_bytes, .. }: &LogSettings,
        mut state: State,
        tail: Tail,
        mark: Mark,
    ) -> Result<Self, Cause> {
        state.add(&tail)?;
        let index = &state.index;
        let shape = LogShape::new(index.identity(), index.first_voters(), &index.replicas());
        let (shared, cleaner) = (Shared(Arc::new(RwLock::new(state))), Cleaner::default());
        let (buffer, failed) = (Vec::new(), Failed::default());
        let spare_bytes = (SPARE_SEGMENTS * segment_bytes).max(flush_bytes + segment_bytes) as u64;
        Ok(Self { folder, segment_bytes, spare_bytes, shared, tail, mark, shape, cleaner, buffer, failed })
    }

    /// Makes the mark itself durable.
    pub(super) fn sync_mark(&self) -> Result<(), Cause> {
        Ok(self.mark.sync()?)
    }

    /// Returns the size of the records in all segments.
    pub(super) fn bytes(&self) -> usize {
        let sealed: usize = self.shared.read().segments.values().map(|segment| segment.bytes as usize).sum();
        sealed + self.tail.cursor.offset as usize
    }

    /// Takes a step of cleaning without a batch. Returns whether there was anything to do.
    pub(super) fn tidy(&mut self) -> Result<bool, LogStoreError> {
        self.failed.check()?;
        let has_work = self.cleaner.plan(&self.shared.read(), self.segment_bytes);
        let tidied =
            if has_work { self.append(&[], IDLE_STEP).map(|()| true) } else { self.delete_surplus() };
        self.failed.keep(tidied.map_err(Cause::of_log))
    }

    /// Writes a record that moves up to about `moved_bytes` of old entries, and then has these items.
    fn append(&mut self, items: &[LogItem], moved_bytes: usize) -> Result<(), Cause> {
        let full = self.segment_bytes.max(CHECKPOINT_SHARE * self.tail.checkpoint_bytes);
        if self.tail.cursor.offset as usize >= full {
            self.roll(full)?;
        }
        let (start, buffer) = (self.tail.cursor, &mut self.buffer);
        buffer.clear();
        let end = start.encode(buffer, |body| {
            let mut changes = Encoder(body);
            self.cleaner.step(&self.shared.read(), moved_bytes, &mut changes)?;
            items.iter().for_each(|item| changes.item(item));
            Ok(())
        })?;
        // The index learns of a record in the same way as after a restart.
        let changes = change::decode(start, &buffer[record::HEAD..])?;
        self.tail.append(buffer, end, full)?;
        self.mark.set(end.position())?;
        buffer.clear();
        buffer.shrink_to(BUFFER);
        self.shared.write().index.apply(changes)?;
        self.delete_surplus().map(drop)
    }

    /// Begins the next segment, which will be `full` at about that size.
    fn roll(&mut self, full: usize) -> Result<(), Cause> {
        let (end, mut state) = (self.tail.cursor, self.shared.write());
        state.segments.entry(end.segment).and_modify(|sealed| sealed.bytes = end.offset);
        let recycled = state.take_unneeded(0).map(|(number, _)| number);
        drop(state);
        self.tail = begin_segment(&self.folder, end, &self.shared.read().index, recycled)?;
        // A single large batch must not take its space for ever.
        if self.tail.file_bytes > 2 * full {
            self.tail.shorten(full.max(self.tail.checkpoint_bytes))?;
        }
        self.shared.write().add(&self.tail)
    }

    /// Deletes some of the segments that are too many to be recycled. Returns whether there may be more.
    fn delete_surplus(&mut self) -> Result<bool, Cause> {
        for _ in 0..DELETIONS {
            // The file is closed without the lock, because that is what frees its blocks.
            let Some((number, _file)) = self.shared.write().take_unneeded(self.spare_bytes) else {
                return Ok(false);
            };
            self.folder.delete(number)?;
        }
        Ok(true)
    }
}

/// Creates the segment that follows `previous`, in the file of the segment `recycled` if there is one.
fn begin_segment(
    folder: &Folder,
    previous: Cursor,
    index: &Index,
    recycled: Option<u32>,
) -> Result<Tail, Cause> {
    let (header, start) = previous.next_segment()?;
    let mut content = header.to_vec();
    let cursor = start.encode(&mut content, |body| {
        index.checkpoint(&mut Encoder(body));
        Ok(())
    })?;
    content.resize(content.len().next_multiple_of(PAGE), 0);
    let file = folder.create(cursor.segment, &content, recycled)?;
    let file_bytes = file.metadata()?.len() as usize;
    Ok(Tail { file, cursor, checkpoint_bytes: cursor.offset as usize, file_bytes })
}

impl State {
    fn add(&mut self, tail: &Tail) -> Result<(), Cause> {
        self.segments.insert(tail.cursor.segment, Segment { file: tail.file.try_clone()?, bytes: 0 });
        Ok(())
    }

    /// Takes the oldest segment, if the unneeded ones are larger than `spare_bytes`. The newest one is always needed.
    fn take_unneeded(&mut self, spare_bytes: u64) -> Option<(u32, Segment)> {
        let newest = *self.segments.last_key_value()?.0;
        let unneeded = self.segments.range(..self.index.oldest_segment().unwrap_or(newest));
        let bytes: u64 = unneeded.map(|(_, segment)| u64::from(segment.bytes)).sum();
        if bytes > spare_bytes { self.segments.pop_first() } else { None }
    }
}

impl LogStore for SegmentLog {
    type Reader = SegmentReader;

    fn write(&mut self, batch: &LogBatch) -> Result<(), LogStoreError> {
        self.failed.check()?;
        self.shape.admit(batch)?;
        let entry_bytes = batch.items.iter().map(LogItem::entry_bytes).sum();
        // A buffer that had to grow would copy large entries again and again.
        self.buffer.reserve(entry_bytes + PAGE);
        self.cleaner.plan(&self.shared.read(), self.segment_bytes);
        let appended = self.append(&batch.items, cleaner::share(entry_bytes));
        self.failed.keep(appended.map_err(Cause::of_log))
    }

    fn reader(&self) -> SegmentReader {
        SegmentReader(self.shared.clone())
    }
}

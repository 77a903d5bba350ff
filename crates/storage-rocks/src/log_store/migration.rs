//! Copies the logs of an earlier release from RocksDB into segments.
//!
//! One synced write decides which of the two is valid: the write that [retires](LegacyLog::retire) the database. It comes
//! after the whole copy is durable. After a crash before that write, the next start deletes the copy and begins again.

use std::io;
use std::path::Path;
use std::time::Instant;

use raft::{BaseWrite, LogWrite, WriteSeq};
use storage::log_store::{LogBatch, LogItem, LogReader, LogStore, LogStoreError};

use super::LogSettings;
use super::legacy::LegacyLog;
use super::segments::SegmentLog;
use crate::disk::{Cause, delete, free_bytes};

/// About how many bytes of entries share a sync.
const BATCH_BYTES: usize = 8 << 20;
/// The copy must leave this many bytes free. RocksDB needs some space to retire the database, and to open it again after
/// a crash.
const HEADROOM_BYTES: u64 = 4 << 20;

/// Creates empty segments in `folder`, beside a database that has never had any logs.
pub(super) fn create(
    legacy: &mut LegacyLog,
    folder: &Path,
    settings: &LogSettings,
) -> Result<SegmentLog, LogStoreError> {
    discard_copy(folder)?;
    let segments = SegmentLog::create(folder, settings).map_err(Cause::of_log)?;
    legacy.retire()?;
    Ok(segments)
}

/// Moves the logs into new segments in `folder`. If the disk has too little space, they stay as they are.
pub(super) fn migrate(
    legacy: &mut LegacyLog,
    folder: &Path,
    settings: &LogSettings,
) -> Result<SegmentLog, LogStoreError> {
    let begun = Instant::now();
    discard_copy(folder)?;
    let mut needed = HEADROOM_BYTES;
    for_each_batch(&legacy.reader(), |batch| {
        // The size of an entry includes more overhead than a segment adds to it.
        needed += batch.items.iter().map(LogItem::entry_bytes).sum::<usize>() as u64;
        Ok(())
    })?;
    let free = free_bytes(folder.parent().unwrap_or(folder)).map_err(io_error)?;
    let no_space = LogStoreError::NoSpaceToMigrate { needed, free };
    if free < needed {
        return Err(no_space);
    }
    let segments = match copy(&legacy.reader(), folder, settings) {
        // A quota, a lack of inodes or another writer can fill a disk that seemed to have enough space.
        Err(LogStoreError::NoSpace) => return discard_copy(folder).and(Err(no_space)),
        copied => copied?,
    };
    legacy.retire()?;
    let seconds = begun.elapsed().as_secs_f64();
    tracing::info!(target: "node::log_store", seconds, "the log has moved to segments");
    Ok(segments)
}

fn copy(from: &impl LogReader, folder: &Path, settings: &LogSettings) -> Result<SegmentLog, LogStoreError> {
    let mut segments = SegmentLog::create(folder, settings).map_err(Cause::of_log)?;
    for_each_batch(from, |batch| segments.write(batch))?;
    // Otherwise damage to the last batch of the copy could pass for a torn write.
    segments.sync_mark().map_err(Cause::of_log)?;
    Ok(segments)
}

/// Deletes the segments that an interrupted start has left.
fn discard_copy(folder: &Path) -> Result<(), LogStoreError> {
    delete(folder).map(drop).map_err(io_error)
}

fn io_error(error: io::Error) -> LogStoreError {
    Cause::from(error).of_log()
}

/// Passes the batches to `write` that give an empty log store the content of `from`.
fn for_each_batch(
    from: &impl LogReader,
    mut write: impl FnMut(&LogBatch) -> Result<(), LogStoreError>,
) -> Result<(), LogStoreError> {
    let mut items = Vec::new();
    if let Some((identity, boot)) = from.identity()? {
        items.push(LogItem::Identity(identity));
        items.extend((boot > 0).then_some(LogItem::Boot(boot)));
    }
    items.extend(from.first_voters()?.map(LogItem::FirstVoters));
    for (range, replica) in from.removed()? {
        items.extend([LogItem::Create(range, replica), LogItem::Remove(range, replica)]);
    }
    let empty =
        LogWrite { seq: WriteSeq(0), hard_state: None, base: None, truncate_from: None, entries: Vec::new() };
    let mut bytes = 0;
    for (range, stored) in from.replicas()? {
        let mut last = stored.base.last.index;
        let base = Some(BaseWrite { meta: stored.base, reset: true });
        items.push(LogItem::Create(range, stored.replica));
        items.push(LogItem::Write(
            range,
            LogWrite { hard_state: Some(stored.hard_state), base, ..empty.clone() },
        ));
        items.extend(stored.intent.map(|intent| LogItem::Intent(range, intent)));
        while last < stored.last {
            let entries = from.entries(range, last.next(), stored.last, BATCH_BYTES)?;
            last = entries.last().map(|entry| entry.index).ok_or_else(|| LogStoreError::Corruption {
                detail: format!("range {range}: entry {} is missing", last.next()),
            })?;
            let item = LogItem::Write(range, LogWrite { entries, ..empty.clone() });
            bytes += item.entry_bytes();
            items.push(item);
            if bytes >= BATCH_BYTES {
                write(&LogBatch { items: std::mem::take(&mut items) })?;
                bytes = 0;
            }
        }
    }
    write(&LogBatch { items })
}

//! The [`Disk`].

use raft::{RangeId, Time, WriteSeq};
use storage::engine::Engine;
use storage::log_store::{LogBatch, LogItem};

use super::flushing::Flushing;
use super::log_writes::{BatchSeq, LogWrites};
use crate::replica::{Settings, checkpoint_period};

/// Both kinds of storage. The caller of the store writes the log and flushes the engine; this tracks how far it is.
#[derive(Debug)]
pub(crate) struct Disk<L, E> {
    log: L,
    engine: E,
    writes: LogWrites,
    opened_at: Time,
    synced_at: Time,
    flushing: Flushing,
}

impl<L, E> Disk<L, E> {
    pub(crate) fn new(log: L, engine: E, now: Time) -> Self {
        Self {
            log,
            engine,
            writes: LogWrites::new(),
            opened_at: now,
            synced_at: Time::ZERO,
            flushing: Flushing::new(now),
        }
    }

    pub(crate) fn log(&self) -> &L {
        &self.log
    }

    pub(crate) fn engine(&self) -> &E {
        &self.engine
    }

    /// Returns the log batch that will hold the items that are gathered now.
    pub(crate) fn next_batch(&self) -> BatchSeq {
        self.writes.next()
    }

    /// Returns the size of the entries that are handed out, but not durable yet.
    pub(crate) fn unpersisted_bytes(&self) -> usize {
        self.writes.bytes()
    }

    /// Returns the next log batch, unless there are no items. It completes `writes` once it is durable.
    pub(crate) fn submit(
        &mut self,
        writes: Vec<(RangeId, WriteSeq)>,
        items: Vec<LogItem>,
    ) -> Option<(BatchSeq, LogBatch)> {
        (!items.is_empty()).then(|| (self.writes.submit(writes, &items), LogBatch { items }))
    }

    /// Returns the writes that are complete now that the batches up to `seq` are durable.
    pub(crate) fn log_persisted(&mut self, now: Time, seq: BatchSeq) -> Vec<(RangeId, WriteSeq)> {
        self.synced_at = now;
        self.writes.completed(seq)
    }

    /// Returns when the log last completed a sync.
    pub(crate) fn synced_at(&self) -> Time {
        self.synced_at
    }

    /// Counts what was applied to the engine.
    pub(crate) fn applied(&mut self, entries: usize, bytes: usize) {
        self.flushing.applied(entries, bytes);
    }

    /// Counts the keys that sweeps have removed from the engine.
    pub(crate) fn swept(&mut self, now: Time, removals: usize) {
        self.flushing.swept(now, removals);
    }

    /// Notes that a checkpoint of leases was written, and has it flushed if the last flush is long enough ago.
    pub(crate) fn checkpoint_written(&mut self, now: Time, settings: &Settings) {
        if now.since(self.flushing.begun()) >= checkpoint_period(now.since(self.opened_at), settings) {
            self.flushing.hurry_unless_under_way();
        }
    }

    /// Makes the next flush begin as soon as possible.
    pub(crate) fn hurry_flush(&mut self) {
        self.flushing.hurry();
    }

    /// Begins a flush if one is due, and returns whether it did. `is_short` means that the disk is short of space.
    pub(crate) fn begin_flush(&mut self, now: Time, settings: &Settings, is_short: bool) -> bool
    where
        E: Engine,
    {
        if self.engine.wants_flush() {
            self.flushing.hurry_unless_under_way();
        }
        self.flushing.is_due(now, settings, self.engine.flush_scale(), is_short)
    }

    pub(crate) fn flushed(&mut self) {
        self.flushing.done();
    }
}

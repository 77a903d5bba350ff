//! Makes log batches durable. All waiting batches share one synced write.

use std::sync::Arc;
use std::time::Duration;

use storage::log_store::{LogBatch, LogItem, LogStore, LogStoreError};
use store::store::BatchSeq;

use super::clock;
use super::queue::Queue;
use super::start::Shared;
use super::watchdog::Pulse;
use storage_rocks::log_store::Upkeep;

/// After this long without a batch, the log frees space by itself. A node that is short of space gets no batches.
const IDLE: Duration = Duration::from_millis(20);

/// The state of the log writer's thread.
pub(super) struct LogWriter<S> {
    pub(super) store: S,
    pub(super) batches: Arc<Queue<(BatchSeq, LogBatch)>>,
    pub(super) pulse: Arc<Pulse>,
    pub(super) shared: Shared,
}

impl<S: LogStore + Upkeep> LogWriter<S> {
    /// Runs until the queue is closed and everything in it is durable, or until a write fails.
    pub(super) fn run(mut self) {
        let (mut waiting, mut is_untidy) = (Vec::new(), true);
        while self.batches.take(&mut waiting, is_untidy.then_some(IDLE)) {
            self.shared.counters.log_depth.set(0);
            self.pulse.begin();
            let turn = self.turn(merge(&mut waiting));
            self.pulse.end();
            self.shared.counters.log_segment_bytes.set(self.store.segment_bytes());
            match turn {
                Ok(may_be_untidy) => is_untidy = may_be_untidy,
                Err(error) => {
                    self.shared.faults.raise(error.into());
                    return;
                }
            }
        }
    }

    /// Writes a batch, or tidies the log without one. Returns whether there may be more to tidy.
    fn turn(&mut self, batch: Option<(BatchSeq, LogBatch)>) -> Result<bool, LogStoreError> {
        let Some((seq, batch)) = batch else { return self.store.tidy() };
        self.write(&batch)?;
        self.shared.inbox.persisted(seq);
        Ok(true)
    }

    fn write(&mut self, batch: &LogBatch) -> Result<(), LogStoreError> {
        let begun = clock::monotonic();
        let written = self.store.write(batch);
        self.shared.counters.log_sync_times.add(clock::monotonic().saturating_sub(begun));
        self.shared.counters.log_syncs.add(1);
        self.shared.counters.log_bytes.add(batch.items.iter().map(LogItem::entry_bytes).sum());
        written
    }
}

/// Merges all batches into one, with the number of the last.
fn merge(batches: &mut Vec<(BatchSeq, LogBatch)>) -> Option<(BatchSeq, LogBatch)> {
    batches.drain(..).reduce(|(_, mut merged), (seq, mut batch)| {
        merged.items.append(&mut batch.items);
        (seq, merged)
    })
}

//! Tracks the log batches in flight. A batch holds the writes of all ranges, and completes them together.

use std::collections::VecDeque;

use raft::{RangeId, WriteSeq};
use storage::log_store::LogItem;

/// The sequence number of a log batch. Batches become durable in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct BatchSeq(pub u64);

/// The batches in flight.
#[derive(Debug)]
pub(super) struct LogWrites {
    next: BatchSeq,
    under_way: VecDeque<UnderWay>,
    /// The size of their entries.
    bytes: usize,
}

#[derive(Debug)]
struct UnderWay {
    seq: BatchSeq,
    writes: Vec<(RangeId, WriteSeq)>,
    bytes: usize,
}

impl LogWrites {
    pub(super) fn new() -> Self {
        Self { next: BatchSeq(1), under_way: VecDeque::new(), bytes: 0 }
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns the sequence number of the next batch.
    pub(super) fn next(&self) -> BatchSeq {
        self.next
    }

    /// Registers a batch that is being handed out, and returns its sequence number.
    pub(super) fn submit(&mut self, writes: Vec<(RangeId, WriteSeq)>, items: &[LogItem]) -> BatchSeq {
        let seq = self.next;
        self.next = BatchSeq(seq.0 + 1);
        let bytes = items.iter().map(LogItem::entry_bytes).sum();
        self.bytes += bytes;
        self.under_way.push_back(UnderWay { seq, writes, bytes });
        seq
    }

    /// Returns the writes that are complete now that the batches up to `seq` are durable.
    pub(super) fn completed(&mut self, seq: BatchSeq) -> Vec<(RangeId, WriteSeq)> {
        let mut completed = Vec::new();
        while let Some(batch) = self.under_way.pop_front_if(|batch| batch.seq <= seq) {
            self.bytes -= batch.bytes;
            completed.extend(batch.writes);
        }
        completed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_durable_batch_also_completes_earlier_batches() {
        let mut writes = LogWrites::new();
        let write = |range, seq| (RangeId(range), WriteSeq(seq));
        assert_eq!(writes.submit(vec![write(1, 1), write(2, 1)], &[]), BatchSeq(1));
        assert_eq!(writes.submit(vec![write(1, 2)], &[]), BatchSeq(2));
        assert_eq!(writes.submit(vec![write(2, 2)], &[]), BatchSeq(3));
        assert_eq!(writes.completed(BatchSeq(2)), [write(1, 1), write(2, 1), write(1, 2)]);
        assert!(writes.completed(BatchSeq(2)).is_empty());
        assert_eq!(writes.completed(BatchSeq(3)), [write(2, 2)]);
    }
}

//! Converts a batch of the log to a batch of RocksDB.

use std::collections::BTreeMap;

use raft::codec::{encode_entry, encode_hard_state, encode_snapshot_meta};
use raft::{HardState, LogIndex, LogWrite, RangeId, SnapshotMeta};
use rocksdb::WriteBatch;
use storage::log_store::{LogBatch, LogItem, LogShape};

use super::key::{self, Kind};
use super::record;

/// Up to this many entries at the start of a log are deleted one by one. More are covered by a range tombstone, which
/// no reader meets, because readers begin after the base. At the end of a log, a tombstone would slow down the most
/// frequent reads, so entries there are always deleted one by one; there are rarely many.
const FEW: u64 = 64;

/// About what an item takes apart from its entries, in bytes.
const ITEM_BYTES: usize = 128;

/// A batch that is being built.
struct Changes {
    batch: WriteBatch,
    /// The buffer in which each value is encoded.
    value: Vec<u8>,
}

/// The base index and the last index of each log.
pub(super) type Logs = BTreeMap<RangeId, (LogIndex, LogIndex)>;

/// Returns the state of the logs that a batch changes, before the change.
pub(super) fn logs(batch: &LogBatch, shape: &LogShape) -> Logs {
    let changed = batch.items.iter().filter_map(|item| match item {
        LogItem::Write(range, _) | LogItem::Remove(range, _) => Some(*range),
        _ => None,
    });
    changed.filter_map(|range| Some((range, shape.log(range)?))).collect()
}

/// Returns the changes that a valid batch makes to `logs`.
pub(super) fn changes(batch: &LogBatch, mut logs: Logs) -> WriteBatch {
    // A batch that had to grow would copy large entries again and again.
    let bytes = batch.items.iter().map(|item| item.entry_bytes() + ITEM_BYTES).sum();
    let mut changes = Changes { batch: WriteBatch::with_capacity_bytes(bytes), value: Vec::new() };
    for item in &batch.items {
        match item {
            LogItem::Identity(identity) => {
                let content = |out: &mut Vec<u8>| record::encode_identity(identity, out);
                put(&mut changes, &key::IDENTITY, content);
            }
            LogItem::Boot(counter) => {
                put(&mut changes, &key::BOOT, |out| out.extend_from_slice(&counter.to_le_bytes()));
            }
            LogItem::FirstVoters(voters) => {
                let content = |out: &mut Vec<u8>| record::encode_first_voters(voters, out);
                put(&mut changes, &key::FIRST_VOTERS, content);
            }
            LogItem::Create(range, replica) => {
                // Creates all records, so that any that is missing later was lost.
                let content = |out: &mut Vec<u8>| out.extend_from_slice(&replica.0.to_le_bytes());
                put(&mut changes, &key::of(*range, Kind::Replica), content);
                put_hard_state(&mut changes, *range, &HardState::default());
                put_base(&mut changes, *range, &SnapshotMeta::empty());
            }
            LogItem::Write(range, write) => {
                let log = logs.entry(*range).or_default();
                put_write(&mut changes, *range, log, write);
            }
            LogItem::Remove(range, replica) => {
                let (base, last) = logs.remove(range).unwrap_or_default();
                delete_start(&mut changes, *range, base, last);
                for kind in [Kind::Replica, Kind::HardState, Kind::Base, Kind::Intent] {
                    changes.batch.delete(key::of(*range, kind));
                }
                put(&mut changes, &key::removed(*range), |out| {
                    out.extend_from_slice(&replica.0.to_le_bytes())
                });
            }
            LogItem::Intent(range, intent) => {
                put(&mut changes, &key::of(*range, Kind::Intent), |out| out.extend_from_slice(intent));
            }
        }
    }
    changes.batch
}

fn put_write(changes: &mut Changes, range: RangeId, log: &mut (LogIndex, LogIndex), write: &LogWrite) {
    let (base, last) = log;
    if let Some(hard_state) = &write.hard_state {
        put_hard_state(changes, range, hard_state);
    }
    if let Some(moved) = &write.base {
        let to = moved.meta.last.index;
        delete_start(changes, range, *base, if moved.reset { *last } else { to });
        if moved.reset {
            changes.batch.delete(key::of(range, Kind::Intent));
            *last = to;
        }
        put_base(changes, range, &moved.meta);
        *base = to;
    }
    if let Some(from) = write.truncate_from {
        for index in from.0..=last.0 {
            changes.batch.delete(key::of(range, Kind::Entry(LogIndex(index))));
        }
        *last = (*last).min(from.prev());
    }
    for entry in &write.entries {
        put(changes, &key::of(range, Kind::Entry(entry.index)), |out| encode_entry(entry, out));
        *last = entry.index;
    }
}

/// Deletes the entries after `base` up to `last`.
fn delete_start(changes: &mut Changes, range: RangeId, base: LogIndex, last: LogIndex) {
    if last.0.saturating_sub(base.0) > FEW {
        let entry = |index| key::of(range, Kind::Entry(index));
        changes.batch.delete_range(entry(base.next()), entry(last.next()));
        return;
    }
    for index in base.0 + 1..=last.0 {
        changes.batch.delete(key::of(range, Kind::Entry(LogIndex(index))));
    }
}

fn put_hard_state(changes: &mut Changes, range: RangeId, hard_state: &HardState) {
    put(changes, &key::of(range, Kind::HardState), |out| encode_hard_state(hard_state, out));
}

fn put_base(changes: &mut Changes, range: RangeId, base: &SnapshotMeta) {
    put(changes, &key::of(range, Kind::Base), |out| encode_snapshot_meta(base, out));
}

fn put(changes: &mut Changes, key: &[u8], content: impl FnOnce(&mut Vec<u8>)) {
    record::seal_into(&mut changes.value, key, content);
    changes.batch.put(key, &changes.value);
}

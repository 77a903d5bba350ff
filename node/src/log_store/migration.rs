//! Copies all logs from one log store into another, which is empty.

use raft::{BaseWrite, LogWrite, WriteSeq};
use storage::log_store::{LogBatch, LogItem, LogReader, LogStore, LogStoreError};

/// About how many bytes of entries share a sync.
const BATCH_BYTES: usize = 8 << 20;

pub(super) fn copy(from: &impl LogReader, to: &mut impl LogStore) -> Result<(), LogStoreError> {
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
                to.write(&LogBatch { items: std::mem::take(&mut items) })?;
                bytes = 0;
            }
        }
    }
    to.write(&LogBatch { items })
}

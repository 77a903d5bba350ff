//! Finishes snapshot installs that a crash interrupted, before anything else looks at the ranges.

use raft::{BaseWrite, LogWrite, WriteSeq};
use storage::engine::Engine;
use storage::log_store::{LogBatch, LogItem, LogReader, LogStore};

use crate::replica::StoreFault;
use crate::snapshot::{ReadFile, convert_intent, finish_intent};
use crate::types::ClusterVersion;

/// Finishes every open install. Call this before `Store::open`. For each install, this replaces the data, then writes
/// one log batch that resets the log and clears the intent, and finally deletes the staging area. It can be repeated after
/// a crash at any point. `read` reads the files that version 0.1.0 received.
///
/// # Errors
/// Any error is fatal: the process must stop.
pub fn finish_open_intents<S: LogStore, E: Engine>(
    log: &mut S,
    engine: &E,
    supported: ClusterVersion,
    read: ReadFile<'_>,
) -> Result<(), StoreFault> {
    for (range, stored) in log.reader().replicas()? {
        let Some(intent) = stored.intent else { continue };
        let intent = convert_intent(engine, intent, read)?;
        let (head, _) = finish_intent(engine, &intent, supported)?;
        let staging = head.staging();
        let mut hard_state = stored.hard_state;
        hard_state.commit = hard_state.commit.max(head.meta.last.index);
        let write = LogWrite {
            seq: WriteSeq(0),
            hard_state: Some(hard_state),
            base: Some(BaseWrite { meta: head.meta, reset: true }),
            truncate_from: None,
            entries: Vec::new(),
        };
        log.write(&LogBatch { items: vec![LogItem::Write(range, write)] })?;
        engine.discard_staging(&staging)?;
    }
    Ok(())
}

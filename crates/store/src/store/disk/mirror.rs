//! The data engine's copy of the disk's membership, and of the marks of removed replicas. It reveals a log and a
//! data engine that do not belong together.

use std::collections::BTreeMap;

use raft::{ClusterId, NodeId, RangeId, ReplicaId};
use storage::engine::{Batch, Engine, EngineError, View};
use storage::key::{Tag, local_span};

/// Shorter than every key of a range, and outside all of their spans.
fn key() -> Vec<u8> {
    vec![Tag::Local as u8]
}

fn value((cluster, node): (ClusterId, NodeId)) -> Vec<u8> {
    [&cluster.0.to_le_bytes()[..], &node.0.to_le_bytes()].concat()
}

/// How the copy in the data engine compares with the membership in the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Mirror {
    Missing,
    Same,
    Other,
}

pub(crate) fn look<E: Engine>(
    engine: &E,
    member: Option<(ClusterId, NodeId)>,
) -> Result<Mirror, EngineError> {
    Ok(match (engine.view().get(&key())?, member) {
        (None, _) => Mirror::Missing,
        (Some(found), Some(member)) if found == value(member) => Mirror::Same,
        (Some(_), _) => Mirror::Other,
    })
}

/// Writes the copy, durably before it returns.
pub(crate) fn write<E: Engine>(engine: &E, member: (ClusterId, NodeId)) -> Result<(), EngineError> {
    let mut batch = Batch::default();
    batch.put(key(), value(member));
    engine.write(batch)?;
    engine.flush()
}

/// Among the keys of range 0, which does not exist.
fn removed_key(range: RangeId) -> Vec<u8> {
    [&local_span(RangeId(0)).start[..], &range.0.to_be_bytes()].concat()
}

/// Notes that a replica is being removed. Its log goes only after this is flushed.
pub(crate) fn write_removed<E: Engine>(
    engine: &E,
    range: RangeId,
    replica: ReplicaId,
) -> Result<(), EngineError> {
    let mut batch = Batch::default();
    batch.put(removed_key(range), replica.0.to_be_bytes().to_vec());
    engine.write(batch)
}

/// Returns whether the data engine holds everything that was applied from the logs of these removed replicas.
pub(crate) fn has_removed<E: Engine>(
    engine: &E,
    marks: &BTreeMap<RangeId, ReplicaId>,
) -> Result<bool, EngineError> {
    let view = engine.view();
    for (range, replica) in marks {
        if view.get(&removed_key(*range))?.is_none_or(|noted| noted[..] < replica.0.to_be_bytes()[..]) {
            return Ok(false);
        }
    }
    Ok(true)
}

//! Removes what the GC threshold has passed.
//!
//! The sweep follows the history, where each change names the put that it has replaced. So it reads every change once,
//! and its cost does not depend on the amount of live data. The threshold is written before the removals, so no crash
//! keeps them without it.

use std::ops::ControlFlow;

use keys::Timestamp;
use storage::FIRST_RANGE;
use storage::engine::{Batch, View};
use storage::key::etcd::history;
use storage::key::{Local, decode_value, local};

use super::history::visit;
use super::tables::{Record, index_key};
use crate::command::etcd::{EventId, Revision};
use crate::mutant::{Mutant, planted};
use crate::range::state::codec::{decode_timestamp, encode_timestamp};
use crate::range::{StateError, effort};

/// Examines about `budget` more changes. Returns the removals, which must be written before the next step, and whether
/// the sweep has reached the threshold with them.
pub(crate) fn sweep<V: View>(
    view: &V,
    threshold: Revision,
    budget: usize,
) -> Result<(Batch, bool), StateError> {
    let position = local(FIRST_RANGE, Local::EtcdSwept);
    let swept = view.get(&position)?.map(|stored| decode_timestamp(Local::EtcdSwept, &stored)).transpose()?;
    let until = EventId::end_of(threshold + Revision::from(planted(Mutant::SweepsCompactRevision))).packed();
    let (mut batch, mut examined, mut last) = (Batch::default(), 0, None);
    let stop =
        visit(view, [swept.unwrap_or(Timestamp::ZERO), until], |id, Record { change, .. }, stored| {
            if examined >= budget.max(1) {
                return Ok(ControlFlow::Break(()));
            }
            (examined, last) = (examined + effort(stored.len()), Some(id));
            if let Some(previous) = change.previous {
                batch.delete(history(previous.id.packed()));
                if previous.id.revision < id.revision {
                    batch.delete(index_key(&change.key, previous.id.revision));
                }
            }
            if change.put.is_none() {
                batch.delete(history(id.packed()));
                // A put may follow in the same revision.
                let key = index_key(&change.key, id.revision);
                if view.get(&key)?.is_some_and(|stored| decode_value(&stored) == Ok(None)) {
                    batch.delete(key);
                }
            }
            Ok(ControlFlow::Continue(()))
        })?;
    last.into_iter().for_each(|last| batch.put(position.clone(), encode_timestamp(last.packed())));
    Ok((batch, stop.is_none()))
}

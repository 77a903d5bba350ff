//! Turns the copies on a disk into the data of a recovered cluster.

use std::collections::BTreeMap;

use keys::Timestamp;
use proto::admin::v1::{CopyId, FoundingPlan, KeySpan};
use proto::backup::v1::Row;
use recovery::{Keys, plan};
use storage::engine::{Batch, Engine};
use storage::key::{encode_value, user_span, version};
use storage::log_store::LogReader;
use store::range::RangeState;

use crate::mutant::{Mutant, planted};
use crate::replay::replicas;
use crate::{Error, etcd};

/// Applies the logs of the node `me` as far as the plan says, and ends the transactions and leases in its ranges. Returns
/// what the doubtful transactions would have changed there. Intents stay, and the end of the leases aborts their open
/// owners. `engine` must be a fresh copy of the one that was surveyed,
/// and is only good for [`found`](crate::found) afterwards.
///
/// # Errors
/// The disk has failed, or does not hold what the plan says.
pub fn adopt<L: LogReader, E: Engine>(
    log: &L,
    engine: &E,
    plan: &FoundingPlan,
    me: u64,
) -> Result<Vec<Row>, Error> {
    let member = plan.founders.iter().find(|member| member.node == me);
    let mut whole_logs = member.map(|member| member.whole_logs.clone()).unwrap_or_default();
    whole_logs.sort_unstable();
    let mut states = BTreeMap::new();
    let view = engine.view();
    for replica in replicas(log, &view, log.replicas()?) {
        let replica = replica?;
        let is_whole = whole_logs.binary_search(&replica.state.range().0).is_ok();
        let end = if is_whole { replica.whole } else { replica.committed };
        for state in replica.replay(end, |batch| Ok(engine.write(batch)?))?.states {
            states.insert((state.range().0, state.descriptor().epoch, state.applied().timestamp.0), state);
        }
    }
    drop(view);
    let uses_etcd =
        |state: &RangeState| etcd::if_used(state.etcd().revisions().current, state.etcd().leases().len()) > 0;
    if plan.etcd_revision == 0 && states.values().any(uses_etcd) {
        return Err(Error::DropsEtcd);
    }

    let (mut discarded, mut lost) = (Vec::new(), Vec::new());
    for (keys, range) in plan::ranges(plan).filter(|(_, range)| range.voters.contains(&me)) {
        match range.source {
            Some(CopyId { range, epoch, timestamp }) => {
                let state = states.get(&(range, epoch, timestamp)).ok_or(Error::NoCopy(range))?;
                engine.write(settle(state, &keys, plan, &mut discarded))?;
            }
            // The node may have left-overs there, which it was about to clear.
            None => lost.push(user_span(&keys.start, &keys.end)),
        }
    }
    engine.remove(&lost)?;
    Ok(discarded)
}

/// Returns the changes that resolve the locks on some keys, and that end their leases. A former holder would otherwise
/// own its lock again, after the lost majority has given it to another one.
fn settle(state: &RangeState, keys: &KeySpan, plan: &FoundingPlan, discarded: &mut Vec<Row>) -> Batch {
    let mut batch = Batch::default();
    for (key, lease) in
        state.leases().iter().filter(|(key, _)| keys.contains(key) && !planted(Mutant::LeaseSurvives))
    {
        batch.put(version(key, lease.version), encode_value(None));
    }
    for lock in state.locks().iter() {
        let (transaction, changes) =
            (lock.transaction.0, lock.changes.iter().filter(|of| keys.contains(&of.key)));
        // A lock that is newer than the commit comes from a late duplicate of its request.
        if let Some(&committed) = plan.committed.get(&transaction).filter(|at| lock.written_at.0 < **at) {
            for change in changes {
                let value = change.value.as_deref().filter(|_| change.ttl.is_none());
                batch.put(version(&change.key, Timestamp(committed)), encode_value(value));
            }
        } else if plan.doubtful.contains(&transaction) {
            discarded.extend(changes.map(|change| Row {
                key: change.key.clone(),
                version: transaction,
                value: change.value.clone(),
                ttl_millis: change.ttl.map_or(0, |ttl| ttl.millis().into()),
            }));
        }
    }
    batch
}

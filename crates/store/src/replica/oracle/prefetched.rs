//! Local writes: writes that take a prefetched timestamp of their node, and so save the trip to the oracle.
//!
//! A prefetched timestamp is above everything that its node has read, written or closed, so each key stays
//! linearizable. But it may be below what other nodes have done since it was granted.

use storage::engine::Engine;

use super::Job;
use crate::command::control::TimestampBlock;
use crate::command::request::{Call, Condition, Operation, Request, Test, Write};
use crate::mutant::{Mutant, planted};
use crate::range::{Overlay, RangeState};
use crate::replica::{Context, Outbox, Replica, StoreFault};

/// The timestamps at the end of a block that no job has asked for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Prefetched {
    /// Its timestamp is the next prefetched timestamp.
    pub(crate) next: TimestampBlock,
    pub(crate) left: u32,
}

impl Job {
    /// Returns whether this is a write within the range that does not depend on the present. A snapshot or a barrier
    /// that it tests may be newer than the prefetched timestamp, and so may a session that the system range here does
    /// not know.
    fn may_be_early(&self, state: &RangeState, overlay: &Overlay, system: &RangeState) -> bool {
        let Job::Call(Call { request, voted_in: None, .. }) = self else { return false };
        let Request::Write(write) = request else {
            return matches!(request, Request::TxnStep(_)) && planted(Mutant::StepTakesPrefetched);
        };
        let needs_present =
            |test: &Test| matches!(test, Test::Unchanged { .. } | Test::BarrierAtMost(_) | Test::Held(_));
        let knows_session =
            write.attempt.is_none_or(|attempt| system.sessions().contains_key(&attempt.session));
        !write.conditions.iter().any(|condition| needs_present(&condition.test))
            && (!may_decide(write, state, overlay) || planted(Mutant::DecisionTakesPrefetched))
            && (knows_session || planted(Mutant::PrefetchedMissesSession))
            && state.descriptor().crossed_by(write).is_none()
    }
}

/// Returns whether a write may be the decision of a staged commit, which has to be later than all of its intents. It
/// replaces a lease with a value that stays.
fn may_decide(write: &Write, state: &RangeState, overlay: &Overlay) -> bool {
    write.conditions.iter().any(|Condition { key, test }| {
        overlay.lease(state, key).is_some_and(|lease| *test == Test::VersionIs(lease.version))
            && write.operations.iter().any(|of| matches!(of, Operation::Put { key: put, .. } if put == key))
    })
}

impl Replica {
    /// Does the queued jobs that may take prefetched timestamps, as far as those last. The range must lie under a local
    /// rule.
    pub(crate) fn use_prefetched<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        prefetched: &mut Prefetched,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        self.follow_role(context, out);
        let jobs = self
            .leadership
            .as_mut()
            .and_then(|leadership| leadership.timestamps.jobs_mut().zip(leadership.overlay.as_ref()));
        let Some(((jobs, overlay), system)) = jobs.zip(context.system) else { return Ok(()) };
        // The last leader may have served reads above older prefetched timestamps.
        let is_in_office = jobs.first_request.is_some_and(|first| first <= prefetched.next.id.number);
        if !is_in_office && !planted(Mutant::PrefetchedBeforeOffice) {
            return Ok(());
        }
        for job in jobs.take_queued(prefetched.left as usize, |job| {
            job.may_be_early(&self.state, overlay, system.state())
        }) {
            let own = prefetched.next;
            (prefetched.next.timestamp, prefetched.left) = (own.timestamp.next(), prefetched.left - 1);
            self.do_job(context, job, own, out)?;
        }
        Ok(())
    }
}

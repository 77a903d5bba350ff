//! Has the locks of committed transactions resolved. Only then is a commit forgotten: a lock without one counts as
//! aborted.

use std::collections::BTreeMap;

use bytes::Bytes;
use keys::{Bounds, Timestamp};
use storage::engine::Engine;

use super::{AT_ONCE, Silence, Transactions};
use crate::command::effects::Body;
use crate::command::transaction::{Commit, Message, TxnStep};
use crate::mutant::{Mutant, planted};
use crate::range::RangeState;
use crate::replica::{Context, Outbox, Replica, StoreFault};

/// More than the size of a transaction's id in an entry, in bytes.
const ID_BYTES: usize = 16;

/// A commit, and where its locks may still be.
#[derive(Debug)]
pub(super) struct Resolution {
    /// Its parts are those that have not been told yet.
    commit: Commit,
    /// The ends of the parts that have yet to answer, by their start.
    told: BTreeMap<Bytes, Bytes>,
    silence: Silence,
}

impl Resolution {
    fn begin(commit: &Commit, out: &mut Outbox) -> Self {
        let mut resolution =
            Self { commit: commit.clone(), told: BTreeMap::new(), silence: Silence::default() };
        resolution.tell_more(out);
        resolution
    }

    fn tell(&self, to: &Bytes, out: &mut Outbox) {
        let Commit { transaction, timestamp, .. } = self.commit;
        let step = TxnStep::Resolve(Some(timestamp));
        out.router.steps.push(Message {
            transaction,
            from: self.commit.anchor.clone(),
            to: to.clone(),
            step,
        });
    }

    fn tell_more(&mut self, out: &mut Outbox) {
        while self.told.len() < AT_ONCE
            && let Some(Bounds { start, end }) = self.commit.parts.pop()
        {
            self.tell(&start, out);
            self.told.insert(start, end);
        }
    }
}

impl Transactions {
    /// Begins to resolve the commits of this leadership that are applied by now.
    pub(super) fn announce_commits(&mut self, state: &RangeState, out: &mut Outbox) {
        self.committing.retain(|transaction| {
            let Some(commit) = state.commits().get(transaction) else { return true };
            self.committed.insert(*transaction, Resolution::begin(commit, out));
            false
        });
    }

    pub(super) fn told_resolved(
        &mut self,
        transaction: Timestamp,
        start: &Bytes,
        end: Bytes,
        out: &mut Outbox,
    ) {
        let Some(resolution) = self.committed.get_mut(&transaction) else { return };
        let Some(whole) = resolution.told.remove(start) else { return };
        let resolved = Bounds { start: start.clone(), end };
        if resolved.end_before(&whole) && !planted(Mutant::ResolvedBeyondSplit) {
            resolution.commit.parts.push(Bounds { start: resolved.end, end: whole });
        }
        resolution.tell_more(out);
    }

    /// Repeats messages, and takes over the commits of earlier leaders.
    pub(super) fn tend_commits(&mut self, state: &RangeState, out: &mut Outbox) {
        self.committed.retain(|transaction, _| state.commits().contains_key(transaction));
        for (transaction, commit) in state.commits() {
            let resolution =
                self.committed.entry(*transaction).or_insert_with(|| Resolution::begin(commit, out));
            if resolution.silence.repeats() {
                resolution.told.keys().for_each(|to| resolution.tell(to, out));
            }
        }
    }
}

impl Replica {
    /// Returns the committed transactions that have no locks left.
    pub(in crate::replica) fn resolved_commits(&self) -> impl Iterator<Item = Timestamp> {
        let committed = self.leadership.iter().flat_map(|leadership| &leadership.transactions.committed);
        committed
            .filter(|(_, of)| of.told.is_empty() || planted(Mutant::CommitForgottenEarly))
            .map(|(id, _)| *id)
    }

    pub(in crate::replica) fn forget_commits<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
    ) -> Result<(), StoreFault> {
        let resolved: Vec<_> =
            self.resolved_commits().take(context.settings.limits.entry_bytes / ID_BYTES).collect();
        self.propose_unasked(context, |evaluator, clock| {
            (!resolved.is_empty())
                .then(|| evaluator.propose(Body::ForgetCommits(resolved), clock))
                .transpose()
        })
    }
}

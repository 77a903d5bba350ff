//! What the caller needs to split a group in two. The core itself knows nothing about keys.

use crate::entry::SnapshotMeta;
use crate::raft::Raft;
use crate::role::Role;
use crate::types::{LogIndex, LogPosition, Time};

impl Raft {
    /// Lets an empty log begin after `meta`, which the state machine now holds although it was sent no snapshot.
    /// Votes and promises stay in force.
    ///
    /// # Panics
    /// The log is not empty, or a snapshot is being installed.
    pub fn begin_after(&mut self, now: Time, meta: &SnapshotMeta) {
        self.advance(now);
        assert!(
            self.log.last().index == LogIndex::ZERO && !self.inbound.is_installing(),
            "a log begins only once"
        );
        if self.term() < meta.last.term {
            self.enter_term(meta.last.term, None);
        }
        self.reset_log(meta);
        self.reset_election_timer();
    }

    /// Commits the entries that another replica has applied. `terms` are the first entries of its terms, in order,
    /// and `last` is its last applied entry.
    pub fn learn_applied(&mut self, terms: &[LogPosition], last: LogIndex) {
        if matches!(self.role, Role::Leader(_) | Role::LostDisk) {
            return;
        }
        let ends = terms.iter().skip(1).map(|next| next.index.prev()).chain([last]);
        for (first, end) in terms.iter().zip(ends) {
            let index = self.log.last_not_above(LogPosition::new(end, first.term));
            if self.log.term_at(index) == Some(first.term) {
                self.learn_commit(index);
            }
        }
    }

    /// Tells a leader that another replica has applied an entry of an earlier term. By itself, it would commit that only
    /// together with an entry of its own, for which it may lack a majority.
    ///
    /// It first confirms that it still leads. Otherwise a later leader might have committed the entry, and this replica
    /// would dispute the leaders of the terms in between, which need not have it.
    pub fn told_applied(&mut self, applied: LogPosition) {
        if let Role::Leader(leader) = &mut self.role
            && applied.index > leader.applied_elsewhere.map_or(self.commit, |(_, index)| index)
            && applied.index < leader.term_start
            && self.log.contains(applied)
        {
            leader.applied_elsewhere = Some((leader.rounds.latest(), applied.index));
        }
    }

    /// Commits what this leader was told, once a majority has acked a later round of heartbeats.
    pub(crate) fn confirm_applied(&mut self) {
        if let Role::Leader(leader) = &mut self.role
            && let Some((before, index)) = leader.applied_elsewhere
            && leader.confirmed_round() > before
        {
            leader.applied_elsewhere = None;
            self.learn_commit(index);
        }
    }

    /// Returns whether a snapshot is replacing the state machine, or the log that goes with it is not durable yet.
    #[must_use]
    pub fn is_installing(&self) -> bool {
        self.inbound.is_installing()
    }

    /// Returns whether a membership change has been accepted and is not committed yet.
    #[must_use]
    pub fn is_changing(&self) -> bool {
        self.uncommitted_change().is_some()
            || matches!(&self.role, Role::Leader(leader) if leader.change.is_some())
    }
}

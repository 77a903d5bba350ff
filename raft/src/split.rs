//! What the caller needs to split a group in two. The core itself knows nothing about keys.

use crate::entry::SnapshotMeta;
use crate::raft::{Raft, Role};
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

    /// Commits the log of a leader up to an entry that another replica has applied, if the log has that entry. By itself,
    /// a leader commits entries of earlier terms only together with one of its own.
    pub fn confirm_commit(&mut self, now: Time, applied: LogPosition) {
        self.advance(now);
        if applied.index > self.commit && self.log.contains(applied) {
            self.commit_to(applied.index);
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

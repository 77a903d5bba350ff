//! Detects two histories of one group. If a majority of the disks is rolled back to an older state, the next
//! leaders write other entries where some were already committed. Only a replica that still has the committed
//! entries can notice.
//!
//! Such a replica does not follow a leader with another history. It still has to find out which history
//! prevails: that leader may have been elected before anybody noticed, and be unable to commit anything. So
//! the replica asks it for a read index, which a leader can give only if a majority holds an entry of its
//! term. If the replica gets one, the others continue without what it knows to be committed, and it no longer
//! participates.
//!
//! A snapshot would hide all this, because it replaces the data and shows none of its entries but the last.
//! So a follower that needs a snapshot is first asked for the last entry that it knows to be committed. If
//! the leader has another term there, it sends an append that names that term, and the follower has its
//! proof. For this a leader has to know the terms of entries that were compacted long ago, which the state
//! machine remembers.

use crate::message::{Append, Body, ReadReply, ReadRequest};
use crate::mutant::Mutant;
use crate::raft::Raft;
use crate::role::{ReplyTo, Role};
use crate::types::{LogIndex, LogPosition, NodeId, ReadId, Term};

/// A leader with another history.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Dispute {
    leader: NodeId,
    term: Term,
    /// The id of the request that asks whether a majority follows the leader.
    question: ReadId,
}

impl Raft {
    /// Passes in what the state machine remembers of the positions of applied entries, in their order. The
    /// first entry of each term is enough. Call this after a start and after a snapshot was installed.
    pub fn remember_terms(&mut self, applied: impl IntoIterator<Item = LogPosition>) {
        self.log.remember(applied);
    }

    /// Returns whether a leader that has an entry at this position must lack a committed one. The log of
    /// every leader holds all committed entries (§3.6.3), and terms never decrease along it.
    pub(crate) fn contradicts(&self, place: LogPosition) -> bool {
        let base = self.log.base();
        if place.index < base.index {
            return place.term > base.term;
        }
        let known = self.log.term_at(place.index.min(self.commit)).unwrap_or_default();
        if place.index <= self.commit { place.term != known } else { place.term < known }
    }

    /// Returns whether any position in an append shows the same.
    pub(crate) fn is_contradicted_by(&self, append: &Append) -> bool {
        let mut known = append.entries.iter().take_while(|entry| entry.index <= self.commit);
        self.contradicts(append.prev) || known.any(|entry| self.contradicts(entry.position()))
    }

    /// Stops following the leader `from`, which has another history, and asks it to show that a majority
    /// follows it.
    pub(crate) fn dispute(&mut self, from: &ReplyTo) {
        if self.planted(Mutant::OtherHistoryIgnored) {
            return;
        }
        self.counters.disputes += 1;
        self.last_read = ReadId(self.last_read.0 + 1);
        let (leader, term, question) = (from.target.node, self.term(), self.last_read);
        self.dispute = Some(Dispute { leader, term, question });
        self.become_follower(term);
        self.ask_for_majority(from);
    }

    /// Returns whether `leader` leads this term and has another history.
    pub(crate) fn is_disputed(&self, leader: NodeId) -> bool {
        self.is_disputing() && self.dispute.is_some_and(|dispute| dispute.leader == leader)
    }

    /// Returns whether this term has a leader with another history.
    pub(crate) fn is_disputing(&self) -> bool {
        self.dispute.is_some_and(|dispute| dispute.term == self.term())
    }

    /// Returns whether `node` has led with another history since this replica was started, so that it must
    /// not be supported again. Once the log holds an entry of a later leader, comparing the logs is enough.
    pub(crate) fn has_other_history(&self, node: NodeId) -> bool {
        self.dispute.is_some_and(|dispute| dispute.leader == node && self.log.last().term <= dispute.term)
    }

    /// Returns whether a read index proves that the leader lacks a committed entry. A leader gives no index
    /// below its own first entry, so whatever this replica knows to be committed from there on must be from
    /// the leader's term.
    pub(crate) fn is_contradicted_by_read(&self, index: LogIndex) -> bool {
        let known = self.log.term_at(self.commit).unwrap_or_default();
        index <= self.commit && known < self.term()
    }

    /// Asks a disputed leader for a read index. This is repeated with each of its heartbeats, because
    /// messages may be lost.
    pub(crate) fn ask_for_majority(&mut self, leader: &ReplyTo) {
        if let Some(Dispute { question: id, .. }) = self.dispute {
            self.send(leader.target, leader.replica, self.term(), Body::ReadRequest(ReadRequest { id }));
        }
    }

    /// Handles the answer of a disputed leader. Returns false if `reply` is not such an answer.
    pub(crate) fn settle_dispute(&mut self, from: &ReplyTo, reply: &ReadReply) -> bool {
        let asked = self.dispute.is_some_and(|dispute| dispute.question == reply.id);
        if !asked || !self.is_disputed(from.target.node) {
            return false;
        }
        if reply.index.is_some() {
            self.hard_state.overruled = true;
            self.stop_participating();
        }
        true
    }

    /// Stops participating for good, which is made durable.
    pub(crate) fn stop_participating(&mut self) {
        self.hard_state.lost_disk = true;
        self.durability.hard_state_changed();
        let old = std::mem::replace(&mut self.role, Role::LostDisk);
        self.end_role(old);
        // Nothing will be committed here any more.
        self.give_up_confirmed(self.confirmed_reads.len());
    }
}

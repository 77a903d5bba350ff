//! The leader's lease: promises of a majority, counted from when the leader asked for them (§6.4.1).

use std::time::Duration;

use crate::mutant::Mutant;
use crate::progress::Progress;
use crate::quorum::reached_by_majority;
use crate::raft::Raft;
use crate::role::{Leader, Role};
use crate::types::{LogIndex, NodeId, Round, Time};

/// The number of rounds whose send time is remembered. Acks of older rounds do not extend the lease.
const MAX_ROUNDS: usize = 64;

/// The times at which recent rounds of heartbeats were sent.
#[derive(Clone, Debug)]
#[repr(C)]
pub(crate) struct Rounds {
    latest: Round,
    /// The first round whose acks extend the lease. The clock jumped after the rounds before it.
    lease_from: Round,
    /// The send times, indexed by round modulo `MAX_ROUNDS`.
    sent: [Time; MAX_ROUNDS],
}

fn place_of(round: Round) -> usize {
    round.0 as usize % MAX_ROUNDS
}

impl Rounds {
    /// Creates the state before the first round.
    pub(crate) fn new() -> Self {
        Self { latest: Round(0), sent: [Time::ZERO; MAX_ROUNDS], lease_from: Round(1) }
    }

    pub(crate) fn latest(&self) -> Round {
        self.latest
    }

    pub(crate) fn begin(&mut self, now: Time) -> Round {
        self.latest = Round(self.latest.0 + 1);
        self.sent[place_of(self.latest)] = now;
        self.latest
    }

    fn sent_at(&self, round: Round) -> Option<Time> {
        let known = round >= self.lease_from && round <= self.latest;
        let recent = self.latest.0.saturating_sub(round.0) < MAX_ROUNDS as u64;
        (known && recent).then_some(self.sent[place_of(round)])
    }
}

impl Leader {
    /// Returns the latest round of heartbeats that a majority of the voters has acked.
    pub(crate) fn confirmed_round(&self) -> Round {
        self.majority(Round(u64::MAX), |p| p.round, |p| p.voter)
    }

    /// Returns the largest value that a majority has reached, among the followers selected by `count` and the
    /// leader. The leader's value `own` counts only if it is a voter.
    pub(crate) fn majority<T: Ord + Copy + Default>(
        &self,
        own: T,
        of: impl Fn(&Progress) -> T,
        count: impl Fn(&Progress) -> bool,
    ) -> T {
        reached_by_majority(
            self.votes.then_some(own).into_iter().chain(self.progress.iter().filter(|p| count(p)).map(&of)),
        )
    }

    /// Returns when the promises of a majority of the voters in force expire.
    pub(crate) fn lease_until(&self) -> Time {
        self.majority(Time::from_nanos(u64::MAX), |p| p.promised_until, |p| p.voter)
    }

    /// Records the promise that a follower gave in reply to `round`.
    pub(crate) fn promised(&mut self, node: NodeId, round: Round, usable: Duration, from_ack: Option<Time>) {
        let Some(sent) = self.rounds.sent_at(round) else { return };
        if let Some(progress) = self.progress.iter_mut().find(|p| p.node == node)
            && !usable.is_zero()
        {
            let until = from_ack.unwrap_or(sent) + usable;
            progress.promised_until = progress.promised_until.max(until);
        }
    }
}

impl Raft {
    /// Reports that the wall clock and the monotonic clock have moved apart. This casts doubt on what the
    /// monotonic clock says about the past, so the lease is void until a later round of heartbeats.
    pub fn clock_jumped(&mut self, now: Time) {
        self.advance(now);
        self.counters.clock_jumps += 1;
        if let Role::Leader(leader) = &mut self.role {
            leader.rounds.lease_from = Round(leader.rounds.latest.0 + 1);
            for progress in &mut leader.progress {
                progress.promised_until = Time::ZERO;
            }
        }
    }

    /// Returns whether a read that arrived before `now` may be served without a round of heartbeats.
    pub(crate) fn lease_holds_at(&self, now: Time) -> bool {
        let Role::Leader(leader) = &self.role else { return false };
        let own_term_applied = self.applied >= leader.term_start || self.planted(Mutant::LeaseBeforeNoop);
        let relinquished = leader.timeout_now_sent && !self.planted(Mutant::LeaseAfterTransfer);
        !self.settings.asked_promise().is_zero()
            && own_term_applied
            && !relinquished
            && leader.lease_until() > self.now.max(now)
    }

    /// Returns the index that a read by lease has to reflect, if the lease holds. That is everything
    /// committed when the read arrived, because followers may already have shown it.
    pub(crate) fn lease_read_index(&self) -> Option<LogIndex> {
        self.lease_holds_at(self.now).then_some(self.commit)
    }
}

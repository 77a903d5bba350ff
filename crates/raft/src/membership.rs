//! Membership changes, one server at a time, in force from the moment they are in the log (§4.1).

use std::collections::VecDeque;
use std::sync::Arc;

use crate::configuration::{Change, Configuration};
use crate::entry::Payload;
use crate::error::ChangeError;
use crate::log::MAX_CONFIGURATIONS;
use crate::mutant::Mutant;
use crate::output::ChangeResult;
use crate::progress::Progress;
use crate::quorum::is_majority;
use crate::raft::Raft;
use crate::role::{Leader, Role};
use crate::types::{LogIndex, LogPosition, NodeId, Round, Time};

/// The maximum number of changes in one call.
const MAX_CHANGES: usize = 16;

/// A call in progress. Its changes run back to back, each after the previous one is committed.
#[derive(Clone, Debug)]
pub(crate) struct ChangeCall {
    token: u64,
    rest: VecDeque<Change>,
    committed: usize,
    /// The index of the change that is not committed yet.
    waiting: Option<LogIndex>,
    /// The round of heartbeats that the next change waits for.
    asked: Option<Asked>,
}

/// A round of heartbeats that shows which members respond now.
#[derive(Clone, Copy, Debug)]
struct Asked {
    round: Round,
    until: Time,
}

/// Whether a majority of the voters responds.
enum Answers {
    Enough,
    NotYet,
    Late { answering: usize, voters: usize },
}

impl ChangeCall {
    /// Returns the outcome of a call that ends because leadership was lost.
    pub(crate) fn lost(&self) -> ChangeResult {
        let (token, committed) = (self.token, self.committed);
        ChangeResult { token, committed, error: Some(ChangeError::LeadershipLost), configuration: None }
    }
}

impl Raft {
    /// Changes the members. The `changes` run back to back. `planned_on` is the position of the committed
    /// configuration that the caller planned them on. If another one is in force by now, the call is refused,
    /// unless everything that it asks for is already in place. The outcome comes back in
    /// [`crate::Output::changes`] with `token`.
    ///
    /// # Errors
    /// Returns an error if the call was refused, in which case nothing was changed.
    pub fn propose_change(
        &mut self,
        now: Time,
        planned_on: LogPosition,
        changes: Vec<Change>,
        token: u64,
    ) -> Result<(), ChangeError> {
        self.advance(now);
        if changes.is_empty() || changes.len() > MAX_CHANGES {
            return Err(ChangeError::BadList { limit: MAX_CHANGES });
        }
        self.check_free_to_change()?;
        let (committed, configuration) = self.log.configuration().clone();
        if planned_on != committed {
            if changes.iter().any(|change| !matches!(configuration.after(*change), Ok(None))) {
                return Err(ChangeError::Fenced { planned: planned_on, committed });
            }
        } else {
            self.check_first(&configuration, &changes)?;
        }
        if let Role::Leader(leader) = &mut self.role {
            leader.change =
                Some(ChangeCall { token, rest: changes.into(), committed: 0, waiting: None, asked: None });
        }
        self.advance_change();
        Ok(())
    }

    /// Returns the index of the configuration in force, if it is not committed yet.
    pub(crate) fn uncommitted_change(&self) -> Option<LogIndex> {
        let at = self.log.configuration().0.index;
        (at > self.commit).then_some(at)
    }

    fn check_free_to_change(&self) -> Result<(), ChangeError> {
        let leader = match &self.role {
            Role::Leader(leader) => leader,
            Role::LostDisk => return Err(ChangeError::LostDisk),
            _ => return Err(ChangeError::NotLeader { leader: self.known_leader() }),
        };
        if let Some(transfer) = &leader.transfer {
            return Err(ChangeError::Transferring { to: transfer.to });
        }
        // Otherwise two leaders could build on the same configuration and commit in disjoint majorities
        // (raft-dev, 2015).
        if self.commit < leader.term_start && !self.planted(Mutant::ChangeBeforeNoop) {
            return Err(ChangeError::TermNotCommitted);
        }
        let changing = leader.change.is_some() || self.uncommitted_change().is_some();
        if changing && !self.planted(Mutant::TwoChanges) { Err(ChangeError::InProgress) } else { Ok(()) }
    }

    /// Checks the first change that is not already in place, so that an error of the call means that nothing
    /// was done.
    fn check_first(&self, configuration: &Configuration, changes: &[Change]) -> Result<(), ChangeError> {
        for change in changes {
            if let Some(next) = configuration.after(*change)? {
                return self.guard(*change, &next);
            }
        }
        Ok(())
    }

    /// Checks what a change needs besides being valid. Above all, it must not leave the group without a
    /// quorum that responds.
    fn guard(&self, change: Change, next: &Configuration) -> Result<(), ChangeError> {
        let Role::Leader(leader) = &self.role else {
            return Err(ChangeError::LeadershipLost);
        };
        if self.log.configurations() >= MAX_CONFIGURATIONS {
            return Err(ChangeError::TooManyConfigurations { limit: MAX_CONFIGURATIONS });
        }
        match change {
            Change::Reserve { .. } | Change::AddLearner { .. } | Change::AddReplica { .. } => Ok(()),
            Change::Demote { .. } | Change::Remove { .. } => self.guard_quorum(leader, next),
            Change::Promote { node } => {
                self.guard_quorum(leader, next)?;
                let window = self.settings.election_timeout;
                let behind = self.settings.caught_up_entries;
                let caught_up = leader.progress.iter().find(|p| p.node == node).is_some_and(|p| {
                    p.answered_within(self.now, window) && p.is_caught_up(self.now, &self.log, behind, window)
                });
                if caught_up { Ok(()) } else { Err(ChangeError::NotCaughtUp { node, window }) }
            }
        }
    }

    fn guard_quorum(&self, leader: &Leader, next: &Configuration) -> Result<(), ChangeError> {
        let answers = |node: NodeId| {
            node == self.me.peer.node
                || leader
                    .progress
                    .iter()
                    .any(|p| p.node == node && p.answered_within(self.now, self.settings.election_timeout))
        };
        let voters = next.voters().count();
        let answering = next.voters().filter(|node| answers(*node)).count();
        if is_majority(answering, voters) { Ok(()) } else { Err(ChangeError::NoQuorum { answering, voters }) }
    }

    /// Returns whether a majority of the voters in `next` has acked a round that began after the change was
    /// requested. It is not enough that they responded within the last election timeout: so did a member that
    /// stopped a moment ago.
    fn answers_for(&mut self, next: &Configuration, asked: &mut Option<Asked>) -> Answers {
        if self.planted(Mutant::ChangeOnOldAnswers) {
            return Answers::Enough;
        }
        let me = self.me.peer.node;
        let Role::Leader(leader) = &self.role else { return Answers::NotYet };
        let round = asked.map_or(Round(u64::MAX), |asked| asked.round);
        let answers =
            |node: NodeId| node == me || leader.progress.iter().any(|p| p.node == node && p.round >= round);
        let voters = next.voters().count();
        let answering = next.voters().filter(|node| answers(*node)).count();
        if is_majority(answering, voters) {
            return Answers::Enough;
        }
        match asked {
            None => {
                let round = self.begin_round();
                *asked = Some(Asked { round, until: self.now + self.settings.election_timeout });
                Answers::NotYet
            }
            Some(asked) if self.now < asked.until => Answers::NotYet,
            Some(_) => Answers::Late { answering, voters },
        }
    }

    /// Continues a call that waits for acks, because one arrived or time has passed.
    pub(crate) fn recheck_change(&mut self) {
        if let Role::Leader(leader) = &self.role
            && leader.change.as_ref().is_some_and(|call| call.asked.is_some())
        {
            self.advance_change();
        }
    }

    /// Continues the call in progress: counts the changes that are committed, and appends the next one.
    pub(crate) fn advance_change(&mut self) {
        let Role::Leader(leader) = &mut self.role else { return };
        let Some(mut call) = leader.change.take() else { return };
        let result = loop {
            if let Some(at) = call.waiting {
                if at > self.commit {
                    break None;
                }
                call.waiting = None;
                call.committed += 1;
            }
            let Some(change) = call.rest.front().copied() else { break Some(None) };
            if !self.is_voter() && self.uncommitted_change().is_none() {
                // The leader's own removal or demotion is committed: it is about to step down.
                break Some(Some(ChangeError::LeadershipLost));
            }
            match self.log.configuration().1.after(change) {
                Ok(None) => call.committed += 1,
                Ok(Some(next)) => {
                    if let Err(error) = self.guard(change, &next) {
                        break Some(Some(error));
                    }
                    if change.moves_quorum() {
                        match self.answers_for(&next, &mut call.asked) {
                            Answers::Enough => call.asked = None,
                            Answers::NotYet => break None,
                            Answers::Late { answering, voters } => {
                                break Some(Some(ChangeError::NoQuorum { answering, voters }));
                            }
                        }
                    }
                    call.waiting = Some(self.append_configuration(next));
                }
                Err(error) => break Some(Some(error)),
            }
            call.rest.pop_front();
        };
        match result {
            None => {
                if let Role::Leader(leader) = &mut self.role {
                    leader.change = Some(call);
                }
            }
            Some(error) => {
                let configuration = Some(self.log.configuration_as_of(self.commit).clone());
                let (token, committed) = (call.token, call.committed);
                self.out.add().changes.push(ChangeResult { token, committed, error, configuration });
            }
        }
    }

    fn append_configuration(&mut self, next: Configuration) -> LogIndex {
        let index = self.append_entry(Payload::Configuration(Arc::new(next)));
        self.adopt_configuration();
        index
    }

    /// Updates the leader's list of followers to the configuration in force.
    fn adopt_configuration(&mut self) {
        let (_, configuration) = self.log.configuration().clone();
        let (me, next) = (self.me.peer.node, self.log.last().index.next());
        let Role::Leader(leader) = &mut self.role else { return };
        leader.votes = configuration.is_voter(me);
        leader.progress.retain(|p| configuration.members.contains_key(&p.node));
        for (node, member) in configuration.members.iter().filter(|(node, _)| **node != me) {
            let voter = configuration.is_voter(*node);
            match leader.progress.iter_mut().find(|p| p.node == *node) {
                Some(progress) => progress.voter = voter,
                None => leader.progress.push(Progress { voter, ..Progress::new(*node, member, next) }),
            }
        }
        leader.progress.sort_by_key(|p| p.node);
        leader.replicate_due = true;
    }

    /// Steps down if this leader was removed or demoted and that change is committed. Until then it leads
    /// without counting itself. It then hands over to the voter with the longest log (§4.2.2).
    pub(crate) fn step_down_if_not_voter(&mut self) {
        if self.is_voter() || self.uncommitted_change().is_some() {
            return;
        }
        // Send everyone the commit index while this replica still leads.
        self.replicate();
        let Role::Leader(leader) = &self.role else { return };
        let recent = |p: &&Progress| p.answered_within(self.now, self.settings.election_timeout);
        let has_all = |p: &&Progress| p.voter && p.matched >= self.commit;
        let best = leader.progress.iter().filter(has_all).filter(recent).max_by_key(|p| p.matched);
        if let Some(node) = best.map(|p| p.node) {
            self.send_timeout_now(node);
        }
        // By now a majority holds what only this replica held.
        self.holds_more = false;
        self.become_follower(self.term());
    }
}

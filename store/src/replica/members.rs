//! The members of a child follow those of the system range, one change at a time.

use raft::{Change, Configuration, LogIndex, LogPosition, NodeId};

use super::error::StoreFault;
use super::host::{Gathered, Host};
use super::jobs::Job;
use super::{Replica, UNASKED};
use crate::effects::Body;
use crate::engine::Engine;

enum Step {
    Change(Change),
    /// Record that the configuration at this index of the system range has no other voters here.
    Followed(LogIndex),
}

impl Replica {
    /// Returns the committed configuration and its position.
    pub(crate) fn members(&self) -> (LogPosition, &Configuration) {
        (self.members.0, &self.members.1)
    }

    /// Returns the configuration in force, committed or not.
    pub(crate) fn configuration(&self) -> &Configuration {
        &self.configuration
    }

    /// Returns whether this is a child that has yet to follow the last change of the system range.
    pub(super) fn is_adapting<L, E>(&self, host: &Host<'_, L, E>) -> bool {
        let Some((at, wanted)) = host.system.map(Replica::members) else { return false };
        let [own, wanted] =
            [&self.members.1, wanted].map(|of| of.members.iter().map(|(node, member)| (node, member.role)));
        self.state.followed() < at.index || own.ne(wanted)
    }

    /// Queues the next step, if there is one. It needs a grant, which makes sure that this node's copy of the system
    /// range is not older than the one that an earlier leader followed.
    pub(super) fn look_at_members<L, E>(&mut self, host: &Host<'_, L, E>, out: &mut Gathered) {
        if self.next_step(host).is_some() {
            self.queue(Job::Members, out);
        }
    }

    /// Takes the next step. If it is refused now, it is tried again later.
    pub(super) fn follow_members<L, E: Engine>(&mut self, host: &Host<'_, L, E>) -> Result<(), StoreFault> {
        match self.next_step(host) {
            None => Ok(()),
            Some(Step::Followed(index)) => self.propose_unasked(host, |evaluator, clock| {
                evaluator.propose(Body::Followed { index }, clock).map(Some)
            }),
            Some(Step::Change(change)) => {
                self.wake(host);
                self.role_may_differ = true;
                let _ = self.raft.propose_change(host.now.time, self.members.0, vec![change], UNASKED);
                Ok(())
            }
        }
    }

    fn next_step<L, E>(&self, host: &Host<'_, L, E>) -> Option<Step> {
        let (at, wanted) = host.system?.members();
        if self.leadership.is_none()
            || !self.is_adapting(host)
            || self.is_unsettled()
            || self.raft.is_changing()
        {
            return None;
        }
        let status = self.raft.status(host.now.time);
        let own = &status.configuration;
        if let Some(&node) = own.members.keys().find(|node| !wanted.members.contains_key(node)) {
            return Some(Step::Change(Change::Remove { node }));
        }
        if let Some((&node, member)) = wanted.members.iter().find(|(node, _)| !own.members.contains_key(node))
        {
            return Some(Step::Change(Change::AddReplica { node, disk: member.disk, boot: member.boot }));
        }
        let follower = |node: &NodeId| status.followers.iter().find(|of| of.node == *node);
        let coming: Vec<_> = wanted.voters().filter(|node| !own.is_voter(*node)).collect();
        if let Some(&node) = coming.iter().find(|node| follower(node).is_some_and(|of| of.caught_up)) {
            return Some(Step::Change(Change::Promote { node }));
        }
        // Silent voters go first, and the leader last. One that responds stays until its successors vote.
        let is_silent = |node: &NodeId| {
            follower(node).is_some_and(|of| of.silent_for >= host.settings.raft.election_timeout)
        };
        let going = own.voters().filter(|node| !wanted.is_voter(*node));
        match going.min_by_key(|node| (!is_silent(node), *node == status.node)) {
            Some(node) => {
                (coming.is_empty() || is_silent(&node)).then_some(Step::Change(Change::Demote { node }))
            }
            None => (self.state.followed() < at.index).then_some(Step::Followed(at.index)),
        }
    }
}

//! The members of a replica. Those of a user range change one at a time, by order of the leader of the system range.

use placement::Step;
use raft::{Body, Change, Configuration, LogPosition, NodeId, Outgoing};

use crate::canary::{Canary, planted};
use crate::command::control::{Fence, Order};
use crate::command::effects::MergeStep;
use crate::replica::leadership::is_near;
use crate::replica::oracle::Job;
use crate::replica::{Gathered, Host, Replica};

impl Replica {
    /// Returns the committed configuration and its position.
    pub(crate) fn members(&self) -> (LogPosition, &Configuration) {
        (self.group.members_at(), self.group.members())
    }

    /// Returns the configuration in force, committed or not.
    pub(crate) fn configuration(&self) -> &Configuration {
        self.group.configuration()
    }

    pub(in crate::replica) fn fence(&self) -> Fence {
        Fence { epoch: self.state.descriptor().epoch, members_at: self.group.members_at().index }
    }

    /// Returns whether this replica leads, and its bounds and members are as `fence` says, with no change in flight.
    pub(in crate::replica) fn is_at(&self, fence: Fence) -> bool {
        self.is_ready_to_lead()
            && !self.is_unsettled()
            && !self.group.raft().is_changing()
            && (fence == self.fence() || planted(Canary::OrderUnfenced))
    }

    /// Takes a step, if it can be taken now. The order is repeated until the directory shows the result.
    pub(crate) fn obey<L, E>(
        &mut self,
        host: &Host<'_, L, E>,
        Order { fence, step, .. }: Order,
        out: &mut Gathered,
    ) {
        self.follow_role(host, out);
        let Some(system) = host.system.filter(|_| self.state.kind().is_placed() && self.is_at(fence)) else {
            return;
        };
        if self.state.merging().is_some() && !planted(Canary::MovesDuringMerge) {
            return;
        }
        self.wake(host);
        let change = match step {
            Step::Merge(right) => return self.queue(Job::Merge(fence, MergeStep::Begin { right }), out),
            Step::Add(node) => {
                let Some(member) = system.members().1.members.get(&node) else { return };
                Change::AddReplica { node, disk: member.disk, boot: member.boot }
            }
            Step::Promote(node) => Change::Promote { node },
            Step::Remove(node) if !self.can_do_without(host, node) => return,
            Step::Remove(node) if node == host.peers.me().node => {
                // The successor gets the order again.
                let voters: Vec<_> = self.group.configuration().voters().collect();
                voters
                    .into_iter()
                    .find(|voter| host.peers.presence.is_alive(*voter) && self.hand_over(host, *voter));
                return;
            }
            Step::Remove(node) => Change::Remove { node },
        };
        self.group.try_change(host.now.time, change);
    }

    /// Returns whether the other voters could commit at once. The core only checks that they respond.
    fn can_do_without<L, E>(&self, host: &Host<'_, L, E>, node: NodeId) -> bool {
        let status = self.group.raft().status(host.now.time);
        let others = || self.group.configuration().voters().filter(|voter| *voter != node);
        let has_room = |voter| host.peers.last_spare_bytes(host.now, self.group.configuration(), voter) > 0;
        // A full voter is held back as long as a majority has room, which a new leader may not have done yet.
        let stands_in = host.peers.presence.is_alive(node) && has_room(node);
        let is_ready = |&voter: &NodeId| {
            (voter == status.node || is_near(&status, voter, host.settings))
                && (has_room(voter) || !stands_in)
        };
        !self.group.configuration().is_voter(node) || 2 * others().filter(is_ready).count() > others().count()
    }

    /// Returns whether a message would create a replica whose addition may still be lost. Nothing could then prove to
    /// that replica that it is not needed.
    pub(in crate::replica) fn is_premature(&self, Outgoing { to, message }: &Outgoing) -> bool {
        message.to >= self.group.members().next_replica
            && matches!(message.body, Body::Append(_) | Body::Heartbeat(_))
            && self.state.kind().is_placed()
            && !self.group.configuration().is_voter(to.node)
            && !planted(Canary::CreatedBeforeCommit)
    }
}

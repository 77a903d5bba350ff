//! The members of a replica. Those of a user range change one at a time, by order of the leader of the system range.

use placement::MoveStep;
use raft::{Body, Change, Configuration, LogPosition, NodeId, Outgoing};
use storage::engine::Engine;

use crate::command::control::{Fence, Order};
use crate::command::effects::MergeStep;
use crate::mutant::{Mutant, planted};
use crate::replica::leadership::is_near;
use crate::replica::oracle::Job;
use crate::replica::{Context, Outbox, Replica};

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
            && (fence == self.fence() || planted(Mutant::OrderUnfenced))
    }

    /// Takes a step, if it can be taken now. The order is repeated until the directory shows the result.
    pub(crate) fn obey<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        Order { fence, step, .. }: Order,
        out: &mut Outbox,
    ) {
        self.follow_role(context, out);
        let Some(system) = context.system.filter(|_| self.state.kind().is_placed() && self.is_at(fence))
        else {
            return;
        };
        if self.state.merging().is_some() && !planted(Mutant::MovesDuringMerge) {
            return;
        }
        self.wake(context);
        let change = match step {
            MoveStep::Merge(right) => return self.queue(Job::Merge(fence, MergeStep::Begin { right }), out),
            MoveStep::Add(node) => {
                let Some(member) = system.members().1.members.get(&node) else { return };
                Change::AddReplica { node, disk: member.disk, boot: member.boot }
            }
            MoveStep::Promote(node) => Change::Promote { node },
            MoveStep::Remove(node) if !self.can_do_without(context, node) => return,
            MoveStep::Remove(node) if node == context.peers.me().node => {
                // The successor gets the order again.
                let mut voters: Vec<_> = self.group.configuration().voters().collect();
                let regions = &system.state().layout().regions;
                voters.sort_by_key(|voter| regions.rank(&self.state.descriptor().start, *voter));
                voters
                    .into_iter()
                    .find(|voter| context.peers.liveness.is_alive(*voter) && self.hand_over(context, *voter));
                return;
            }
            MoveStep::Remove(node) => Change::Remove { node },
        };
        self.group.try_change(context.now.time, change);
    }

    /// Returns whether the other voters could commit at once. The core only checks that they respond.
    fn can_do_without<L, E>(&self, context: &Context<'_, L, E>, node: NodeId) -> bool {
        let status = self.group.raft().status(context.now.time);
        let others = || self.group.configuration().voters().filter(|voter| *voter != node);
        let has_room =
            |voter| context.peers.last_spare_bytes(context.now, self.group.configuration(), voter) > 0;
        // A full voter is held back as long as a majority has room, which a new leader may not have done yet.
        let stands_in = context.peers.liveness.is_alive(node) && has_room(node);
        let is_ready = |&voter: &NodeId| {
            (voter == status.node || is_near(&status, voter, context.settings))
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
            && !planted(Mutant::CreatedBeforeCommit)
    }
}

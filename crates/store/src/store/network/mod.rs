//! What travels between nodes, and by which way.

mod envelope;
mod links;

pub use envelope::{NodeEnvelope, PeerTooOld};
pub(super) use links::Links;

use std::collections::BTreeMap;

use bytes::Bytes;
use raft::{FollowerState, NodeId, Outgoing, Peer, RangeId, Target};
use storage::engine::Engine;
use storage::log_store::LogReader;

use super::Store;
use crate::command::control::{ControlMessage, Reachability};
use crate::replica::{Now, Peers};

/// Returns whether a node is this one, or has been heard lately.
pub(super) fn is_alive(peers: &Peers, node: NodeId) -> bool {
    node == peers.me().node || peers.liveness.is_alive(node)
}

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Returns the members that this node only reaches through another one, each with that one.
    #[must_use]
    pub fn detours(&self) -> BTreeMap<NodeId, NodeId> {
        self.links.detours().map(|(far, via)| (far, via.node)).collect()
    }

    /// Returns whether this node takes the envelopes of `sender` by way of another node. No certificate vouches for
    /// them, so nobody may speak for a node that can speak for itself.
    #[must_use]
    pub fn takes_relayed_from(&self, sender: NodeId) -> bool {
        sender != self.membership.node() && !self.links.is_linked(sender)
    }

    /// Returns whether a node is known to be a member with this disk. Only those may pass on what others have sent.
    fn is_member(&self, Peer { node, disk, .. }: Peer) -> bool {
        self.replicas.target(node) == Some(Target { node, disk })
    }

    pub(super) fn take_reachability(&mut self, from: Peer, reachability: Reachability) {
        // Without rounds, the report would never expire.
        if self.replicas.is_split() && self.is_member(from) {
            self.links.heard(from.node, reachability);
        }
    }

    /// Chooses the detours, once per heartbeat.
    pub(super) fn check_links(&mut self, now: Now) {
        let Some(system) = self.replicas.system() else { return };
        let (me, control_messages) = (self.membership.node(), &mut self.outbox.network.control_messages);
        self.links.heartbeat(now.time, me, system.configuration(), &self.settings, control_messages);
        for far in self.links.lasting_detours(now.time, &self.settings) {
            self.hand_over_snapshots(now, far);
        }
    }

    /// Snapshots take no detour. A range that has to send one to `far` goes to a voter that can.
    fn hand_over_snapshots(&mut self, now: Now, far: NodeId) {
        let is_stuck = |range: &RangeId| {
            self.replicas.get(*range).is_some_and(|replica| replica.is_sending_snapshot())
                && self.replica_status(now, *range).is_some_and(|status| {
                    status
                        .raft
                        .followers
                        .iter()
                        .any(|of| of.node == far && of.state == FollowerState::Snapshot)
                })
        };
        let takers: Vec<_> = self.links.between(far).collect();
        for range in self.replicas.ids().filter(is_stuck).collect::<Vec<_>>() {
            self.with(now, range, |replica, context, _| {
                takers.iter().any(|to| replica.hand_over(context, *to))
            });
        }
    }

    /// Takes an envelope that is on a detour: opens it, or sends it on to its receiver.
    pub(super) fn take_relayed(&mut self, now: Now, from: Peer, to: NodeId, envelope: Bytes) {
        if !self.is_member(from) {
            return;
        }
        if to != self.membership.node() {
            let target = self.replicas.target(to).filter(|_| self.links.is_linked(to));
            self.outbox
                .network
                .control_messages
                .extend(target.map(|target| (target, ControlMessage::Relayed { to, envelope })));
        } else if let Ok(mut opened) = NodeEnvelope::decode(envelope) {
            if !self.takes_relayed_from(opened.envelope.header.from.node) {
                return;
            }
            opened.control_messages.retain(|control| !control.is_direct());
            self.receive(now, opened);
        }
    }

    /// Groups Raft messages and control messages into envelopes. Those that take a detour go inside the ones for the
    /// nodes on their way.
    pub(super) fn envelopes(
        &self,
        now: Now,
        mut messages: Vec<Outgoing>,
        mut control_messages: Vec<(Target, ControlMessage)>,
    ) -> Vec<NodeEnvelope> {
        let sender = (self.membership.cluster(), self.membership.peer());
        let reported = (now.wall_millis, self.peers.spare_bytes(), self.settings.supported);
        for (far, via) in self.links.detours() {
            let far_messages = messages.extract_if(.., |message| message.to.node == far).collect();
            let far_control = control_messages
                .extract_if(.., |(to, control)| to.node == far && !control.is_direct())
                .collect();
            for inner in envelope::close(far_messages, far_control, sender, reported) {
                let mut encoded = Vec::new();
                inner.encode(&mut encoded);
                control_messages.push((via, ControlMessage::Relayed { to: far, envelope: encoded.into() }));
            }
        }
        envelope::close(messages, control_messages, sender, reported)
    }
}

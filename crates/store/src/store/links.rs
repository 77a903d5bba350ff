//! Takes envelopes around a cut link, through a third node that reaches both ends.
//!
//! Raft only needs a majority. But a transaction needs the leaders of its ranges, every leader needs the clock, and a
//! merge needs all members. So the detour is made below all of them.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use raft::{FollowerState, NodeId, Outgoing, Peer, RangeId, Target, Time};

use super::Store;
use super::envelope::{self, NodeEnvelope};
use crate::canary::{Canary, planted};
use crate::engine::Engine;
use crate::log_store::LogReader;
use crate::note::{Hearing, Note};
use crate::replica::Now;

/// A link counts as cut for good after this many election timeouts. A node that starts needs less to open its own.
const LASTING: u32 = 3;

/// What this node knows about the links between the members. Nodes of version 0.1.0 report none, so they are neither
/// the end of a detour nor on its way.
#[derive(Debug, Default)]
pub(super) struct Links {
    /// The last report of each member that is heard directly, and how long this node has listened in vain since.
    heard: BTreeMap<NodeId, (Hearing, Duration)>,
    /// By the node that they lead to.
    detours: BTreeMap<NodeId, Detour>,
    /// One end of each link that is cut, and since when.
    cut: BTreeMap<NodeId, Time>,
}

#[derive(Clone, Copy, Debug)]
struct Detour {
    via: Target,
    since: Time,
}

impl Links {
    /// Returns whether a node is heard, and newer than version 0.1.0, which must not be sent the notes added since.
    pub(super) fn is_current(&self, node: NodeId) -> bool {
        self.heard.contains_key(&node)
    }

    /// Returns the report of a node if the link to it works in both directions.
    fn report(&self, node: NodeId) -> Option<&Hearing> {
        let (hearing, _) = self.heard.get(&node)?;
        (hearing.hears_receiver || planted(Canary::OneWayLinkCounts)).then_some(hearing)
    }

    /// Returns the nodes whose links to this one work.
    fn linked(&self) -> impl Iterator<Item = NodeId> {
        self.heard.keys().copied().filter(|node| self.report(*node).is_some())
    }

    /// Returns whether a node is at the far end of a detour, or has no link to a lower one that is linked with this node.
    fn is_cut(&self, node: NodeId) -> bool {
        let lacks_it = |other| self.report(other).is_some_and(|of| !of.linked.contains(&node));
        self.detours.contains_key(&node)
            || self.report(node).is_some() && self.linked().take_while(|other| *other < node).any(lacks_it)
    }

    /// Returns the nodes that are linked both with this one and with `far`.
    fn between(&self, far: NodeId) -> impl Iterator<Item = NodeId> {
        self.linked().filter(move |node| self.report(*node).is_some_and(|of| of.linked.contains(&far)))
    }
}

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Returns the members that this node only reaches through another one, each with that one.
    #[must_use]
    pub fn detours(&self) -> BTreeMap<NodeId, NodeId> {
        self.links.detours.iter().map(|(far, detour)| (*far, detour.via.node)).collect()
    }

    /// Returns whether a node has long depended on a third one to reach some member. It fails together with that one.
    pub(super) fn depends_on_detour(&self, now: Now, node: NodeId) -> bool {
        let lasting = LASTING * self.settings.raft.election_timeout;
        self.links.cut.get(&node).is_some_and(|since| now.time.since(*since) >= lasting)
    }

    /// Returns whether a node is known to be a member with this disk. Only those may pass on what others have sent.
    fn is_member(&self, Peer { node, disk, .. }: Peer) -> bool {
        self.target(node) == Some(Target { node, disk })
    }

    pub(super) fn take_hearing(&mut self, from: Peer, hearing: Hearing) {
        // Without rounds, the report would never expire.
        if self.round_due().is_some() && self.is_member(from) {
            self.links.heard.insert(from.node, (hearing, Duration::ZERO));
        }
    }

    /// Lets a heartbeat pass, chooses the detours, and tells every member which links work.
    pub(super) fn look_at_links(&mut self, now: Now) {
        let Some(system) = self.replicas.system() else { return };
        let (heartbeat, timeout) = (self.settings.raft.heartbeat, self.settings.raft.election_timeout);
        // The detour should be there before anybody calls an election.
        let patience = (timeout / 2).max(2 * heartbeat);
        self.links.heard.retain(|_, (_, silence)| {
            *silence += heartbeat;
            *silence <= patience
        });
        let (me, before) = (self.peer().node, std::mem::take(&mut self.links.detours));
        let linked: Vec<_> = self.links.linked().collect();
        for (&node, member) in system.configuration().members.iter().filter(|(node, _)| **node != me) {
            let hearing =
                Hearing { hears_receiver: self.links.heard.contains_key(&node), linked: linked.clone() };
            self.gathered.notes.push((Target { node, disk: member.disk }, Note::Hearing(hearing)));
            if linked.contains(&node) || planted(Canary::NoDetour) {
                continue;
            }
            let via = self.links.between(node).find_map(|via| self.target(via));
            let since = before.get(&node).map_or(now.time, |detour| detour.since);
            self.links.detours.extend(via.map(|via| (node, Detour { via, since })));
        }
        let cut = system.configuration().members.keys().filter(|node| self.links.is_cut(**node));
        self.links.cut =
            cut.map(|node| (*node, self.links.cut.get(node).copied().unwrap_or(now.time))).collect();
        for (far, Detour { since, .. }) in self.links.detours.clone() {
            if now.time.since(since) >= LASTING * timeout {
                self.hand_over_snapshots(now, far);
            }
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
            self.with(now, range, |replica, host, _| takers.iter().any(|to| replica.hand_over(host, *to)));
        }
    }

    /// Takes an envelope that is on a detour: opens it, or sends it on to its receiver.
    pub(super) fn take_relayed(&mut self, now: Now, from: Peer, to: NodeId, envelope: Bytes) {
        if !self.is_member(from) {
            return;
        }
        if to != self.peer().node {
            let target = self.links.report(to).and_then(|_| self.target(to));
            self.gathered.notes.extend(target.map(|target| (target, Note::Relayed { to, envelope })));
        } else if let Ok(mut opened) = NodeEnvelope::decode(envelope) {
            // No certificate vouches for the first sender. Nobody may speak for a node that can speak for itself.
            let sender = opened.envelope.header.from.node;
            if sender == to || self.links.report(sender).is_some() {
                return;
            }
            opened.notes.retain(|note| !note.is_direct());
            self.receive(now, opened);
        }
    }

    /// Groups messages and notes into envelopes. Those that take a detour go inside the ones for the nodes on their way.
    pub(super) fn envelopes(
        &self,
        now: Now,
        mut messages: Vec<Outgoing>,
        mut notes: Vec<(Target, Note)>,
    ) -> Vec<NodeEnvelope> {
        let sender = (self.identity.member.unwrap_or_default().0, self.peer());
        let reported = (now.wall_millis, self.peers.spare_bytes(), self.settings.supported);
        for (&far, detour) in &self.links.detours {
            let far_messages = messages.extract_if(.., |message| message.to.node == far).collect();
            let far_notes = notes.extract_if(.., |(to, note)| to.node == far && !note.is_direct()).collect();
            for inner in envelope::close(far_messages, far_notes, sender, reported) {
                let mut encoded = Vec::new();
                inner.encode(&mut encoded);
                notes.push((detour.via, Note::Relayed { to: far, envelope: encoded.into() }));
            }
        }
        envelope::close(messages, notes, sender, reported)
    }
}

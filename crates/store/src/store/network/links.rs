//! Takes envelopes around a cut link, through a third node that reaches both ends.
//!
//! Raft only needs a majority. But a transaction needs the leaders of its ranges, every leader needs the oracle, and a
//! merge needs all members. So the detour is made below all of them.

use std::collections::BTreeMap;
use std::time::Duration;

use raft::{Configuration, NodeId, Target, Time};

use crate::command::control::{ControlMessage, Reachability};
use crate::mutant::{Mutant, planted};
use crate::replica::Settings;

/// A link counts as cut for good after this many election timeouts. A node that starts needs less to open its own.
const LASTING: u32 = 3;

/// What this node knows about the links between the members.
#[derive(Debug, Default)]
pub(crate) struct Links {
    /// The last report of each member that is heard directly, and how long this node has listened in vain since.
    heard: BTreeMap<NodeId, (Reachability, Duration)>,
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
    /// Returns the report of a node if the link to it works in both directions.
    fn report(&self, node: NodeId) -> Option<&Reachability> {
        let (reachability, _) = self.heard.get(&node)?;
        (reachability.hears_receiver || planted(Mutant::OneWayLinkCounts)).then_some(reachability)
    }

    /// Returns the nodes whose links to this one work.
    fn linked(&self) -> impl Iterator<Item = NodeId> {
        self.heard.keys().copied().filter(|node| self.report(*node).is_some())
    }

    /// Returns the nodes at the far end of a detour, and those without a link to a lower one that is linked with this node.
    fn cut_ends<'a>(&'a self, members: &'a Configuration) -> impl Iterator<Item = NodeId> {
        let reports = self.heard.keys().filter_map(|node| Some((*node, self.report(*node)?)));
        let lacked = reports.flat_map(move |(lower, of)| {
            let unknown = members.members.range(of.next_node..).map(|(node, _)| node);
            of.unlinked.iter().chain(unknown).copied().filter(move |node| lower < *node)
        });
        self.detours.keys().copied().chain(lacked.filter(|node| self.is_linked(*node)))
    }

    /// Returns the nodes that are linked both with this one and with `far`.
    pub(super) fn between(&self, far: NodeId) -> impl Iterator<Item = NodeId> {
        self.linked().filter(move |node| self.report(*node).is_some_and(|of| of.is_linked(far)))
    }

    /// Returns whether the link to a node works in both directions.
    pub(super) fn is_linked(&self, node: NodeId) -> bool {
        self.report(node).is_some()
    }

    /// Returns the members that this node only reaches through another one, each with that one.
    pub(super) fn detours(&self) -> impl Iterator<Item = (NodeId, Target)> {
        self.detours.iter().map(|(far, detour)| (*far, detour.via))
    }

    /// Returns the members that this node has long reached only through another one.
    pub(super) fn lasting_detours(&self, now: Time, settings: &Settings) -> Vec<NodeId> {
        let lasting = self.detours.iter().filter(|(_, detour)| has_lasted(now, detour.since, settings));
        lasting.map(|(far, _)| *far).collect()
    }

    /// Returns whether a node has long depended on a third one to reach some member. It fails together with that one.
    pub(crate) fn depends_on_detour(&self, now: Time, node: NodeId, settings: &Settings) -> bool {
        self.cut.get(&node).is_some_and(|since| has_lasted(now, *since, settings))
    }

    /// Takes the report of a member.
    pub(super) fn heard(&mut self, from: NodeId, reachability: Reachability) {
        self.heard.insert(from, (reachability, Duration::ZERO));
    }

    /// Lets a heartbeat pass, chooses the detours, and tells every member which links work.
    pub(super) fn heartbeat(
        &mut self,
        now: Time,
        me: NodeId,
        members: &Configuration,
        settings: &Settings,
        control_messages: &mut Vec<(Target, ControlMessage)>,
    ) {
        let (heartbeat, timeout) = (settings.raft.heartbeat, settings.raft.election_timeout);
        // The detour should be there before an election timeout. If connections are refused, an election may come first.
        let max_silence = (timeout / 2).max(2 * heartbeat);
        self.heard.retain(|_, (_, silence)| {
            *silence += heartbeat;
            *silence <= max_silence
        });
        let before = std::mem::take(&mut self.detours);
        let target = |node| Some(Target { node, disk: members.members.get(&node)?.disk });
        // A reserved id is in use, but not by a member yet.
        let known = members.members.keys().chain(&members.reserved).copied();
        let unlinked: Vec<_> = known.filter(|node| *node != me && !self.is_linked(*node)).collect();
        for (&node, member) in members.members.iter().filter(|(node, _)| **node != me) {
            let hears_receiver = self.heard.contains_key(&node);
            let reachability =
                Reachability { hears_receiver, unlinked: unlinked.clone(), next_node: members.next_node };
            control_messages
                .push((Target { node, disk: member.disk }, ControlMessage::Reachability(reachability)));
            if self.is_linked(node) || planted(Mutant::NoDetour) {
                continue;
            }
            let via = self.between(node).find_map(target);
            let since = before.get(&node).map_or(now, |detour| detour.since);
            self.detours.extend(via.map(|via| (node, Detour { via, since })));
        }
        let cut = self.cut_ends(members).filter(|node| members.members.contains_key(node));
        self.cut = cut.map(|node| (node, self.cut.get(&node).copied().unwrap_or(now))).collect();
    }
}

fn has_lasted(now: Time, since: Time, settings: &Settings) -> bool {
    now.since(since) >= LASTING * settings.raft.election_timeout
}

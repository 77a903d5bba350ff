//! Node liveness: which other nodes are alive, according to their [`Alive`] messages.

use std::collections::BTreeMap;
use std::time::Duration;

use raft::{Boot, MAX_MEMBERS, NodeId, Peer, Time};

use crate::command::control::Alive;

/// The nodes that are alive.
#[derive(Clone, Debug, Default)]
pub(crate) struct Liveness {
    live: BTreeMap<NodeId, LiveNode>,
    /// The nodes that were found to be down, and have not been heard since, with when they were last heard.
    suspected: BTreeMap<NodeId, Time>,
}

#[derive(Clone, Copy, Debug)]
struct LiveNode {
    boot: Boot,
    at: Time,
    /// How long this node has listened in vain since. Time during which it did not run does not count.
    silence: Duration,
    alive: Alive,
    /// Since when this boot has said without a break that it may lead.
    fit_since: Option<Time>,
}

impl Liveness {
    /// Takes an [`Alive`] message. Returns whether its sender was silent before, or has restarted.
    pub(crate) fn heard(&mut self, at: Time, from: Peer, alive: Alive) -> bool {
        let known = self.live.get(&from.node).map(|known| known.boot);
        if known.map_or(self.live.len() >= 2 * MAX_MEMBERS, |known| known.counter > from.boot.counter) {
            return false;
        }
        let earlier = self.fit_since(from.node).filter(|_| known == Some(from.boot));
        let fit_since = alive.may_lead.then_some(earlier.unwrap_or(at));
        self.live
            .insert(from.node, LiveNode { boot: from.boot, at, silence: Duration::ZERO, alive, fit_since });
        self.suspected.remove(&from.node);
        known != Some(from.boot)
    }

    /// Notes that a node seems to be down. Returns whether it was alive until now.
    pub(crate) fn suspect(&mut self, node: NodeId) -> bool {
        let Some(LiveNode { at, .. }) = self.live.remove(&node) else { return false };
        // Nodes that have left the cluster never return.
        if self.suspected.len() >= MAX_MEMBERS {
            self.suspected.pop_first();
        }
        self.suspected.insert(node, at);
        true
    }

    pub(crate) fn suspected(&self) -> impl Iterator<Item = NodeId> {
        self.suspected.keys().copied()
    }

    /// Returns when a node that seems to be down was last heard.
    pub(crate) fn suspected_since(&self, node: NodeId) -> Option<Time> {
        self.suspected.get(&node).copied()
    }

    /// Lets time pass, and returns whether a node has now been silent for longer than `timeout`.
    pub(crate) fn expire(&mut self, elapsed: Duration, timeout: Duration) -> bool {
        self.live.values_mut().for_each(|present| present.silence += elapsed);
        self.live.extract_if(.., |_, present| present.silence > timeout).count() > 0
    }

    /// Returns the last [`Alive`] message of a node that is alive.
    pub(crate) fn get(&self, node: NodeId) -> Option<Alive> {
        self.live.get(&node).map(|present| present.alive)
    }

    pub(crate) fn is_alive(&self, node: NodeId) -> bool {
        self.live.contains_key(&node)
    }

    pub(crate) fn is_caught_up(&self, node: NodeId) -> bool {
        self.get(node).is_some_and(|alive| alive.is_caught_up)
    }

    pub(crate) fn fit_since(&self, node: NodeId) -> Option<Time> {
        self.live.get(&node)?.fit_since
    }

    pub(crate) fn heard_at(&self, node: NodeId) -> Option<Time> {
        self.live.get(&node).map(|present| present.at)
    }
}

//! Node liveness: which other nodes are alive, according to their [`Alive`] messages.

use std::collections::BTreeMap;
use std::time::Duration;

use raft::{Boot, MAX_MEMBERS, NodeId, Peer, Time};

use crate::command::control::Alive;

/// The nodes that are alive.
#[derive(Clone, Debug, Default)]
pub(crate) struct Liveness(BTreeMap<NodeId, LiveNode>);

#[derive(Clone, Copy, Debug)]
struct LiveNode {
    boot: Boot,
    at: Time,
    /// How long this node has listened in vain since. Time during which it did not run does not count.
    silence: Duration,
    alive: Alive,
}

impl Liveness {
    /// Takes an [`Alive`] message. Returns whether its sender was silent before, or has restarted.
    pub(crate) fn heard(&mut self, at: Time, from: Peer, alive: Alive) -> bool {
        let known = self.0.get(&from.node).map(|known| known.boot);
        if known.map_or(self.0.len() >= 2 * MAX_MEMBERS, |known| known.counter > from.boot.counter) {
            return false;
        }
        self.0.insert(from.node, LiveNode { boot: from.boot, at, silence: Duration::ZERO, alive });
        known != Some(from.boot)
    }

    /// Lets time pass, and returns whether a node has now been silent for longer than `timeout`.
    pub(crate) fn expire(&mut self, elapsed: Duration, timeout: Duration) -> bool {
        self.0.values_mut().for_each(|present| present.silence += elapsed);
        self.0.extract_if(.., |_, present| present.silence > timeout).count() > 0
    }

    /// Returns the last [`Alive`] message of a node that is alive.
    pub(crate) fn get(&self, node: NodeId) -> Option<Alive> {
        self.0.get(&node).map(|present| present.alive)
    }

    pub(crate) fn is_alive(&self, node: NodeId) -> bool {
        self.0.contains_key(&node)
    }

    pub(crate) fn is_caught_up(&self, node: NodeId) -> bool {
        self.get(node).is_some_and(|alive| alive.is_caught_up)
    }

    pub(crate) fn heard_at(&self, node: NodeId) -> Option<Time> {
        self.0.get(&node).map(|present| present.at)
    }
}

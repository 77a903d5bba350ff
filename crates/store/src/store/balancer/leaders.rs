//! Spreads the leaders of user ranges over the nodes. Each node only gives away its own.
//!
//! Away from the timestamp oracle, every timestamp costs a round trip, and the batches are smaller. So the leaders of a
//! cluster stay with the oracle until a node runs short of processor time, or has more than it can hand over in a second.

use std::time::Duration;

use raft::NodeId;

use crate::command::control::Alive;
use crate::replica::{Peers, Replica, Settings};
use crate::store::RangeCounts;

/// Leaders spread when a node uses this much of its processor time, in percent.
const LOADED_PERCENT: u32 = 75;
/// They return when all nodes together use less than this. The gap allows for nodes of different sizes.
const RELIEVED_PERCENT: u32 = 50;
/// A node that alone cannot reach the oracle gives its ranges away after this many election timeouts.
const WITHOUT_ORACLE: u32 = 2;

/// Why this node may have to give ranges away.
#[derive(Debug, Default)]
pub(crate) struct LeaderBalancer {
    is_stopping: bool,
    cpu_percent: u32,
    /// The verdict of the node with the oracle, which a successor takes over.
    is_loaded: bool,
    /// For how long others have reached the oracle while this node has not.
    without_oracle: Duration,
}

/// Leaderships to give away.
#[derive(Debug)]
pub(super) struct Transfers {
    pub(super) count: usize,
    /// The nodes that may get them, each with the number of ranges that it leads.
    pub(super) takers: Vec<(usize, NodeId)>,
    /// A taker that leads this many gets no more.
    pub(super) limit: usize,
}

impl LeaderBalancer {
    /// Notes that the process is stopping.
    pub(crate) fn resign(&mut self) {
        self.is_stopping = true;
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.is_stopping
    }

    pub(crate) fn cpu_percent(&self) -> u32 {
        self.cpu_percent
    }

    pub(super) fn set_cpu_percent(&mut self, percent: u32) {
        self.cpu_percent = percent;
    }

    /// Returns whether the load is too high for one node to lead all ranges.
    pub(crate) fn is_loaded(&self) -> bool {
        self.is_loaded
    }

    /// Returns whether this node is stopping, short of space, or draining.
    pub(super) fn is_unfit(&self, system: Option<&Replica>, peers: &Peers) -> bool {
        let drains = |system: &Replica| system.state().layout().drains.contains_key(&peers.me().node);
        self.is_stopping || peers.spare_bytes() == 0 || system.is_some_and(drains)
    }

    /// Notes whether only others have reached the oracle during the last heartbeat. Returns whether that has gone on for
    /// too long.
    pub(super) fn note_cut_off(&mut self, is_cut_off: bool, settings: &Settings) -> bool {
        self.without_oracle =
            if is_cut_off { self.without_oracle + settings.raft.heartbeat } else { Duration::ZERO };
        self.without_oracle > WITHOUT_ORACLE * settings.raft.election_timeout
    }

    /// Decides whether one node can lead all ranges. Only the node with the oracle does, so that all of them agree.
    pub(super) fn judge_load(&mut self, system: &Replica, peers: &Peers) {
        let Some(oracle) = system.leader_target() else { return };
        let Self { cpu_percent, is_loaded, .. } = *self;
        let liveness = &peers.liveness;
        self.is_loaded = if oracle == peers.me() {
            let others = system.configuration().members.keys().filter_map(|node| liveness.get(*node));
            let mut all = others.map(|alive| alive.cpu_percent).chain([cpu_percent]);
            is_loaded && all.clone().fold(0, u32::saturating_add) >= RELIEVED_PERCENT
                || all.any(|percent| percent >= LOADED_PERCENT)
        } else {
            liveness.get(oracle.node).map_or(is_loaded, |alive| alive.is_loaded)
        };
    }

    /// Returns what this node leads beyond its share.
    pub(super) fn surplus(
        &self,
        counts: RangeCounts,
        mut takers: Vec<(usize, NodeId)>,
        oracle: Option<NodeId>,
        settings: &Settings,
    ) -> Transfers {
        if counts.total < settings.spread_ranges && !self.is_loaded {
            takers.retain(|(_, node)| oracle == Some(*node));
            return Transfers { count: counts.led, takers, limit: usize::MAX };
        }
        let all = counts.led + takers.iter().map(|(leads, _)| leads).sum::<usize>();
        let share = all.div_ceil(takers.len() + 1);
        Transfers { count: counts.led.saturating_sub(share), takers, limit: share }
    }
}

/// Returns the other nodes that may lead and pass `test`, each with the number of ranges that it leads.
pub(super) fn takers(
    system: Option<&Replica>,
    peers: &Peers,
    test: impl Fn(&Alive) -> bool,
) -> Vec<(usize, NodeId)> {
    let members = system.into_iter().flat_map(|system| system.configuration().members.keys());
    let alive = members.filter_map(|&node| Some((peers.liveness.get(node)?, node)));
    alive
        .filter(|(alive, _)| alive.may_lead && test(alive))
        .map(|(alive, node)| (alive.leads as usize, node))
        .collect()
}

//! The layout, and the ranges that move according to it.

use operator_plan::{Layout, LayoutChange, NodeId, Placement};

use super::{RANGES, World};

impl World {
    pub(super) fn ranges_go_on(&mut self) {
        self.repairing = self.repairing.saturating_sub(1);
        self.decommissioning.retain(|node, _| self.group.may_be_member(*node));
        self.decommissioning.values_mut().for_each(|steps| *steps = steps.saturating_sub(1));
    }

    pub(super) fn set_layout(&mut self, change: LayoutChange) {
        let Layout { replication, merges, split_keys, sites, draining, decommissioning } =
            self.layout.clone();
        self.layout = Layout {
            replication: change.replication.or(replication),
            merges: change.merges.unwrap_or(merges),
            split_keys: change.split_keys.unwrap_or(split_keys),
            sites: change.sites.unwrap_or(sites),
            draining,
            decommissioning,
        };
    }

    pub fn replicas_on(&self, node: NodeId) -> u64 {
        self.decommissioning.get(&node).copied().unwrap_or(RANGES.replicas)
    }

    pub(super) fn reported_layout(&self) -> Layout {
        Layout { decommissioning: self.decommissioning.keys().copied().collect(), ..self.layout.clone() }
    }

    pub(super) fn placement(&self) -> Placement {
        let nodes = || self.group.members.keys().copied();
        let replication = self.layout.replication.unwrap_or(1);
        let is_short = nodes().count() < replication as usize
            || nodes().any(|node| self.replicas_on(node) > 0 && !self.lives(node));
        Placement {
            replication,
            short_of_copies: if is_short { RANGES.replicas } else { self.repairing },
            is_moving: self.repairing > 0,
            replicas: nodes().map(|node| (node, self.replicas_on(node))).collect(),
            ..Placement::default()
        }
    }
}

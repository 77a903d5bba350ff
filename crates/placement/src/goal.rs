//! How many voters a range should have.

use crate::Duty;
use crate::sites::Sites;

/// What the number of voters depends on, apart from the range itself.
#[derive(Clone, Copy)]
pub(crate) struct Goal {
    pub replication: usize,
    /// The nodes that do not leave, whatever their health.
    nodes: usize,
}

impl Goal {
    pub fn new(replication: usize, sites: &Sites) -> Self {
        let nodes = sites.iter().filter(|site| site.duty != Duty::Leaves).count();
        Self { replication: replication.max(1), nodes }
    }

    /// Returns whether there are too few nodes for all copies. Then a range keeps every voter that it has, so
    /// it cannot move one by way of a voter too many.
    pub fn lacks_nodes(self) -> bool {
        self.nodes < self.replication
    }

    /// Returns the goal of a range with this many voters on nodes that remain, and on nodes that leave.
    pub fn voters(self, remaining: usize, leaving: usize) -> usize {
        if !self.lacks_nodes() {
            return self.replication;
        }
        let largest_odd = self.nodes.saturating_sub(1) / 2 * 2 + 1;
        // Two copies never become one while there are two nodes for them.
        let floor = (remaining + leaving).min(self.nodes).min(2);
        largest_odd.max(remaining).max(floor)
    }
}

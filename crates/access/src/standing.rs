//! What a node knows beyond its rules. The rules themselves may be old: a new member has none, a restarted one has
//! those of its last flush, and one that is cut off misses every change.

use std::collections::BTreeSet;
use std::time::Duration;

/// While access is enforced, a node serves keys for this long after the leader has confirmed its rules.
pub const CONFIRMED_FOR: Duration = Duration::from_secs(60);

/// What a node assumes until it knows the policy of its cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Presets {
    /// Everybody has to use TLS.
    pub tls_required: bool,
    /// Calls that are not granted are refused.
    pub access_enforced: bool,
}

/// A committed list of members.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Roster {
    /// Its index in the log.
    pub index: u64,
    /// The node ids of the members, and the one that is reserved.
    pub nodes: BTreeSet<u64>,
    /// The lowest id that was never assigned. Members that this list does not know yet have this one or higher ones.
    pub next_node: u64,
}

impl Roster {
    /// Replaces this list by another one, unless that is older.
    pub fn advance(&mut self, other: Self) {
        if other.index > self.index {
            *self = other;
        }
    }

    pub(crate) fn has_removed(&self, node: u64) -> bool {
        node < self.next_node && !self.nodes.contains(&node)
    }
}

/// The situation of one node.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Standing {
    /// Whether it has a member's certificate. Without one, it cannot belong to a cluster that enforces access.
    pub is_certified: bool,
    /// Whether its own settings require TLS, whatever the policy says.
    pub requires_tls: bool,
    /// What it assumes until it knows the policy.
    pub presets: Presets,
    /// Whether it has known a policy that was in effect since it started, which ends the presets for good.
    pub has_known_policy: bool,
    /// Whether the policy on its disk accepted only TLS from members when it started.
    pub started_closed: bool,
    /// Whether it started without data, and other machines can reach it. A stranger could claim it for another cluster.
    pub started_unclaimed: bool,
    /// When it last had everything that was committed, on a monotonic clock. `None`: not since it started.
    pub confirmed: Option<Duration>,
    /// The highest version of the policy with which a member has called it over TLS.
    pub called_with_tls: Option<u64>,
    /// The members.
    pub roster: Roster,
}

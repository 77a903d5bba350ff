//! The layout: what administrators have said about the places of ranges. It is part of the first range.

mod codec;
mod regions;

pub use placement::Rule as Places;
pub use regions::{Regions, RegionsChange, Rule};
pub(crate) use regions::{bounds_of, span_of};

use std::collections::BTreeMap;

use bytes::Bytes;
use keys::{Bounds, LOWEST_KEY};
use raft::{Configuration, NodeId};

use crate::command::request::{Limits, RequestError};

const MAX_SPLIT_KEYS: usize = 1_024;
/// The longest name of a zone or a host, in bytes.
const MAX_NAME: usize = 253;

/// Where ranges should be.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Layout {
    /// How many voters each range should have. `None`: as many as the first range, rounded up to an odd number.
    pub replication: Option<u32>,
    /// Whether small, quiet neighbours are merged.
    pub merges: bool,
    /// A range starts at each of these keys, which rise strictly.
    pub split_keys: Vec<Bytes>,
    /// Where the members run.
    pub sites: BTreeMap<NodeId, Site>,
    /// The members that are being emptied.
    pub drains: BTreeMap<NodeId, Drain>,
    /// The regions of the members, and the rules. They are apart from the sites, which older programs replace as a whole.
    pub regions: Regions,
}

/// Where a node runs. Unknown names are empty.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Site {
    /// Its zone.
    pub zone: String,
    /// Its machine.
    pub host: String,
}

/// Why a node is being emptied.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Drain {
    /// An administrator has asked for it. The node keeps the replicas that no other node can take.
    Draining,
    /// It is being removed from the cluster, even if that leaves fewer copies.
    Leaving,
}

/// A request to change the layout.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LayoutChange {
    /// Replaces the fields of the [`Layout`] that are present.
    Set {
        /// 1, 3, 5 or 7, or the default.
        replication: Option<Option<u32>>,
        /// Whether ranges are merged.
        merges: Option<bool>,
        /// In any order.
        split_keys: Option<Vec<Bytes>>,
        /// Those of nodes that are no members are dropped.
        sites: Option<BTreeMap<NodeId, Site>>,
    },
    /// Starts to empty a member, or calls that off.
    Drain(NodeId, Option<Drain>),
    /// Changes regions and rules. Nodes that are no members are dropped.
    Regions(RegionsChange),
}

impl Default for Layout {
    fn default() -> Self {
        Self {
            replication: None,
            merges: true,
            split_keys: Vec::new(),
            sites: BTreeMap::new(),
            drains: BTreeMap::new(),
            regions: Regions::default(),
        }
    }
}

impl Layout {
    /// Returns how many voters each range should have. Rounding up keeps a loss from lowering it.
    #[must_use]
    pub fn replication_with(&self, members: &Configuration) -> usize {
        self.replication.map_or_else(|| members.voters().count() | 1, |copies| copies as usize)
    }

    /// Returns a key at which a range with these bounds has yet to be split. The bounds of rules come first. Halving
    /// each list keeps the chains of parents short.
    pub(crate) fn next_split(&self, bounds: &Bounds) -> Option<&Bytes> {
        let lists = [self.regions.bounds_within(bounds), keys_within(&self.split_keys, bounds)];
        lists.into_iter().find_map(|keys| keys.get(keys.len() / 2))
    }

    pub(crate) fn splits_at(&self, key: &Bytes) -> bool {
        self.split_keys.binary_search(key).is_ok() || self.regions.has_bound(key)
    }

    /// Returns the layout after a change.
    pub(crate) fn after(
        &self,
        change: LayoutChange,
        members: &Configuration,
        limits: &Limits,
    ) -> Result<Self, RequestError> {
        let mut next = self.clone();
        match change {
            LayoutChange::Set { replication, merges, split_keys, sites } => {
                next.replication = replication.unwrap_or(next.replication);
                next.merges = merges.unwrap_or(next.merges);
                next.split_keys = split_keys.unwrap_or(next.split_keys);
                next.sites = sites.unwrap_or(next.sites);
            }
            LayoutChange::Drain(node, _) if !members.members.contains_key(&node) => {
                return Err(invalid(format!("node {node} is not a member of this cluster")));
            }
            LayoutChange::Drain(node, Some(drain)) => {
                next.drains.insert(node, self.drains.get(&node).map_or(drain, |before| drain.max(*before)));
            }
            LayoutChange::Drain(node, None) => {
                next.drains.remove(&node);
            }
            LayoutChange::Regions(change) => next.regions = self.regions.after(change, limits)?,
        }
        next.split_keys.retain(|key| key != LOWEST_KEY);
        next.split_keys.sort_unstable();
        next.split_keys.dedup();
        let next = next.only_of(members);
        next.check(limits).map(|()| next)
    }

    /// Drops what is said about nodes that are no members. A removal does not change the stored layout.
    pub(crate) fn only_of(mut self, members: &Configuration) -> Self {
        self.sites.retain(|node, _| members.members.contains_key(node));
        self.drains.retain(|node, _| members.members.contains_key(node));
        self.regions.members.retain(|node, _| members.members.contains_key(node));
        self
    }

    fn check(&self, limits: &Limits) -> Result<(), RequestError> {
        if let Some(copies) = self.replication.filter(|copies| ![1, 3, 5, 7].contains(copies)) {
            return Err(invalid(format!("the replication is {copies}: choose 1, 3, 5 or 7")));
        }
        if self.split_keys.first().is_some_and(Bytes::is_empty) {
            return Err(invalid("a split key is empty: keys have at least one byte".to_owned()));
        }
        let names = self.sites.values().flat_map(|site| [&site.zone, &site.host]);
        check_sizes([
            ("the number of split keys", self.split_keys.len(), MAX_SPLIT_KEYS),
            ("a split key", self.split_keys.iter().map(Bytes::len).max().unwrap_or(0), limits.key_bytes),
            ("the name of a zone or a host", names.map(String::len).max().unwrap_or(0), MAX_NAME),
        ])
    }
}

/// Returns those of the ascending keys that lie within the bounds, and are not their start.
fn keys_within<'a>(keys: &'a [Bytes], bounds: &Bounds) -> &'a [Bytes] {
    let above = &keys[keys.partition_point(|key| *key <= bounds.start)..];
    &above[..above.partition_point(|key| bounds.contains(key))]
}

/// Refuses the first size that exceeds its limit.
fn check_sizes<const N: usize>(sizes: [(&'static str, usize, usize); N]) -> Result<(), RequestError> {
    match sizes.into_iter().find(|(_, size, limit)| size > limit) {
        Some((what, size, limit)) => Err(RequestError::TooLarge { what, size, limit }),
        None => Ok(()),
    }
}

fn invalid(what: String) -> RequestError {
    RequestError::Invalid { what }
}

#[cfg(test)]
mod tests {
    use raft::DiskId;

    use super::*;

    fn after(layout: &Layout, change: LayoutChange) -> Result<Layout, RequestError> {
        let members = Configuration::bootstrap([(NodeId(1), DiskId(1)), (NodeId(2), DiskId(2))]);
        layout.after(change, &members, &Limits::default())
    }

    fn set(replication: u32, keys: &[&'static str]) -> Result<Layout, RequestError> {
        let split_keys = Some(keys.iter().copied().map(Bytes::from).collect());
        let replication = Some(Some(replication));
        after(&Layout::default(), LayoutChange::Set { replication, merges: None, split_keys, sites: None })
    }

    #[test]
    fn split_keys_are_sorted_and_checked() {
        let layout = set(3, &["m", "c", "\0", "m", "x"]).unwrap();
        assert_eq!(layout.split_keys, ["c", "m", "x"]);
        assert_eq!(layout.next_split(&Bounds { start: "c".into(), end: "x".into() }).unwrap(), "m");
        assert!(matches!(set(3, &["a", ""]), Err(RequestError::Invalid { .. })));
        assert!(matches!(set(4, &[]), Err(RequestError::Invalid { .. })));
    }

    #[test]
    fn a_drain_does_not_weaken_a_removal() {
        let drain = |layout: &Layout, node, drain| after(layout, LayoutChange::Drain(NodeId(node), drain));
        let leaving = drain(&Layout::default(), 2, Some(Drain::Leaving)).unwrap();
        assert_eq!(drain(&leaving, 2, Some(Drain::Draining)).as_ref(), Ok(&leaving));
        assert_eq!(drain(&leaving, 2, None), Ok(Layout::default()));
        assert!(matches!(drain(&leaving, 3, Some(Drain::Draining)), Err(RequestError::Invalid { .. })));
    }
}

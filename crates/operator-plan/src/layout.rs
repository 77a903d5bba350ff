//! Keeps the layout of the cluster equal to the spec. The leader places the ranges according to it.

use std::collections::BTreeMap;

use crate::action::Action;
use crate::ids::NodeId;
use crate::members::{MOST_VOTERS, Members, voters_of};
use crate::observed::Observed;
use crate::plan::Step;

/// The number of copies in a cluster of at least this many members, unless the spec says otherwise.
const DEFAULT_REPLICATION: u32 = 5;
/// The first range starts at this key anyway, so the cluster drops it from the split keys.
const LOWEST_KEY: &[u8] = &[0];

/// What the cluster has been told about the places of its ranges.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Layout {
    /// The number of copies of each range. `None`: as many as there are voters.
    pub replication: Option<u32>,
    /// Whether small, quiet neighbours are merged.
    pub merges: bool,
    /// The keys at which the cluster splits itself, in ascending order.
    pub split_keys: Vec<Vec<u8>>,
    /// Where the members run.
    pub sites: BTreeMap<NodeId, Site>,
    /// The members that an administrator drains.
    pub draining: Vec<NodeId>,
    /// The members whose removal has begun.
    pub decommissioning: Vec<NodeId>,
}

/// Where a member runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Site {
    /// The zone of its machine. Empty if unknown.
    pub zone: String,
    /// The name of its machine.
    pub host: String,
}

/// New values for those parts of the [`Layout`] that differ from the spec.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LayoutChange {
    /// The number of copies of each range.
    pub replication: Option<u32>,
    /// Whether ranges are merged.
    pub merges: Option<bool>,
    /// All split keys.
    pub split_keys: Option<Vec<Vec<u8>>>,
    /// All sites.
    pub sites: Option<BTreeMap<NodeId, Site>>,
}

pub(crate) fn step(observed: &Observed, members: &Members<'_>) -> Step {
    let Some(layout) = members.changeable().and(members.layout()) else { return Step::Done };
    let mut split_keys = observed.spec.split_keys.clone();
    split_keys.retain(|key| key.as_slice() > LOWEST_KEY);
    split_keys.sort();
    split_keys.dedup();
    let sites = sites(observed, members);
    let has_moved = sites.iter().any(|(node, site)| layout.sites.get(node) != Some(site));
    let change = LayoutChange {
        replication: Some(replication(observed, members, layout))
            .filter(|new| Some(*new) != layout.replication),
        merges: Some(observed.spec.merges).filter(|new| *new != layout.merges),
        split_keys: Some(split_keys).filter(|new| *new != layout.split_keys),
        sites: has_moved.then_some(sites),
    };
    let parts = [
        change.replication.map(|_| "the number of copies"),
        change.merges.map(|_| "whether to merge ranges"),
        change.split_keys.as_ref().map(|_| "the split keys"),
        change.sites.as_ref().map(|_| "where its members run"),
    ];
    match parts.into_iter().flatten().collect::<Vec<_>>().as_slice() {
        [] => Step::Done,
        parts => Step::Act(Action::SetLayout(change), format!("telling the cluster {}", parts.join(", "))),
    }
}

/// Returns the number of copies that each range should have. It depends on the members that were asked for, not on those
/// that are left, so that a loss never lowers it.
fn replication(observed: &Observed, members: &Members<'_>, layout: &Layout) -> u32 {
    // A new cluster gets its layout while it has a single voter. An older one has a copy on each voter.
    let has_more = match layout.replication {
        Some(copies) => copies > DEFAULT_REPLICATION,
        None => observed.recorded.became_available || members.voters() > DEFAULT_REPLICATION as usize,
    };
    let most = observed.spec.replication.unwrap_or(if has_more { MOST_VOTERS } else { DEFAULT_REPLICATION });
    u32::try_from(voters_of(most.min(observed.spec.replicas))).unwrap_or(MOST_VOTERS)
}

/// Returns where the members run.
fn sites(observed: &Observed, members: &Members<'_>) -> BTreeMap<NodeId, Site> {
    members.iter().filter_map(|member| Some((member.node, observed.site(member.node)?.clone()))).collect()
}

/// Whether the ranges still aim for more copies than they should have. A drain would then make copies in vain.
pub(crate) fn asks_for_too_many(observed: &Observed, members: &Members<'_>) -> bool {
    let Some(layout) = members.layout().filter(|_| observed.is_split()) else { return false };
    layout.replication.is_none_or(|copies| copies > replication(observed, members, layout))
}

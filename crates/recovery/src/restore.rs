//! Plans a restore: which of the empty nodes get which ranges.

use bytes::Bytes;
use proto::admin::v1::{Founder, FoundingPlan, Layout, Origin, PlannedRange};

use crate::plan::{Beginning, InvalidPlan, check};

/// The most voters that the system range begins with.
const MOST_VOTERS: usize = 5;

/// What a backup has at the timestamp that is restored.
#[derive(Clone, PartialEq, Debug)]
pub struct Source {
    /// Which state of which cluster that is. It has no wall time yet.
    pub origin: Origin,
    /// The highest timestamp in any backup of that cluster.
    pub highest_timestamp: u64,
    /// The highest revision of the etcd keyspace that clients may have seen. 0 if it was never in use.
    pub etcd_revision: i64,
    /// The ranges, without voters.
    pub ranges: Vec<PlannedRange>,
    /// The layout.
    pub layout: Layout,
    /// The encoded policy, if it is to be restored.
    pub policy: Bytes,
}

/// Returns the plan for some empty nodes, which are in the order of their ids. The first ones become the voters.
///
/// # Errors
/// The nodes or the source allow no valid plan.
pub fn plan(
    beginning: &Beginning,
    source: Source,
    mut founders: Vec<Founder>,
) -> Result<FoundingPlan, InvalidPlan> {
    let Source { origin, highest_timestamp, etcd_revision, mut ranges, layout, policy } = source;
    let voters = odd_part(founders.len().min(MOST_VOTERS));
    founders.iter_mut().take(voters).for_each(|member| member.voter = true);
    let copies = match layout.replication {
        0 => voters,
        wanted => odd_part(founders.len().min(wanted as usize)),
    };
    // Single copies are only placed on voters.
    let holders = &founders[..if copies == 1 { voters } else { founders.len() }];
    let mut shares: Vec<(u64, u64)> = holders.iter().map(|member| (0, member.node)).collect();
    for range in &mut ranges {
        shares.sort_unstable();
        for (bytes, node) in shares.iter_mut().take(copies) {
            // Empty ranges are spread, too.
            *bytes += range.bytes + 1;
            range.voters.push(*node);
        }
        range.voters.sort_unstable();
    }
    let plan = FoundingPlan {
        cluster_id: beginning.cluster_id.clone(),
        origin: Some(Origin { wall_millis: beginning.wall_millis, ..origin }),
        next_node: founders.last().map_or(0, |last| last.node.saturating_add(1)),
        founders,
        opening: beginning.opening(highest_timestamp),
        ranges,
        policy,
        layout: Some(layout),
        etcd_revision,
        ..FoundingPlan::default()
    };
    check(&plan).map(|()| plan)
}

/// Returns how many of some nodes should vote: an odd number, but both of two, so that each has the data.
fn odd_part(nodes: usize) -> usize {
    if nodes <= 2 { nodes } else { (nodes - 1) | 1 }
}

#[cfg(test)]
mod tests {
    use keys::Timestamp;

    use super::*;

    fn planned(nodes: u64, replication: u32, clock_above: u64) -> Result<FoundingPlan, InvalidPlan> {
        let range =
            |start: &'static str| PlannedRange { start: start.into(), bytes: 9, ..Default::default() };
        let source = Source {
            origin: Origin::default(),
            highest_timestamp: Timestamp::last_of_millis(500_000).0,
            etcd_revision: 0,
            ranges: ["", "b", "c", "d"].map(range).into(),
            layout: Layout { replication, ..Layout::default() },
            policy: Bytes::new(),
        };
        let founders = (1..=nodes).map(|node| Founder { node, ..Founder::default() }).collect();
        plan(&Beginning { cluster_id: "1".repeat(32), wall_millis: 510_000, clock_above }, source, founders)
    }

    #[test]
    fn ranges_are_spread_over_any_number_of_nodes() {
        let shares = |nodes, replication| {
            let plan = planned(nodes, replication, 0).unwrap();
            let share = |node| plan.ranges.iter().filter(|range| range.voters.contains(&node)).count();
            (1..=nodes).map(share).collect::<Vec<_>>()
        };
        assert_eq!(shares(1, 3), [4]);
        assert_eq!(shares(2, 0), [4, 4]);
        assert_eq!(shares(4, 0), [3, 3, 3, 3]);
        assert_eq!(shares(6, 3), [2; 6]);
        assert_eq!(shares(4, 1), [2, 1, 1, 0]);
    }

    #[test]
    fn the_clock_opens_a_minute_above_the_old_one() {
        let opening = |above| {
            planned(1, 0, Timestamp::last_of_millis(above).0).map(|plan| Timestamp(plan.opening).millis())
        };
        assert_eq!(opening(0), Ok(560_000));
        assert_eq!(opening(700_000), Ok(760_000));
        assert!(matches!(opening(1 << 44), Err(InvalidPlan::FarFuture(_))));
    }
}

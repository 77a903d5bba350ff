//! Which failures a cluster survives.

use std::collections::BTreeSet;

use placement::{Member, Quorums};
use raft::{NodeId, RangeId};

/// Returns a split cluster. Each letter of `zones` is a node, which responds if the letter is small.
fn cluster(zones: &str, replication: usize, system: &[u64], ranges: &[&[u64]]) -> Quorums {
    let nodes = |ids: &[u64]| ids.iter().copied().map(NodeId).collect();
    let member = |zone: char| Member { zone: zone.to_lowercase().collect(), is_live: zone.is_lowercase() };
    Quorums {
        members: (1..).map(NodeId).zip(zones.chars().map(member)).collect(),
        replication,
        system: Some((RangeId(1), nodes(system))),
        ranges: (2..).map(RangeId).zip(ranges.iter().map(|voters| nodes(voters))).collect(),
    }
}

fn verdict(quorums: &Quorums) -> String {
    let tolerance = quorums.tolerance();
    format!("{}: {}", tolerance.failures, tolerance.limit.map(|limit| limit.to_string()).unwrap_or_default())
}

#[test]
fn the_weakest_range_sets_the_limit() {
    let all = [1, 2, 3, 4, 5];
    let few_copies = cluster("aaaaa", 3, &all, &[&[1, 2, 3], &[3, 4, 5]]);
    assert_eq!(verdict(&few_copies), "1: range 2 has 3 voters, and 1 other range is as weak");
    assert_eq!(verdict(&cluster("aaaaa", 5, &all[..3], &[&all])), "1: the system range has 3 voters");
    let one_silent = cluster("aaaaA", 3, &all, &[&[1, 2, 3], &[3, 4, 5]]);
    assert_eq!(verdict(&one_silent), "0: range 3 has 2 of its 3 voters");
    let unsplit = Quorums { system: None, ..cluster("aaaaa", 5, &[], &[&all]) };
    assert_eq!(verdict(&unsplit), "2: the cluster has 5 voters");
}

#[test]
fn a_range_without_a_majority_needs_every_voter_that_is_still_a_member() {
    let tolerance = cluster("aaaaA", 3, &[1, 2, 3], &[&[1, 2, 3], &[4, 5, 6]]).tolerance();
    assert_eq!(tolerance.needed.keys().map(|node| node.0).collect::<Vec<_>>(), [4, 5]);
    assert_eq!(tolerance.unavailable.to_string(), "range 3");
    assert_eq!(tolerance.short_of_copies, tolerance.unavailable);
}

#[test]
fn long_lists_of_ranges_are_cut_off() {
    let tolerance = cluster("aaa", 3, &[1, 2, 3], &[&[1, 2][..]; 10]).tolerance();
    assert_eq!(tolerance.short_of_copies.to_string(), "ranges 2, 3, 4, 5, 6, 7, 8, 9 and 2 more");
}

#[test]
fn a_single_zone_is_not_reported() {
    assert_eq!(cluster("aaa", 3, &[1, 2, 3], &[&[1, 2, 3]]).tolerance().needed_zones, BTreeSet::new());
}

/// Compares the answers with trying out every set of failures, for all voters of a range and all sets of silent nodes.
#[test]
fn the_answers_are_those_of_trying_every_failure() {
    const ZONES: &str = "aabbc";
    let nodes = |set: u32| (1..=5).filter(|node| set >> (node - 1) & 1 == 1).collect::<Vec<u64>>();
    let system = 0b10101;
    for (voters, silent) in (1..32_u32).flat_map(|voters| (0..32).map(move |silent| (voters, silent))) {
        let has_majority = |of: u32, down: u32| 2 * (of & !down).count_ones() > of.count_ones();
        let survives = |lost| has_majority(voters, silent | lost) && has_majority(system, silent | lost);
        let mut quorums = cluster(ZONES, 3, &nodes(system), &[&nodes(voters)]);
        quorums.members.iter_mut().for_each(|(node, of)| of.is_live = !nodes(silent).contains(&node.0));
        let tolerance = quorums.tolerance();
        assert_eq!(tolerance.unavailable.count == 0, survives(0), "{quorums:?}");
        if survives(0) {
            let fatal = (0..32).filter(|lost| !survives(*lost)).map(u32::count_ones).min().unwrap();
            assert_eq!(tolerance.failures + 1, fatal as usize, "{quorums:?}");
            for node in 1..=5 {
                assert_eq!(tolerance.needed.contains_key(&NodeId(node)), !survives(1 << (node - 1)));
            }
            for (zone, lost) in [("a", 0b00011), ("b", 0b01100), ("c", 0b10000)] {
                assert_eq!(tolerance.needed_zones.contains(zone), !survives(lost), "{quorums:?}");
            }
        }
    }
}

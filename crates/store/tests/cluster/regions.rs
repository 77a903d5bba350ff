//! Clusters over three regions. The simulator checks their safety under faults; these tests show where things go, and how
//! many round trips they take.

use std::collections::BTreeMap;
use std::time::Duration;

use storage::FIRST_RANGE;
use store::command::layout::{Drain, LayoutChange, Places, RegionsChange, Rule};
use store::command::request::{self, Consistency, Request, RequestError, Response};
use store::mutant::Mutant;
use store::store::{AdminRequest, Listed, RuleState, RuleStatus};

use crate::cluster::node::id;
use crate::cluster::placement::cluster;
use crate::cluster::ranges::bytes;
use crate::cluster::world::World;
use crate::cluster::{catches, get, put, value};

/// The round trip between any two regions, in milliseconds. The election timeout is ten of them.
pub const TRIP: usize = 20;

/// Nodes are in the regions x, y and z in turn, so each has one voter of the system range.
fn region(at: usize) -> &'static str {
    ["x", "y", "z"][at % 3]
}

/// Returns a rule whose regions are named by one letter each.
pub fn rule(regions: &str, readers: &str, is_local: bool) -> Option<Rule> {
    let names = |letters: &str| letters.chars().map(String::from).collect();
    Some(Rule { places: Places { regions: names(regions), readers: names(readers) }, is_local })
}

pub fn change(nodes: usize, rules: Vec<(&str, Option<Rule>)>) -> LayoutChange {
    LayoutChange::Regions(RegionsChange {
        members: (0..nodes).map(|at| (id(at), region(at).to_owned())).collect(),
        rules: rules.into_iter().map(|(prefix, rule)| (bytes(prefix), rule)).collect(),
    })
}

impl World {
    /// Sets the regions and some rules, and waits until nothing moves.
    pub fn follow(&mut self, rules: Vec<(&str, Option<Rule>)>) {
        let nodes = self.nodes.len();
        for (from, to) in (0..nodes).flat_map(|from| (0..nodes).map(move |to| (from, to))) {
            self.distances
                .insert((from, to), if region(from) == region(to) { 100 } else { 500 * TRIP as u64 });
        }
        self.lay_out(change(nodes, rules));
        self.until_rules_rest();
    }

    fn until_rules_rest(&mut self) {
        let rests = |rule: &RuleStatus| matches!(rule.state, RuleState::Met | RuleState::Unmet(_));
        self.until("the rules", |world| {
            world.placement().is_none_or(|of| of.plan.moving == 0)
                && !world.rules().is_empty()
                && world.rules().values().all(rests)
        });
    }

    fn rules(&self) -> BTreeMap<bytes::Bytes, RuleStatus> {
        let status = self.leader().and_then(|at| Some(self.nodes[at].store.as_ref()?.status(self.now(at))));
        status.map(|status| status.rules).unwrap_or_default()
    }

    pub fn range_with(&self, key: &str) -> Listed {
        self.listed().into_iter().rfind(|range| range.start <= key).unwrap()
    }

    pub fn leader_with(&self, key: &str) -> usize {
        self.range_with(key).leader.unwrap().0 as usize - 1
    }

    /// Returns the answer of a node, and how many round trips between regions it took.
    fn trips(&mut self, at: usize, request: Request) -> (request::Result<Response>, usize) {
        let began = self.time;
        let answer = self.answer(at, request);
        (answer, self.time.since(began).as_millis() as usize / TRIP)
    }

    /// Returns the round trips of a put to the leader of its key.
    fn put_trips(&mut self, key: &str) -> usize {
        let (answer, trips) = self.trips(self.leader_with(key), put(key, "v"));
        answer.map(|_| trips).unwrap()
    }
}

#[test]
fn a_rule_splits_at_its_prefix_and_moves_copies_and_leaders() {
    let mut world = cluster(9, |_| {});
    world.follow(vec![("", rule("yxz", "", false)), ("c/", rule("z", "x", false))]);
    assert!(world.rules().values().all(|rule| rule.state == RuleState::Met), "{:?}", world.rules());
    assert_eq!((world.leader(), region(world.leader_with("c"))), (Some(1), "y"));
    let range = world.range_with("c/1");
    assert_eq!((&range.start[..], &range.end[..]), (&b"c/"[..], &b"c0"[..]));
    assert_eq!(range.voters, [id(2), id(5), id(8)]);
    assert!(matches!(range.learners[..], [reader] if region(reader.0 as usize - 1) == "x"));
    let needed: Vec<_> =
        world.rules().into_values().map(|rule| Vec::from_iter(rule.needed_regions)).collect();
    assert_eq!(needed, [vec![], vec!["z"]]);
}

#[test]
fn ranges_quiesce_although_a_heartbeat_takes_as_long_as_its_interval() {
    let mut world = cluster(3, |_| {});
    world.follow(vec![("", rule("xyz", "", false))]);
    world.distances.values_mut().for_each(|micros| *micros += 1_000);
    world.routed(put("c", "v")).unwrap();
    world.until("quiescence", World::is_quiescent);
}

#[test]
fn the_leader_of_a_single_range_follows_the_system_rule() {
    let mut world = World::split_at([""; 0]);
    let other = (world.leader().unwrap() + 1) % 3;
    world.follow(vec![("", rule(region(other), "", false))]);
    world.until("the transfer", |world| world.leader() == Some(other));
    let reason = world.rules()[&b""[..]].state.to_string();
    assert!(reason.contains("has 1 of the system range's voters, and should have 3"), "{reason}");
}

#[test]
fn the_system_rule_is_unmet_while_the_voter_of_a_region_drains() {
    let mut world = cluster(4, |_| {});
    world.lay_out(LayoutChange::Drain(id(0), Some(Drain::Draining)));
    world.follow(vec![("", rule("xyz", "", false))]);
    assert!(
        world.rules()[&b""[..]].state.to_string().contains("region x has 0 of the system range's voters")
    );
}

#[test]
fn a_timestamp_costs_one_trip_however_busy_the_node_is_and_a_local_write_none() {
    let mut world = cluster(9, |_| {});
    world.follow(vec![("", rule("xyz", "", false)), ("c", rule("z", "", false)), ("d", rule("z", "", true))]);
    let far = world.leader_with("c");
    assert_eq!(world.put_trips("c"), 2, "an idle oracle has to raise its ceiling first");
    for pause in 1..TRIP {
        world.request(far, put("c1", "v"));
        world.pass_millis(pause);
        assert_eq!(world.put_trips("c2"), 1, "{pause} ms after another put");
    }
    assert_eq!([(); 3].map(|()| world.put_trips("d")), [1, 0, 0]);
    world.pass_millis(2_000);
    assert_eq!(world.put_trips("d"), 0, "the prefetched timestamps of an idle range stay fresh");
    assert_eq!(world.trips(world.leader_with("d"), get("d", Consistency::Latest)).1, 0);

    world.follow(vec![("d", rule("z", "", false))]);
    world.pass_millis(TRIP);
    assert_eq!(world.put_trips("d"), 1);
}

#[test]
fn stale_reads_stay_in_the_region_of_a_reader() {
    let mut world = cluster(9, |_| {});
    world.follow(vec![("c", rule("z", "y", false))]);
    let reader = world.range_with("c").learners[0];
    let (at, read) = (reader.0 as usize - 1, get("c", Consistency::Stale(Duration::from_millis(100))));
    assert_eq!(
        world.answer((at + 3) % 9, read.clone()),
        Err(RequestError::NotLeader { leader: Some(reader) })
    );
    assert_eq!(world.trips(at, read.clone()).1, 1);
    for _ in 0..50 {
        world.pass_millis(10);
        let (answer, trips) = world.trips(at, read.clone());
        assert_eq!((value(answer).1, trips), (Some(bytes("c")), 0));
    }
}

#[test]
fn a_cluster_goes_on_without_any_one_region() {
    let mut world = cluster(6, |_| {});
    world.follow(vec![("", rule("xyz", "", false))]);
    for lost in 0..3 {
        [lost, lost + 3].into_iter().for_each(|at| world.crash(at));
        world.pass_millis(1_500);
        assert!(world.routed(put("c", region(lost))).is_ok(), "without {}", region(lost));
        [lost, lost + 3].into_iter().for_each(|at| world.start(at));
        world.pass_millis(500);
        world.until_rules_rest();
        assert_eq!(value(world.routed(get("c", Consistency::Linearizable))).1, Some(bytes(region(lost))));
    }
    assert_eq!((world.leader(), region(world.leader_with("c"))), (Some(0), "x"));
}

#[test]
fn balancing_leaves_leaders_in_their_region() {
    catches(Mutant::SpreadIgnoresRule, || {
        let mut world = cluster(3, |_| {});
        world.follow(vec![("", rule("xyz", "", false)), ("c", rule("zxy", "", false))]);
        let term = world.range_with("c").term;
        world.pass_millis(4_000);
        assert_eq!((world.leader_with("c"), world.range_with("c").term), (2, term));
    });
}

#[test]
fn a_region_that_comes_and_goes_gets_no_leaders() {
    catches(Mutant::ReturnsAtOnce, || {
        let mut world = cluster(3, |settings| settings.maintenance_interval = Duration::from_millis(100));
        world.follow(vec![("", rule("xyz", "", false))]);
        for _ in 0..3 {
            world.crash(0);
            world.pass_millis(1_000);
            world.start(0);
            world.pass_millis(1_500);
            assert!(world.leader() != Some(0) && world.counts()[0].led == 0);
        }
    });
}

#[test]
fn a_leader_that_was_moved_by_hand_returns() {
    let mut world = cluster(3, |_| {});
    world.follow(vec![("", rule("xyz", "", false))]);
    world.administer(0, AdminRequest::Transfer { range: FIRST_RANGE, to: id(2) }).unwrap();
    world.until("the transfer", |world| world.leader() == Some(2));
    world.until("the return", |world| world.leader() == Some(0));
}

#[test]
fn a_busy_range_promotes_a_far_learner() {
    let mut world = cluster(4, |settings| settings.compaction = Default::default());
    world.set_replication(3);
    world.follow(vec![("c", rule("xyz", "", false))]);
    let (range, leader) = (world.range_with("c"), world.leader_with("c"));
    let spare = (0..4).find(|at| !range.voters.contains(&id(*at))).unwrap();
    for other in (0..4).filter(|other| *other != spare) {
        world.distances.extend([((spare, other), 15_000), ((other, spare), 15_000)]);
    }
    let members = [(id(spare), "w".to_owned())].into();
    world.lay_out(LayoutChange::Regions(RegionsChange {
        members,
        rules: [(bytes("c"), rule("xyw", "", false))].into(),
    }));
    // Thirty entries are in transit, and ten count as caught up.
    let is_promoted = (0..5_000).any(|_| {
        world.request(leader, put("c", "v"));
        world.pass_millis(1);
        world.range_with("c").voters.contains(&id(spare))
    });
    assert!(is_promoted);
}

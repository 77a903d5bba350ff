//! Random clusters, whose moves are lost, delayed and carried out in any order.

use std::collections::{BTreeMap, BTreeSet};

use placement::{Cluster, Duty, Health, Move, MoveStep, Node, Obstacle, Plan, Range, Rule, RuleState, plan};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use proptest::test_runner::TestRng;
use raft::{NodeId, RangeId};

use crate::model::{MIB, Model, SIZE};

/// No node is in the last one, and no rule names the first.
const REGIONS: &[&str] = &["", "eu", "us", "ap", "nowhere"];

fn rule() -> impl Strategy<Value = Rule> {
    let names = subsequence(REGIONS[1..].iter().map(ToString::to_string).collect::<Vec<_>>(), 1..=4);
    (names.prop_shuffle(), 1..4_usize).prop_map(|(mut regions, voting)| {
        let readers = regions.split_off(voting.min(regions.len()));
        Rule { regions, readers }
    })
}

fn node() -> impl Strategy<Value = Node> {
    let health = prop_oneof![12 => Just(Health::Live), 1 => Just(Health::Silent), 1 => Just(Health::Dead)];
    let duty = prop_oneof![8 => Just(Duty::Serves), 1 => Just(Duty::Drains), 1 => Just(Duty::Leaves)];
    (select(&REGIONS[..4]), select(&["", "a", "b", "c"]), select(&["", "", "x", "y"]), health, duty).prop_map(
        |(region, zone, host, health, duty)| Node {
            id: NodeId(0),
            region: region.into(),
            zone: zone.into(),
            host: host.into(),
            health,
            duty,
            spare_bytes: u64::MAX,
            capacity_bytes: u64::MAX,
        },
    )
}

/// One of the possible members is gone.
fn range(nodes: usize) -> impl Strategy<Value = Range> {
    let ids: Vec<_> = (0..=nodes as u64).map(NodeId).collect();
    let members = subsequence(ids, 1..=nodes.min(6)).prop_shuffle();
    let bytes = prop_oneof![Just(0), Just(SIZE), 0..3 * SIZE];
    let load = prop_oneof![Just(0), 0..2_000_u64];
    (members, 0..8, bytes, load, 0..8).prop_map(|(mut voters, learner, bytes, load, joins)| {
        let learners =
            if learner == 0 && voters.len() > 1 { voters.split_off(voters.len() - 1) } else { vec![] };
        let leader = voters[0];
        Range {
            id: RangeId(0),
            voters,
            learners,
            are_learners_fed: true,
            rule: None,
            leader,
            bytes,
            stored_bytes: bytes,
            load,
            is_held: false,
            joins_previous: joins == 0,
        }
    })
}

fn cluster() -> impl Strategy<Value = Cluster> {
    let rules = || prop_oneof![Just(Vec::new()), vec(rule(), 1..3)];
    let parts = move |nodes| {
        (vec(node(), nodes), vec(range(nodes), 1..60), rules(), select(&[1, 3, 3, 5]), 1..4_usize)
    };
    (1..10_usize).prop_flat_map(parts).prop_map(|(mut nodes, mut ranges, rules, replication, transfers)| {
        (0..).zip(&mut nodes).for_each(|(id, node)| node.id = NodeId(id));
        let (mut may_join, mut rule) = (false, 0);
        for (id, range) in (0..).zip(&mut ranges) {
            range.id = RangeId(id);
            range.joins_previous &= may_join;
            may_join = !range.joins_previous;
            rule += usize::from(may_join);
            range.rule = Some(rule % 3).filter(|rule| *rule < rules.len());
        }
        Cluster { nodes, ranges, rules, replication, transfers, least_bytes: MIB, least_load: 100 }
    })
}

/// Returns whether a node is in a region where the rule of a range wants a reader.
fn may_read(cluster: &Cluster, range: &Range, id: NodeId) -> bool {
    let rule = range.rule.map(|rule| &cluster.rules[rule]);
    rule.zip(find(cluster, id)).is_some_and(|(rule, node)| rule.readers.contains(&node.region))
}

fn find(cluster: &Cluster, id: NodeId) -> Option<&Node> {
    cluster.nodes.iter().find(|node| node.id == id)
}

fn is_live(cluster: &Cluster, id: NodeId) -> bool {
    find(cluster, id).is_some_and(|node| node.health == Health::Live)
}

fn has_majority(cluster: &Cluster, voters: &[NodeId]) -> bool {
    voters.iter().filter(|&&id| is_live(cluster, id)).count() * 2 > voters.len()
}

fn is_sound(node: &Node) -> bool {
    node.health == Health::Live && node.duty == Duty::Serves
}

fn check_steps(model: &Model, plan: &Plan) {
    let cluster = &model.cluster;
    let staying = cluster.nodes.iter().filter(|node| node.duty != Duty::Leaves).count();
    let slots = |range: &Range| if range.bytes <= cluster.least_bytes { 1 } else { 4 };
    let (mut received, mut sent) = (BTreeMap::<_, usize>::new(), BTreeMap::<_, usize>::new());
    for range in cluster.ranges.iter().filter(|range| has_majority(cluster, &range.voters)) {
        for &learner in
            range.learners.iter().filter(|&&id| find(cluster, id).is_some() && !may_read(cluster, range, id))
        {
            *received.entry(learner).or_default() += slots(range);
            *sent.entry(range.leader).or_default() += slots(range);
        }
    }
    let mut seen = BTreeSet::new();
    for next in &plan.moves {
        let range = &cluster.ranges[model.position(next.range).unwrap_or(usize::MAX)];
        assert!(
            seen.insert(next.range) && !range.is_held && has_majority(cluster, &range.voters),
            "{next:?}"
        );
        match next.step {
            MoveStep::Add(id) => {
                assert!(
                    find(cluster, id).is_some_and(|node| is_sound(node) && node.spare_bytes > range.bytes)
                );
                *received.entry(id).or_default() += slots(range);
                *sent.entry(range.leader).or_default() += slots(range);
                assert!(received[&id] <= 4 * cluster.transfers);
                assert!(sent[&range.leader] <= 4 * cluster.transfers || !is_live(cluster, range.leader));
            }
            MoveStep::Promote(id) => {
                assert!(find(cluster, id).is_some_and(|n| is_sound(n) && n.spare_bytes > 0))
            }
            MoveStep::Remove(id) if range.voters.contains(&id) => {
                let rest: Vec<_> = range.voters.iter().copied().filter(|&voter| voter != id).collect();
                assert!(has_majority(cluster, &rest), "{next:?} takes the majority");
                let needed = match find(cluster, id) {
                    None => 0,
                    Some(node) if node.duty != Duty::Leaves => cluster.replication,
                    Some(node) if node.health != Health::Live => 0,
                    Some(_) if staying >= cluster.replication => cluster.replication,
                    Some(_) => staying.min(2),
                };
                assert!(rest.len() >= needed, "{next:?} leaves too few voters");
            }
            MoveStep::Remove(_) | MoveStep::Merge(_) => {}
        }
    }
    assert!(plan.moves.is_sorted_by_key(|next| next.reason));
    assert!(plan.moving >= plan.moves.len());
}

/// With enough sound nodes and endless disks, nothing may be left undone.
fn check_rest(cluster: &Cluster, plan: &Plan, has_room: bool) {
    let sound = cluster.nodes.iter().filter(|node| is_sound(node));
    let is_calm = cluster.nodes.iter().all(|node| node.health != Health::Silent);
    let zones = sound.clone().map(|node| &node.zone).collect::<BTreeSet<_>>().len();
    let is_easy = has_room && is_calm && sound.count() >= cluster.replication;
    for range in cluster.ranges.iter().filter(|range| has_majority(cluster, &range.voters)) {
        assert!(range.learners.iter().all(|&id| may_read(cluster, range, id)), "{range:?}");
        let nodes: Vec<_> = range.voters.iter().filter_map(|&id| find(cluster, id)).collect();
        assert_eq!(nodes.len(), range.voters.len());
        if is_easy {
            assert!(
                nodes.len() == cluster.replication && nodes.iter().all(|node| is_sound(node)),
                "{range:?}"
            );
            let used = nodes.iter().map(|node| &node.zone).collect::<BTreeSet<_>>().len();
            assert!(!cluster.rules.is_empty() || used == zones.min(cluster.replication), "{range:?}");
        }
    }
    for status in &plan.rules {
        assert_ne!(status.state, RuleState::MovingCopies);
        assert!(!is_easy || status.state != RuleState::Unmet(Obstacle::NoRoom), "{plan:?}");
    }
}

/// Runs until the cluster rests. During the first rounds, ranges are held and nodes change by chance.
fn run(mut model: Model, mut rng: TestRng) {
    let mut chance = |one_in: u32| rng.next_u32().is_multiple_of(one_in);
    // Each move with the range that it was planned on, and the one after it.
    let mut pending: Vec<(Move, Vec<Range>)> = Vec::new();
    let fence = |model: &Model, next: Move| {
        let count = if matches!(next.step, MoveStep::Merge(_)) { 2 } else { 1 };
        let from = model.position(next.range).unwrap_or(usize::MAX);
        model.cluster.ranges.iter().skip(from).take(count).cloned().collect::<Vec<_>>()
    };
    for round in 0..5_000 {
        let is_stormy = round < 20;
        model.cluster.ranges.iter_mut().for_each(|range| range.is_held = is_stormy && chance(10));
        for node in model.cluster.nodes.iter_mut().filter(|_| is_stormy) {
            if chance(100) {
                node.health = if node.health == Health::Live { Health::Dead } else { Health::Live };
            }
        }
        let plan = model.plan();
        check_steps(&model, &plan);
        if !is_stormy && plan.moves.is_empty() {
            assert_eq!((plan.moving, plan.bytes_to_copy), (0, 0));
            return check_rest(&model.cluster, &plan, model.disks.is_empty());
        }
        pending.extend(plan.moves.iter().filter(|_| !chance(4)).map(|&next| (next, fence(&model, next))));
        for (next, planned_on) in std::mem::take(&mut pending) {
            if chance(3) {
                pending.insert(0, (next, planned_on));
            } else if fence(&model, next) == planned_on {
                model.apply(next);
            }
        }
    }
    panic!("it does not come to rest: {:?}", model.plan());
}

fn extreme() -> impl Strategy<Value = u64> + Clone {
    select(&[0, 1, 3, SIZE, u64::MAX / 2, u64::MAX])
}

/// Clusters that break every promise of the input types.
fn nonsense() -> impl Strategy<Value = Cluster> {
    let id = || (0..7_u64).prop_map(NodeId);
    let node = (node(), id(), extreme(), extreme())
        .prop_map(|(node, id, spare_bytes, capacity_bytes)| Node { id, spare_bytes, capacity_bytes, ..node });
    let range =
        (0..9_u64, vec(id(), 0..7), vec(id(), 0..3), id(), extreme(), extreme(), any::<(bool, bool)>())
            .prop_map(|(id, voters, learners, leader, bytes, load, (is_held, joins_previous))| Range {
                id: RangeId(id),
                voters,
                learners,
                are_learners_fed: is_held,
                rule: Some(id as usize % 4),
                leader,
                bytes,
                stored_bytes: bytes,
                load,
                is_held,
                joins_previous,
            });
    (vec(node, 0..12), vec(range, 0..12), vec(rule(), 0..3), [extreme(), extreme(), extreme(), extreme()])
        .prop_map(|(nodes, ranges, rules, [replication, transfers, least_bytes, least_load])| Cluster {
            nodes,
            ranges,
            rules,
            replication: replication as usize,
            transfers: transfers as usize,
            least_bytes,
            least_load,
        })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 4_000, ..ProptestConfig::default() })]

    #[test]
    fn every_cluster_comes_to_rest_safely(
        cluster in cluster(),
        disks in proptest::option::of(vec(0..100 * SIZE, 10)),
        rng in Just(()).prop_perturb(|(), rng| rng),
    ) {
        let disks = (0..).map(NodeId).zip(disks.unwrap_or_default()).collect();
        run(Model { cluster, disks, compression: 1, copies: 0 }, rng);
    }

    #[test]
    fn nonsense_causes_no_panic(cluster in nonsense()) {
        prop_assert_eq!(plan(&cluster), plan(&cluster));
    }
}

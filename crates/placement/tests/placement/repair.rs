//! Lost, dead and draining nodes, the number of voters, and the limits on transfers.

use placement::Reason::{Drain, Repair, Surplus};
use placement::{Duty, Health, MoveStep, Plan};
use raft::{NodeId, RangeId};

use crate::model::{MIB, Model, SIZE, add, promote, remove, replace};

#[test]
fn a_held_range_takes_no_step_but_is_counted() {
    let mut model = Model::new(4).with(1, &[1, 2, 3]);
    model.node(3).health = Health::Dead;
    model.range(0).is_held = true;
    assert_eq!(model.plan(), Plan { short_of_copies: 1, moving: 1, bytes_to_copy: SIZE, ..Plan::default() });
}

#[test]
fn a_range_without_a_majority_takes_no_step_and_no_slot() {
    let mut model = Model::new(4).with(1, &[1, 9]).with(1, &[1, 2, 3]);
    model.cluster.transfers = 1;
    model.range(0).learners.push(NodeId(4));
    model.node(3).health = Health::Dead;
    assert_eq!(model.settle_steps(), replace(3, 4, Repair));
    assert_eq!(model.plan(), Plan { short_of_copies: 1, unavailable: 1, ..Plan::default() });
}

#[test]
fn a_lost_voter_goes_at_once_and_two_stay_until_a_third_node_comes() {
    let mut model = Model::new(3).with(1, &[1, 2, 3]);
    model.lose(3);
    assert_eq!(model.settle_steps(), [(remove(3), Repair)]);
    model.add_node(4, "");
    assert_eq!(model.settle_steps(), [(add(4), Repair), (promote(4), Repair)]);
}

#[test]
fn a_range_grows_only_to_an_odd_number() {
    for (nodes, voters) in [(1, 1), (2, 1), (3, 3), (4, 3), (5, 5), (6, 5)] {
        let mut model = Model::new(nodes).with(1, &[1]);
        model.cluster.replication = 5;
        model.settle();
        assert_eq!(model.voters(0).len(), voters, "on {nodes} nodes");
    }
}

#[test]
fn useless_learners_are_removed() {
    let changes: [fn(&mut Model); 5] = [
        |model| model.node(3).health = Health::Silent,
        |model| model.node(3).duty = Duty::Drains,
        |model| model.node(3).spare_bytes = 0,
        |model| model.lose(3),
        |model| model.range(0).voters.push(NodeId(4)),
    ];
    for change in changes {
        let mut model = Model::zoned("abac").with(1, &[1, 2]);
        model.range(0).learners.push(NodeId(3));
        change(&mut model);
        assert_eq!(model.steps()[0].0, remove(3));
    }
}

#[test]
fn replicas_are_replaced_add_first() {
    for (health, duty, reason) in [
        (Health::Dead, Duty::Serves, Repair),
        (Health::Live, Duty::Drains, Drain),
        (Health::Silent, Duty::Drains, Drain),
        (Health::Live, Duty::Leaves, Drain),
        (Health::Silent, Duty::Leaves, Drain),
    ] {
        let mut model = Model::new(4).with(1, &[1, 2, 3]);
        (model.node(3).health, model.node(3).duty) = (health, duty);
        model.node(4).spare_bytes = SIZE;
        assert_eq!((model.steps(), model.plan().blocked), (vec![], 1));
        model.node(4).spare_bytes = u64::MAX;
        assert_eq!(model.settle_steps(), replace(3, 4, reason));
    }
}

#[test]
fn only_a_node_that_leaves_needs_no_successor() {
    let mut model = Model::new(3).with(1, &[1, 2, 3]);
    model.node(3).duty = Duty::Drains;
    assert_eq!(model.plan(), Plan { blocked: 1, ..Plan::default() });
    model.node(3).duty = Duty::Leaves;
    assert_eq!(model.settle_steps(), [(remove(3), Drain)]);
}

#[test]
fn a_node_that_leaves_stays_while_the_majority_needs_it() {
    let mut model = Model::new(3).with(1, &[1, 2, 3]);
    model.node(2).health = Health::Dead;
    model.node(3).duty = Duty::Leaves;
    assert_eq!((model.steps(), model.plan().blocked), (vec![], 1));
}

#[test]
fn a_node_that_leaves_waits_for_a_successor_until_it_is_dead() {
    let mut model = Model::new(4).with(1, &[1, 2, 3]);
    model.node(3).duty = Duty::Leaves;
    model.node(4).health = Health::Silent;
    assert_eq!((model.steps(), model.plan().blocked), (vec![], 1));
    model.node(3).health = Health::Dead;
    assert_eq!(model.settle_steps(), [(remove(3), Drain)]);
}

#[test]
fn the_last_voter_stays() {
    let mut model = Model::new(1).with(1, &[1]);
    model.node(1).duty = Duty::Leaves;
    assert_eq!(model.plan(), Plan { blocked: 1, short_of_copies: 1, ..Plan::default() });
}

#[test]
fn the_worst_voters_go_first() {
    let mut model = Model::zoned("abccdddd").with(1, &[3, 1, 2, 4, 5, 6, 7, 8, 9]);
    model.node(5).health = Health::Silent;
    model.node(6).duty = Duty::Drains;
    model.node(7).duty = Duty::Leaves;
    model.node(8).health = Health::Dead;
    let expected = [9, 8, 7, 6, 5, 4].map(remove);
    assert_eq!(model.settle().iter().map(|next| next.step).collect::<Vec<_>>(), expected);
}

#[test]
fn among_equals_the_leader_stays() {
    for leader in 1..=3 {
        let mut model = Model::new(3).with(1, &[1, 2, 3]);
        model.cluster.replication = 1;
        model.range(0).leader = NodeId(leader);
        assert_eq!(model.settle()[0].reason, Surplus);
        assert_eq!(model.voters(0), [leader]);
    }
}

#[test]
fn the_range_with_the_fewest_copies_is_repaired_first() {
    let mut model = Model::new(6).with(1, &[1, 2, 3, 4, 5]).with(1, &[1, 2, 3, 4]).with(1, &[1, 2, 3]);
    model.cluster.replication = 5;
    model.node(5).duty = Duty::Drains;
    model.cluster.transfers = 8;
    let ranges: Vec<_> = model.plan().moves.iter().map(|next| next.range).collect();
    assert_eq!(ranges, [3, 2, 1].map(RangeId));
}

#[test]
fn all_nodes_take_part_in_a_repair() {
    let mut model =
        Model::new(9).with(20, &[1, 2, 9]).with(20, &[3, 4, 9]).with(20, &[5, 6, 9]).with(20, &[7, 8, 9]);
    model.node(9).health = Health::Dead;
    model.cluster.ranges.iter_mut().for_each(|range| range.leader = range.voters[range.id.0 as usize % 2]);
    let plan = model.plan();
    assert_eq!((plan.moving, plan.bytes_to_copy), (80, 80 * SIZE));
    for node in 1..=8 {
        let copies = plan.moves.iter().filter(|next| next.step == add(node)).count();
        assert!((1..=2).contains(&copies), "{copies} copies to {node}");
    }
}

#[test]
fn small_ranges_count_a_quarter() {
    for (bytes, copies) in [(SIZE, 2), (MIB, 8)] {
        let mut model = Model::new(3).with(20, &[1, 2]);
        model.cluster.ranges.iter_mut().for_each(|range| range.bytes = bytes);
        let plan = model.plan();
        assert_eq!(plan.moves.len(), copies);
        plan.moves.iter().for_each(|&next| model.apply(next));
        assert!(model.steps().iter().all(|(step, _)| matches!(step, MoveStep::Promote(_))));
    }
}

#[test]
fn what_is_on_its_way_takes_room() {
    let mut model = Model::new(3).with(2, &[1, 2]);
    model.node(3).spare_bytes = SIZE * 3 / 2;
    model.range(1).learners.push(NodeId(3));
    assert_eq!((model.steps(), model.plan().blocked), (vec![(promote(3), Repair)], 1));
}

#[test]
fn a_range_only_needs_room_for_its_compressed_size() {
    let mut model = Model::new(4).with(1, &[1, 2, 3]);
    model.limit(4, SIZE / 2);
    model.lose(3);
    assert_eq!(model.plan().blocked, 1);
    model.compression = 4;
    model.settle();
    assert_eq!(model.voters(0), [1, 2, 4]);
}

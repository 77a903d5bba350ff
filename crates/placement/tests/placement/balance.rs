//! Space and load.

use placement::{Duty, Health, MoveStep, Plan, Reason};
use raft::NodeId;

use crate::model::{Model, SIZE};

fn assert_near(actual: &[u64], expected: &[u64], percent: u64) {
    let is_near = |(actual, expected): (&u64, &u64)| actual.abs_diff(*expected) * 100 <= expected * percent;
    assert!(actual.iter().zip(expected).all(is_near), "{actual:?} is far from {expected:?}");
}

#[test]
fn a_new_node_gets_its_share_and_no_more() {
    for bytes in [0, SIZE] {
        let mut model = Model::new(4).with(12, &[1, 2, 3]);
        model.cluster.ranges.iter_mut().for_each(|range| range.bytes = bytes);
        let plan = model.plan();
        assert_eq!((plan.moving, plan.bytes_to_copy), (9, 9 * bytes));
        assert!(model.settle().iter().all(|next| next.reason == Reason::Space));
        assert_eq!((model.counts(), model.copies), (vec![9; 4], 9));
    }
}

#[test]
fn disks_fill_in_proportion_to_their_size() {
    let mut model = Model::new(5).with(200, &[1, 2, 3]);
    model.disks.extend((1..).map(NodeId).zip([300, 300, 300, 450, 450].map(|ranges| ranges * SIZE)));
    model.settle();
    assert_near(&model.counts(), &[100, 100, 100, 150, 150], 5);
}

#[test]
fn a_full_node_beside_endless_ones_is_relieved() {
    let mut model = Model::new(4).with(20, &[1, 2, 3]);
    model.disks.insert(NodeId(1), 20 * SIZE);
    model.settle();
    assert!(model.counts()[0] <= 1, "{:?}", model.counts());
}

#[test]
fn garbage_and_logs_move_nothing() {
    let mut model = Model::new(6).with(12, &[1, 2, 3]).with(12, &[4, 5, 6]);
    for (id, spare) in (1..).zip([2, 12, 6, 12, 9, 4]) {
        model.limit(id, 24 * SIZE);
        model.node(id).spare_bytes = spare * SIZE;
    }
    assert_eq!(model.plan(), Plan::default());
}

#[test]
fn a_full_node_gives_away_just_enough_although_it_only_has_its_share() {
    let mut model = Model::new(6).with(100, &[1, 2, 3]).with(100, &[4, 5, 6]);
    (1..=6).for_each(|id| model.limit(id, 120 * SIZE));
    for _ in 0..200 {
        // The data of the others compress to a half.
        for (id, count) in (1..).zip(model.counts()) {
            let used = count * SIZE / if id == 1 { 1 } else { 2 } + 20 * SIZE;
            model.node(id).spare_bytes = (120 * SIZE).saturating_sub(used);
        }
        model.plan().moves.into_iter().for_each(|next| model.apply(next));
    }
    assert_eq!(model.plan(), Plan::default());
    assert!((90..=96).contains(&model.counts()[0]) && model.copies < 20, "{:?}", model.counts());
}

#[test]
fn a_move_off_a_full_node_goes_on_if_it_gains_a_little_room() {
    let mut model = Model::new(6).with(100, &[1, 2, 3]).with(100, &[4, 5, 6]);
    (1..=6).for_each(|id| model.limit(id, 200 * SIZE));
    model.node(1).spare_bytes = 6 * SIZE;
    let begun = model.plan().moves;
    begun.iter().for_each(|&next| model.apply(next));
    model.node(1).spare_bytes = 7 * SIZE;
    model.settle();
    assert!(!begun.is_empty() && model.counts()[0] == 100 - begun.len() as u64, "{:?}", model.counts());
}

#[test]
fn a_copy_that_takes_more_space_than_planned_is_not_taken_back() {
    for capacity in [16 * SIZE, 200 * SIZE] {
        for spare in (10..40).map(|tenths| capacity / 16 + tenths * SIZE / 10) {
            let mut model = Model::new(4).with(100, &[1, 2, 3]);
            (1..=3).for_each(|id| model.limit(id, 200 * SIZE));
            model.limit(4, capacity);
            for _ in 0..30 {
                model.node(4).spare_bytes = spare - model.counts()[3] * SIZE * 6 / 5;
                model.plan().moves.into_iter().for_each(|next| model.apply(next));
            }
            assert_eq!(model.copies as u64, model.counts()[3], "with {spare} of {capacity} bytes");
        }
    }
}

#[test]
fn it_rests_inside_the_band() {
    let mut model = Model::new(2).with(104, &[1]).with(96, &[2]);
    model.cluster.replication = 1;
    assert_eq!(model.plan(), Plan::default());
}

#[test]
fn a_move_that_only_turns_the_tables_is_not_made() {
    assert_eq!(Model::new(4).with(1, &[1, 2, 3]).plan(), Plan::default());
}

#[test]
fn noise_in_the_capacity_stops_moving_anything() {
    let mut model = Model::new(5).with(300, &[1, 2, 3]);
    let mut copies = Vec::new();
    for round in 0..40 {
        model.disks.extend((1..=5).map(|id| (NodeId(id), (1_000 + (round + id) % 5 * 5) * SIZE)));
        model.settle();
        copies.push(model.copies);
    }
    assert_eq!(copies[10], copies[39]);
}

#[test]
fn a_rolling_restart_moves_nothing() {
    let mut model = Model::zoned("aabcc").with(12, &[1, 2, 3]);
    for id in 1..=5 {
        model.node(id).health = Health::Silent;
        assert_eq!(model.steps(), []);
        model.node(id).health = Health::Live;
    }
}

#[test]
fn balancing_pauses_while_a_drain_waits() {
    let mut model = Model::new(8).with(40, &[1, 2, 3]).with(9, &[4, 5, 6]);
    model.node(6).duty = Duty::Drains;
    let plan = model.plan();
    assert!(plan.moves.iter().all(|next| next.reason == Reason::Drain));
    assert!(plan.moving > 9);
}

#[test]
fn a_blocked_drain_does_not_stop_balancing() {
    let mut model = Model::new(5).with(12, &[1, 2, 3]).with(1, &[1, 2, 5]);
    (1..=5).for_each(|id| model.limit(id, 100 * SIZE));
    model.range(12).bytes = 100 * SIZE;
    model.node(5).duty = Duty::Drains;
    assert_eq!(model.plan().blocked, 1);
    assert!(matches!(model.steps()[0], (MoveStep::Add(_), Reason::Space)));
}

fn hot_half(ranges: usize, load: u64) -> Model {
    let mut model = Model::new(6).with(ranges, &[1, 2, 3]).with(ranges, &[4, 5, 6]);
    model.cluster.ranges.iter_mut().take(8).for_each(|range| range.load = load);
    model
}

#[test]
fn hot_ranges_are_spread_within_the_band_of_space() {
    let mut model = hot_half(200, 1_000);
    assert!(model.settle().iter().all(|next| next.reason == Reason::Load));
    assert_near(&model.sums(|range| range.load), &[4_000; 6], 25);
    assert_near(&model.counts(), &[200; 6], 5);
}

#[test]
fn load_does_not_push_space_out_of_its_band() {
    assert_eq!(hot_half(10, 1_000).plan(), Plan::default());
}

#[test]
fn little_load_is_not_worth_a_move() {
    assert_eq!(hot_half(200, 12).plan(), Plan::default());
}

#[test]
fn a_node_sends_one_range_at_a_time_unless_it_is_urgent() {
    let mut model = Model::new(6).with(24, &[1, 2, 3]);
    model.cluster.transfers = 4;
    model.cluster.ranges.iter_mut().for_each(|range| range.leader = NodeId(1));
    assert_eq!(model.plan().moves.len(), 1);
    model.node(3).duty = Duty::Drains;
    assert_eq!(model.plan().moves.len(), 4);
}

#[test]
fn balancing_leaves_a_receiver_room_for_an_urgent_copy() {
    let mut model = Model::new(7).with(30, &[1, 2, 3]).with(30, &[4, 5, 6]);
    model.cluster.transfers = 4;
    for (at, range) in (0..).zip(&mut model.cluster.ranges) {
        range.leader = NodeId(1 + at / 10);
    }
    assert_eq!(model.plan().moves.len(), 3);
    model.node(3).duty = Duty::Drains;
    assert!(model.plan().moves.len() >= 4);
}

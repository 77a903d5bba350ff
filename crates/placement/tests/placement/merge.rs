//! Neighbours that become one range.

use placement::{Duty, Health, Move, MoveStep, Plan, Reason};
use raft::RangeId;

use crate::model::Model;

fn pair(nodes: u64, right: &[u64]) -> Model {
    let mut model = Model::new(nodes).with(1, &[1, 2, 3]).with(1, right);
    model.range(1).joins_previous = true;
    model
}

#[test]
fn the_left_range_takes_over_the_right_one() {
    let merge = Move { range: RangeId(1), step: MoveStep::Merge(RangeId(2)), reason: Reason::Merge };
    assert_eq!(pair(6, &[3, 2, 1]).settle(), [merge]);
}

#[test]
fn a_merge_waits_until_both_are_sound() {
    let changes: [fn(&mut Model); 4] = [
        |model| model.range(0).is_held = true,
        |model| model.range(1).is_held = true,
        |model| model.node(3).health = Health::Silent,
        |model| model.node(3).duty = Duty::Drains,
    ];
    for change in changes {
        let mut model = pair(3, &[1, 2, 3]);
        change(&mut model);
        assert_eq!(model.steps(), []);
    }
}

#[test]
fn the_right_range_moves_onto_the_left_one_against_the_balance() {
    let mut model = pair(6, &[4, 5, 6]);
    let moves = model.settle();
    assert!(moves.iter().all(|next| next.reason == Reason::Merge));
    assert_eq!((moves.len(), model.cluster.ranges.len(), model.voters(0)), (10, 1, vec![1, 2, 3]));
}

#[test]
fn nothing_moves_for_a_merge_that_cannot_be_reached() {
    let mut model = pair(6, &[4, 5, 6]);
    model.node(3).spare_bytes = 0;
    assert_eq!(model.plan(), Plan::default());
}

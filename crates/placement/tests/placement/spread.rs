//! Zones and hosts.

use placement::{Health, Reason};

use crate::model::{Model, replace};

#[test]
fn voters_move_into_an_unused_zone() {
    let mut model = Model::zoned("aabc").with(1, &[1, 2, 3]);
    assert_eq!(model.settle_steps(), replace(2, 4, Reason::Spread));
}

#[test]
fn five_voters_are_spread_evenly_over_three_zones() {
    let mut model = Model::zoned("aaabbc").with(1, &[1, 2, 3, 4, 6]);
    model.cluster.replication = 5;
    assert_eq!(model.settle_steps(), replace(3, 5, Reason::Spread));
}

#[test]
fn hosts_count_after_zones() {
    let mut model = Model::zoned("aaab").with(1, &[1, 2, 4]);
    (1..=2).for_each(|id| model.node(id).host = "shared".to_owned());
    assert_eq!(model.settle_steps(), replace(2, 3, Reason::Spread));
}

#[test]
fn a_repair_prefers_the_right_zone_to_an_empty_node() {
    let mut model = Model::zoned("abcca").with(1, &[1, 2, 3]).with(1, &[1, 2, 4]);
    model.node(3).health = Health::Dead;
    assert_eq!(model.steps()[0], replace(3, 4, Reason::Repair)[0]);
}

#[test]
fn uneven_zones_are_balanced_within_themselves() {
    let mut model = Model::zoned("abcbccc").with(40, &[1, 2, 3]);
    model.settle();
    assert_eq!(model.counts(), [40, 20, 10, 20, 10, 10, 10]);
    assert_eq!(model.copies, 50);
}

//! Rules that place ranges in regions.

use placement::{Duty, Health, Obstacle, Reason, Rule, RuleState};
use raft::NodeId;

use crate::model::{Model, SIZE, add, promote, remove, replace};

/// Returns a node for each letter, in the region of that name, and ranges under one rule.
fn ruled(nodes: &str, ranges: usize, voters: &[u64], (regions, readers): (&str, &str)) -> Model {
    let mut model = Model::new(nodes.len() as u64).with(ranges, voters);
    (1..).zip(nodes.chars()).for_each(|(id, region)| model.node(id).region = region.to_string());
    let names = |letters: &str| letters.chars().map(String::from).collect();
    model.cluster.rules.push(Rule { regions: names(regions), readers: names(readers) });
    model.cluster.ranges.iter_mut().for_each(|range| range.rule = Some(0));
    model
}

fn state(model: &mut Model) -> RuleState {
    model.plan().rules.remove(0).state
}

fn needed(model: &mut Model) -> String {
    model.plan().rules.remove(0).needed_regions.into_iter().collect()
}

#[test]
fn regions_share_the_voters_evenly_and_earlier_ones_get_more() {
    let mut model = ruled("aabbc", 1, &[1, 2, 5], ("ba", ""));
    assert_eq!(state(&mut model), RuleState::MovingCopies);
    assert!(model.settle().iter().all(|next| next.reason == Reason::Rule));
    assert!(matches!(model.voters(0)[..], [1 | 2, 3, 4]));
    model.range(0).leader = NodeId(model.voters(0)[0]);
    assert_eq!(state(&mut model), RuleState::MovingLeaders);
    model.range(0).leader = NodeId(3);
    assert_eq!((state(&mut model), needed(&mut model).as_str()), (RuleState::Met, "b"));
}

#[test]
fn three_regions_survive_the_loss_of_any_one_but_not_of_a_second() {
    let mut model = ruled("abc", 1, &[1, 2, 3], ("abc", ""));
    assert_eq!(needed(&mut model), "");
    model.node(2).health = Health::Silent;
    assert_eq!(needed(&mut model), "ac");
}

#[test]
fn regions_rank_above_zones() {
    let mut model = ruled("aaab", 1, &[1, 2, 4], ("a", ""));
    model.node(4).zone = "apart".to_owned();
    assert_eq!(model.settle_steps(), replace(4, 3, Reason::Rule));
}

#[test]
fn regions_change_nothing_without_a_rule() {
    let mut model = ruled("aaabc", 1, &[1, 2, 3], ("a", ""));
    model.cluster.rules.clear();
    model.range(0).rule = None;
    assert_eq!(model.steps(), []);
}

#[test]
fn a_rule_that_cannot_be_met_says_why_and_costs_no_copy() {
    let mut model = ruled("aabb", 1, &[1, 3, 4], ("a", ""));
    model.settle();
    assert!(matches!(model.voters(0)[..], [1, 2, _]));
    let lack =
        |region: &str, has| RuleState::Unmet(Obstacle::TooFewNodes { region: region.into(), has, needs: 3 });
    assert_eq!(state(&mut model), lack("a", 2));

    model.cluster.rules[0].regions = vec!["typo".to_owned()];
    model.node(1).health = Health::Dead;
    model.settle();
    assert_eq!((model.voters(0), state(&mut model)), (vec![2, 3, 4], lack("typo", 0)));
}

#[test]
fn a_full_region_is_named_as_the_cause() {
    let mut model = ruled("aaab", 1, &[1, 2, 4], ("a", ""));
    model.limit(3, 1);
    assert_eq!((model.steps(), state(&mut model)), (vec![], RuleState::Unmet(Obstacle::NoRoom)));
}

#[test]
fn balancing_stays_within_the_regions() {
    let mut model = ruled("aaaabb", 40, &[1, 2, 3], ("a", ""));
    model.settle();
    assert_eq!(model.counts(), [30, 30, 30, 30, 0, 0]);
}

#[test]
fn a_reader_stays_a_learner_and_is_replaced_within_its_region() {
    let mut model = ruled("aaabb", 1, &[1, 2, 3], ("a", "b"));
    assert_eq!(model.settle_steps(), [(add(4), Reason::Rule)]);
    model.range(0).are_learners_fed = false;
    assert_eq!(state(&mut model), RuleState::MovingCopies);
    model.range(0).are_learners_fed = true;
    assert_eq!(state(&mut model), RuleState::Met);

    model.node(4).duty = Duty::Drains;
    assert_eq!(model.settle_steps(), [(remove(4), Reason::Drain), (add(5), Reason::Rule)]);
    model.cluster.rules[0].readers.clear();
    assert_eq!(model.settle_steps(), [(remove(5), Reason::Surplus)]);
}

#[test]
fn a_reader_is_promoted_only_if_a_repair_has_nowhere_better_to_go() {
    let mut model = ruled("aaaab", 1, &[1, 2, 3], ("a", "b"));
    model.settle();
    model.node(3).health = Health::Dead;
    assert_eq!(model.settle_steps(), replace(3, 4, Reason::Repair));
    model.node(4).health = Health::Dead;
    assert_eq!(model.settle_steps(), [(promote(5), Reason::Repair), (remove(4), Reason::Repair)]);

    model.node(4).health = Health::Live;
    model.settle();
    assert_eq!((model.voters(0), &model.range(0).learners), (vec![1, 2, 4], &vec![NodeId(5)]));
}

#[test]
fn readers_are_copied_a_few_at_a_time() {
    let mut model = ruled("aaab", 20, &[1, 2, 3], ("a", "b"));
    model.cluster.ranges.iter_mut().for_each(|range| range.are_learners_fed = false);
    let first = model.plan().moves;
    first.iter().for_each(|next| model.apply(*next));
    assert_eq!((first.len(), model.steps()), (1, vec![]));
}

#[test]
fn neighbours_get_the_same_reader_before_they_merge() {
    let mut model = ruled("aaabb", 2, &[1, 2, 3], ("a", "b"));
    (model.range(0).learners, model.range(1).learners) = (vec![NodeId(4)], vec![NodeId(5)]);
    model.range(1).joins_previous = true;
    model.settle();
    assert_eq!(model.cluster.ranges.len(), 1);
}

#[test]
fn readers_that_catch_up_do_not_delay_a_repair() {
    let mut model = ruled("aaaab", 20, &[1, 2, 3], ("a", "b"));
    for range in &mut model.cluster.ranges {
        (range.leader, range.learners, range.are_learners_fed) = (NodeId(1), vec![NodeId(5)], false);
    }
    model.node(3).health = Health::Dead;
    assert_eq!(model.steps()[0], (add(4), Reason::Repair));
}

#[test]
fn a_nearly_full_node_gives_readers_to_another_in_its_region() {
    let mut model = ruled("aaabb", 20, &[1, 2, 3], ("a", "b"));
    model.cluster.ranges.iter_mut().for_each(|range| range.learners = vec![NodeId(4)]);
    (model.node(4).spare_bytes, model.node(4).capacity_bytes) = (SIZE, 21 * SIZE);
    let moves = model.plan().moves;
    assert_eq!(
        Vec::from_iter(moves.iter().map(|next| (next.step, next.reason))),
        [(remove(4), Reason::Space)]
    );
    model.apply(moves[0]);
    model.node(4).spare_bytes += SIZE;
    assert_eq!(model.settle_steps(), [(add(5), Reason::Rule)]);
}

#[test]
fn balancing_puts_no_voter_beside_a_reader() {
    let mut model = ruled("aacbb", 20, &[1, 2, 3], ("a", "b"));
    model.cluster.ranges.iter_mut().for_each(|range| range.learners = vec![NodeId(4)]);
    assert_eq!(model.steps(), []);
}

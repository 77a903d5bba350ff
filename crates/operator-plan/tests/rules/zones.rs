//! Members in several zones.

use operator_plan::{Action, Change, Kind, NodeId, Observed, Tolerance, Truth, plan};

use crate::common::{STEPS, at_rest, comes_to_rest, condition, silence, split};
use crate::passes::before;
use crate::world::World;

/// Returns a cluster at rest whose members have just turned out to run in these zones. Member 1 leads.
fn in_zones(replicas: u32, zones: &'static str) -> World {
    let mut world = at_rest(replicas);
    world.zones = zones;
    world
}

fn changes(observed: &Observed) -> Vec<Change> {
    match plan(observed).action {
        Some(Action::ChangeMembers { changes, .. }) => changes,
        _ => Vec::new(),
    }
}

#[test]
pub fn a_learner_in_another_zone_takes_the_vote_of_a_crowded_voter() {
    for mut world in [at_rest(4), split(4)] {
        world.zones = "aacb";
        assert_eq!(world.zones_of_voters(), "aac");
        assert!(comes_to_rest(&mut world));
        assert_eq!(world.voters(), [1, 3, 4].map(NodeId));
    }
}

#[test]
fn a_learner_on_another_machine_does_so_too() {
    let mut observed = in_zones(4, "a").observe();
    assert!(plan(&observed).settled);
    observed.objects.get_mut(&NodeId(2)).unwrap().site = observed.objects[&NodeId(1)].site.clone();
    assert_eq!(changes(&observed), [Change::Promote(NodeId(4)), Change::Demote(NodeId(2))]);
}

#[test]
fn votes_move_only_between_members_that_are_well_and_whose_places_are_known() {
    for node in [3, 4].map(NodeId) {
        let mut silent = in_zones(4, "aacb").observe();
        let mut unplaced = silent.clone();
        silence(&mut silent, node);
        unplaced.objects.get_mut(&node).unwrap().site = None;
        assert_eq!((changes(&silent), changes(&unplaced)), (vec![], vec![]), "member {node}");
    }
}

#[test]
fn learners_are_promoted_by_zone() {
    let mut world = in_zones(9, "abcabcabc");
    world.damage(NodeId(3));
    let (observed, removal) = before(world.clone(), "change-members");
    world.note(&observed);
    world.perform(&removal).unwrap();
    let (observed, _) = before(world, "change-members");
    assert_eq!(changes(&observed), [Change::Promote(NodeId(9))], "member 8 is in zone b");
}

#[test]
fn scaling_down_keeps_every_zone() {
    for (zones, replicas) in [("aabbc", 3), ("aabbc", 4), ("abbcc", 3), ("aaabc", 3), ("aabbcc", 3)] {
        let mut world = in_zones(zones.len().try_into().unwrap(), zones);
        world.spec.replicas = replicas;
        world.perform(&plan(&world.observe()).action.unwrap()).unwrap();
        assert_eq!(world.zones_of_voters(), "abc", "from {zones} to {replicas}");
    }
}

#[test]
fn a_vote_stays_in_its_zone_while_its_member_is_replaced() {
    for mut world in [at_rest(4), split(4)] {
        world.zones = "abcab";
        world.ask_to_replace(NodeId(2));
        for _ in 0..STEPS {
            plan(&world.observe()).action.into_iter().for_each(|action| world.perform(&action).unwrap());
            world.goes_on();
            assert_eq!(world.zones_of_voters(), "abc");
        }
        assert_eq!(world.voters(), [1, 3, 5].map(NodeId));
    }
}

#[test]
fn pods_that_are_about_to_go_do_not_count_when_new_ones_are_spread() {
    let outgoing = |observed: &Observed| Vec::from_iter(plan(observed).outgoing);
    let mut world = split(3);
    assert_eq!(outgoing(&world.observe()), []);
    world.ask_to_replace(NodeId(2));
    for action in ["create-set", "add-learner", "scale-set"] {
        assert_eq!(outgoing(&before(world.clone(), action).0), [NodeId(2)], "before {action}");
    }
}

#[test]
pub fn a_zone_that_holds_a_majority_is_reported() {
    let reported = |observed: &Observed| condition(observed, Kind::ZoneHoldsMajority).unwrap().0;
    for (zones, truth) in [("aac", Truth::True), ("abc", Truth::False), ("a", Truth::False)] {
        assert_eq!(reported(&in_zones(3, zones).observe()), truth, "{zones}");
    }
    let mut observed = in_zones(3, "abc").observe();
    let tolerance = Tolerance { needed_zones: vec!["b".to_owned()], ..Tolerance::default() };
    observed.leader.as_mut().unwrap().tolerance = Some(tolerance);
    assert_eq!(reported(&observed), Truth::True, "the leader knows all ranges");
    assert!(plan(&observed).settled, "the operator cannot change where pods run");
    silence(&mut observed, NodeId(3));
    assert_eq!(reported(&observed), Truth::Unknown);
}

#[test]
fn a_better_heir_is_not_awaited_for_ever() {
    let mut world = in_zones(4, "abca");
    world.ask_to_replace(NodeId(3));
    let mut observed = world.observe();
    assert_eq!(changes(&observed), []);
    observed.remembered.doing_millis = 600_000;
    assert_eq!(changes(&observed), [Change::Promote(NodeId(4)), Change::Remove(NodeId(3))]);
}

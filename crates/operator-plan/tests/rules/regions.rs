//! Members in several regions.

use operator_plan::{Action, Kind, NodeId, Observed, RegionsChange, Rule, RuleState, Template, Truth, plan};

use crate::common::{comes_to_rest, comes_to_rest_by, condition, split};
use crate::passes::before;
use crate::world::World;

/// Returns a cluster that is about to be created in these regions.
fn asked_for(replicas: u32, regions: &str) -> World {
    let mut world = World::new(replicas);
    (world.is_split, world.zones) = (true, "z");
    world.ask_for_regions(regions);
    world
}

/// Returns it at rest. Member 1 leads.
fn in_regions(replicas: u32, regions: &str) -> World {
    let mut world = asked_for(replicas, regions);
    assert!(comes_to_rest(&mut world));
    world
}

/// Returns the regions of all members, and those of the voters.
fn spread(world: &World) -> [String; 2] {
    [world.regions_of(world.members().into_iter().map(|(node, _)| node)), world.regions_of(world.voters())]
}

fn placed(observed: &Observed) -> (Truth, &'static str) {
    condition(observed, Kind::Placed).unwrap()
}

fn message(observed: &Observed) -> String {
    plan(observed).conditions.into_iter().find(|one| one.kind == Kind::Placed).unwrap().message
}

fn rule(prefix: &[u8], region: &str) -> Rule {
    Rule { prefix: prefix.to_vec(), regions: vec![region.to_owned()], ..Rule::default() }
}

/// Runs passes until the cluster is at rest. Returns where leadership was transferred to.
fn transfers(world: &mut World) -> Vec<NodeId> {
    let mut found = Vec::new();
    assert!(comes_to_rest_by(world, |planned| {
        if let Some(Action::Transfer { to }) = planned.action {
            found.push(to);
        }
    }));
    found
}

#[test]
fn members_and_voters_are_spread_evenly_with_earlier_regions_first() {
    let mut world = in_regions(1, "cab");
    for (replicas, expected) in [
        (1, ["c", "c"]),
        (4, ["abcc", "abc"]),
        (9, ["aaabbbccc", "aabbccc"]),
        (6, ["aabbcc", "aabcc"]),
        (3, ["abc", "abc"]),
    ] {
        world.spec.replicas = replicas;
        assert!(comes_to_rest(&mut world));
        assert_eq!(spread(&world), expected, "{replicas} members");
    }
}

#[test]
fn zones_decide_within_a_region() {
    let mut world = asked_for(4, "ab");
    // Members 1 and 3 share a zone in region a. Member 4 has another one, but only helps if it is in that region.
    world.zones = "qqqr";
    assert!(comes_to_rest(&mut world));
    assert_eq!(world.voters(), [1, 2, 3].map(NodeId));
    let mut observed = world.observe();
    observed.objects.get_mut(&NodeId(4)).unwrap().claim.as_mut().unwrap().region = Some("a".to_owned());
    observed.remembered.layout_was_last = true;
    assert_eq!(plan(&observed).action.unwrap().promoted().collect::<Vec<_>>(), [NodeId(4)]);
}

#[test]
fn the_members_of_a_restore_are_spread_too() {
    let mut world = asked_for(4, "abc");
    world.perform(&Action::RecordClusterId).unwrap();
    world.recorded.recovery.restores_into = [1, 2, 3, 4].map(NodeId).into();
    for _ in 0..8 {
        world.perform(&plan(&world.observe()).action.unwrap()).unwrap();
    }
    assert_eq!(world.regions_of(world.claims().map(|(node, _)| *node)), "aabc");
}

#[test]
fn a_successor_joins_the_region_of_the_member_that_it_replaces() {
    for (node, lose) in [(2, World::ask_to_replace as fn(&mut World, NodeId)), (3, World::damage)] {
        let mut world = in_regions(3, "abc");
        lose(&mut world, NodeId(node));
        assert!(comes_to_rest(&mut world));
        assert_eq!(spread(&world), ["abc", "abc"]);
        assert!(world.voters().contains(&NodeId(4)));
    }
}

#[test]
pub fn existing_members_stay_and_new_ones_take_their_share_of_the_votes() {
    let mut world = split(5);
    (world.homes, world.zones) = ("a", "z");
    world.ask_for_regions("abc");
    assert!(comes_to_rest(&mut world));
    assert_eq!(spread(&world), ["aaaaa", "aaaaa"]);
    world.spec.replicas = 9;
    assert!(comes_to_rest(&mut world));
    assert_eq!(spread(&world), ["aaaaabbcc", "aaabbcc"]);
    assert!(world.claims().all(|(node, claim)| claim.region.is_some() == (node.0 > 5)));
}

#[test]
fn a_single_voter_gives_its_vote_to_the_first_region() {
    let mut world = in_regions(2, "ab");
    world.ask_for_regions("ba");
    assert!(comes_to_rest(&mut world));
    assert_eq!((world.voters(), world.group.leader), (vec![NodeId(2)], Some(NodeId(2))));
}

#[test]
fn a_leader_that_would_return_is_restarted_and_replaced_without_a_transfer() {
    let mut world = in_regions(3, "abc");
    world.spec.template = Template("2".to_owned());
    assert_eq!(transfers(&mut world), []);
    assert_eq!(world.template_of(NodeId(1)), Some(&world.spec.template));
    world.ask_to_replace(NodeId(1));
    assert_eq!(transfers(&mut world), []);
    assert_eq!((world.voters(), world.group.leader), ([2, 3, 4].map(NodeId).into(), Some(NodeId(4))));
}

#[test]
fn leadership_is_transferred_within_the_first_region() {
    let mut world = in_regions(5, "abc");
    world.spec.template = Template("2".to_owned());
    assert_eq!(transfers(&mut world), [NodeId(4)]);
}

#[test]
pub fn a_misspelt_region_is_reported_and_can_be_corrected() {
    for (regions, may_delete_claims) in [("xbc", true), ("axc", true), ("xbc", false), ("axc", false)] {
        let mut world = asked_for(3, regions);
        world.may_delete_claims = may_delete_claims;
        assert!(!comes_to_rest(&mut world));
        assert_eq!(placed(&world.observe()), (Truth::False, "NoMachine"));
        assert!(message(&world.observe()).contains("no machine in region x"));
        world.ask_for_regions("abc");
        assert!(comes_to_rest(&mut world));
        assert_eq!(spread(&world), ["abc", "abc"], "{regions}");
    }
}

#[test]
fn the_members_of_a_lost_region_are_replaced_elsewhere_once_the_spec_drops_it() {
    let mut world = in_regions(6, "abc");
    let members = world.members();
    world.lose_region(Some("a"));
    assert!(!comes_to_rest(&mut world));
    assert_eq!(world.members(), members, "silence is no loss");
    assert_eq!(world.region(world.group.leader.unwrap()).unwrap(), "b");

    world.spec.replace_after_millis = Some(20_000);
    assert!(!comes_to_rest(&mut world));
    assert_eq!(spread(&world)[0], "bbcc");
    assert_eq!(placed(&world.observe()), (Truth::False, "NoMachine"));

    world.ask_for_regions("bcd");
    assert!(comes_to_rest(&mut world));
    assert_eq!(spread(&world), ["bbccdd", "bbccd"]);
}

#[test]
fn a_member_whose_region_is_lost_just_before_it_joins_is_given_up() {
    let mut world = in_regions(2, "abc");
    world.spec.replicas = 3;
    while world.object(NodeId(3)).and_then(|all| all.claim.as_ref()).is_none_or(|claim| claim.unused) {
        world.goes_on();
        world.perform(&plan(&world.observe()).action.unwrap()).unwrap();
    }
    world.lose_region(Some("c"));
    world.ask_for_regions("abd");
    assert!(comes_to_rest(&mut world));
    assert_eq!(spread(&world), ["abd", "abd"]);
}

#[test]
fn a_first_pod_that_finds_a_machine_after_all_lets_go_of_its_discarded_volume() {
    let mut world = asked_for(1, "a");
    world.lose_region(Some("a"));
    assert!(!comes_to_rest(&mut world));
    world.ask_for_regions("b");
    world.perform(&plan(&world.observe()).action.unwrap()).unwrap();
    world.lose_region(None);
    assert!(comes_to_rest(&mut world));
    assert_eq!(spread(&world), ["b", "b"]);
}

#[test]
fn rules_follow_the_spec() {
    let mut world = in_regions(3, "ab");
    world.spec.rules = vec![rule(b"\xffsql/", "b"), rule(b"us/", "a")];
    assert!(comes_to_rest(&mut world));
    world.told.as_mut().unwrap().rules.push(rule(b"by hand", "a"));
    world.spec.rules[1].local = true;
    let change = RegionsChange {
        rules: vec![world.spec.rules[1].clone()],
        removed_rules: vec![b"by hand".to_vec()],
        ..RegionsChange::default()
    };
    assert_eq!(plan(&world.observe()).action, Some(Action::SetRegions(change)));

    (world.spec.regions, world.spec.rules) = (Vec::new(), Vec::new());
    assert!(comes_to_rest(&mut world));
    assert_eq!(world.told, Some(operator_plan::Regions::default()));
}

#[test]
fn without_regions_in_the_spec_those_of_machines_change_nothing() {
    let mut world = split(4);
    world.homes = "aaab";
    let planned = plan(&world.observe());
    assert!(planned.settled && planned.regions.is_empty());
    assert_eq!(condition(&world.observe(), Kind::Placed), None);
    world.spec.replicas = 5;
    assert_eq!(before(world, "create-claim").1, Action::CreateClaim { node: NodeId(5), region: None });
}

#[test]
fn a_member_keeps_its_region_while_its_machine_is_unknown() {
    let mut world = split(3);
    world.homes = "abc";
    world.ask_for_regions("abc");
    assert!(comes_to_rest(&mut world));
    for label in [None, Some(String::new())] {
        let mut observed = world.observe();
        observed.objects.get_mut(&NodeId(2)).unwrap().machine_region = label;
        assert!(plan(&observed).settled);
    }
}

#[test]
fn machines_without_a_label_and_old_versions_are_reported() {
    let mut world = split(3);
    world.ask_for_regions("abc");
    assert!(comes_to_rest(&mut world));
    assert_eq!(placed(&world.observe()), (Truth::False, "RegionUnknown"));
    assert!(message(&world.observe()).contains("member 1, 2, 3"));
    (world.homes, world.told) = ("abc", None);
    assert_eq!(placed(&world.observe()), (Truth::False, "NeedsUpgrade"));
    assert!(plan(&world.observe()).settled, "nothing is asked of a cluster that would refuse it");
}

#[test]
pub fn the_condition_says_how_far_the_rules_are_met() {
    let mut world = in_regions(2, "abc");
    assert_eq!(placed(&world.observe()), (Truth::False, "RuleUnmet"));
    assert!(message(&world.observe()).starts_with("spec.regions is not met: c is empty"));
    (world.spec.replicas, world.spec.rules) = (3, vec![rule(b"\xffsql/", "b")]);
    assert_eq!(placed(&world.observe()), (Truth::False, "Moving"), "the reports are about other rules");
    assert!(comes_to_rest(&mut world));
    assert_eq!(placed(&world.observe()), (Truth::True, "RulesMet"));

    let with = |change: fn(&mut Vec<operator_plan::RuleReport>)| {
        let mut observed = world.observe();
        change(&mut observed.leader.as_mut().unwrap().regions.as_mut().unwrap().reports);
        assert!(plan(&observed).settled, "the leader moves the ranges, not the operator");
        (placed(&observed).0, message(&observed))
    };
    let moving = r#"ranges are moving to meet the rule for "\xffsql/""#.to_owned();
    assert_eq!(with(|reports| reports[1].state = RuleState::Moving), (Truth::False, moving));
    let needed = "all rules are met, but the loss of region b would stop writes".to_owned();
    assert_eq!(with(|reports| reports[1].needed_regions = vec!["b".to_owned()]), (Truth::True, needed));
    assert_eq!(with(Vec::clear).0, Truth::Unknown);
}

//! The layout: the number of copies, split keys, merges and sites.

use std::time::Duration;

use operator_plan::{Action, Failure, LayoutChange, Memory, NodeId, Site, Step, plan};

use crate::common::{at_rest, comes_to_rest, comes_to_rest_by, split};
use crate::passes::{pass_at, seen};

#[test]
fn the_number_of_copies_is_the_largest_odd_one_within_the_spec() {
    let cases = [
        (1, None, 1),
        (2, None, 1),
        (4, None, 3),
        (6, None, 5),
        (9, None, 5),
        (6, Some(3), 3),
        (6, Some(7), 5),
    ];
    for (replicas, replication, copies) in cases {
        let mut world = split(replicas);
        world.spec.replication = replication;
        assert!(comes_to_rest(&mut world));
        assert_eq!(world.layout.replication, Some(copies), "{replicas} members, {replication:?}");
    }
}

#[test]
fn an_upgrade_keeps_all_copies() {
    let mut world = at_rest(7);
    world.is_split = true;
    for (replication, copies) in [(None, 7), (Some(3), 3), (None, 5)] {
        world.spec.replication = replication;
        assert!(comes_to_rest(&mut world));
        assert_eq!(world.layout.replication, Some(copies));
    }
}

#[test]
fn a_loss_never_lowers_the_number_of_copies() {
    let mut world = split(3);
    world.damage(NodeId(2));
    assert!(comes_to_rest_by(&mut world, |planned| {
        assert!(!matches!(planned.action, Some(Action::SetLayout(_))), "{planned:?}");
    }));
}

#[test]
fn copies_are_lowered_before_members_are_removed() {
    let mut observed = split(5).observe();
    (observed.spec.replicas, observed.remembered.layout_was_last) = (3, true);
    let lowered = LayoutChange { replication: Some(3), ..LayoutChange::default() };
    assert_eq!(plan(&observed).action, Some(Action::SetLayout(lowered)));
}

#[test]
fn split_keys_and_merges_follow_the_spec() {
    let mut world = split(3);
    (world.spec.split_keys, world.spec.merges) = (["b", "a", "\0", "b"].map(Vec::from).into(), false);
    assert!(comes_to_rest(&mut world));
    assert_eq!(world.layout.split_keys, [b"a", b"b"]);
    assert!(!world.layout.merges);
}

#[test]
fn a_member_keeps_its_site_while_its_machine_is_unknown() {
    let site = |host: &str| Site { zone: "z".to_owned(), host: host.to_owned() };
    let mut world = split(3);
    world.layout.sites = [(NodeId(1), site("a")), (NodeId(2), site("b")), (NodeId(9), site("x"))].into();
    let mut observed = world.observe();
    assert!(plan(&observed).settled);
    observed.objects.get_mut(&NodeId(2)).unwrap().site = Some(site("c"));
    let sites = Some([(NodeId(1), site("a")), (NodeId(2), site("c"))].into());
    assert_eq!(
        plan(&observed).action,
        Some(Action::SetLayout(LayoutChange { sites, ..LayoutChange::default() }))
    );
}

#[test]
fn a_failing_layout_and_a_failing_repair_take_turns() {
    let (mut world, mut memory) = (split(3), Memory::default());
    world.spec.merges = false;
    world.damage(NodeId(3));
    let attempts = [0, 1, 2, 3].map(|at| {
        let observed = seen(&world.observe(), &mut memory, at);
        let pass = pass_at(&observed, &mut memory, at, |step| matches!(step, Step::Act(_)));
        memory.failed(&Failure::Other, Duration::from_secs(at), 0.5);
        pass.plan().action.as_ref().unwrap().name()
    });
    assert_eq!(attempts, ["set-layout", "change-members", "set-layout", "change-members"]);
}

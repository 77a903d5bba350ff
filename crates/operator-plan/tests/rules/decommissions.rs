//! Removals in a cluster that has been split, which drain the member first.

use operator_plan::{Action, Kind, NodeId, Observed, Retention, Role, Truth, plan};

use crate::common::{STEPS, comes_to_rest, comes_to_rest_by, condition, placement, silence, split};
use crate::world::World;

fn nodes(world: &World) -> Vec<u64> {
    world.members().into_iter().map(|(node, _)| node.0).collect()
}

/// Returns a cluster that is being scaled from six members to five, and has begun to drain member 6.
fn draining() -> World {
    let mut world = split(6);
    world.spec.replicas = 5;
    world.perform(&plan(&world.observe()).action.unwrap()).unwrap();
    assert_eq!(world.decommissioning.keys().collect::<Vec<_>>(), [&NodeId(6)]);
    world
}

fn is_said_to_be_gone(observed: &Observed) -> bool {
    let action = plan(observed).action;
    let Some(Action::ChangeMembers { gone, .. }) = action else { panic!("{action:?}") };
    gone
}

#[test]
fn a_drain_leaves_room_for_other_work() {
    let mut world = draining();
    let planned = plan(&world.observe());
    assert_eq!((planned.action, planned.settled), (None, false));
    assert_eq!(planned.doing, ["member 6 is removed once its ranges have moved"]);
    world.damage(NodeId(3));
    assert!(is_said_to_be_gone(&world.observe()));
}

#[test]
fn no_other_member_is_chosen_during_a_drain() {
    let mut world = draining();
    let mut observed = world.observe();
    silence(&mut observed, NodeId(2));
    assert_eq!(plan(&observed).action, None);
    assert!(comes_to_rest(&mut world));
    assert_eq!(nodes(&world), [1, 2, 3, 4, 5]);
}

#[test]
fn a_member_that_is_needed_again_is_taken_back() {
    let mut world = draining();
    world.spec.replicas = 6;
    assert!(comes_to_rest(&mut world));
    assert_eq!(nodes(&world), [1, 2, 3, 4, 5, 6]);
}

#[test]
fn a_member_is_drained_once_its_replacement_has_joined() {
    let mut world = split(4);
    world.ask_to_replace(NodeId(2));
    for _ in 0..STEPS {
        plan(&world.observe()).action.into_iter().for_each(|action| world.perform(&action).unwrap());
        world.goes_on();
        assert!(world.members().len() - world.decommissioning.len() >= 4, "{:?}", world.decommissioning);
    }
    assert_eq!(nodes(&world), [1, 3, 4, 5]);
}

#[test]
fn scaling_down_prefers_what_an_administrator_has_drained() {
    for drained in 1..=4 {
        let mut world = split(4);
        world.layout.draining = vec![NodeId(drained)];
        assert!(plan(&world.observe()).settled, "the drain is left alone");
        world.spec.replicas = 3;
        assert!(comes_to_rest_by(&mut world, |planned| {
            assert!(planned.roles.values().filter(|role| **role == Role::Voter).count() >= 3);
        }));
        assert!(!nodes(&world).contains(&drained), "{drained}");
    }
}

#[test]
fn only_a_lost_disk_is_gone() {
    let mut observed = split(3).observe();
    silence(&mut observed, NodeId(3));
    observed.spec.replace_after_millis = Some(10_000);
    observed.objects.get_mut(&NodeId(3)).unwrap().set.as_mut().unwrap().template_millis = None;
    assert!(!is_said_to_be_gone(&observed));

    let view = observed.leader.as_mut().unwrap();
    view.members[2].role = Role::Learner;
    view.layout.as_mut().unwrap().decommissioning = vec![NodeId(3)];
    placement(&mut observed).unavailable = 1;
    assert!(matches!(plan(&observed).action, Some(Action::Reserve { .. })), "the replacement does not wait");
    observed.objects.get_mut(&NodeId(3)).unwrap().claim = None;
    assert!(is_said_to_be_gone(&observed));
}

#[test]
fn a_volume_is_not_deleted_while_a_range_lacks_its_majority() {
    let mut world = draining();
    world.spec.retention = Retention::Delete;
    let deletes = |observed: &Observed| matches!(plan(observed).action, Some(Action::DeleteClaim { .. }));
    let due = (0..STEPS).find_map(|_| {
        plan(&world.observe()).action.into_iter().for_each(|action| world.perform(&action).unwrap());
        world.goes_on();
        Some(world.observe()).filter(deletes)
    });
    let mut observed = due.expect("the volume of member 6 is deleted");
    placement(&mut observed).unavailable = 1;
    assert!(!deletes(&observed));
    observed.leader.as_mut().unwrap().placement = None;
    assert!(!deletes(&observed), "a new leader has no plan yet");
}

#[test]
fn a_blocked_drain_says_what_to_do() {
    let mut world = split(3);
    let blocked = |world: &World| {
        let mut observed = world.observe();
        placement(&mut observed).blocked = 2;
        condition(&observed, Kind::RangesBlocked).unwrap()
    };
    assert_eq!(condition(&world.observe(), Kind::RangesBlocked), Some((Truth::False, "NotBlocked")));
    assert_eq!(blocked(&draining()), (Truth::True, "RemovalBlocked"));
    assert_eq!(blocked(&world), (Truth::True, "RepairBlocked"));
    world.layout.draining = vec![NodeId(2)];
    assert_eq!(blocked(&world), (Truth::True, "DrainBlocked"));
    world.spec.replicas = 4;
    assert_eq!(blocked(&world), (Truth::False, "NotBlocked"), "a new member is on its way");
}

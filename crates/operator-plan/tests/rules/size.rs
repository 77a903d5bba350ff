//! Scaling up and down.

use operator_plan::{Action, NodeId, Role, plan};

use crate::common::{at_rest, comes_to_rest, silence, split};
use crate::world::World;

#[test]
fn five_voters_become_three_and_a_learner_in_one_list() {
    let mut world = at_rest(5);
    world.spec.replicas = 4;
    let action = plan(&world.observe()).action;
    let Some(Action::ChangeMembers { changes, .. }) = action else { panic!("{action:?}") };
    assert_eq!(changes.len(), 2, "{changes:?}");
    assert!(comes_to_rest(&mut world));
    let learners = world.members().iter().filter(|(_, role)| *role == Role::Learner).count();
    assert_eq!((world.voters().len(), learners), (3, 1));
}

#[test]
fn scaling_down_removes_members_that_are_being_replaced_first() {
    let mut world = at_rest(5);
    [2, 3, 4].into_iter().for_each(|node| world.ask_to_replace(NodeId(node)));
    world.spec.replicas = 3;
    assert!(comes_to_rest(&mut world));
    let members: Vec<NodeId> = world.members().into_iter().map(|(node, _)| node).collect();
    assert_eq!(members, [1, 5, 6].map(NodeId), "two members stay, and one is new");
}

#[test]
fn new_learners_count_as_catching_up_before_they_answer_their_leader() {
    let mut world = at_rest(9);
    world.spec.replicas = 10;
    let reserves = |observed: &_| matches!(plan(observed).action, Some(Action::Reserve { .. }));
    let mut observed = world.observe();
    // A leader counts the silence of a new member from its own election.
    [8, 9].into_iter().for_each(|node| silence(&mut observed, NodeId(node)));
    assert!(reserves(&observed), "learners that are down do not count");
    observed.objects = world.observe().objects;
    assert!(!reserves(&observed));
}

#[test]
fn learners_that_are_cut_off_do_not_block_their_own_replacement() {
    let world = at_rest(9);
    let mut observed = world.observe();
    let cut_off = [8, 9].map(NodeId);
    cut_off.into_iter().for_each(|node| silence(&mut observed, node));
    // The operator still reaches them.
    observed.objects = world.observe().objects;
    for node in cut_off {
        observed.objects.get_mut(&node).unwrap().set.as_mut().unwrap().replace = true;
    }
    let planned = plan(&observed);
    assert!(matches!(planned.action, Some(Action::Reserve { .. })), "{planned:?}");
}

/// Grows a cluster from one member to two. The second has a pod, but is not a member yet.
fn with_a_pod_of_a_second_member() -> World {
    let mut world = at_rest(1);
    world.spec.replicas = 2;
    while world.object(NodeId(2)).is_none_or(|objects| objects.pod.is_none()) {
        let action = plan(&world.observe()).action.unwrap();
        world.perform(&action).unwrap();
        world.goes_on();
    }
    world
}

#[test]
fn a_reservation_that_is_dropped_is_abandoned_and_leaves_nothing() {
    let mut world = with_a_pod_of_a_second_member();
    world.spec.replicas = 1;
    assert!(comes_to_rest(&mut world));
    world.goes_on();
    assert!(world.object(NodeId(2)).is_none(), "{:?}", world.object(NodeId(2)));
    world.spec.replicas = 2;
    assert!(comes_to_rest(&mut world));
    assert_eq!(world.members().into_iter().map(|(node, _)| node).collect::<Vec<_>>(), [1, 3].map(NodeId));
}

#[test]
fn a_new_member_whose_machine_is_lost_before_it_was_added_gets_another_id() {
    let mut world = with_a_pod_of_a_second_member();
    world.lose_machine(NodeId(2));
    assert!(comes_to_rest(&mut world), "{:?}", plan(&world.observe()).doing);
}

#[test]
fn a_member_that_a_lost_leader_added_is_added_again() {
    let mut world = at_rest(1);
    world.spec.replicas = 3;
    assert!(comes_to_rest(&mut world));
    let mut observed = world.observe();
    let view = observed.leader.as_mut().unwrap();
    view.members.retain(|member| member.node != NodeId(3));
    view.reserved = Some(NodeId(3));
    let action = plan(&observed).action;
    assert!(matches!(action, Some(Action::AddLearner { node: NodeId(3), .. })), "{action:?}");
}

#[test]
fn a_cluster_grows_to_the_limit_and_replaces_a_member_there() {
    let mut world = split(3);
    for replicas in (15..=255).step_by(30) {
        world.spec.replicas = replicas;
        assert!(comes_to_rest(&mut world), "{replicas}: {:?}", plan(&world.observe()).doing);
    }
    world.ask_to_replace(NodeId(2));
    assert!(comes_to_rest(&mut world), "{:?}", plan(&world.observe()).doing);
    assert!(world.members().len() == 255 && world.members().iter().all(|(node, _)| *node != NodeId(2)));
}

#[test]
fn twenty_members_become_one() {
    let mut world = at_rest(20);
    world.spec.replicas = 1;
    assert!(comes_to_rest(&mut world), "{:?}", plan(&world.observe()).doing);
}

//! The objects of members: volumes, StatefulSets and the disruption budget.

use operator_plan::{Action, Kind, NodeId, Retention, Template, Truth, VolumeSize, plan};

use crate::common::{STEPS, at_rest, comes_to_rest, condition, min_available};

#[test]
fn the_disruption_budget_stays_while_no_leader_is_seen() {
    let world = at_rest(3);
    let mut observed = world.observe();
    assert_eq!(min_available(&observed), Some(2));
    observed.leader = None;
    assert_eq!(min_available(&observed), Some(2));
    observed.recorded.voters.pop();
    assert_eq!(min_available(&observed), Some(2), "one of two voters is no majority");
    observed.recorded.voters.pop();
    assert_eq!(min_available(&observed), None);
}

#[test]
fn clients_are_sent_to_members_only() {
    let mut observed = at_rest(3).observe();
    let planned = plan(&observed);
    assert!(planned.knows_members() && planned.admits_clients_to(NodeId(3)));
    assert!(!planned.admits_clients_to(NodeId(4)), "its pod is starting or stopping");
    observed.leader = None;
    assert!(!plan(&observed).knows_members(), "the labels of all pods must stay");
    observed.recorded.became_available = false;
    assert!(!plan(&observed).admits_clients_to(NodeId(3)));
}

#[test]
fn a_removed_member_is_not_run_again_while_no_leader_is_seen() {
    let world = at_rest(3);
    let mut observed = world.observe();
    let removed = NodeId(3);
    observed.recorded.voters.retain(|node| *node != removed);
    observed.objects.get_mut(&removed).unwrap().set.as_mut().unwrap().replicas = 0;
    observed.leader = None;
    assert_eq!(plan(&observed).action, None);
}

#[test]
fn a_voter_that_no_look_has_seen_as_one_gets_its_statefulset_back() {
    let mut world = at_rest(1);
    world.ask_to_replace(NodeId(1));
    while world.voters().len() < 2 {
        world.goes_on();
        let looked_at = world.observe();
        world.note(&looked_at);
        plan(&looked_at).action.into_iter().for_each(|action| world.perform(&action).unwrap());
    }
    world.delete_set(NodeId(2));
    assert!(comes_to_rest(&mut world), "{:?}", plan(&world.observe()).doing);
}

#[test]
fn a_volume_that_grows_is_waited_for_and_holds_nothing_up() {
    let mut observed = at_rest(3).observe();
    observed.objects.get_mut(&NodeId(2)).unwrap().claim.as_mut().unwrap().size = VolumeSize::Grows;
    let planned = plan(&observed);
    assert!(!planned.settled && planned.action.is_none(), "{:?}", planned.action);
    assert_eq!(planned.doing, ["waiting for the volume of member 2 to expand"]);
    observed.spec.replicas = 5;
    assert!(plan(&observed).action.is_some());
}

#[test]
fn a_volume_that_may_not_be_deleted_is_kept_and_holds_nothing_up() {
    let mut world = at_rest(3);
    world.may_delete_claims = false;
    world.spec.retention = Retention::Delete;
    world.spec.replicas = 1;
    assert!(comes_to_rest(&mut world));
    world.spec.replicas = 3;
    assert!(comes_to_rest(&mut world));
    assert_eq!(condition(&world.observe(), Kind::RetainedVolumes), Some((Truth::True, "Kept")));
}

#[test]
fn a_volume_that_is_refused_holds_up_nothing_but_its_member() {
    let mut world = at_rest(3);
    (world.may_create_claims, world.spec.replicas) = (false, 5);
    world.spec.template = Template("other".to_owned());
    for _ in 0..STEPS {
        world.goes_on();
        plan(&world.observe()).action.into_iter().for_each(|action| world.perform(&action).unwrap());
    }
    let templates = [1, 2, 3].map(|node| world.template_of(NodeId(node)).cloned());
    assert_eq!(templates, [1, 2, 3].map(|_| Some(world.spec.template.clone())));
    let planned = plan(&world.observe());
    assert!(matches!(planned.action, Some(Action::CreateClaim { .. })), "{:?}", planned.action);
    assert!(planned.doing.iter().any(|why| why.contains("exceeded quota")), "{:?}", planned.doing);
    world.may_create_claims = true;
    assert!(comes_to_rest(&mut world), "it is eventually accepted");
}

#[test]
fn a_member_has_one_pod_whatever_its_statefulset_was_scaled_to() {
    let mut world = at_rest(3);
    world.scale_set(NodeId(2), 2);
    let planned = plan(&world.observe());
    assert!(matches!(planned.action, Some(Action::ScaleSet { node: NodeId(2), replicas: 1, .. })));
    assert!(!planned.settled && planned.doing[0].contains("2 pods"), "{:?}", planned.doing);
}

#[test]
fn a_statefulset_that_somebody_changed_is_put_right_at_once_and_costs_no_leader() {
    let mut world = at_rest(3);
    let leader = world.group.leader.unwrap();
    world.edit_set(leader);
    let planned = plan(&world.observe());
    assert!(matches!(planned.action, Some(Action::UpdateSet { node, .. }) if node == leader), "{planned:?}");
    // In the meantime, its pod is recreated from the edited template.
    world.kill_pod(leader);
    world.goes_on();
    assert!(comes_to_rest(&mut world), "{:?}", plan(&world.observe()).doing);
    assert_eq!(world.template_of(leader), Some(&world.spec.template));
}

#[test]
fn a_member_that_an_earlier_version_added_has_a_volume_that_is_used() {
    let mut observed = at_rest(3).observe();
    observed.objects.get_mut(&NodeId(2)).unwrap().claim.as_mut().unwrap().unused = true;
    let action = plan(&observed).action;
    assert!(matches!(action, Some(Action::MarkUsed { node: NodeId(2), .. })), "{action:?}");
}

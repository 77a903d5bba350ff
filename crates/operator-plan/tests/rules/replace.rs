//! Replacement of members that are lost or that a user wants replaced.

use operator_plan::{
    Action, ClusterId, DiskId, Kind, NodeId, Observed, ReportedState, Template, Truth, plan,
};

use crate::common::{STEPS, at_rest, comes_to_rest, condition, pod_of, silence, stick};

#[test]
fn all_members_of_a_cluster_can_be_replaced_at_once() {
    for replicas in [1, 2, 3, 4, 5] {
        let mut world = at_rest(replicas);
        let old: Vec<NodeId> = world.members().into_iter().map(|(node, _)| node).collect();
        old.iter().for_each(|node| world.ask_to_replace(*node));
        assert!(comes_to_rest(&mut world), "{replicas} members: {:?}", plan(&world.observe()).doing);
        assert!(world.members().iter().all(|(node, _)| !old.contains(node)), "{replicas} members");
    }
}

#[test]
fn a_member_whose_claim_is_being_deleted_is_not_restarted_but_replaced() {
    for replicas in [1, 3] {
        let mut world = at_rest(replicas);
        world.doom(NodeId(1));
        world.spec.template = Template("other".to_owned());
        for _ in 0..STEPS {
            let action = plan(&world.observe()).action;
            assert!(!matches!(action, Some(Action::DeletePod { node: NodeId(1), .. })), "{action:?}");
            action.into_iter().for_each(|action| world.perform(&action).unwrap());
            world.goes_on();
        }
        assert!(comes_to_rest(&mut world), "{replicas} members");
        assert!(world.members().iter().all(|(node, _)| *node != NodeId(1)), "{replicas} members");
    }
}

#[test]
fn a_member_is_not_removed_for_the_disk_of_another() {
    let mut world = at_rest(3);
    world.damage(NodeId(3));
    let mut observed = world.observe();
    let of_3 = observed.objects[&NodeId(3)].report.clone();
    assert_eq!(of_3.as_ref().unwrap().state, ReportedState::LostDisk);
    // Node 3 answers at the address of member 2's earlier pod, and nothing else is known about it.
    observed.objects.get_mut(&NodeId(2)).unwrap().report = of_3;
    observed.objects.get_mut(&NodeId(3)).unwrap().report = None;
    assert_eq!(plan(&observed).action, None);
    let lost = plan(&observed).conditions.into_iter().find(|condition| condition.kind == Kind::LostDisk);
    assert_eq!(lost.unwrap().status, Truth::False);
}

#[test]
fn a_member_is_not_removed_for_a_disk_of_another_cluster() {
    let mut observed = at_rest(3).observe();
    let mut other = observed.objects[&NodeId(3)].report.clone().unwrap();
    silence(&mut observed, NodeId(3));
    other.disk = Some(DiskId("other".to_owned()));
    let mut removes = |cluster_id| {
        other.cluster_id = cluster_id;
        observed.objects.get_mut(&NodeId(3)).unwrap().report = Some(other.clone());
        matches!(plan(&observed).action, Some(Action::ChangeMembers { .. }))
    };
    // The other cluster's member 3 now has the address of the earlier pod.
    assert!(!removes(Some(ClusterId("other".to_owned()))));
    assert!(removes(None), "its own disk has changed");
}

#[test]
fn a_silent_member_is_given_up_unless_its_template_runs_nowhere_yet() {
    let mut observed = at_rest(3).observe();
    observed.spec.replace_after_millis = Some(20_000);
    silence(&mut observed, NodeId(3));
    stick(&mut observed, NodeId(3), "ErrImagePull");
    let removes = |observed: &Observed| matches!(plan(observed).action, Some(Action::ChangeMembers { .. }));
    assert!(removes(&observed), "the other members run with the same template");
    for node in [1, 2] {
        pod_of(&mut observed, NodeId(node)).template = Template("earlier".to_owned());
    }
    assert!(!removes(&observed), "a replacement would have the same template");
    let mut crashing = observed.clone();
    pod_of(&mut crashing, NodeId(3)).stuck = None;
    assert!(!removes(&crashing), "it runs until it crashes again");
    crashing.objects.get_mut(&NodeId(3)).unwrap().pod = None;
    assert!(!removes(&crashing), "its next pod is about to be created");
    stick(&mut observed, NodeId(3), "Unschedulable");
    assert!(removes(&observed), "no machine fits its pod");
}

#[test]
fn a_member_that_was_silent_for_a_wrong_image_gets_its_time_with_the_right_one() {
    let mut observed = at_rest(3).observe();
    observed.spec.replace_after_millis = Some(20_000);
    silence(&mut observed, NodeId(3));
    observed.leader.as_mut().unwrap().members[2].silent_millis = 3_600_000;
    let removes = |observed: &Observed| matches!(plan(observed).action, Some(Action::ChangeMembers { .. }));
    let set = |observed: &mut Observed, template: &str, millis| {
        let set = observed.objects.get_mut(&NodeId(3)).unwrap().set.as_mut().unwrap();
        (set.template, set.template_millis) = (Template(template.to_owned()), millis);
    };
    let current = observed.spec.template.0.clone();
    set(&mut observed, "misspelt", Some(3_600_000));
    assert!(!removes(&observed), "its next pod gets the corrected template");
    set(&mut observed, &current, Some(19_999));
    assert!(!removes(&observed), "it has had the template for too short a time");
    set(&mut observed, &current, Some(20_000));
    assert!(removes(&observed));
    set(&mut observed, &current, None);
    assert!(removes(&observed), "created by an earlier version");
}

#[test]
fn certificate_trouble_is_not_death() {
    let mut observed = at_rest(3).observe();
    observed.spec.replace_after_millis = Some(20_000);
    silence(&mut observed, NodeId(3));
    for (since, removes) in [(0, false), (19_999, false), (20_000, true)] {
        observed.remembered.cut_off_millis.insert(NodeId(3), since);
        assert_eq!(
            matches!(plan(&observed).action, Some(Action::ChangeMembers { .. })),
            removes,
            "{since} ms"
        );
    }
    for node in [1, 2, 3].map(NodeId) {
        silence(&mut observed, node);
        observed.objects.get_mut(&node).unwrap().refused_handshake = Some("expired".to_owned());
    }
    (observed.leader, observed.leaderless_millis) = (None, 60_000);
    assert_eq!(condition(&observed, Kind::CertificateTrouble), Some((Truth::True, "HandshakeRefused")));
    assert_eq!(condition(&observed, Kind::Available), Some((Truth::Unknown, "HandshakeRefused")));
    assert_eq!(condition(&observed, Kind::QuorumLost), Some((Truth::False, "QuorumReachable")));
}

//! Bootstrap of new clusters, and adoption of earlier ones.

use operator_plan::{
    Action, ClusterId, Kind, NodeId, Observed, Position, Recorded, ReportedState, RetainedVolumes, Role,
    Template, Truth, plan,
};

use crate::common::{STEPS, at_rest, comes_to_rest, comes_to_rest_by, condition};
use crate::world::{BAD, World};

#[test]
fn a_node_that_crashed_while_it_began_the_cluster_begins_it_again() {
    let mut world = World::new(1);
    let begins = |observed: &Observed| matches!(plan(observed).action, Some(Action::Bootstrap { .. }));
    while !begins(&world.observe()) {
        plan(&world.observe()).action.into_iter().for_each(|action| world.perform(&action).unwrap());
        world.goes_on();
    }
    let mut observed = world.observe();
    // A node writes its identity before its log.
    let report = observed.objects.get_mut(&NodeId(1)).unwrap().report.as_mut().unwrap();
    (report.cluster_id, report.node) = (observed.recorded.cluster_id.clone(), Some(NodeId(1)));
    assert!(begins(&observed), "{:?}", plan(&observed).doing);
}

#[test]
fn an_empty_disk_after_the_bootstrap_is_lost_data_before_a_leader_was_noted_too() {
    let world = at_rest(1);
    let mut observed = world.observe();
    observed.recorded.voters.clear();
    observed.recorded.configuration_at = Position::default();
    observed.leader = None;
    observed.objects.get_mut(&NodeId(1)).unwrap().claim = None;
    let planned = plan(&observed);
    let lost = planned.conditions.iter().find(|condition| condition.kind == Kind::DataLost).unwrap();
    assert_eq!(lost.status, Truth::True);
    assert!(!matches!(planned.action, Some(Action::Bootstrap { .. } | Action::CreateClaim { .. })));
}

#[test]
fn clients_are_let_in_when_the_voters_can_serve_whatever_a_learner_does() {
    let mut world = World::new(4);
    while world.members().len() < 4 {
        plan(&world.observe()).action.into_iter().for_each(|action| world.perform(&action).unwrap());
        world.goes_on();
    }
    for _ in 0..STEPS {
        let mut observed = world.observe();
        // Its pod is pending forever.
        for member in observed.leader.iter_mut().flat_map(|view| &mut view.members) {
            let is_learner = member.role == Role::Learner;
            (member.answers, member.caught_up) = (!is_learner, !is_learner);
        }
        plan(&observed).action.into_iter().for_each(|action| world.perform(&action).unwrap());
    }
    assert!(world.recorded.became_available, "{:?}", plan(&world.observe()).doing);
}

#[test]
fn clients_are_let_in_before_the_cluster_is_said_to_be_available() {
    let mut is_recorded = false;
    let rests = comes_to_rest_by(&mut World::new(3), |planned| {
        is_recorded |= planned.action == Some(Action::RecordAvailable);
        assert_eq!(planned.serving, is_recorded);
    });
    assert!(rests && is_recorded);
}

#[test]
fn an_adopted_cluster_whose_disks_are_empty_or_gone_has_lost_its_data() {
    let mut world = at_rest(1);
    world.wipe(NodeId(1));
    let mut observed = world.observe();
    (observed.recorded.voters, observed.recorded.first) = (Vec::new(), None);
    (observed.leader, observed.leaderless_millis) = (None, 30_000);
    assert_eq!(condition(&observed, Kind::DataLost), Some((Truth::True, "MajorityOfDisksGone")), "gone");
    let mut beside = at_rest(1).observe();
    beside.recorded = observed.recorded.clone();
    beside.recorded.cluster_id = beside.objects[&NodeId(1)].claim.as_ref().unwrap().cluster_id.clone();
    (beside.leader, beside.leaderless_millis) = (None, 30_000);
    assert_eq!(condition(&beside, Kind::DataLost), Some((Truth::False, "NotLost")), "there");
    let member = beside.objects.get_mut(&NodeId(1)).unwrap();
    member.pod.as_mut().unwrap().ready = false;
    let report = member.report.as_mut().unwrap();
    (report.cluster_id, report.node, report.state) = (None, None, ReportedState::Waiting);
    assert_eq!(condition(&beside, Kind::DataLost), Some((Truth::True, "AdoptedDisksEmpty")), "empty");
    assert_eq!(condition(&beside, Kind::QuorumLost), Some((Truth::True, "VotersUnreachable")));
}

#[test]
fn a_first_member_that_the_operator_does_not_reach_is_told_with_the_reason() {
    let mut world = World::new(1);
    while world.object(NodeId(1)).is_none_or(|objects| objects.pod.is_none()) {
        plan(&world.observe()).action.into_iter().for_each(|action| world.perform(&action).unwrap());
        world.goes_on();
    }
    let mut observed = world.observe();
    let objects = observed.objects.get_mut(&NodeId(1)).unwrap();
    (objects.report, objects.silence) = (None, Some("connection refused".to_owned()));
    let told = ["the pod of member 1 is running but does not report: connection refused"];
    assert_eq!(plan(&observed).doing, told);
}

#[test]
fn a_cluster_that_runs_without_its_kvcluster_goes_on_with_the_next_one() {
    let mut world = at_rest(3);
    let members = world.members();
    world.orphan();
    let planned = plan(&world.observe());
    assert!(matches!(planned.action, Some(Action::RecordAdoption { .. })), "{planned:?}");
    world.spec.retained_volumes = Some(RetainedVolumes::StartNew);
    let planned = plan(&world.observe());
    assert_eq!(planned.action, None, "no new cluster starts beside it");
    assert!(planned.doing[0].contains("still running"), "{:?}", planned.doing);
    assert_eq!(condition(&world.observe(), Kind::Stalled), Some((Truth::True, "DecisionNeeded")));
    world.spec.retained_volumes = None;
    assert!(comes_to_rest(&mut world), "{:?}", plan(&world.observe()).doing);
    assert_eq!(world.members(), members);
}

#[test]
fn a_cluster_that_never_began_leaves_nothing_to_decide() {
    let mut world = World::new(3);
    world.spec.template = Template(BAD.to_owned());
    for _ in 0..STEPS {
        plan(&world.observe()).action.into_iter().for_each(|action| world.perform(&action).unwrap());
        world.goes_on();
    }
    world.recreate();
    world.spec.template = Template("corrected".to_owned());
    assert_eq!(condition(&world.observe(), Kind::Stalled), Some((Truth::False, "NotStalled")));
    assert_eq!(plan(&world.observe()).action, Some(Action::RecordClusterId));
    assert!(comes_to_rest(&mut world), "{:?}", plan(&world.observe()).doing);
    let left = world.object(NodeId(1)).and_then(|objects| objects.claim.as_ref());
    assert!(left.is_some_and(|claim| claim.unused), "unknown volumes must not be deleted: {left:?}");
}

#[test]
fn volumes_of_earlier_clusters_are_told_apart() {
    let mut observed = at_rest(3).observe();
    observed.recorded = Recorded::default();
    observed.leader = None;
    let retained = |observed: &Observed| {
        let conditions = plan(observed).conditions;
        let condition = conditions.into_iter().find(|condition| condition.kind == Kind::RetainedVolumes);
        condition.map(|condition| (condition.reason, condition.message)).unwrap()
    };
    let earlier = observed.objects[&NodeId(1)].claim.as_ref().unwrap().cluster_id.clone().unwrap();
    let other = ClusterId("other".to_owned());
    let third = observed.objects.get_mut(&NodeId(3)).unwrap().claim.as_mut().unwrap();
    (third.cluster_id, third.about) = (Some(other), "1Gi".to_owned());
    observed.spec.retained_volumes = Some(RetainedVolumes::Adopt);
    let (reason, message) = retained(&observed);
    assert_eq!(reason, "DecisionNeeded", "{message}");
    let both =
        format!("member 1, 2 of cluster {earlier}, and of member 3 of cluster other (1Gi): label those");
    assert!(message.contains(&both), "{message}");
    observed.spec.retained_volumes = Some(RetainedVolumes::StartNew);
    assert_eq!(retained(&observed).0, "Kept");
    let planned = plan(&observed);
    assert_eq!(planned.action, Some(Action::RecordClusterId));
    assert!(planned.doing[0].contains(&earlier.0), "{:?}", planned.doing);
}

//! Conditions and messages.

use operator_plan::{
    DiskId, Kind, MemberView, NodeId, Observed, Recorded, RetainedVolumes, Role, Truth, VolumeSize, plan,
};

use crate::common::{STEPS, at_rest, comes_to_rest_by, condition, pod_of, silence, stick};
use crate::world::World;

#[test]
fn a_cluster_that_starts_for_the_first_time_is_not_degraded() {
    let rests = comes_to_rest_by(&mut World::new(3), |planned| {
        let degraded = planned.conditions.iter().find(|condition| condition.kind == Kind::Degraded).unwrap();
        assert_eq!(degraded.status, Truth::False, "{} while {:?}", degraded.message, planned.doing);
    });
    assert!(rests, "the cluster does not come to rest");
}

#[test]
fn what_a_person_should_know_of_is_told_as_a_condition() {
    type Change = fn(&mut Observed);
    let told: [(Kind, &str, Change); 6] = [
        (Kind::NotHighlyAvailable, "FewVoters", |observed| observed.spec.replicas = 2),
        (Kind::CatchUpStalled, "Reported", |observed| {
            observed.leader.as_mut().unwrap().catch_up_stalled.push(NodeId(2));
        }),
        (Kind::ClockSkew, "Reported", |observed| {
            observed.leader.as_mut().unwrap().skewed_clocks.push(NodeId(2));
        }),
        (Kind::VolumesTooSmall, "CannotGrow", |observed| {
            let objects = observed.objects.get_mut(&NodeId(2)).unwrap();
            objects.claim.as_mut().unwrap().size = VolumeSize::Fixed;
        }),
        (Kind::DiskReserve, "NearlyFull", |observed| {
            observed.leader.as_mut().unwrap().short_of_space.push(NodeId(2));
        }),
        (Kind::DiskReserve, "NearlyFull", |observed| {
            observed.objects.get_mut(&NodeId(2)).unwrap().report.as_mut().unwrap().below_reserve = true;
        }),
    ];
    for (kind, reason, change) in told {
        let mut observed = at_rest(3).observe();
        assert_eq!(condition(&observed, kind).unwrap().0, Truth::False, "{kind:?}");
        change(&mut observed);
        assert_eq!(condition(&observed, kind), Some((Truth::True, reason)), "{kind:?}");
    }
}

#[test]
fn a_cluster_is_ready_for_the_next_change_only_when_a_lost_member_was_replaced() {
    let mut world = at_rest(3);
    assert_eq!(condition(&world.observe(), Kind::Ready), Some((Truth::True, "Complete")));
    // The claim and the pod are deleted, which is how members are replaced in many other systems.
    world.wipe(NodeId(1));
    let mut looks = 0;
    while condition(&world.observe(), Kind::Ready) != Some((Truth::True, "Complete")) {
        let looked_at = world.observe();
        world.note(&looked_at);
        assert_eq!(condition(&looked_at, Kind::Ready), Some((Truth::False, "Changing")));
        assert_eq!(condition(&looked_at, Kind::Reconciling), Some((Truth::True, "Working")));
        assert_eq!(condition(&looked_at, Kind::Available).unwrap().0, Truth::True, "it keeps serving");
        plan(&looked_at).action.into_iter().for_each(|action| world.perform(&action).unwrap());
        world.goes_on();
        looks += 1;
        assert!(looks < STEPS, "{:?}", plan(&looked_at).doing);
    }
    assert_eq!(world.voters(), [2, 3, 4].map(NodeId));
    assert_eq!(condition(&world.observe(), Kind::Reconciling), Some((Truth::False, "NotWorking")));
}

#[test]
fn what_only_a_person_can_get_going_is_stalled_and_not_being_worked_at() {
    let mut observed = at_rest(3).observe();
    observed.recorded = Recorded::default();
    observed.leader = None;
    assert_eq!(condition(&observed, Kind::Stalled), Some((Truth::True, "DecisionNeeded")));
    assert_eq!(condition(&observed, Kind::Reconciling), Some((Truth::False, "NotWorking")));
    assert_eq!(condition(&observed, Kind::Ready), Some((Truth::False, "Starting")));
    observed.spec.retained_volumes = Some(RetainedVolumes::StartNew);
    assert_eq!(condition(&observed, Kind::Stalled), Some((Truth::False, "NotStalled")));
    assert_eq!(condition(&observed, Kind::Reconciling), Some((Truth::True, "Working")));
}

#[test]
fn a_cluster_that_is_left_alone_is_not_told_to_be_as_the_spec_wants_it() {
    let world = at_rest(3);
    let mut observed = world.observe();
    assert!(plan(&observed).settled);
    observed.spec.paused = true;
    assert!(!plan(&observed).settled, "paused");
    (observed.spec.paused, observed.spec.deleting) = (false, true);
    assert!(!plan(&observed).settled, "deleting");
}

#[test]
fn nothing_is_settled_on_a_list_that_is_not_committed_or_that_no_majority_stands_behind() {
    let world = at_rest(3);
    let mut observed = world.observe();
    observed.leader.as_mut().unwrap().committed = false;
    assert!(!plan(&observed).settled, "not committed");
    let mut observed = world.observe();
    let leader = observed.leader.as_mut().unwrap();
    leader.members.iter_mut().for_each(|member| member.answers = member.node == leader.leader);
    assert!(!plan(&observed).settled, "no quorum");
}

#[test]
fn what_lasts_longer_than_its_deadline_is_told_whatever_its_reason_is_now() {
    let mut world = at_rest(3);
    world.kill_pod(NodeId(2));
    let mut observed = world.observe();
    assert_eq!(condition(&observed, Kind::Progressing), Some((Truth::True, "Working")));
    observed.remembered.doing_millis = 599_999;
    assert_eq!(condition(&observed, Kind::Progressing), Some((Truth::True, "Working")));
    observed.remembered.doing_millis = 600_000;
    assert_eq!(condition(&observed, Kind::Progressing), Some((Truth::True, "DeadlineExceeded")));
    let waits = plan(&observed).doing;
    world.kill_pod(NodeId(3));
    let another = Observed { remembered: observed.remembered, ..world.observe() };
    assert_ne!(plan(&another).doing, waits);
    assert_eq!(condition(&another, Kind::Progressing), Some((Truth::True, "DeadlineExceeded")));
    let at_rest = Observed { remembered: another.remembered, ..at_rest(3).observe() };
    assert_eq!(condition(&at_rest, Kind::Progressing), Some((Truth::False, "AtRest")));
}

#[test]
fn voters_that_are_ready_are_not_lost_though_the_operator_does_not_reach_them() {
    let mut observed = at_rest(3).observe();
    (observed.leader, observed.leaderless_millis) = (None, 30_000);
    for objects in observed.objects.values_mut() {
        (objects.report, objects.silence) = (None, Some("connection refused".to_owned()));
    }
    assert_eq!(condition(&observed, Kind::QuorumLost), Some((Truth::False, "QuorumReachable")));
    assert_eq!(plan(&observed).doing, ["waiting for a leader: connection refused"]);
    for objects in observed.objects.values_mut() {
        objects.pod.as_mut().unwrap().ready = false;
    }
    assert_eq!(condition(&observed, Kind::QuorumLost), Some((Truth::True, "VotersUnreachable")));
}

#[test]
fn why_a_member_is_down_is_told_with_it() {
    let mut observed = at_rest(3).observe();
    silence(&mut observed, NodeId(3));
    stick(&mut observed, NodeId(3), "ErrImagePull");
    let planned = plan(&observed);
    assert_eq!(planned.doing, ["waiting for member 3 to become ready: ErrImagePull"]);
    let degraded = planned.conditions.into_iter().find(|condition| condition.kind == Kind::Degraded).unwrap();
    assert_eq!(degraded.message, "member 3 cannot serve: ErrImagePull");
}

#[test]
fn how_much_a_member_has_copied_is_told_in_steps() {
    let mut observed = at_rest(3).observe();
    pod_of(&mut observed, NodeId(3)).ready = false;
    let mut doing = |percent| {
        observed.objects.get_mut(&NodeId(3)).unwrap().copied_percent = percent;
        plan(&observed).doing
    };
    assert_eq!(doing(None), ["waiting for member 3 to become ready"]);
    assert_eq!(doing(Some(45)), ["waiting for member 3 to become ready: it has copied 40 % of the data"]);
    assert_eq!(doing(Some(49)), doing(Some(40)));
    assert_ne!(doing(Some(50)), doing(Some(49)));
}

#[test]
fn what_cannot_be_kept_right_is_waited_for_and_holds_nothing_up() {
    let mut observed = at_rest(3).observe();
    observed.not_kept = Some("Service kv is taken".to_owned());
    let planned = plan(&observed);
    assert!(!planned.settled && planned.action.is_none(), "{:?}", planned.action);
    assert_eq!(planned.doing, ["Service kv is taken"]);
    observed.spec.replicas = 5;
    assert!(plan(&observed).action.is_some());
    observed.misled = Some("Service kv is taken".to_owned());
    assert_eq!(condition(&observed, Kind::Available), Some((Truth::False, "ClientsMisled")));
}

#[test]
fn members_are_missing_after_a_loss_and_not_while_they_come_for_the_first_time() {
    let world = at_rest(3);
    let mut observed = world.observe();
    observed.spec.replicas = 5;
    assert_eq!(condition(&observed, Kind::Degraded), Some((Truth::False, "AllMembersServe")));
    observed.remembered.doing_millis = 600_000;
    assert_eq!(condition(&observed, Kind::Degraded), Some((Truth::True, "MembersMissing")), "overdue");
    observed.remembered.doing_millis = 0;
    observed.recorded.available_at = Some(observed.spec.generation);
    assert_eq!(condition(&observed, Kind::Degraded), Some((Truth::True, "MembersMissing")), "after a loss");
}

#[test]
fn a_new_member_that_copies_the_data_is_not_down_unless_it_replaces_a_lost_one() {
    let world = at_rest(3);
    let mut observed = world.observe();
    observed.spec.replicas = 4;
    let leader = observed.leader.as_mut().unwrap();
    let new = MemberView {
        node: NodeId(4),
        disk: DiskId("new".to_owned()),
        role: Role::Learner,
        matched: 0,
        answers: false,
        caught_up: false,
        ..leader.members[0].clone()
    };
    leader.members.push(new);
    let degraded = |observed: &Observed| condition(observed, Kind::Degraded);
    assert_eq!(degraded(&observed), Some((Truth::False, "AllMembersServe")), "it has not answered yet");
    observed.remembered.doing_millis = 600_000;
    assert_eq!(degraded(&observed), Some((Truth::True, "MembersDown")), "it never answered");
    let copying = observed.leader.as_mut().unwrap().members.last_mut().unwrap();
    (copying.answers, copying.matched) = (true, 5);
    assert_eq!(degraded(&observed), Some((Truth::False, "AllMembersServe")), "copying may take long");
    observed.recorded.available_at = Some(observed.spec.generation);
    assert_eq!(degraded(&observed), Some((Truth::True, "MembersDown")), "after a loss");
    observed.recorded.available_at = None;
    observed.leader.as_mut().unwrap().members.last_mut().unwrap().answers = false;
    assert_eq!(
        degraded(&observed),
        Some((Truth::True, "MembersDown")),
        "it answered before and is silent now"
    );
}

#[test]
fn why_a_pod_is_not_created_is_told() {
    let mut observed = at_rest(3).observe();
    silence(&mut observed, NodeId(3));
    let objects = observed.objects.get_mut(&NodeId(3)).unwrap();
    (objects.pod, objects.no_pod) = (None, Some("exceeded quota".to_owned()));
    assert_eq!(plan(&observed).doing, ["waiting for member 3 to become ready: exceeded quota"]);
}

//! Everything around a plan: what is trusted, remembered, confirmed and recorded, and in which order.

use std::collections::BTreeMap;
use std::time::Duration;

use operator_plan::{
    Action, Candidate, Change, Claiming, ClusterId, Contests, Failure, LeaderView, Lease, Memory, News,
    NodeId, NodeObservations, Observed, Pass, Precondition, Recorded, Retention, StatusResponse, Step, Uid,
    Version, is_from, plan,
};

use crate::common::{STEPS, at_rest};
use crate::world::World;

fn seconds(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

/// Returns the responses of all nodes.
fn answers(observed: &Observed) -> BTreeMap<NodeId, Option<StatusResponse>> {
    let leader = observed.leader.as_ref();
    let response = |(node, objects): (&NodeId, &operator_plan::MemberObjects)| {
        let leads = leader.filter(|view| view.leader == *node).cloned();
        (*node, objects.report.clone().map(|report| StatusResponse { report, leads }))
    };
    observed.objects.iter().map(response).collect()
}

fn look(observed: &Observed, memory: &mut Memory, at: u64) -> NodeObservations {
    NodeObservations::new(answers(observed), observed.recorded.cluster_id.as_ref(), memory, seconds(at))
}

/// Returns the input of a plan after a look at the same cluster.
pub fn seen(observed: &Observed, memory: &mut Memory, at: u64) -> Observed {
    let look = look(observed, memory, at);
    look.observed(observed.spec.clone(), observed.recorded.clone(), observed.objects.clone())
}

fn version(number: u64) -> Version {
    Version { uid: Uid("kv".to_owned()), version: number.to_string() }
}

/// Returns a pass on `observed` that has reached the step for which `is_wanted` holds. All earlier steps succeed.
pub fn pass_at(observed: &Observed, memory: &mut Memory, at: u64, is_wanted: impl Fn(&Step) -> bool) -> Pass {
    let mut pass = Pass::new(version(1), observed.clone());
    for _ in 0..STEPS {
        let step = pass.next(memory, seconds(at));
        if is_wanted(&step) {
            return pass;
        }
        match step {
            Step::Read => assert!(pass.read(Some((version(1), observed.clone())))),
            Step::Record if pass.tells(News::Something, memory, seconds(at)) => {
                pass.written("1".to_owned(), memory, seconds(at));
            }
            Step::Act(_) => pass.acted(memory, seconds(at)),
            Step::Yield(_) | Step::End(_) => panic!("the pass ended early with {step:?}"),
            _ => {}
        }
    }
    panic!("the pass does not end");
}

pub fn ends(step: &Step) -> bool {
    matches!(step, Step::End(_))
}

fn acts(step: &Step) -> bool {
    matches!(step, Step::Act(_))
}

/// Returns the state in which the first action of this kind is planned, and the action.
pub fn before(mut world: World, name: &str) -> (Observed, Action) {
    for _ in 0..STEPS {
        let observed = world.observe();
        world.note(&observed);
        match plan(&observed).action {
            Some(action) if action.name() == name => return (observed, action),
            Some(action) => world.perform(&action).unwrap(),
            None => {}
        }
        world.goes_on();
    }
    panic!("{name} is never planned");
}

#[test]
fn an_answer_counts_for_the_member_that_gave_it() {
    assert!(is_from("kv-m1", "kv-m1") && !is_from("kv-m2", "kv-m1"));
    assert!(is_from("", "kv-m1"), "early versions do not report their address");
}

#[test]
fn the_leader_of_the_latest_term_of_this_cluster_is_believed() {
    let observed = at_rest(3).observe();
    let view = observed.leader.clone().unwrap();
    let mut answers = answers(&observed);
    let mut lead = |node, term, cluster: Option<&str>| {
        let response = answers.get_mut(&NodeId(node)).unwrap().as_mut().unwrap();
        response.leads = Some(LeaderView { leader: NodeId(node), term, ..view.clone() });
        if let Some(cluster) = cluster {
            response.report.cluster_id = Some(ClusterId(cluster.to_owned()));
        }
    };
    lead(1, 4, None);
    lead(2, 5, None);
    lead(3, 9, Some("another"));
    let leader = |id| NodeObservations::new(answers.clone(), id, &mut Memory::default(), seconds(0)).leader;
    assert_eq!(leader(observed.recorded.cluster_id.as_ref()), Some(NodeId(2)));
    assert_eq!(leader(None), None);
}

/// If a node does not report its address, its response also counts for a member whose deleted pod had the address
/// before.
#[test]
fn a_leader_is_believed_at_whatever_address_it_answers() {
    let mut observed = at_rest(3).observe();
    let view = observed.leader.clone().unwrap();
    let other =
        view.members.iter().map(|member| member.node).filter(|node| *node != view.leader).max().unwrap();
    (observed.recorded.voters, observed.recorded.configuration_at) = Default::default();
    for at_own_address in [true, false] {
        let mut answers = answers(&observed);
        answers.insert(other, answers[&view.leader].clone());
        if !at_own_address {
            answers.insert(view.leader, None);
        }
        let look = NodeObservations::new(
            answers,
            observed.recorded.cluster_id.as_ref(),
            &mut Memory::default(),
            seconds(0),
        );
        assert_eq!(look.leader, Some(view.leader), "at its own address as well: {at_own_address}");
        let seen = look.observed(observed.spec.clone(), observed.recorded.clone(), observed.objects.clone());
        assert_eq!(recorded(&seen).voters, [1, 2, 3].map(NodeId));
    }
}

#[test]
fn a_member_that_answers_has_not_lost_its_volume() {
    let mut observed = at_rest(3).observe();
    for objects in observed.objects.values_mut() {
        objects.claim.as_mut().unwrap().lost = true;
    }
    observed.objects.get_mut(&NodeId(3)).unwrap().report = None;
    let seen = seen(&observed, &mut Memory::default(), 0);
    let lost = seen.objects.values().map(|objects| objects.claim.as_ref().unwrap().lost);
    assert_eq!(lost.collect::<Vec<_>>(), [false, false, true]);
}

/// Observes a cluster whose third member answers its leader or not. Returns for how many seconds that member has been
/// silent.
fn silence(memory: &mut Memory, answers: bool, by_leader: u64, at: u64) -> u64 {
    let mut observed = at_rest(3).observe();
    let third = &mut observed.leader.as_mut().unwrap().members[2];
    (third.answers, third.silent_millis) = (answers, by_leader * 1_000);
    seen(&observed, memory, at).leader.unwrap().members[2].silent_millis / 1_000
}

fn without_leader(memory: &mut Memory, at: u64) -> u64 {
    let mut observed = at_rest(3).observe();
    observed.leader = None;
    seen(&observed, memory, at).leaderless_millis / 1_000
}

#[test]
fn silence_adds_up_across_leaders() {
    let mut memory = Memory::default();
    assert_eq!(silence(&mut memory, false, 5, 0), 5);
    assert_eq!(silence(&mut memory, false, 1, 20), 25, "the new leader counts from its election");
    assert_eq!(silence(&mut memory, true, 0, 21), 0);
    assert_eq!(silence(&mut memory, false, 1, 30), 1);
}

#[test]
fn time_without_a_leader_is_no_silence() {
    let mut memory = Memory::default();
    assert_eq!(silence(&mut memory, false, 1, 0), 1);
    without_leader(&mut memory, 10);
    assert_eq!(silence(&mut memory, false, 2, 3_600), 2, "as reported by the leader");
    // Nobody looked for a day, and there may have been no leader in that time.
    assert_eq!(silence(&mut memory, false, 3, 90_000), 3);
}

#[test]
fn the_time_without_a_leader_counts_from_the_last_one() {
    let mut memory = Memory::default();
    assert_eq!(without_leader(&mut memory, 0), 0);
    assert_eq!(without_leader(&mut memory, 4), 4);
    silence(&mut memory, true, 0, 5);
    assert_eq!(without_leader(&mut memory, 7), 2);
}

#[test]
fn a_wait_ends_with_an_action_or_at_rest() {
    let mut memory = Memory::default();
    let world = at_rest(3);
    let at_rest = world.observe();
    let mut waits = world.observe();
    waits.objects.get_mut(&NodeId(2)).unwrap().pod.as_mut().unwrap().ready = false;
    let (acts, _) = before(World::new(1), "create-claim");
    let waited = |memory: &mut Memory, at| seen(&at_rest, memory, at).remembered.doing_millis / 1_000;

    pass_at(&waits, &mut memory, 0, ends);
    // A different reason does not count as progress.
    waits.objects.get_mut(&NodeId(2)).unwrap().pod.as_mut().unwrap().stuck = Some("ErrImagePull".to_owned());
    pass_at(&waits, &mut memory, 700, ends);
    assert_eq!(waited(&mut memory, 701), 701);
    pass_at(&at_rest, &mut memory, 702, ends);
    assert_eq!(waited(&mut memory, 703), 0, "a new wait starts at zero");
    pass_at(&waits, &mut memory, 710, ends);
    pass_at(&acts, &mut memory, 720, ends);
    assert_eq!(waited(&mut memory, 721), 0, "something was done");
}

#[test]
fn passes_follow_more_slowly_while_something_takes_long() {
    let mut memory = Memory::default();
    let world = at_rest(3);
    let mut waits = world.observe();
    waits.objects.get_mut(&NodeId(2)).unwrap().pod.as_mut().unwrap().ready = false;
    let mut pause = |observed: &Observed, at| {
        let mut pass = pass_at(observed, &mut memory, at, |step| matches!(step, Step::Rest | Step::Act(_)));
        match pass.next(&mut memory, seconds(at)) {
            Step::End(due) => due.as_millis(),
            other => panic!("{other:?}"),
        }
    };
    let pauses = [0, 30, 500].map(|at| pause(&waits, at));
    assert_eq!(pauses, [1_000, 3_000, 10_000]);
    assert_eq!(pause(&world.observe(), 510), 15_000, "at rest");
    assert_eq!(pause(&before(World::new(1), "create-claim").0, 520), 100, "after an action");
}

/// Carries out an action that is refused.
fn refuse(observed: &Observed, memory: &mut Memory, at: u64, is_deletion: bool) {
    pass_at(observed, memory, at, acts);
    let refused = Failure::Refused { why: "exceeded quota".to_owned(), is_deletion };
    memory.failed(&refused, seconds(at), 0.5);
}

#[test]
fn a_claim_that_may_not_be_deleted_is_kept() {
    let mut world = at_rest(3);
    (world.spec.retention, world.spec.replicas) = (Retention::Delete, 1);
    let (observed, action) = before(world, "delete-claim");
    let Action::DeleteClaim { node, uid, unused } = action else { panic!("{action:?}") };
    let mut memory = Memory::default();
    refuse(&observed, &mut memory, 0, true);
    let next = plan(&seen(&observed, &mut memory, 500)).action;
    assert_eq!(next, Some(Action::MarkRemoved { node, uid, unused }));
}

#[test]
fn a_refused_action_yields_to_others_for_a_while() {
    let (observed, action) = before(World::new(1), "create-claim");
    let mut memory = Memory::default();
    let refused = |memory: &mut Memory, at| seen(&observed, memory, at).remembered.refused;
    refuse(&observed, &mut memory, 0, false);
    refuse(&observed, &mut memory, 9, false);
    let known = refused(&mut memory, 9 + 72);
    assert!(known.len() == 1 && known[0].action == action && known[0].why == "exceeded quota", "{known:?}");
    assert!(refused(&mut memory, 9 + 120).is_empty());
}

#[test]
fn only_a_refused_action_is_remembered_as_refused() {
    let (observed, _) = before(World::new(1), "create-claim");
    let mut memory = Memory::default();
    let mut fail = |at_step: fn(&Step) -> bool, failure| {
        pass_at(&observed, &mut memory, 0, at_step);
        memory.failed(&failure, seconds(0), 0.5);
        seen(&observed, &mut memory, 0).remembered.refused.len()
    };
    let refused = Failure::Refused { why: "no".to_owned(), is_deletion: false };
    assert_eq!(
        fail(|step| *step == Step::Record, refused.clone()),
        0,
        "the status update was refused, not the action"
    );
    assert_eq!(fail(acts, Failure::Race), 0);
    assert_eq!(fail(acts, refused), 1);
}

#[test]
fn claims_are_confirmed_before_a_cluster_begins_and_a_member_goes() {
    let observed = at_rest(3).observe();
    assert_eq!(observed.preconditions(&Action::RecordClusterId), [Precondition::Claims]);
    let changes = vec![Change::Promote(NodeId(1)), Change::Remove(NodeId(3))];
    let planned_on = observed.recorded.configuration_at;
    let removal = Action::ChangeMembers { planned_on, changes, gone: false };
    assert_eq!(observed.preconditions(&removal), [Precondition::Claim(NodeId(3))]);

    let listed = observed.objects[&NodeId(3)].claim.as_ref().unwrap().uid.clone();
    assert!(observed.has_claim(NodeId(3), Some(&listed)) && observed.has_claim(NodeId(4), None));
    assert!(!observed.has_claim(NodeId(3), None), "the claim is gone");
    assert!(!observed.has_claim(NodeId(4), Some(&listed)), "the claim was not listed before");
}

#[test]
fn pods_are_confirmed_before_one_is_deleted() {
    let observed = at_rest(3).observe();
    let node = NodeId(2);
    let uid = observed.objects[&node].pod.as_ref().unwrap().uid.clone();
    let restart = Action::DeletePod { node, uid };
    assert_eq!(observed.preconditions(&restart), [Precondition::Leader(node), Precondition::Pods(node)]);
    let unled = Observed { leader: None, ..observed.clone() };
    assert_eq!(unled.preconditions(&restart), [Precondition::Pods(node)], "there is nobody to ask");

    let pods = observed.objects.iter().map(|(node, objects)| {
        let pod = objects.pod.as_ref().unwrap();
        (*node, (pod.uid.clone(), pod.deleting))
    });
    let listed: BTreeMap<NodeId, (Uid, bool)> = pods.collect();
    assert_eq!(observed.lost_pod(node, &listed), None);
    let changed = |of: u64, pod: Option<(Uid, bool)>| {
        let mut live = listed.clone();
        live.remove(&NodeId(of));
        live.extend(pod.map(|pod| (NodeId(of), pod)));
        observed.lost_pod(node, &live)
    };
    assert_eq!(changed(3, None), Some(NodeId(3)), "deleted");
    assert_eq!(changed(3, Some((Uid("next".to_owned()), false))), Some(NodeId(3)), "replaced");
    assert_eq!(changed(3, Some((listed[&NodeId(3)].0.clone(), true))), Some(NodeId(3)), "being deleted");
    assert_eq!(changed(2, None), None, "its own pod is about to be deleted anyway");
}

#[test]
fn the_leader_is_asked_again_before_a_pod_is_deleted() {
    let observed = at_rest(3).observe();
    let then = observed.leader.clone().unwrap();
    let leads = |change: fn(&mut LeaderView)| {
        let mut now = then.clone();
        change(&mut now);
        observed.still_leads(NodeId(2), Some(&now))
    };
    assert!(leads(|_| {}));
    assert!(leads(|now| now.members[1].answers = false), "the restarted member itself may be silent");
    assert!(!leads(|now| now.members[2].answers = false), "another voter is silent");
    assert!(!leads(|now| now.members[2].caught_up = false), "another voter is behind");
    assert!(!leads(|now| now.term += 1), "the leader was deposed in the meantime");
    assert!(!leads(|now| now.configuration_at.index += 1), "the members have changed");
    assert!(!observed.still_leads(NodeId(2), None), "the leader does not answer, or no longer leads");
}

#[test]
fn an_object_that_was_made_anew_is_another_one() {
    let planned = Uid("a".to_owned());
    assert!(planned.is_of(Some("a")) && !planned.is_of(Some("b")) && !planned.is_of(None));
}

fn recorded(observed: &Observed) -> Recorded {
    Pass::new(version(1), observed.clone()).record(false, 0)
}

#[test]
fn only_a_committed_configuration_is_recorded() {
    let mut observed = at_rest(3).observe();
    let position = observed.recorded.configuration_at;
    let view = observed.leader.as_mut().unwrap();
    view.configuration_at.index += 1;
    view.members.pop();
    assert_eq!(recorded(&observed).voters, [1, 2].map(NodeId));
    observed.leader.as_mut().unwrap().committed = false;
    let kept = recorded(&observed);
    assert_eq!((kept.voters.len(), kept.configuration_at), (3, position));
}

#[test]
fn a_promoted_member_is_recorded_as_a_voter_first() {
    let mut world = at_rest(1);
    world.spec.replicas = 3;
    let (observed, action) = before(world, "change-members");
    assert_eq!(action.promoted().count(), 2);
    // Afterwards there may be no leader to report that they vote, and their pods are then needed to elect one.
    assert_eq!(recorded(&observed).voters, [1, 2, 3].map(NodeId));
    let mut memory = Memory::default();
    let mut pass = pass_at(&observed, &mut memory, 0, |step| *step == Step::Record);
    assert_eq!(pass.next(&mut memory, seconds(0)), Step::Act(action));
}

#[test]
fn a_cluster_id_is_recorded_as_32_digits() {
    let (observed, _) = before(World::new(1), "record-cluster-id");
    let drawn = Pass::new(version(1), observed).record(false, 0xff).cluster_id;
    assert_eq!(drawn, Some(ClusterId(format!("{}ff", "0".repeat(30)))));
}

#[test]
fn an_adopted_cluster_that_serves_clients_goes_on() {
    let mut world = at_rest(3);
    world.orphan();
    let (observed, _) = before(world, "record-adoption");
    for serves in [false, true] {
        let adopted = Pass::new(version(1), observed.clone()).record(serves, 0);
        assert_eq!((adopted.bootstrapped, adopted.became_available), (true, serves));
    }
}

#[test]
pub fn available_carries_a_generation_once_it_is_fulfilled() {
    let at_rest = at_rest(3).observe();
    let next = |before: &Observed, generation, replicas, is_led: bool| {
        let mut observed = at_rest.clone();
        observed.recorded = recorded(before);
        (observed.spec.generation, observed.spec.replicas) = (generation, replicas);
        observed.leader = observed.leader.filter(|_| is_led);
        observed
    };
    let available_at = |observed: &Observed| recorded(observed).available_at;
    let generation = at_rest.spec.generation;
    let done = at_rest.clone();
    assert_eq!(available_at(&done), Some(generation));
    let scaled = next(&done, generation + 1, 5, true);
    assert_eq!(available_at(&scaled), Some(generation), "the change is not complete");
    let mut waits = next(&done, generation + 1, 3, true);
    waits.objects.get_mut(&NodeId(2)).unwrap().pod = None;
    assert_eq!(available_at(&waits), Some(generation), "the operator is still waiting for something");
    // An outage in the middle of a change must not complete it.
    let lost = next(&scaled, generation + 1, 5, false);
    assert_eq!(available_at(&lost), None);
    let back = next(&lost, generation + 1, 5, true);
    assert_eq!(available_at(&back), Some(generation));
    let complete = next(&back, generation + 1, 3, true);
    assert_eq!(available_at(&complete), Some(generation + 1));
    // Losing a member later does not reset the generation.
    let mut disturbed = next(&complete, generation + 1, 3, true);
    disturbed.objects.get_mut(&NodeId(2)).unwrap().pod = None;
    assert!(!plan(&disturbed).settled);
    assert_eq!(available_at(&disturbed), Some(generation + 1));
}

#[test]
fn contested_objects_are_repaired_every_ten_minutes() {
    let (mut contests, day) = (Contests::default(), 24 * 3_600);
    let mut repairs = Vec::new();
    for second in 0..day {
        if contests.may_repair("Service kv", "a", seconds(second)) {
            contests.repaired("Service kv", "a", seconds(second));
            repairs.push(second);
        }
    }
    assert_eq!(repairs[..6], [0, 1, 2, 12, 32, 72]);
    assert!(repairs.len() < 24 * 6 + 10, "{}", repairs.len());
    assert!(contests.may_repair("Service kv", "b", seconds(day)), "the operator now wants another state");
    assert!(contests.may_repair("Service kv-peers", "a", seconds(day)));
}

#[test]
fn an_object_that_stayed_right_for_an_hour_is_repaired_at_once_again() {
    let mut contests = Contests::default();
    for _ in 0..3 {
        contests.repaired("Service kv", "a", seconds(0));
    }
    assert!(!contests.may_repair("Service kv", "a", seconds(0)));
    assert!(contests.may_repair("Service kv", "a", seconds(3_600)));
    contests.repaired("Service kv", "a", seconds(3_600));
    assert!(contests.may_repair("Service kv", "a", seconds(3_600)));
}

#[test]
fn a_statefulset_that_somebody_changes_back_is_left_alone_for_a_while() {
    let mut world = at_rest(3);
    world.scale_set(NodeId(2), 2);
    let (observed, mut memory) = (world.observe(), Memory::default());
    for at in 0..3 {
        pass_at(&observed, &mut memory, at, ends);
    }
    let yields = |step: &Step| matches!(step, Step::Yield(_));
    pass_at(&observed, &mut memory, 3, yields);
    pass_at(&observed, &mut memory, 13, ends);
}

#[test]
pub fn figures_wait_longer_than_news() {
    let (observed, mut memory) = (at_rest(3).observe(), Memory::default());
    let mut pass = pass_at(&observed, &mut memory, 0, |step| *step == Step::Record);
    assert!(!pass.tells(News::Nothing, &memory, seconds(0)));
    assert!(pass.tells(News::Figures, &memory, seconds(0)));
    pass.written("2".to_owned(), &mut memory, seconds(0));
    let mut told = |news| (0..60).find(|at| pass.tells(news, &memory, seconds(*at)));
    assert_eq!(told(News::Nothing), None);
    assert_eq!(told(News::Figures), Some(30));
    assert_eq!(told(News::Something), Some(1));
    let (acts, _) = before(World::new(1), "record-cluster-id");
    let mut pass = pass_at(&acts, &mut memory, 0, |step| *step == Step::Record);
    assert!(pass.tells(News::Something, &memory, seconds(0)), "a recorded action is written at once");
}

#[test]
pub fn the_cluster_is_read_again_before_a_change() {
    let mut memory = Memory::default();
    let (at_rest, (acts, _)) = (at_rest(3).observe(), before(World::new(1), "create-claim"));
    let mut first = |observed: &Observed, of: u64| {
        let mut pass = Pass::new(version(of), observed.clone());
        let step = pass.next(&mut memory, seconds(0));
        pass_at(&at_rest, &mut memory, 0, ends);
        step
    };
    assert_eq!(first(&at_rest, 1), Step::Read, "the operator has not written it yet");
    assert_eq!(first(&at_rest, 1), Step::Maintain);
    assert_eq!(first(&at_rest, 0), Step::Read, "the cache lacks the last write");
    assert_eq!(first(&acts, 1), Step::Read, "an action is planned");

    let mut pass = Pass::new(version(1), at_rest.clone());
    assert_eq!(pass.over(), Some(&version(1)));
    let another = Version { uid: Uid("another".to_owned()), ..version(2) };
    assert!(!pass.read(Some((another, at_rest.clone()))) && !pass.read(None));
    assert!(pass.read(Some((version(2), acts))));
    assert!(pass.plan().action.is_some(), "the plan must use the version that was read");
    assert_eq!(pass.over(), Some(&version(2)));
}

#[test]
fn a_lease_is_taken_when_it_was_not_renewed_for_its_duration() {
    let [mut a, mut b] = ["a", "b"].map(|name| Candidate::new(name.to_owned()));
    let lease =
        |mark: &str| Lease { holder: Some("a".to_owned()), duration: seconds(15), mark: mark.to_owned() };
    assert_eq!(a.decide(None, seconds(0)), Claiming::Take);
    for (at, mark) in [(0, "1"), (14, "1"), (15, "2"), (29, "2")] {
        assert_eq!(b.decide(Some(&lease(mark)), seconds(at)), Claiming::Wait, "{at}");
        assert_eq!(a.decide(Some(&lease(mark)), seconds(at)), Claiming::Renew);
    }
    assert_eq!(b.decide(Some(&lease("2")), seconds(30)), Claiming::Take);
    let released = Lease { holder: None, ..lease("3") };
    assert_eq!(b.decide(Some(&released), seconds(31)), Claiming::Take);
}

#[test]
pub fn a_pass_that_failed_is_repeated() {
    let mut memory = Memory::default();
    let mut pause = |failure| (0..20).map(|_| memory.failed(&failure, seconds(0), 1.0)).max();
    assert_eq!(pause(Failure::Other), Some(seconds(72)));
    assert_eq!(pause(Failure::Race), Some(Duration::from_millis(2_400)));
}

#[test]
fn nothing_is_changed_before_the_status_is_written() {
    for action in ["create-claim", "create-set", "bootstrap", "reserve", "add-learner", "change-members"] {
        let (observed, _) = before(World::new(3), action);
        let (mut memory, mut steps) = (Memory::default(), Vec::new());
        let mut pass = Pass::new(version(1), observed);
        loop {
            let step = pass.next(&mut memory, seconds(0));
            steps.push(step.clone());
            if matches!(step, Step::End(_)) {
                break;
            }
        }
        let at = |is: fn(&Step) -> bool| steps.iter().position(is).unwrap();
        let (maintained, recorded) = (at(|step| *step == Step::Maintain), at(|step| *step == Step::Record));
        assert!(maintained < recorded && recorded < at(acts), "{action}: {steps:?}");
    }
}

//! Restores and recoveries.

use std::time::Duration;

use operator_plan::{
    Action, ClusterId, Job, JobState, Kind, Memory, NodeId, Observed, Offer, Origin, Pass, Position, Report,
    ReportedState, Request, Restored, Task, Truth, Uid, Version, plan,
};

use crate::common::{STEPS, at_rest, condition};
use crate::world::World;

const HASH: &str = "0123abcd";

fn nodes(ids: &[u64]) -> Vec<NodeId> {
    ids.iter().copied().map(NodeId).collect()
}

/// Plans, records the status, and creates or deletes a Job. Returns the action.
fn pass(observed: &mut Observed) -> Option<Action> {
    let pass = Pass::new(Version { uid: Uid(String::new()), version: String::new() }, observed.clone());
    observed.recorded = pass.record(false, 7);
    let (action, jobs) = (pass.plan().action.clone(), observed.jobs.get_or_insert_default());
    match &action {
        Some(Action::CreateJob(task)) => jobs.push(Job {
            name: format!("job-{}", jobs.len()),
            uid: Uid(task.to_string()),
            task: task.to_string(),
            applies: matches!(task, Task::Apply(_)),
            outdated: false,
            state: JobState::Running,
        }),
        Some(Action::DeleteJob { uid, .. }) => jobs.retain(|job| job.uid != *uid),
        _ => {}
    }
    action
}

/// Runs passes until one has no action. Returns the names of the actions.
fn passes(observed: &mut Observed) -> Vec<&'static str> {
    std::iter::from_fn(|| pass(observed)).take(10).map(|action| action.name()).collect()
}

fn job(observed: &mut Observed) -> &mut Job {
    observed.jobs.as_mut().unwrap().last_mut().unwrap()
}

fn report(observed: &mut Observed, node: u64) -> &mut Report {
    observed.objects.get_mut(&NodeId(node)).unwrap().report.as_mut().unwrap()
}

fn open(observed: &mut Observed, node: u64, origin: Origin) {
    let report = report(observed, node);
    (report.state, report.node) = (ReportedState::Member, Some(NodeId(node)));
    (report.cluster_id, report.origin) = (Some(ClusterId("new".to_owned())), Some(origin));
}

fn failing(refused: bool) -> JobState {
    JobState::Failing { why: "no".to_owned(), refused }
}

fn annotate(observed: &mut Observed, text: &str) {
    observed.spec.recovery.recover = Some(Request::parse(text));
}

fn data_lost(observed: &Observed) -> String {
    plan(observed).conditions.into_iter().find(|one| one.kind == Kind::DataLost).unwrap().message
}

/// Returns a new cluster whose Job has just begun to restore.
fn restoring() -> Observed {
    let mut world = World::new(3);
    world.spec.recovery.restores = true;
    for _ in 0..STEPS {
        world.goes_on();
        let mut observed = Observed { jobs: Some(Vec::new()), ..world.observe() };
        match pass(&mut observed) {
            Some(Action::CreateJob(task)) => {
                assert_eq!(task, Task::Restore { nodes: nodes(&[1, 2, 3]) });
                return observed;
            }
            Some(action) if !action.is_recorded() => world.perform(&action).unwrap(),
            _ => world.recorded = observed.recorded,
        }
    }
    unreachable!("the restore must begin");
}

/// Returns a cluster that has lost the volumes of two of three members, with a plan on offer.
fn offering(lost: u64) -> Observed {
    let mut observed = Observed { jobs: Some(Vec::new()), leader: None, ..at_rest(3).observe() };
    observed.objects.retain(|node, _| node.0 == 1);
    let planning = Task::Plan { survivors: nodes(&[1]), lost: nodes(&[2, 3]) };
    assert_eq!(pass(&mut observed), Some(Action::CreateJob(planning)));
    job(&mut observed).state =
        JobState::Done(Some(Offer { hash: HASH.to_owned(), lost, ..Offer::default() }));
    observed
}

fn applying() -> Observed {
    let mut observed = offering(0);
    annotate(&mut observed, " 0123ABCD\n");
    assert_eq!(passes(&mut observed), ["record-recovery", "delete-job", "create-job"]);
    observed
}

fn recovered(observed: &Observed) -> Origin {
    let superseded = Vec::from_iter(observed.recorded.cluster_id.clone());
    Origin { superseded, hash: HASH.to_owned(), voters: nodes(&[1]), ..Origin::default() }
}

#[test]
fn a_restore_is_recorded_once_its_job_has_opened_all_nodes() {
    let mut observed = restoring();
    assert!(observed.objects.values().all(|objects| !objects.claim.as_ref().unwrap().unused));
    let restored =
        Some(Restored { source: ClusterId("old".to_owned()), layer: "l".to_owned(), timestamp: 9 });
    for node in 1..=3 {
        open(&mut observed, node, Origin { restored: restored.clone(), ..Origin::default() });
    }
    assert_eq!(pass(&mut observed), None);
    job(&mut observed).state = JobState::Done(None);
    assert_eq!(passes(&mut observed), ["record-founded", "delete-job"]);
    assert_eq!(observed.recorded.recovery.restored, restored);
    assert_eq!(observed.recorded.id_of_nodes().unwrap().0, "new");
    assert_eq!(condition(&observed, Kind::RestoreFailed), Some((Truth::False, "Restored")));
}

#[test]
fn a_restore_is_recorded_if_a_volume_is_lost_after_the_opening() {
    let mut observed = restoring();
    job(&mut observed).state = failing(true);
    open(&mut observed, 1, Origin::default());
    report(&mut observed, 2).state = ReportedState::Halted;
    report(&mut observed, 2).cluster_id = Some(ClusterId("new".to_owned()));
    assert_eq!(pass(&mut observed), None, "the Job has yet to open member 2");
    open(&mut observed, 2, Origin::default());
    assert!(matches!(pass(&mut observed), Some(Action::RecordNewCluster { .. })));
}

#[test]
fn a_failed_restore_never_starts_an_empty_cluster() {
    let mut observed = restoring();
    job(&mut observed).state = failing(true);
    assert_eq!(pass(&mut observed), None);
    assert_eq!(condition(&observed, Kind::RestoreFailed), Some((Truth::True, "JobFails")));

    job(&mut observed).outdated = true;
    observed.spec.replicas = 5;
    assert_eq!(passes(&mut observed), ["delete-job", "create-job"], "a corrected spec is tried");
    assert_eq!(observed.recorded.recovery.restores_into, nodes(&[1, 2, 3]));

    observed.spec.recovery.restores = false;
    assert_eq!(passes(&mut observed), ["delete-job"]);
    assert_eq!(condition(&observed, Kind::Stalled), Some((Truth::True, "DecisionNeeded")));
}

/// Returns a new cluster whose Job has just begun to look for a backup.
fn probing() -> Observed {
    let mut observed = Observed { jobs: Some(Vec::new()), ..World::new(3).observe() };
    (observed.spec.recovery.restores, observed.spec.recovery.if_exists) = (true, true);
    assert_eq!(passes(&mut observed), ["record-cluster-id", "create-job"]);
    observed
}

#[test]
fn a_cluster_starts_empty_only_if_its_destination_has_no_backup() {
    let mut observed = probing();
    assert_eq!(plan(&Observed { jobs: None, ..observed.clone() }).action, None);
    job(&mut observed).state = failing(false);
    assert_eq!(pass(&mut observed), None);
    assert_eq!(condition(&observed, Kind::RestoreFailed), Some((Truth::True, "JobFails")));

    job(&mut observed).state = JobState::Probed { found: false };
    assert_eq!(pass(&mut observed).unwrap().name(), "create-claim");
    job(&mut observed).outdated = true;
    assert_eq!(passes(&mut observed), ["delete-job", "create-job"], "a corrected destination is asked again");

    job(&mut observed).state = JobState::Probed { found: true };
    assert_eq!(pass(&mut observed), Some(Action::RecordRestore { nodes: nodes(&[1, 2, 3]) }));
}

#[test]
fn a_cluster_that_has_found_no_backup_starts_and_says_so() {
    let mut probed = probing();
    job(&mut probed).state = JobState::Probed { found: false };
    let mut world = World::new(3);
    (world.spec, world.recorded) = (probed.spec, probed.recorded);
    for _ in 0..STEPS {
        world.goes_on();
        let mut observed = Observed { jobs: probed.jobs.clone(), ..world.observe() };
        if observed.recorded.bootstrapped {
            assert_eq!(condition(&observed, Kind::RestoreFailed), Some((Truth::False, "NoBackup")));
            return;
        }
        match pass(&mut observed) {
            Some(action) if !action.is_recorded() => world.perform(&action).unwrap(),
            _ => world.recorded = observed.recorded,
        }
    }
    unreachable!("the cluster must start");
}

#[test]
fn a_cancelled_restore_releases_its_nodes_and_waits() {
    let mut observed = restoring();
    report(&mut observed, 2).state = ReportedState::Halted;
    annotate(&mut observed, "cancel");
    assert_eq!(passes(&mut observed), ["delete-job", "create-job"]);
    report(&mut observed, 2).state = ReportedState::Waiting;
    assert_eq!(passes(&mut observed), ["delete-job"]);
    observed.spec.recovery.recover = None;
    assert_eq!(passes(&mut observed), ["create-job"]);
}

#[test]
fn a_backup_replaces_neither_a_cluster_nor_the_decision_on_its_volumes() {
    let mut observed = Observed { jobs: Some(Vec::new()), ..at_rest(3).observe() };
    observed.spec.recovery.restores = true;
    assert!(plan(&observed).settled);
    assert_eq!(condition(&observed, Kind::RestoreFailed), Some((Truth::False, "Ignored")));

    (observed.recorded, observed.leader) = (operator_plan::Recorded::default(), None);
    observed.objects.values_mut().for_each(|objects| (objects.set, objects.report) = (None, None));
    assert_eq!(pass(&mut observed), None);
    let mut adopting = observed.clone();
    adopting.spec.retained_volumes = Some(operator_plan::RetainedVolumes::Adopt);
    assert_eq!(passes(&mut adopting)[..2], ["record-adoption", "create-set"]);
    observed.spec.retained_volumes = Some(operator_plan::RetainedVolumes::StartNew);
    assert_eq!(pass(&mut observed), Some(Action::RecordClusterId));
    assert_eq!(pass(&mut observed), Some(Action::RecordRestore { nodes: nodes(&[4, 5, 6]) }));
}

#[test]
fn only_the_hash_on_offer_starts_a_recovery() {
    let mut observed = offering(1);
    let message = data_lost(&observed);
    assert!(
        message.contains("runbooks.md#datalost") && message.ends_with("=0123abcd,accept-empty"),
        "{message}"
    );
    for text in ["", "true", "0123", "ffff,accept-empty", "finish", "cancel", HASH] {
        annotate(&mut observed, text);
        assert_eq!(pass(&mut observed), None, "{text}");
    }
    annotate(&mut observed, "0123abcd, accept-empty");
    assert!(matches!(pass(&mut observed), Some(Action::RecordRecovery(accepted)) if accepted.accept_empty));
}

#[test]
fn silent_members_are_not_planned_away() {
    let mut observed = Observed { jobs: Some(Vec::new()), leader: None, ..at_rest(3).observe() };
    observed.objects.iter_mut().skip(1).for_each(|(_, objects)| objects.report = None);
    observed.leaderless_millis = u64::MAX;
    annotate(&mut observed, HASH);
    assert_eq!(pass(&mut observed), None);
}

#[test]
fn an_offer_ends_when_a_volume_comes_back() {
    let offered = offering(0);
    let mut observed = Observed { jobs: offered.jobs, ..at_rest(3).observe() };
    annotate(&mut observed, HASH);
    assert_eq!(plan(&observed).offer, None);
    assert_eq!(passes(&mut observed), ["delete-job"]);

    // The annotation is forgotten, and later the same volumes are lost again.
    let mut observed = Observed { recorded: observed.recorded, spec: observed.spec, ..offering(0) };
    assert_eq!(pass(&mut observed), None);
}

#[test]
fn a_recovery_that_has_opened_a_node_waits_for_the_silent_ones() {
    let mut observed = applying();
    let origin = recovered(&observed);
    open(&mut observed, 1, origin);
    let mut silent = at_rest(3).observe().objects.remove(&NodeId(2)).unwrap();
    silent.report = None;
    observed.objects.insert(NodeId(2), silent);
    observed.recorded.recovery.applying.as_mut().unwrap().survivors = nodes(&[1, 2]);
    annotate(&mut observed, "cancel");
    assert!(!passes(&mut observed).contains(&"record-recovery-end"));
    observed.objects.remove(&NodeId(2));
    assert_eq!(pass(&mut observed), Some(Action::RecordRecoveryEnd));
}

#[test]
fn a_recovery_gives_the_nodes_a_new_id_and_keeps_its_log() {
    let mut observed = applying();
    let (labelled, origin) = (observed.recorded.cluster_id.clone(), recovered(&observed));
    open(&mut observed, 1, origin);
    job(&mut observed).state = JobState::Done(None);
    assert_eq!(passes(&mut observed), ["record-founded", "record-recovery-end"]);
    let recorded = &observed.recorded;
    assert_eq!((&recorded.cluster_id, recorded.id_of_nodes().unwrap().0.as_str()), (&labelled, "new"));
    assert_eq!((&recorded.voters, recorded.configuration_at), (&nodes(&[1]), Position::default()));
    assert_eq!(condition(&observed, Kind::DataLost), Some((Truth::False, "NotLost")));
}

#[test]
fn a_refused_recovery_needs_a_new_annotation() {
    let mut observed = applying();
    job(&mut observed).state = failing(true);
    assert_eq!(passes(&mut observed), ["record-recovery-end", "delete-job", "create-job"]);
    observed.jobs = offering(0).jobs;
    assert_eq!(pass(&mut observed), None);
    assert!(data_lost(&observed).ends_with("remove the annotation first"));
    observed.spec.recovery.recover = None;
    assert_eq!(pass(&mut observed), None);
    annotate(&mut observed, HASH);
    assert_eq!(passes(&mut observed)[0], "record-recovery");
}

#[test]
fn halted_nodes_are_not_abandoned_with_the_annotation() {
    let mut observed = applying();
    report(&mut observed, 1).state = ReportedState::Halted;
    job(&mut observed).state = failing(false);
    observed.spec.recovery.recover = None;
    assert_eq!(pass(&mut observed), None);
    annotate(&mut observed, "cancel");
    assert_eq!(passes(&mut observed), ["record-recovery-end", "delete-job", "create-job"]);
    assert_eq!(job(&mut observed).task, "releasing member 1");
}

#[test]
fn no_member_is_changed_during_a_recovery() {
    let Observed { jobs, recorded, spec, .. } = applying();
    let mut observed = Observed { jobs, recorded, spec, ..at_rest(3).observe() };
    observed.spec.replicas = 5;
    assert_eq!(pass(&mut observed), None);
}

#[test]
fn another_cluster_is_followed_only_if_it_replaces_this_one_or_was_adopted() {
    let mut observed = Observed { leader: None, ..at_rest(3).observe() };
    open(&mut observed, 1, Origin::default());
    assert_eq!(plan(&observed).action, None);
    (observed.recorded.first, observed.recorded.voters) = (None, Vec::new());
    assert_eq!(passes(&mut observed), ["record-founded"]);
}

#[test]
fn the_leader_of_a_replaced_cluster_is_not_believed() {
    let mut seen = at_rest(3).observe();
    let view = seen.leader.clone().unwrap();
    let response = operator_plan::StatusResponse {
        report: report(&mut seen, view.leader.0).clone(),
        leads: Some(view.clone()),
    };
    let answers = [(view.leader, Some(response))].into();
    let look = operator_plan::NodeObservations::new(
        answers,
        seen.recorded.id_of_nodes(),
        &mut Memory::default(),
        Duration::ZERO,
    );
    assert!(look.observed(seen.spec.clone(), seen.recorded.clone(), seen.objects.clone()).leader.is_some());
    seen.recorded.recovery.cluster_id = Some(ClusterId("new".to_owned()));
    assert!(look.observed(seen.spec, seen.recorded, seen.objects).leader.is_none());
}

#[test]
fn the_former_state_is_deleted_only_on_request() {
    let mut observed = Observed { jobs: Some(Vec::new()), ..at_rest(3).observe() };
    report(&mut observed, 2).origin = Some(Origin { keeps_former_state: true, ..Origin::default() });
    assert!(plan(&observed).settled);
    annotate(&mut observed, "finish");
    assert_eq!(pass(&mut observed), Some(Action::CreateJob(Task::Finish { nodes: nodes(&[2]) })));
    report(&mut observed, 2).origin = Some(Origin::default());
    assert_eq!(passes(&mut observed), ["delete-job"]);
}

//! Starts a cluster from a backup. Its nodes are recorded first, and from then on nothing bootstraps an empty cluster.
//! If the spec allows for a destination without a backup, a Job looks into the destination before that.

use crate::action::Action;
use crate::conditions::{Condition, Kind, has_lost_data, when};
use crate::ids::NodeId;
use crate::jobs::{self, Job, JobState, Task};
use crate::observed::{Observed, ReportedState};
use crate::plan::Step;
use crate::pods;
use crate::recover::Request;
use crate::regions::assign;

const WITHDRAWN: &str = "spec.restoreFrom was removed before the restore was complete: set it again. For an empty \
                         cluster, delete the KvCluster and its volume claims, and apply it again";
const IGNORED: &str = "spec.restoreFrom has no effect now, because the cluster already exists. It takes effect if the \
                       cluster is created again";

/// Returns the next step of the restore. `None` if the cluster starts empty. `first`: the lowest free node id.
pub(crate) fn step(observed: &Observed, first: NodeId) -> Option<Step> {
    if !observed.recorded.recovery.restores_into.is_empty() {
        return Some(proceed(observed));
    }
    // A disk that has been recorded may already have bootstrapped the cluster.
    if !observed.spec.recovery.restores || observed.recorded.first.is_some() {
        return None;
    }
    if observed.spec.recovery.if_exists {
        match observed.job(&Task::Probe).map(|job| &job.state) {
            Some(JobState::Probed { found: true }) => {}
            Some(JobState::Probed { found: false }) => return None,
            _ => return Some(jobs::run(observed, &Task::Probe)),
        }
    }
    // All members take part, because the data may not fit on one.
    let nodes = (first.0..).take(observed.spec.replicas.max(1) as usize).map(NodeId).collect();
    Some(Step::Act(Action::RecordRestore { nodes }, "the cluster starts from a backup".to_owned()))
}

fn task(observed: &Observed) -> Task {
    Task::Restore { nodes: observed.recorded.recovery.restores_into.clone() }
}

fn proceed(observed: &Observed) -> Step {
    let (nodes, task) = (&observed.recorded.recovery.restores_into, task(observed));
    if (observed.job(&task).is_some_and(Job::is_done) || only_lost_are_unopened(observed))
        && let Some((id, origin)) = observed.new_clusters().next()
    {
        let action = Action::RecordNewCluster { cluster_id: id.clone(), origin: origin.clone() };
        return Step::Act(action, format!("the backup was restored as cluster {id}"));
    }
    let steps = || nodes.iter().map(|node| prepare(observed, *node));
    // All pods start at once.
    if let Some(step) = steps().find(|step| matches!(step, Step::Act(..))) {
        return step;
    }
    let idle = |why: &str| match jobs::keep(observed, None) {
        Step::Done => Step::Stop(why.to_owned()),
        step => step,
    };
    if observed.spec.recovery.recover == Some(Request::Cancel) {
        return match observed.halted().is_empty() {
            true => {
                idle("the restore is cancelled: remove the annotation kvcluster.dev/recover to repeat it")
            }
            false => jobs::run(observed, &Task::Cancel { nodes: nodes.clone(), lost: Vec::new() }),
        };
    }
    if !observed.spec.recovery.restores {
        return idle(WITHDRAWN);
    }
    // Nodes close their ports while they are halted or opened, so only a new Job waits for them.
    let waiting = steps().find(|step| !matches!(step, Step::Done));
    waiting.filter(|_| observed.job(&task).is_none()).unwrap_or_else(|| jobs::run(observed, &task))
}

/// Whether some nodes have lost their volumes, and all others are open. The Job can then never succeed, so those members
/// are replaced like any others.
fn only_lost_are_unopened(observed: &Observed) -> bool {
    let open = observed.own_reports().filter(|(_, report)| report.state == ReportedState::Member);
    let open: Vec<NodeId> = open.map(|(node, _)| node).collect();
    let mut others =
        observed.recorded.recovery.restores_into.iter().filter(|node| !open.contains(node)).peekable();
    others.peek().is_some() && others.all(|node| has_lost_data(observed, *node))
}

/// Runs a node on a volume of this cluster.
fn prepare(observed: &Observed, node: NodeId) -> Step {
    let objects = observed.objects.get(&node).cloned().unwrap_or_default();
    if objects.claim.is_none() {
        let others = observed.recorded.recovery.restores_into.iter().copied();
        return Step::Act(
            assign::create_claim(observed, node, others),
            format!("member {node} needs a volume"),
        );
    }
    if let Some(step) = pods::release(observed, node, &objects) {
        return step;
    }
    if observed.usable_claim(&objects).is_none() {
        return Step::Stop(format!(
            "the volume claim of member {node} is being deleted, or does not belong to this cluster"
        ));
    }
    match pods::run(observed, node, &objects) {
        Step::Done if objects.report.is_none() => Step::Wait(pods::waits(node, &objects)),
        Step::Done => pods::use_volume(node, &objects, Step::Done),
        step => step,
    }
}

pub(crate) fn condition(observed: &Observed) -> Condition {
    let recorded = &observed.recorded;
    let fine = |reason| when(Kind::RestoreFailed, false, "", reason, String::new);
    let failed = |reason, message| when(Kind::RestoreFailed, true, reason, "", || message);
    let of_job = |task: &Task, reason| match observed.job(task).map(|job| &job.state) {
        Some(JobState::Failing { .. }) => failed("JobFails", jobs::progress(observed, task)),
        _ => fine(reason),
    };
    match (recorded.recovery.restores_into.is_empty(), observed.spec.recovery.restores) {
        (true, _) if recorded.recovery.found_no_backup => {
            let message =
                "the cluster has started empty, because the destination had no backup of it".to_owned();
            Condition { message, ..fine("NoBackup") }
        }
        (true, true) if recorded.bootstrapped || recorded.first.is_some() => {
            Condition { message: IGNORED.to_owned(), ..fine("Ignored") }
        }
        (true, true) if observed.spec.recovery.if_exists => of_job(&Task::Probe, "Probing"),
        (true, _) => fine("NoRestore"),
        _ if recorded.bootstrapped => fine("Restored"),
        (false, false) => failed("DecisionNeeded", WITHDRAWN.to_owned()),
        (false, true) => of_job(&task(observed), "Restoring"),
    }
}

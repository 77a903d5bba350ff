//! Recovers a cluster that has lost a majority. The operator only offers a plan, which a person accepts by its hash.

use std::collections::BTreeSet;

use crate::action::Action;
use crate::conditions::{has_lost_data, join, lost_majority};
use crate::ids::NodeId;
use crate::jobs::{self, JobState, Task};
use crate::members::Members;
use crate::observed::Observed;
use crate::plan::Step;

/// The annotation of a KvCluster with which a person decides on a recovery.
pub const RECOVER: &str = "kvcluster.dev/recover";
/// Follows the hash, to give up keys that have no copy left.
const ACCEPT_EMPTY: &str = ",accept-empty";

/// The value of the annotation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Apply the plan with this hash.
    Apply {
        /// The hash.
        hash: String,
        /// Whether keys without a copy are given up.
        accept_empty: bool,
    },
    /// Undo a recovery or a restore that has not opened the new cluster yet.
    Cancel,
    /// Delete the state from before the recovery.
    Finish,
}

impl Request {
    /// Reads the annotation. Any other text is the hash of no plan.
    #[must_use]
    pub fn parse(text: &str) -> Self {
        let text: String = text.to_lowercase().split_whitespace().collect();
        match (text.as_str(), text.strip_suffix(ACCEPT_EMPTY)) {
            ("cancel", _) => Self::Cancel,
            ("finish", _) => Self::Finish,
            (all, hash) => Self::Apply { hash: hash.unwrap_or(all).to_owned(), accept_empty: hash.is_some() },
        }
    }
}

/// What a recovery would keep and lose.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Offer {
    /// The hash that accepts it.
    pub hash: String,
    /// The number of key spans that keep every acknowledged write.
    pub intact: u64,
    /// The number of those that may lack their last writes.
    pub possibly_behind: u64,
    /// The number of those without a copy.
    pub lost: u64,
    /// The number of transactions that are discarded although they may have been committed.
    pub doubtful: u64,
    /// The number of committed transactions that may be incomplete.
    pub torn: u64,
    /// The time of the latest backup that the survivors know of.
    pub latest_backup: Option<String>,
}

/// A plan that a person has accepted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Accepted {
    /// Its hash.
    pub hash: String,
    /// Whether keys without a copy are given up.
    pub accept_empty: bool,
    /// The nodes that it was planned with.
    pub survivors: Vec<NodeId>,
}

impl Observed {
    /// Returns the hash in the annotation.
    pub(crate) fn requested_hash(&self) -> Option<&String> {
        match &self.spec.recovery.recover {
            Some(Request::Apply { hash, .. }) => Some(hash),
            _ => None,
        }
    }
}

/// Returns the nodes that may have data, and those that have certainly lost theirs. Silence is no loss.
fn survivors_and_lost(observed: &Observed, members: &Members<'_>) -> (Vec<NodeId>, Vec<NodeId>) {
    let used = observed.objects.iter().filter(|(_, objects)| {
        objects.claim.as_ref().is_none_or(|claim| observed.owns(claim) && !claim.unused && !claim.removed)
    });
    let mut nodes: BTreeSet<NodeId> = used.map(|(node, _)| *node).collect();
    nodes.extend(observed.known_voters().into_iter().chain(members.iter().map(|member| member.node)));
    nodes.into_iter().partition(|node| !has_lost_data(observed, *node))
}

/// Returns the task that plans a recovery, if one is needed and possible.
fn planning(observed: &Observed, members: &Members<'_>) -> Option<Task> {
    // Nodes that an earlier attempt has halted no longer tell which ranges lack a majority.
    if lost_majority(observed, members).is_none() && observed.halted().is_empty() {
        return None;
    }
    let (survivors, lost) = survivors_and_lost(observed, members);
    let is_possible = observed.recorded.bootstrapped && !survivors.is_empty() && !lost.is_empty();
    is_possible.then_some(Task::Plan { survivors, lost })
}

/// Returns the plan that a person can accept now.
pub(crate) fn offer<'a>(observed: &'a Observed, members: &Members<'_>) -> Option<&'a Offer> {
    match &observed.job(&planning(observed, members)?)?.state {
        JobState::Done(offer) => offer.as_ref(),
        JobState::Running | JobState::Failing { .. } | JobState::Probed { .. } => None,
    }
}

/// Returns the hash in the annotation if the cluster works without a recovery. Left as it is, that hash would accept a
/// later plan that nobody has read.
pub(crate) fn needless_hash(observed: &Observed) -> Option<&String> {
    let is_needless = |_: &&String| {
        let members = Members::of(observed);
        members.view.is_some() && planning(observed, &members).is_none()
    };
    observed.requested_hash().filter(is_needless)
}

pub(crate) fn step(observed: &Observed, members: &Members<'_>) -> Step {
    if let Some(accepted) = &observed.recorded.recovery.applying {
        return apply(observed, accepted);
    }
    let (request, halted) = (&observed.spec.recovery.recover, observed.halted());
    if let (Some(Request::Apply { hash, accept_empty }), Some(offer)) = (request, offer(observed, members))
        && *hash == offer.hash
        && (*accept_empty || offer.lost == 0)
        && observed.recorded.recovery.spent.as_ref() != Some(hash)
    {
        let (survivors, _) = survivors_and_lost(observed, members);
        let accepted = Accepted { hash: hash.clone(), accept_empty: *accept_empty, survivors };
        return Step::Act(Action::RecordRecovery(accepted), format!("the recovery {hash} was accepted"));
    }
    if *request == Some(Request::Cancel) && !halted.is_empty() {
        let (nodes, lost) = survivors_and_lost(observed, members);
        return jobs::run(observed, &Task::Cancel { nodes, lost });
    }
    let finishing = finishing(observed, members);
    match (jobs::keep(observed, planning(observed, members).or(finishing.clone()).as_ref()), finishing) {
        (Step::Done, _) if !halted.is_empty() => Step::Wait(format!(
            "member {} is halted for a recovery: complete that, or set the annotation {RECOVER}=cancel",
            join(&halted)
        )),
        (Step::Done, Some(task)) => Step::Wait(jobs::progress(observed, &task)),
        (step, _) => step,
    }
}

/// Returns the task that deletes the former state, if that is asked for and there is any.
fn finishing(observed: &Observed, members: &Members<'_>) -> Option<Task> {
    let keeps = |node: &NodeId| {
        let origin = observed.report(*node).and_then(|report| report.origin.as_ref());
        origin.is_some_and(|origin| origin.keeps_former_state)
    };
    let nodes: Vec<NodeId> = members.iter().map(|member| member.node).filter(keeps).collect();
    let is_asked = observed.spec.recovery.recover == Some(Request::Finish);
    (is_asked && !nodes.is_empty()).then_some(Task::Finish { nodes })
}

/// Carries out a recovery. No member is changed meanwhile: halted ones are silent, and could be taken for lost.
fn apply(observed: &Observed, accepted: &Accepted) -> Step {
    let (task, hash) = (Task::Apply(accepted.clone()), &accepted.hash);
    let end = |how: &str| Step::Act(Action::RecordRecoveryEnd, format!("the recovery {hash} {how}"));
    let has_halted = !observed.halted().is_empty();
    let has_opened = observed.new_clusters().any(|(_, origin)| origin.hash == *hash);
    let is_silent = |node: &NodeId| {
        observed.own_reports().all(|(own, _)| own != *node) && !has_lost_data(observed, *node)
    };
    let is_cancelled = observed.spec.recovery.recover == Some(Request::Cancel);
    match observed.job(&task).map(|job| &job.state) {
        Some(JobState::Done(_)) => end("is complete"),
        // Once a node has opened the new cluster, the others can only follow.
        _ if has_opened && (has_halted || accepted.survivors.iter().any(is_silent)) => {
            jobs::run(observed, &task)
        }
        _ if is_cancelled => end("was cancelled"),
        _ if has_halted => jobs::run(observed, &task),
        Some(JobState::Failing { why, refused: true }) => end(&format!("was refused: {why}")),
        Some(JobState::Failing { .. }) if observed.requested_hash() != Some(hash) => end("was withdrawn"),
        _ => jobs::run(observed, &task),
    }
}

/// Says what a person can do about a lost majority, other than bringing back a volume.
pub(crate) fn advice(observed: &Observed, members: &Members<'_>) -> String {
    if let Some(accepted) = &observed.recorded.recovery.applying {
        return jobs::progress(observed, &Task::Apply(accepted.clone()));
    }
    let Some(task) = planning(observed, members) else {
        return "No member has data to recover from".to_owned();
    };
    let Some(Offer { hash, intact, possibly_behind, lost, .. }) = offer(observed, members) else {
        return match observed.job(&task).filter(|job| job.is_done()) {
            Some(job) => format!("Job {} has found nothing to recover", job.name),
            None if observed.spec.paused => "No recovery is planned while spec.paused is set".to_owned(),
            None => format!("No recovery is on offer yet: {}", jobs::progress(observed, &task)),
        };
    };
    let hint = match observed.requested_hash() {
        Some(asked) if asked != hash => ". The annotation has another hash",
        Some(asked) if observed.recorded.recovery.spent.as_ref() == Some(asked) => {
            ". Its hash is from an earlier attempt or outage: remove the annotation first"
        }
        _ => "",
    };
    let suffix = if *lost > 0 { ACCEPT_EMPTY } else { "" };
    format!(
        "A recovery would leave {intact} key spans intact, {possibly_behind} possibly behind and {lost} lost. To accept \
         that, set the annotation {RECOVER}={hash}{suffix}{hint}"
    )
}

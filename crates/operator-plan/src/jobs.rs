//! The Jobs that run kvctl for a restore or a recovery. A cluster has one at a time, which is repeated until it succeeds.

use std::fmt;

use crate::action::Action;
use crate::conditions::join;
use crate::ids::{NodeId, Uid};
use crate::observed::Observed;
use crate::plan::Step;
use crate::recover::{Accepted, Offer};

/// A command of kvctl. Each is safe to repeat.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Task {
    /// Finds out whether the destination in the spec has a backup of this cluster. Changes nothing.
    Probe,
    /// Restores the backup that the spec names.
    Restore {
        /// The empty nodes.
        nodes: Vec<NodeId>,
    },
    /// Finds out what a recovery would keep. Changes nothing.
    Plan {
        /// The nodes to ask.
        survivors: Vec<NodeId>,
        /// The nodes whose data is gone.
        lost: Vec<NodeId>,
    },
    /// Carries out a recovery.
    Apply(Accepted),
    /// Releases halted nodes.
    Cancel {
        /// The nodes to ask.
        nodes: Vec<NodeId>,
        /// The nodes whose data is gone.
        lost: Vec<NodeId>,
    },
    /// Deletes the state that nodes had before a recovery.
    Finish {
        /// The nodes that keep it.
        nodes: Vec<NodeId>,
    },
}

/// Describes the task. Different tasks have different descriptions.
impl fmt::Display for Task {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Probe => write!(out, "looking for a backup"),
            Self::Restore { nodes } => write!(out, "restoring the backup into member {}", join(nodes)),
            Self::Plan { survivors, lost } => {
                write!(out, "planning a recovery from member {} without {}", join(survivors), join(lost))
            }
            Self::Apply(Accepted { hash, survivors, .. }) => {
                write!(out, "applying the recovery {hash} to member {}", join(survivors))
            }
            Self::Cancel { nodes, .. } => write!(out, "releasing member {}", join(nodes)),
            Self::Finish { nodes } => write!(out, "deleting the former state of member {}", join(nodes)),
        }
    }
}

/// A Job of the cluster.
#[derive(Clone, Debug)]
pub struct Job {
    /// Its name.
    pub name: String,
    /// The uid of this incarnation.
    pub uid: Uid,
    /// The description of its [`Task`].
    pub task: String,
    /// Whether it applies a recovery. It then stays, because its log tells what the recovery has done.
    pub applies: bool,
    /// Whether it was made from another spec, or has given up.
    pub outdated: bool,
    /// How far it is.
    pub state: JobState,
}

/// How far a Job is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum JobState {
    /// It has not failed yet.
    Running,
    /// It cannot start, or its last attempt has failed.
    Failing {
        /// The explanation of kvctl or of Kubernetes.
        why: String,
        /// Whether kvctl has refused the command.
        refused: bool,
    },
    /// It has succeeded. A plan has an offer, unless no recovery is needed.
    Done(Option<Offer>),
    /// It has looked for a backup.
    Probed {
        /// Whether there is one.
        found: bool,
    },
}

impl Job {
    pub(crate) fn is_done(&self) -> bool {
        matches!(self.state, JobState::Done(_) | JobState::Probed { .. })
    }

    fn does(&self, task: &Task) -> bool {
        // What was done stays done, but what was found holds only for the destination that was asked.
        let lasts = self.is_done() && *task != Task::Probe;
        self.task == task.to_string() && (lasts || !self.outdated)
    }
}

impl Observed {
    /// Returns the Job that carries out a task.
    pub(crate) fn job(&self, task: &Task) -> Option<&Job> {
        self.jobs.iter().flatten().find(|job| job.does(task))
    }
}

/// Deletes all other Jobs, and then starts the one for `wanted`.
pub(crate) fn keep(observed: &Observed, wanted: Option<&Task>) -> Step {
    let Some(jobs) = &observed.jobs else { return Step::Done };
    let is_record = |job: &Job| job.applies && job.is_done() && !matches!(wanted, Some(Task::Apply(_)));
    let stays = |job: &Job| wanted.is_some_and(|task| job.does(task)) || is_record(job);
    if let Some(Job { name, uid, .. }) = jobs.iter().find(|job| !stays(job)) {
        let action = Action::DeleteJob { name: name.clone(), uid: uid.clone() };
        return Step::Act(action, format!("Job {name} is no longer needed"));
    }
    match wanted.filter(|task| observed.job(task).is_none()) {
        Some(task) => Step::Act(Action::CreateJob(task.clone()), task.to_string()),
        None => Step::Done,
    }
}

/// Says how far a task is.
pub(crate) fn progress(observed: &Observed, task: &Task) -> String {
    match observed.job(task) {
        Some(Job { name, state: JobState::Failing { why, .. }, .. }) => {
            format!("{task}, but Job {name} fails and is repeated: {why}")
        }
        Some(Job { name, .. }) => format!("{task} in Job {name}"),
        None if observed.jobs.is_none() => {
            format!(
                "{task} needs a Job, but Jobs cannot be listed: install the roles of this version's chart"
            )
        }
        None => task.to_string(),
    }
}

/// Runs a task before anything else.
pub(crate) fn run(observed: &Observed, task: &Task) -> Step {
    match keep(observed, Some(task)) {
        Step::Done => Step::Stop(progress(observed, task)),
        step => step,
    }
}

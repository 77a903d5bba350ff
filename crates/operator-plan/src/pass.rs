//! One pass over a cluster, without I/O: observe, plan, confirm, maintain, record, act.
//!
//! A pass examines the whole cluster and carries out at most one action. The caller observes the cluster, then calls
//! [`Pass::next`] and carries out the returned step until the pass ends. The caller is either the operator, with the
//! Kubernetes API, or the simulator, with a fake Kubernetes that fails. If something goes wrong, the caller drops the
//! pass; [`Memory::failed`] returns when the next one is due, and that one starts from the actual state.

use std::fmt;
use std::time::Duration;

use crate::action::Action;
use crate::confirm::Precondition;
use crate::ids::{NodeId, Uid};
use crate::memory::Memory;
use crate::mutant::{Mutant, planted};
use crate::observed::{Observed, Recorded};
use crate::pace::{self, News};
use crate::plan::{Plan, plan};
use crate::record;
use crate::security::Findings;

/// The next step of a pass.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Step {
    /// Read the KvCluster again, and pass it to [`Pass::read`].
    Read,
    /// Look these up again. If anything differs from what was observed, end the pass as a [race](crate::Failure::Race).
    Confirm(Vec<Precondition>),
    /// Maintain what is always safe to update: Services, the disruption budget, labels, and owners
    /// ([`Pass::checks_owners`]). Then call [`Pass::maintained`]. Maintain certificates and modes, too, and call
    /// [`Pass::secured`].
    Maintain,
    /// Build the status with [`Pass::record`], and write it if [`Pass::tells`] returns true. Then call
    /// [`Pass::written`].
    Record,
    /// Carry out this action, then call [`Pass::acted`].
    Act(Action),
    /// Somebody else keeps changing this back: end the pass as [refused](crate::Failure::Refused).
    Yield(Contested),
    /// There is no action. Request the sizes of volumes that [`Pass::resizes`] returns. After that, the pass has failed
    /// if something could not be maintained.
    Rest,
    /// The pass is complete, and the next one is due after this pause.
    End(Duration),
}

/// The part of a StatefulSet that somebody else keeps changing back.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Contested {
    /// The number of its pods.
    Pods(NodeId),
    /// Its template.
    Template(NodeId),
}

impl fmt::Display for Contested {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Pods(node) => write!(out, "the number of pods of member {node}"),
            Self::Template(node) => write!(out, "the template of member {node}"),
        }
    }
}

/// A KvCluster as it was read.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Version {
    /// The uid of this incarnation.
    pub uid: Uid,
    /// The resource version, which changes with every write.
    pub version: String,
}

/// The last completed stage.
#[derive(Clone, Copy, Debug)]
enum Stage {
    Observed,
    Read,
    /// What the status is about to record was confirmed.
    Confirmed,
    Maintained,
    Recorded,
    /// The action that comes next was confirmed.
    Prepared,
    Acted,
}

/// One pass.
#[derive(Clone, Debug)]
pub struct Pass {
    cluster: Version,
    observed: Observed,
    plan: Plan,
    stage: Stage,
    /// How long the operator has been waiting.
    waited: Duration,
    /// Time until the status is due, if it was too early to write it.
    untold: Option<Duration>,
}

impl Pass {
    /// Creates a pass that starts with this observation of `cluster`.
    #[must_use]
    pub fn new(cluster: Version, observed: Observed) -> Self {
        let plan = planned(&observed);
        Self { cluster, observed, plan, stage: Stage::Observed, waited: Duration::ZERO, untold: None }
    }

    /// Returns the input of the plan.
    #[must_use]
    pub fn observed(&self) -> &Observed {
        &self.observed
    }

    /// Returns the KvCluster as it was last read or written.
    pub(crate) fn cluster(&self) -> &Version {
        &self.cluster
    }

    /// Returns the current plan.
    #[must_use]
    pub fn plan(&self) -> &Plan {
        &self.plan
    }

    /// Returns the next step.
    pub fn next(&mut self, memory: &mut Memory, now: Duration) -> Step {
        let action = self.plan.action.clone();
        match self.stage {
            Stage::Observed => {
                self.stage = Stage::Read;
                if self.is_doubted(memory) { Step::Read } else { self.next(memory, now) }
            }
            // A recorded action takes effect when the status is written, so it is confirmed first. All others are
            // confirmed right before they are carried out.
            Stage::Read => {
                self.stage = Stage::Confirmed;
                let action = action.filter(Action::is_recorded);
                self.confirm(action.as_ref()).unwrap_or_else(|| self.next(memory, now))
            }
            Stage::Confirmed => {
                self.stage = Stage::Maintained;
                Step::Maintain
            }
            Stage::Maintained => {
                self.stage = Stage::Recorded;
                self.waited = memory.waiting(!self.plan.doing.is_empty(), now);
                Step::Record
            }
            Stage::Recorded => {
                self.stage = Stage::Prepared;
                memory.attempts(action.as_ref());
                let action = action.filter(|action| !action.is_recorded());
                self.confirm(action.as_ref()).unwrap_or_else(|| self.next(memory, now))
            }
            Stage::Prepared => {
                self.stage = Stage::Acted;
                match action {
                    Some(action) => self.act(action, memory, now),
                    None => Step::Rest,
                }
            }
            Stage::Acted => {
                // Only now: after a failed pass, the KvCluster is read again.
                memory.written = Some(self.cluster.version.clone());
                memory.completed();
                let due = pace::due(&self.plan, self.waited);
                Step::End(self.untold.map_or(due, |soon| due.min(soon)))
            }
        }
    }

    /// Whether the KvCluster has to be read again: before any change, and while the cache lacks the last write.
    fn is_doubted(&self, memory: &Memory) -> bool {
        let is_written = memory.written.as_ref() == Some(&self.cluster.version);
        (self.plan.action.is_some() || !is_written) && !planted(Mutant::WritesBlindly)
    }

    fn confirm(&self, action: Option<&Action>) -> Option<Step> {
        let preconditions = self.observed.preconditions(action?);
        (!preconditions.is_empty()).then_some(Step::Confirm(preconditions))
    }

    fn act(&self, action: Action, memory: &Memory, now: Duration) -> Step {
        #[cfg(feature = "mutant")]
        if let Some(stop) = crate::mutant::premature(&self.observed, &action) {
            return Step::Act(stop);
        }
        match self.contested() {
            Some((what, state)) if !memory.contests.may_repair(&what.to_string(), &state, now) => {
                Step::Yield(what)
            }
            _ => Step::Act(action),
        }
    }

    /// Returns the part of a StatefulSet that somebody else may keep changing back, and the state that the action gives
    /// it.
    fn contested(&self) -> Option<(Contested, String)> {
        match self.plan.action.as_ref()? {
            Action::ScaleSet { node, uid, replicas } => {
                Some((Contested::Pods(*node), format!("{uid} {replicas}")))
            }
            Action::UpdateSet { node, uid } => {
                Some((Contested::Template(*node), format!("{uid} {}", self.observed.spec.template)))
            }
            _ => None,
        }
    }

    /// Takes the current KvCluster, or `None` if it is gone. Returns false if the pass must end because the KvCluster
    /// is another one.
    #[must_use]
    pub fn read(&mut self, live: Option<(Version, Observed)>) -> bool {
        let Some((cluster, observed)) = live.filter(|(live, _)| live.uid == self.cluster.uid) else {
            return false;
        };
        if cluster != self.cluster {
            self.plan = planned(&observed);
            (self.cluster, self.observed) = (cluster, observed);
        }
        true
    }

    /// Whether objects of the cluster may be changed. Their labels contain the cluster id, so nothing is created before
    /// that is known.
    #[must_use]
    pub fn may_change_objects(&self) -> bool {
        let Observed { spec, recorded, .. } = &self.observed;
        recorded.cluster_id.is_some() && !spec.paused && !spec.deleting
    }

    /// Takes explanations of what could not be maintained and why clients do not reach the members.
    pub fn maintained(&mut self, not_kept: Option<String>, misled: Option<String>) {
        if not_kept.is_some() || misled.is_some() {
            (self.observed.not_kept, self.observed.misled) = (not_kept, misled);
            self.plan = planned(&self.observed);
        }
    }

    /// Takes the outcome of maintaining certificates and modes. It affects the conditions, but not the action.
    pub fn secured(&mut self, findings: Findings) {
        if findings != self.observed.security {
            self.observed.security = findings;
            self.plan = planned(&self.observed);
        }
    }

    /// Returns what the status has to record. `serves`: whether the client Service already reaches members. `random`:
    /// the id for a new cluster.
    #[must_use]
    pub fn record(&self, serves: bool, random: u128) -> Recorded {
        record::record(&self.observed, &self.plan, serves, random)
    }

    /// Whether to write a status with these news now. What an action records is written immediately, before the action
    /// is carried out.
    #[must_use]
    pub fn tells(&mut self, news: News, memory: &Memory, now: Duration) -> bool {
        if planted(Mutant::WritesAtRest) {
            return true;
        }
        let last = memory.status_written.filter(|_| self.plan.action.is_none());
        let Some(pause) = pace::before_writing(news, last, now) else { return false };
        self.untold = Some(pause).filter(|pause| !pause.is_zero());
        self.untold.is_none()
    }

    /// Returns the version that the status update must be based on: the one that was read. `None`: any version.
    #[must_use]
    pub fn over(&self) -> Option<&Version> {
        (!planted(Mutant::WritesBlindly)).then_some(&self.cluster)
    }

    /// Records that the status was written, which gave the KvCluster this version.
    pub fn written(&mut self, version: String, memory: &mut Memory, now: Duration) {
        self.cluster.version = version;
        memory.status_written = Some(now);
    }

    /// Records that the action was carried out.
    pub fn acted(&self, memory: &mut Memory, now: Duration) {
        if let Some((what, state)) = self.contested() {
            memory.contests.repaired(&what.to_string(), &state, now);
        }
        memory.acted();
    }
}

/// Returns the plan for an observation.
fn planned(observed: &Observed) -> Plan {
    #[cfg(feature = "mutant")]
    if let Some(mistaken) = crate::mutant::mistaken(observed) {
        return plan(&mistaken);
    }
    plan(observed)
}

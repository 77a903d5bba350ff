//! The rules of a plan, in order of priority.

use std::collections::{BTreeMap, BTreeSet};

use crate::action::Action;
use crate::budget::{self, Budget};
use crate::conditions::{self, Condition, join};
use crate::ids::NodeId;
use crate::members::Members;
use crate::mutant::{Mutant, planted};
use crate::observed::{Observed, Role, VolumeSize};
use crate::ranges::{self, RangeSummary};
use crate::recover::Offer;
use crate::{
    admit, cleanup, decommission, grow, layout, origin, recover, regions, repair, roll, shrink, start, zones,
};

/// What to do next, and what to report.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The single action to carry out now. `None`: wait, or there is nothing to do.
    pub action: Option<Action>,
    /// What the action is for, or what the operator is waiting for, for messages. Empty if there is nothing to do.
    pub doing: Vec<String>,
    /// All conditions, in a fixed order.
    pub conditions: Vec<Condition>,
    /// Whether the cluster matches its spec and the operator may keep it that way. Only then is the condition `Ready`
    /// true, and only then does `Available` get the current generation, so that `kubectl wait` for either never returns
    /// before a change is complete.
    pub settled: bool,
    /// Whether clients may be sent to pods, because the cluster has been available.
    pub serving: bool,
    /// The role of each member, for labels.
    pub roles: BTreeMap<NodeId, Role>,
    /// The region of each node, for labels. Empty unless the spec has regions.
    pub regions: BTreeMap<NodeId, String>,
    /// The nodes that are being replaced or removed. New pods are spread as if theirs were gone.
    pub outgoing: BTreeSet<NodeId>,
    /// The disruption budget, if there is to be one.
    pub budget: Option<Budget>,
    /// The ranges. `None` without a leader.
    pub ranges: Option<RangeSummary>,
    /// The recovery that a person can accept.
    pub offer: Option<Offer>,
}

impl Plan {
    /// Whether the members are known. While they are not, the labels of pods and the disruption budget stay as they
    /// are.
    #[must_use]
    pub fn knows_members(&self) -> bool {
        !self.roles.is_empty()
    }

    /// Whether clients may be sent to the pod of this node. A node that is not a member serves no data of the cluster.
    #[must_use]
    pub fn admits_clients_to(&self, node: NodeId) -> bool {
        self.serving && self.roles.contains_key(&node)
    }
}

/// The result of a single rule.
pub(crate) enum Step {
    /// The rule has nothing to do.
    Done,
    /// Carry out this action now.
    Act(Action, String),
    /// The rule is waiting for something. Later rules still apply.
    Wait(String),
    /// The rule is waiting for something that must happen before anything else.
    Stop(String),
}

impl Step {
    /// Returns the first of several steps, each about a different member. Recently refused actions come after all
    /// others.
    pub(crate) fn first(observed: &Observed, steps: impl Iterator<Item = Self>) -> Self {
        let mut found = Self::Done;
        for step in steps {
            match &step {
                Self::Act(action, _) if observed.refusal(action).is_none() => return step,
                _ if matches!(found, Self::Done) => found = step,
                _ => {}
            }
        }
        found
    }
}

type Rule = fn(&Observed, &Members<'_>) -> Step;

/// In order of priority. If a rule only waits, the next ones still apply.
const RULES: [Rule; 15] = [
    origin::follow,
    start::restore,
    recover::step,
    admit::step,
    layout::step,
    regions::tell::step,
    decommission::cancel,
    repair::step,
    cleanup::step,
    grow::finish,
    zones::step,
    shrink::step,
    roll::step,
    grow::step,
    decommission::finish,
];

/// Returns what to do next about a cluster.
pub fn plan(observed: &Observed) -> Plan {
    let members = Members::of(observed);
    let (action, doing) = next(observed, &members);
    let is_left_alone = (observed.spec.paused && !planted(Mutant::PausedIsSettled)) || observed.spec.deleting;
    let settled = action.is_none()
        && doing.is_empty()
        && !is_left_alone
        && observed.recorded.became_available
        && members.view.is_some();
    Plan {
        conditions: conditions::all(observed, &members, &doing, settled),
        settled,
        // Clients are admitted before the status reports it.
        serving: observed.recorded.became_available || action == Some(Action::RecordAvailable),
        roles: members.iter().map(|member| (member.node, member.role)).collect(),
        regions: observed
            .objects
            .keys()
            .filter_map(|node| Some((*node, observed.region(*node)?.clone())))
            .collect(),
        outgoing: outgoing(observed, &members),
        budget: budget::of(observed, &members),
        ranges: ranges::summary(observed, &members),
        offer: recover::offer(observed, &members).cloned(),
        action,
        doing,
    }
}

fn outgoing(observed: &Observed, members: &Members<'_>) -> BTreeSet<NodeId> {
    let Some(view) = members.view else {
        return BTreeSet::new();
    };
    let goes = |node: &NodeId| match members.get(*node) {
        Some(_) => observed.is_leaving(*node) || members.is_decommissioning(*node),
        None => view.reserved != Some(*node),
    };
    observed.objects.keys().copied().filter(goes).collect()
}

fn next(observed: &Observed, members: &Members<'_>) -> (Option<Action>, Vec<String>) {
    // After deletion, the garbage collector cleans up: all objects except retained volumes have the KvCluster as their
    // owner.
    if observed.spec.deleting || (observed.spec.paused && !planted(Mutant::PauseIgnored)) {
        return (None, Vec::new());
    }
    let mut doing = Vec::new();
    if !observed.recorded.bootstrapped {
        return match start::step(observed) {
            Step::Act(action, why) => match observed.refusal(&action) {
                None => (Some(action), vec![why]),
                Some(reason) => (Some(action), vec![refused(&why, reason)]),
            },
            Step::Wait(why) | Step::Stop(why) => (None, vec![why]),
            Step::Done => (None, doing),
        };
    }
    let mut put_off = None;
    for rule in RULES {
        match rule(observed, members) {
            Step::Done => {}
            Step::Act(Action::ChangeMembers { changes, .. }, why) if !members.survives(&changes) => {
                doing.push(format!("{why}: waiting until the change leaves a responsive majority"));
            }
            // Changes of the layout take turns with other actions, so that neither can starve the other by failing.
            Step::Act(action, why) if has_had_its_turn(observed, &action) => {
                doing.push(why);
                put_off.get_or_insert(action);
            }
            Step::Act(action, why) => {
                let Some(reason) = observed.refusal(&action) else { return (Some(action), vec![why]) };
                doing.push(refused(&why, reason));
                put_off.get_or_insert(action);
                if observed.recorded.recovery.applying.is_some() {
                    break;
                }
            }
            Step::Wait(why) => doing.push(why),
            Step::Stop(why) => {
                doing.push(why);
                break;
            }
        }
    }
    doing.extend(decommission::awaited(observed, members));
    let awaited =
        ranges::awaited(observed, members).filter(|what| !doing.iter().any(|said| said.ends_with(what)));
    doing.extend(awaited.map(|what| format!("waiting until {what}")));
    doing.extend(members.down().map(|member| {
        format!("waiting for member {} to become ready{}", member.node, observed.why_down(member.node))
    }));
    let needed: Vec<NodeId> = members.needed().map(|member| member.node).collect();
    // Whatever else is going on explains this.
    if doing.is_empty() && !needed.is_empty() {
        doing.push(format!(
            "waiting until every range would keep its majority without member {}",
            join(&needed)
        ));
    }
    let growing = members.iter().filter(|member| observed.has_volume(member.node, VolumeSize::Grows));
    doing.extend(growing.map(|member| format!("waiting for the volume of member {} to expand", member.node)));
    doing.extend(observed.not_kept.clone());
    doing.extend(observed.security.waiting.iter().cloned());
    // There is nothing else to do, so retry the refused action: it may be accepted by now.
    (put_off, doing)
}

fn has_had_its_turn(observed: &Observed, action: &Action) -> bool {
    action.is_about_layout() && observed.remembered.layout_was_last && observed.refusal(action).is_none()
}

fn refused(why: &str, reason: &str) -> String {
    format!("{why}, but the action was refused: {reason}")
}

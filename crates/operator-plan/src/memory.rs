//! What the operator remembers about a cluster between two passes. All of it can be lost at any time.
//!
//! All times are readings of the same monotonic clock.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::action::Action;
use crate::contests::Contests;
use crate::failure::Failure;
use crate::ids::{NodeId, Uid};
use crate::observed::{Refusal, Remembered};
use crate::pace;
use crate::ranges::PASSING_MILLIS;
use crate::volumes::Volumes;

/// How long a cached answer about the machine of a volume is valid.
const LOST_IS_BELIEVED: Duration = Duration::from_secs(10);
/// How long a refused action gives way to others. It is retried before this ends, so that the status always explains
/// the failure.
const REFUSAL_COUNTS: Duration = Duration::from_secs(120);
/// If two looks are further apart than this, they say nothing about the time between them.
const MOST_BETWEEN_LOOKS: Duration = Duration::from_secs(60);
/// Time within which a replaced pod normally reappears.
const REPLACED_WITHIN: Duration = Duration::from_secs(5);

/// What consecutive passes over a cluster remember.
#[derive(Clone, Debug, Default)]
pub struct Memory {
    /// Objects that somebody else keeps changing back.
    pub contests: Contests,
    /// Refused volume sizes, and what is known about the owners of volume claims.
    pub volumes: Volumes,
    /// When the status was last written.
    pub status_written: Option<Duration>,
    /// The version of the KvCluster that the last pass read or wrote.
    pub(crate) written: Option<String>,
    /// The action that the current pass is carrying out.
    attempted: Option<Action>,
    /// Whether the last pass attempted a change of the layout.
    layout_was_last: bool,
    /// When a leader was last seen, or when the operator first looked for one.
    leader_seen: Option<Duration>,
    /// The time of the last look, if it found a leader.
    last_led: Option<Duration>,
    /// Since when every look has found ranges without a leader.
    ranges_leaderless_since: Option<Duration>,
    /// The copying that the operator was waiting for at the last look at a leader.
    backlog: u64,
    /// Since when every look has found a member behind in some range.
    behind_since: BTreeMap<NodeId, Duration>,
    /// How long each member has not answered the leader, across changes of leadership.
    silent: BTreeMap<NodeId, Duration>,
    /// When certificates may last have cut each member off.
    cut_off: BTreeMap<NodeId, Duration>,
    /// Whether the machine of a volume is gone, and when this was determined.
    lost: BTreeMap<NodeId, (bool, Duration)>,
    /// Since when the pod of a member has been missing.
    without_pod: BTreeMap<NodeId, Duration>,
    /// Since when there has been something to do or to wait for without any progress.
    waits_since: Option<Duration>,
    /// Claims that the operator lacks the permission to delete.
    undeletable: BTreeSet<Uid>,
    /// Refused actions, and when they were refused.
    refusals: Vec<(Refusal, Duration)>,
    /// Number of consecutive failed passes.
    failures: u32,
    /// An old view of the members, and for how many looks it has been used.
    #[cfg(feature = "mutant")]
    pub(crate) old_view: Option<(u32, crate::observed::LeaderView)>,
}

impl Memory {
    /// Returns how long no leader has been seen. `is_led`: whether the current look sees one.
    pub(crate) fn leaderless(&mut self, is_led: bool, now: Duration) -> Duration {
        let seen = if is_led { now } else { self.leader_seen.unwrap_or(now) };
        self.leader_seen = Some(seen);
        self.last_led = is_led.then_some(now);
        now.saturating_sub(seen)
    }

    /// Records whether the current look finds ranges without a leader.
    pub(crate) fn ranges_leaderless(&mut self, are_any: bool, now: Duration) {
        self.ranges_leaderless_since = are_any.then(|| self.ranges_leaderless_since.unwrap_or(now));
    }

    /// Records how much copying the operator is waiting for. Less than before is progress, which restarts the waiting time.
    pub(crate) fn backlog(&mut self, backlog: u64) {
        if std::mem::replace(&mut self.backlog, backlog) > backlog {
            self.waits_since = None;
        }
    }

    /// Records whether the current look finds a member behind in some range.
    pub(crate) fn behind(&mut self, node: NodeId, is_behind: bool, now: Duration) {
        if is_behind {
            self.behind_since.entry(node).or_insert(now);
        } else {
            self.behind_since.remove(&node);
        }
    }

    /// Returns how long a member has been silent, given what its leader reports. A new leader starts counting at zero;
    /// this count does not restart. Only time between two consecutive looks that both saw a leader counts, because
    /// without a leader members answer nobody.
    pub(crate) fn silence(
        &mut self,
        node: NodeId,
        answers: bool,
        by_leader: Duration,
        now: Duration,
    ) -> Duration {
        if answers {
            self.silent.remove(&node);
            return by_leader;
        }
        let since = self.last_led.map_or(Duration::ZERO, |last| now.saturating_sub(last));
        let counted = if since > MOST_BETWEEN_LOOKS { Duration::ZERO } else { since };
        let silent = self.silent.entry(node).and_modify(|silent| *silent += counted).or_default();
        *silent = by_leader.max(*silent);
        *silent
    }

    /// Records that certificates may be the reason if a member does not answer its leader now.
    pub fn cut_off(&mut self, node: NodeId, now: Duration) {
        self.cut_off.insert(node, now);
    }

    /// Returns whether the machine of a member's volume is gone, if this was checked recently.
    #[must_use]
    pub fn known_lost(&self, node: NodeId, now: Duration) -> Option<bool> {
        let (is_lost, at) = self.lost.get(&node)?;
        (now.saturating_sub(*at) < LOST_IS_BELIEVED).then_some(*is_lost)
    }

    /// Records whether the machine of a member's volume is gone.
    pub fn learn_lost(&mut self, node: NodeId, is_lost: bool, now: Duration) {
        self.lost.insert(node, (is_lost, now));
    }

    /// Returns whether the pod of a member has been missing for longer than a normal replacement takes. Call this while
    /// the pod is missing.
    pub fn lacks_pod(&mut self, node: NodeId, now: Duration) -> bool {
        now.saturating_sub(*self.without_pod.entry(node).or_insert(now)) >= REPLACED_WITHIN
    }

    /// Records that the pod of a member exists or is not wanted.
    pub fn has_pod(&mut self, node: NodeId) {
        self.without_pod.remove(&node);
    }

    /// Returns how long the operator has been waiting, whatever the reasons: a pod that cannot run reports one reason
    /// after another.
    pub(crate) fn waiting(&mut self, is_waiting: bool, now: Duration) -> Duration {
        let since = self.waits_since.unwrap_or(now);
        self.waits_since = is_waiting.then_some(since);
        now.saturating_sub(since)
    }

    /// Records the action of the current pass, if it has one.
    pub(crate) fn attempts(&mut self, action: Option<&Action>) {
        self.layout_was_last = action.is_some_and(Action::is_about_layout);
        self.attempted = action.cloned();
    }

    /// Records that an action was carried out, which restarts the waiting time.
    pub(crate) fn acted(&mut self) {
        (self.waits_since, self.attempted) = (None, None);
    }

    /// Records that a pass was completed.
    pub fn completed(&mut self) {
        self.failures = 0;
    }

    /// Records that a pass ended early. Returns the pause before the next one. `random` is between 0 and 1.
    pub fn failed(&mut self, failure: &Failure, now: Duration, random: f64) -> Duration {
        self.failures = self.failures.saturating_add(1);
        if let Some(action) = self.attempted.take()
            && let Failure::Refused { why, is_deletion } = failure
        {
            self.refused(action, why.clone(), *is_deletion, now);
        }
        pace::after_failures(self.failures, matches!(failure, Failure::Race), random)
    }

    /// Gives precedence to other actions for some time. A claim that the operator must not delete is not deleted again.
    fn refused(&mut self, action: Action, why: String, is_deletion: bool, now: Duration) {
        if let (Action::DeleteClaim { uid, .. }, true) = (&action, is_deletion) {
            self.undeletable.insert(uid.clone());
        }
        self.refusals.retain(|(refusal, at)| refusal.action != action && counts(*at, now));
        self.refusals.push((Refusal { action, why }, now));
    }

    /// Returns the input that plans need.
    pub(crate) fn remembered(&self, now: Duration) -> Remembered {
        let refusals = self.refusals.iter().filter(|(_, at)| counts(*at, now));
        let since = |start: Option<Duration>| start.map_or(0, |start| millis(now.saturating_sub(start)));
        let lagging = self.behind_since.iter().filter(|(_, start)| since(Some(**start)) >= PASSING_MILLIS);
        Remembered {
            doing_millis: since(self.waits_since),
            leaderless_ranges_millis: since(self.ranges_leaderless_since),
            lagging: lagging.map(|(node, _)| *node).collect(),
            layout_was_last: self.layout_was_last,
            undeletable: self.undeletable.clone(),
            refused: refusals.map(|(refusal, _)| refusal.clone()).collect(),
            refused_sizes: self.volumes.refusals(),
            cut_off_millis: self
                .cut_off
                .iter()
                .map(|(node, at)| (*node, millis(now.saturating_sub(*at))))
                .collect(),
        }
    }

    /// Forgets members that no longer exist.
    pub(crate) fn keep(&mut self, is_known: impl Fn(NodeId) -> bool) {
        self.silent.retain(|node, _| is_known(*node));
        self.behind_since.retain(|node, _| is_known(*node));
        self.cut_off.retain(|node, _| is_known(*node));
        self.lost.retain(|node, _| is_known(*node));
        self.without_pod.retain(|node, _| is_known(*node));
        self.volumes.keep(is_known);
    }
}

/// Whether a refusal is still recent.
fn counts(at: Duration, now: Duration) -> bool {
    now.saturating_sub(at) < REFUSAL_COUNTS
}

pub(crate) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

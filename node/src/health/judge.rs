//! Decides whether a node is ready for traffic.

use std::time::{Duration, Instant};

use raft::{MemberRole, RoleKind};
use serde::Serialize;
use store::store::SetBack;

use crate::store_loop::Summary;

/// How long a ready node stays ready without a leader, so that an election does not take it out of service.
const GRACE_PERIOD: Duration = Duration::from_secs(10);
/// Why a node takes no part although its disk is healthy, and what to do about it.
pub const OVERRULED: &str = "a majority of the members replaced writes that this node knows to be committed. \
    This happens when their disks are reset to older snapshots. The data folder of this node may hold the only copy of \
    these writes: back it up if they are needed, then replace this node";
/// Why a cluster does not start from restored disks, and what to do about it.
pub(super) const TORN: &str = "the disks of the members were restored from different moments, and none has the newest \
    state of all ranges, so transactions would be torn. Restore copies of one moment, or import an export. To get at \
    the data as they are, start all members with torn_restore set to serve";

/// Whether a node is ready for traffic, and if not, why.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Readiness {
    /// Whether the node should receive traffic.
    pub ready: bool,
    /// A single word for programs.
    pub reason: &'static str,
    /// A description for people. Empty if the node is ready.
    pub message: String,
}

impl Readiness {
    /// The node is not ready.
    #[must_use]
    pub fn not(reason: &'static str, message: impl Into<String>) -> Self {
        Self { ready: false, reason, message: message.into() }
    }

    /// The node is starting.
    #[must_use]
    pub fn starting() -> Self {
        Self::not("starting", "the data folder is being opened")
    }

    /// The node is stopping.
    #[must_use]
    pub fn stopping() -> Self {
        Self::not("stopping", "the process is stopping")
    }
}

/// Judges readiness over time: losing the leader counts only if it lasts, and so does lagging behind it.
#[derive(Debug)]
pub struct Judge {
    /// A learner has caught up once it has kept up with its leader for this long. A node that has caught up loses
    /// that status once it has been far behind for this long.
    window: Duration,
    was_ready: bool,
    /// When the leader was lost, if none is known.
    leaderless: Option<Instant>,
    /// Since when some range in which this node votes has had no known leader.
    ranges_leaderless: Option<Instant>,
    caught_up: bool,
    /// Since when the node's distance to the leader contradicts `caught_up`.
    contrary: Option<Instant>,
}

impl Judge {
    /// Creates a judge for a node with this election timeout.
    #[must_use]
    pub fn new(election_timeout: Duration) -> Self {
        Self {
            window: election_timeout,
            was_ready: false,
            leaderless: None,
            ranges_leaderless: None,
            caught_up: false,
            contrary: None,
        }
    }

    /// Returns whether the node is ready now.
    pub fn judge(&mut self, summary: &Summary, now: Instant) -> Readiness {
        let verdict = self.verdict(summary, now);
        self.was_ready = verdict.ready;
        verdict
    }

    fn verdict(&mut self, summary: &Summary, now: Instant) -> Readiness {
        self.leaderless = match summary.leader {
            Some(_) => None,
            None => self.leaderless.or(Some(now)),
        };
        let silence = self.leaderless.map(|since| now.saturating_duration_since(since));
        let (Some(role), Some(configuration)) = (summary.role, &summary.configuration) else {
            return Readiness::not("waiting", "the disk is empty: waiting for a bootstrap, or for a leader");
        };
        if role == RoleKind::LostDisk && summary.overruled {
            return Readiness::not("overruled", OVERRULED);
        }
        if role == RoleKind::LostDisk {
            return Readiness::not("lost_disk", "the disk lost acknowledged data: replace this node");
        }
        if summary.set_back == Some(SetBack::Torn) {
            return Readiness::not("torn_restore", TORN);
        }
        if summary.removed {
            return Readiness::not(
                "removed",
                "this node was removed from the cluster and serves no requests",
            );
        }
        let me = summary.identity.member.map(|(_, node)| node);
        let Some(member) = me.and_then(|me| configuration.members.get(&me)) else {
            return Readiness::not("not_a_member", "this node is not a member of the cluster");
        };
        if summary.receiving_snapshot || silence.is_some_and(|silence| silence >= GRACE_PERIOD) {
            self.caught_up = false;
        }
        if summary.receiving_snapshot {
            return Readiness::not("receiving_snapshot", "a snapshot is being fetched or installed");
        }
        if let Some(silence) = silence.filter(|silence| !self.was_ready || *silence >= GRACE_PERIOD) {
            return Readiness::not("no_leader", format!("no leader for {} s", silence.as_secs()));
        }
        let near = self.is_near(summary, now);
        self.look_at_distance(near, member.role, now);
        if !self.caught_up {
            return Readiness::not(
                "catching_up",
                "this node is far behind the leader, or was until a moment ago",
            );
        }
        Readiness { ready: true, reason: "ready", message: String::new() }
    }

    /// Returns whether the node is near its leaders in all ranges, or far behind in the first range or in most of its
    /// others. `None` in between: it forwards the requests for a few ranges that lag, as new ones do on all followers at
    /// once. Only ranges in which it votes can be behind, so those that move here do not count.
    fn is_near(&mut self, summary: &Summary, now: Instant) -> Option<bool> {
        let ranges = summary.ranges;
        if !ranges.is_split || summary.caught_up == Some(false) {
            return summary.caught_up;
        }
        // After a start, a replica counts as behind until it hears from a leader. A range that finds none must not keep
        // all nodes from serving the others.
        self.ranges_leaderless = self.ranges_leaderless.or(Some(now)).filter(|_| ranges.leaderless > 0);
        let awaits_leaders = self.ranges_leaderless.is_some_and(|since| now < since + GRACE_PERIOD);
        match ranges.behind.saturating_sub(ranges.leaderless) {
            0 if !awaits_leaders => summary.caught_up,
            behind => (behind > ranges.replicas / 2).then_some(false),
        }
    }

    /// Updates `caught_up`. A voter has caught up as soon as it is near its leader.
    fn look_at_distance(&mut self, near: Option<bool>, role: MemberRole, now: Instant) {
        let Some(near) = near.filter(|near| *near != self.caught_up) else {
            self.contrary = None;
            return;
        };
        let window = if near && role == MemberRole::Voter { Duration::ZERO } else { self.window };
        let since = *self.contrary.get_or_insert(now);
        if now.saturating_duration_since(since) >= window {
            self.caught_up = near;
            self.contrary = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use raft::{Boot, ClusterId, Configuration, DiskId, NodeId, Term};
    use storage::log_store::DiskIdentity;
    use store::store::RangeCounts;

    use super::*;

    const ME: NodeId = NodeId(1);
    const WINDOW: Duration = Duration::from_secs(1);

    fn member(role: MemberRole) -> Summary {
        let disk = DiskId(7);
        let mut configuration = Configuration::bootstrap([(ME, disk), (NodeId(2), DiskId(8))]);
        configuration.members.get_mut(&ME).unwrap().role = role;
        let identity = DiskIdentity { disk, member: Some((ClusterId(1), ME)) };
        Summary {
            role: Some(RoleKind::Follower),
            term: Term(1),
            leader: Some(NodeId(2)),
            configuration: Some(Arc::new(configuration)),
            caught_up: Some(true),
            ..Summary::without_replica(identity, Boot::default())
        }
    }

    fn reason(summary: &Summary) -> &'static str {
        Judge::new(WINDOW).judge(summary, Instant::now()).reason
    }

    #[test]
    fn a_voter_and_a_caught_up_learner_are_ready() {
        assert_eq!(reason(&member(MemberRole::Voter)), "ready");
        let learner = member(MemberRole::Learner);
        let (mut judge, begin) = (Judge::new(WINDOW), Instant::now());
        assert_eq!(judge.judge(&learner, begin).reason, "catching_up", "it may have caught up only now");
        assert_eq!(judge.judge(&learner, begin + WINDOW).reason, "ready");
        let receiving = Summary { receiving_snapshot: true, ..learner.clone() };
        assert_eq!(judge.judge(&receiving, begin + WINDOW).reason, "receiving_snapshot");
        assert_eq!(judge.judge(&learner, begin + WINDOW).reason, "catching_up");
    }

    #[test]
    fn a_node_far_behind_the_leader_is_not_ready() {
        for role in [MemberRole::Voter, MemberRole::Learner] {
            let (near, begin) = (member(role), Instant::now());
            let far = Summary { caught_up: Some(false), ..near.clone() };
            let unknown = Summary { caught_up: None, ..near.clone() };
            assert_eq!([&far, &unknown].map(reason), ["catching_up"; 2]);
            let mut judge = Judge::new(WINDOW);
            judge.judge(&near, begin);
            assert!(judge.judge(&near, begin + WINDOW).ready);
            assert!(
                judge.judge(&unknown, begin + WINDOW * 5).ready,
                "a new leader will soon report how far it is"
            );
            assert!(judge.judge(&far, begin + WINDOW * 6).ready, "the lag may be brief");
            assert_eq!(judge.judge(&far, begin + WINDOW * 7).reason, "catching_up");
        }
    }

    fn of_ten_ranges(behind: usize, leaderless: usize) -> Summary {
        let ranges = RangeCounts {
            is_split: true,
            total: 100,
            replicas: 10,
            behind,
            leaderless,
            ..RangeCounts::default()
        };
        Summary { ranges, ..member(MemberRole::Voter) }
    }

    #[test]
    fn a_node_without_replicas_is_ready() {
        let mut empty = of_ten_ranges(0, 0);
        empty.ranges.replicas = 0;
        assert_eq!(reason(&empty), "ready");
    }

    #[test]
    fn a_node_becomes_ready_with_all_its_ranges_and_stays_so_with_most() {
        let (mut judge, begin) = (Judge::new(WINDOW), Instant::now());
        let steps = [(1, false), (0, true), (5, true), (5, true), (6, true), (6, false), (1, false)];
        for (turn, (behind, ready)) in (0..).zip(steps) {
            assert_eq!(
                judge.judge(&of_ten_ranges(behind, 0), begin + WINDOW * turn).ready,
                ready,
                "turn {turn}"
            );
        }
    }

    #[test]
    fn a_range_without_a_leader_only_delays_a_start() {
        let (led, begin) = (member(MemberRole::Voter), Instant::now());
        let leaderless = of_ten_ranges(1, 1);
        let mut starting = Judge::new(WINDOW);
        assert_eq!(starting.judge(&leaderless, begin).reason, "catching_up");
        assert!(starting.judge(&leaderless, begin + GRACE_PERIOD).ready);
        let mut running = Judge::new(WINDOW);
        running.judge(&led, begin);
        assert!((0..30).all(|turn| running.judge(&leaderless, begin + WINDOW * turn).ready));
    }

    #[test]
    fn a_node_that_takes_no_part_is_not_ready() {
        let voter = member(MemberRole::Voter);
        assert_eq!(reason(&Summary { role: None, configuration: None, ..voter.clone() }), "waiting");
        assert_eq!(reason(&Summary { removed: true, ..voter.clone() }), "removed");
        assert_eq!(reason(&Summary { set_back: Some(SetBack::Torn), ..voter.clone() }), "torn_restore");
        assert_eq!(reason(&Summary { set_back: Some(SetBack::NewestCounts), ..voter.clone() }), "ready");
        let lost = Summary { role: Some(RoleKind::LostDisk), ..voter.clone() };
        assert_eq!(reason(&lost), "lost_disk");
        assert_eq!(reason(&Summary { overruled: true, ..lost }), "overruled");
        let others = Configuration::bootstrap([(NodeId(2), DiskId(8))]);
        assert_eq!(reason(&Summary { configuration: Some(Arc::new(others)), ..voter }), "not_a_member");
    }

    #[test]
    fn only_a_long_election_takes_a_node_out_of_service() {
        let (led, leaderless) =
            (member(MemberRole::Voter), Summary { leader: None, ..member(MemberRole::Voter) });
        let begin = Instant::now();
        let mut judge = Judge::new(WINDOW);
        assert!(!judge.judge(&leaderless, begin).ready);
        assert!(judge.judge(&led, begin).ready);
        assert!(judge.judge(&leaderless, begin + Duration::from_secs(1)).ready);
        assert!(judge.judge(&leaderless, begin + Duration::from_secs(10)).ready);
        let lost = judge.judge(&leaderless, begin + Duration::from_secs(11));
        assert_eq!((lost.ready, lost.reason), (false, "no_leader"));
        assert!(judge.judge(&led, begin + Duration::from_secs(12)).ready);
    }
}

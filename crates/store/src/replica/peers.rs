//! What nodes report about themselves outside of Raft: their clocks, free disk space and versions.

use std::collections::BTreeMap;
use std::time::Duration;

use raft::{Configuration, DiskId, NodeId, Target, Time};

use super::liveness::Liveness;
use super::overdraft::Overdraft;
use crate::mutant::{Mutant, planted};
use crate::types::ClusterVersion;

/// The time of an input. The store never reads a clock itself.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Now {
    /// A monotonic clock that continues while the machine is suspended.
    pub time: Time,
    /// The wall clock, in milliseconds since 1970.
    pub wall_millis: u64,
}

/// The largest accepted distance of a wall clock from the median. Clocks that are further off are reported.
pub const MAX_SKEW: Duration = Duration::from_secs(1);

/// The latest reports of all nodes, including this one.
#[derive(Debug)]
pub struct Peers {
    reports: BTreeMap<NodeId, Report>,
    /// The nodes that are alive. Only known in a split cluster.
    pub(crate) liveness: Liveness,
    me: Option<Target>,
    free_bytes: u64,
    /// The free space, and that of this node's own files.
    capacity_bytes: u64,
    /// The reserve of this node's disk. Other disks have other reserves.
    reserve_bytes: u64,
    pub(super) overdraft: Overdraft,
    supported: ClusterVersion,
}

/// What a node reported about itself.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Report {
    pub(crate) disk: DiskId,
    pub(crate) at: Time,
    pub(crate) clock_millis: u64,
    /// Free space beyond the node's own reserve; 0 if it is low on space.
    pub(crate) spare_bytes: u64,
    /// The newest cluster version that the node supports.
    pub(crate) supported: ClusterVersion,
}

impl Peers {
    pub(crate) fn new(free_bytes: u64, reserve_bytes: u64, supported: ClusterVersion) -> Self {
        Self {
            reports: BTreeMap::new(),
            liveness: Liveness::default(),
            me: None,
            free_bytes,
            capacity_bytes: free_bytes,
            reserve_bytes,
            overdraft: Overdraft::new(reserve_bytes, free_bytes),
            supported,
        }
    }

    pub(crate) fn set_me(&mut self, me: Target) {
        self.me = Some(me);
    }

    pub(crate) fn me(&self) -> Target {
        self.me.unwrap_or_default()
    }

    pub(crate) fn set_free_bytes(&mut self, free_bytes: u64) {
        self.free_bytes = free_bytes;
    }

    pub(crate) fn set_capacity_bytes(&mut self, capacity_bytes: u64) {
        self.capacity_bytes = capacity_bytes;
    }

    /// Returns the space above the reserve that a node would have without data. 0 for one that is not alive.
    pub(crate) fn capacity_bytes(&self, node: NodeId) -> u64 {
        if node == self.me().node {
            return self.capacity_bytes.saturating_sub(self.reserve_bytes);
        }
        self.liveness.get(node).map_or(0, |alive| alive.capacity_bytes)
    }

    pub(crate) fn free_bytes(&self) -> u64 {
        self.free_bytes
    }

    /// Returns the spare space that this node reports. The reserve depends on the disk, so other nodes could not
    /// compute it from the free space.
    pub(crate) fn spare_bytes(&self) -> u64 {
        self.free_bytes.saturating_sub(self.reserve_bytes)
    }

    /// Gives back what writes have used of the reserve, as far as the disks allow. Reports count for `window`.
    pub(crate) fn review_overdraft(&mut self, now: Now, window: Duration) {
        let is_short = |report: &Report| report.spare_bytes == 0 && now.time.since(report.at) < window;
        let is_short_here = self.spare_bytes() == 0;
        self.overdraft
            .review(now.time, self.free_bytes, || is_short_here || self.reports.values().any(is_short));
    }

    /// Stores the report of a node. Only reports of members are used, and clusters are small, so the table is limited:
    /// unknown nodes must not make it grow.
    pub(crate) fn heard(&mut self, node: NodeId, report: Report) {
        if self.reports.len() >= 4 * raft::MAX_MEMBERS && !self.reports.contains_key(&node) {
            let oldest = self.reports.iter().min_by_key(|(_, report)| report.at).map(|(node, _)| *node);
            oldest.map(|node| self.reports.remove(&node));
        }
        self.reports.insert(node, report);
    }

    /// Returns whether any envelope of a node has arrived within `window`.
    pub(crate) fn was_heard_within(&self, now: Now, node: NodeId, window: Duration) -> bool {
        self.reports.get(&node).is_some_and(|report| now.time.since(report.at) < window)
    }

    /// Returns the report of a member, if it comes from the disk that the configuration names.
    fn report(&self, now: Now, configuration: &Configuration, node: NodeId) -> Option<Report> {
        let disk = configuration.members.get(&node)?.disk;
        if self.me == Some(Target { node, disk }) {
            let (at, clock_millis, spare_bytes) = (now.time, now.wall_millis, self.spare_bytes());
            return Some(Report { disk, at, clock_millis, spare_bytes, supported: self.supported });
        }
        self.reports.get(&node).copied().filter(|report| report.disk == disk)
    }

    /// Returns the wall clocks of the voters, advanced to the current time.
    pub(crate) fn clocks(&self, now: Now, configuration: &Configuration) -> Vec<(NodeId, u64)> {
        let clock = |node| {
            let report = self.report(now, configuration, node)?;
            let since = u64::try_from(now.time.since(report.at).as_millis()).unwrap_or(u64::MAX);
            Some((node, report.clock_millis.saturating_add(since)))
        };
        configuration.voters().filter_map(clock).collect()
    }

    /// Returns the spare space that a member reported within `window`; 0 if it is low on space.
    fn spare_bytes_of(
        &self,
        now: Now,
        configuration: &Configuration,
        window: Duration,
        node: NodeId,
    ) -> Option<u64> {
        let report = self.report(now, configuration, node)?;
        (now.time.since(report.at) < window).then_some(report.spare_bytes)
    }

    /// Returns the spare space that a member has last reported.
    pub(crate) fn last_spare_bytes(&self, now: Now, configuration: &Configuration, node: NodeId) -> u64 {
        self.report(now, configuration, node).map_or(0, |report| report.spare_bytes)
    }

    /// Returns whether a majority of the voters reported spare space within `window`.
    fn majority_has_space(&self, now: Now, configuration: &Configuration, window: Duration) -> bool {
        let has_space = |node: &NodeId| {
            self.spare_bytes_of(now, configuration, window, *node).is_some_and(|spare| spare > 0)
        };
        2 * configuration.voters().filter(has_space).count() > configuration.voters().count()
    }

    /// Returns the voters that reported low space within `window`, provided that writes depend on them, because the
    /// voters with spare space are no majority. Silent voters are not included: a leader that was paused has heard from
    /// nobody.
    pub(crate) fn short_of_space(
        &self,
        now: Now,
        configuration: &Configuration,
        window: Duration,
    ) -> Option<Vec<NodeId>> {
        if self.majority_has_space(now, configuration, window) {
            return None;
        }
        let is_short = |node: &NodeId| {
            let spare = self.spare_bytes_of(now, configuration, window, *node);
            spare.map_or(planted(Mutant::SilenceIsFull), |spare| spare == 0)
        };
        let short: Vec<_> = configuration.voters().filter(is_short).collect();
        (!short.is_empty()).then_some(short)
    }

    /// Returns the other members that reported low space within `window`.
    pub(crate) fn without_space(
        &self,
        now: Now,
        configuration: &Configuration,
        window: Duration,
    ) -> Vec<NodeId> {
        let is_short = |node: &NodeId| self.spare_bytes_of(now, configuration, window, *node) == Some(0);
        let others = configuration.members.keys().filter(|node| self.me.is_none_or(|me| me.node != **node));
        others.copied().filter(is_short).collect()
    }

    /// Returns the members that should receive no log entries because they are low on space. `None` unless a majority
    /// reports spare space, because silent voters cannot replace those that are held back.
    pub(crate) fn nodes_to_hold_back(
        &self,
        now: Now,
        configuration: &Configuration,
        window: Duration,
    ) -> Option<Vec<NodeId>> {
        self.majority_has_space(now, configuration, window)
            .then(|| self.without_space(now, configuration, window))
    }

    /// Returns the newest version that this node and all members support. `None` unless each has reported since this
    /// node started.
    pub(crate) fn common_version(&self, now: Now, configuration: &Configuration) -> Option<ClusterVersion> {
        configuration.members.keys().try_fold(self.supported, |common, node| {
            Some(common.min(self.report(now, configuration, *node)?.supported))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RESERVE: u64 = 100;
    const WINDOW: Duration = Duration::from_secs(1);

    fn disk(node: u64) -> DiskId {
        DiskId(u128::from(node) + 70)
    }

    fn at(millis: u64) -> Now {
        Now { time: Time::ZERO + Duration::from_millis(millis), wall_millis: 50_000 + millis }
    }

    fn report(node: u64, millis: u64, spare_bytes: u64) -> Report {
        let (at, supported) = (at(millis).time, ClusterVersion(node as u32));
        Report { disk: disk(node), at, clock_millis: 40_000, spare_bytes, supported }
    }

    fn three() -> (Peers, Configuration) {
        let mut peers = Peers::new(RESERVE + 1, RESERVE, ClusterVersion(9));
        peers.set_me(Target { node: NodeId(1), disk: disk(1) });
        (peers, Configuration::bootstrap([1, 2, 3].map(|node| (NodeId(node), disk(node)))))
    }

    #[test]
    fn writes_stop_only_if_they_depend_on_a_voter_that_reported_low_space() {
        let (mut peers, configuration) = three();
        let short = |peers: &Peers, millis| peers.short_of_space(at(millis), &configuration, WINDOW);
        let spared = |peers: &Peers, millis| peers.nodes_to_hold_back(at(millis), &configuration, WINDOW);
        assert_eq!((short(&peers, 0), spared(&peers, 0)), (None, None), "no node has reported");
        peers.heard(NodeId(2), report(2, 0, 0));
        assert_eq!(short(&peers, 0), Some(vec![NodeId(2)]), "the third node may be down");
        assert_eq!(spared(&peers, 0), None, "no other voter can replace it");
        peers.heard(NodeId(3), report(3, 0, 1));
        assert_eq!((short(&peers, 999), spared(&peers, 999)), (None, Some(vec![NodeId(2)])));
        assert_eq!((short(&peers, 1_000), spared(&peers, 1_000)), (None, None), "the reports are too old");
    }

    #[test]
    fn only_recent_reports_of_low_space_count() {
        let (mut peers, configuration) = three();
        let short = |peers: &Peers, millis| peers.without_space(at(millis), &configuration, WINDOW);
        peers.set_free_bytes(0);
        assert_eq!(short(&peers, 0), [], "silence is no report, and a node does not hold back itself");
        peers.heard(NodeId(2), report(2, 0, 0));
        peers.heard(NodeId(3), report(3, 0, 1));
        assert_eq!(short(&peers, 999), [NodeId(2)]);
        assert_eq!(short(&peers, 1_000), [], "the report is too old");
    }

    #[test]
    fn low_space_is_judged_by_the_reserve_of_each_disk() {
        let (mut peers, configuration) = three();
        let [small, large] = [(150, RESERVE), (1 << 40, 2 << 40)]
            .map(|(free, reserve)| Peers::new(free, reserve, ClusterVersion(9)).spare_bytes());
        peers.heard(NodeId(2), report(2, 0, small));
        peers.heard(NodeId(3), report(3, 0, large));
        assert_eq!(peers.without_space(at(0), &configuration, WINDOW), [NodeId(3)]);
    }

    #[test]
    fn reports_from_another_disk_are_ignored() {
        let (mut peers, configuration) = three();
        peers.heard(NodeId(2), Report { disk: disk(5), ..report(2, 0, 1) });
        assert_eq!(peers.clocks(at(0), &configuration), [(NodeId(1), 50_000)]);
    }

    #[test]
    fn clocks_advance_after_their_report() {
        let (mut peers, configuration) = three();
        peers.heard(NodeId(2), report(2, 0, 1));
        assert_eq!(peers.clocks(at(30), &configuration), [(NodeId(1), 50_030), (NodeId(2), 40_030)]);
    }

    #[test]
    fn every_member_must_support_a_version() {
        let (mut peers, configuration) = three();
        peers.heard(NodeId(2), report(2, 0, 0));
        assert_eq!(peers.common_version(at(0), &configuration), None);
        peers.heard(NodeId(3), report(3, 0, 0));
        assert_eq!(peers.common_version(at(0), &configuration), Some(ClusterVersion(2)));
    }

    #[test]
    fn unknown_nodes_do_not_grow_the_table() {
        let (mut peers, _) = three();
        for node in 0..2_000 {
            peers.heard(NodeId(node), report(node, node, 0));
        }
        assert_eq!(peers.reports.len(), 4 * raft::MAX_MEMBERS);
        assert!(peers.reports.contains_key(&NodeId(1_999)));
    }
}

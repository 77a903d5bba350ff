//! Invariants of clusters under the planner, and the state that every cluster has to reach after the faults.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::sync::Arc;

use operator_plan::{Kind, NodeId, Spec, Truth, voters_of};
use raft::{Configuration, DiskId, Payload, RoleKind};
use store::store::{AdminRequest, NodeStatus};

use super::coverage::Mark;
use super::event::Write;
use super::objects::{Claim, Status};
use super::world::{CLUSTER, World};
use crate::kit::Violation;

/// Time after which every plan takes into account that a voter is down, in election timeouts.
const KNOWN_DOWN: u64 = 10;
/// Time within which every change that was planned before a pause has arrived, in election timeouts.
const LATE: u64 = 8;
/// Time at rest after which the operator must not write anything, in election timeouts.
const REST: u64 = 6;

/// What the rules remember of earlier events.
#[derive(Debug, Default)]
pub struct Rules {
    /// Number of log entries that have been checked.
    checked_entries: usize,
    /// The last configuration in the checked entries, and its index.
    committed: Option<(u64, Arc<Configuration>)>,
    /// The disk with which each member joined.
    disks: BTreeMap<raft::NodeId, DiskId>,
    /// Removed members.
    removed: BTreeSet<raft::NodeId>,
    /// The disk that bootstrapped the cluster.
    first: Option<DiskId>,
    /// The voters that the operator is restarting, with the uids of their old pods.
    restarted: BTreeMap<NodeId, u64>,
    /// Since when the pod of each member has not been ready.
    down_since: BTreeMap<NodeId, u64>,
    /// Since when each member has had replicas of ranges with keys, according to the leader.
    holds_since: BTreeMap<NodeId, u64>,
    /// Since when the leader has reported that some range needs each member, although it should have several copies.
    needed_since: BTreeMap<NodeId, u64>,
    /// When there last was a leader.
    led_at: u64,
    at_rest_since: Option<u64>,
    paused_since: Option<u64>,
}

impl Rules {
    /// Records whether the cluster is paused.
    pub fn paused(&mut self, paused: bool, now: u64) {
        self.paused_since = paused.then(|| self.paused_since.unwrap_or(now));
    }

    /// Returns how long there has been no leader, in nanoseconds.
    pub fn leaderless_for(&self, now: u64) -> u64 {
        now - self.led_at
    }
}

fn broken(rule: &str, detail: String) -> Result<(), Violation> {
    Err(Violation::new(rule, detail))
}

pub(super) fn holds(status: &Status, kind: Kind) -> bool {
    status.conditions.iter().any(|one| one.kind == kind && one.status == Truth::True)
}

impl World {
    /// Checks the new configurations in the log: no id is reused, and each has a single disk.
    pub(super) fn check_log(&mut self) -> Result<(), Violation> {
        let entries = self.nodes.monitor.entries();
        for entry in &entries[self.rules.checked_entries..] {
            let Payload::Configuration(next) = &entry.payload else { continue };
            if let Some((_, last)) = &self.rules.committed {
                let removed = last.members.keys().filter(|node| !next.members.contains_key(node));
                self.rules.removed.extend(removed);
            }
            for (node, member) in &next.members {
                if self.rules.removed.contains(node) {
                    return broken("ids of removed members are never reused", format!("{node} in {next:?}"));
                }
                let disk = *self.rules.disks.entry(*node).or_insert(member.disk);
                if disk != member.disk {
                    return broken("each id has a single disk", format!("{node} had {disk:?}, now {next:?}"));
                }
            }
            self.rules.committed = Some((entry.index.0, Arc::clone(next)));
        }
        self.rules.checked_entries = entries.len();
        Ok(())
    }

    /// Returns the latest configuration that any node knows to be committed.
    fn committed(&self) -> Option<Arc<Configuration>> {
        let mut latest = self.rules.committed.clone();
        for host in 0..self.nodes.hosts.len() {
            let Some(status) = self.nodes.status(host).map(|status| status.raft) else { continue };
            let at = status.configuration_at.index;
            if at <= status.commit && latest.as_ref().is_none_or(|(index, _)| at.0 > *index) {
                latest = Some((at.0, status.configuration));
            }
        }
        latest.map(|(_, configuration)| configuration)
    }

    /// Checks that a node is no member when an operator stops its pod, or marks or deletes one of its objects. `what`
    /// describes that for the message.
    pub(super) fn check_teardown(&self, node: NodeId, what: &str) -> Result<(), Violation> {
        match self.committed() {
            Some(members) if members.members.contains_key(&raft::NodeId(node.0)) => {
                broken("members keep their pods and volumes", format!("{node} is a member, and {what}"))
            }
            _ => Ok(()),
        }
    }

    pub(super) fn leader_status(&self) -> Option<NodeStatus> {
        let host = &self.nodes.hosts[self.nodes.leader()?.0];
        Some(host.store.as_ref()?.status(host.now(self.now())))
    }

    /// Returns the members that have been needed for so long that every plan knows it.
    fn long_needed(&self) -> impl Iterator<Item = NodeId> {
        let known = self.now().saturating_sub(self.election() * KNOWN_DOWN);
        self.rules.needed_since.iter().filter(move |(_, since)| **since < known).map(|(node, _)| *node)
    }

    /// Checks that a healthy voter of any range may be restarted when an operator deletes its pod.
    pub(super) fn check_restart(&mut self, node: NodeId) -> Result<(), Violation> {
        let Some(committed) = self.committed() else { return Ok(()) };
        let known = self.now().saturating_sub(self.election() * KNOWN_DOWN);
        let holders =
            self.rules.holds_since.iter().filter(|(_, since)| **since < known).map(|(node, _)| *node);
        let voters: BTreeSet<NodeId> =
            committed.voters().map(|voter| NodeId(voter.0)).chain(holders).collect();
        let healthy = |node: &NodeId| self.pods.get(*node).is_some_and(|pod| pod.object.ready);
        if !voters.contains(&node) || !healthy(&node) {
            return Ok(());
        }
        if self.long_needed().any(|needed| needed == node) {
            return broken("no member is restarted while a range needs it", node.to_string());
        }
        let others: Vec<NodeId> = voters.into_iter().filter(|other| *other != node).collect();
        let down =
            others.iter().find(|other| self.rules.down_since.get(other).is_some_and(|since| *since < known));
        if let Some(down) = down {
            let detail = format!("{node} is restarted although {down} has long been down");
            return broken("no healthy voter is restarted while another is down", detail);
        }
        if let Some(other) = others.iter().find(|other| self.rules.restarted.contains_key(other)) {
            let detail = format!("{node} is restarted while {other} is restarting");
            return broken("voters are restarted one at a time", detail);
        }
        if let Some(pod) = self.pods.get(node) {
            self.rules.restarted.insert(node, pod.uid);
        }
        Ok(())
    }

    /// Records the result of a probe. `pod`: the uid of the pod.
    pub(super) fn probed(&mut self, node: NodeId, pod: u64, ready: bool) {
        if ready {
            self.rules.down_since.remove(&node);
            if self.rules.restarted.get(&node).is_some_and(|old| *old != pod) {
                self.rules.restarted.remove(&node);
            }
        } else {
            let now = self.now();
            self.rules.down_since.entry(node).or_insert(now);
        }
    }

    /// Checks the size that an operator requests for a volume.
    pub(super) fn check_resize(&self, node: NodeId, size: u64) -> Result<(), Violation> {
        let Some(claim) = self.claims.get(node).map(|claim| &claim.object) else { return Ok(()) };
        if claim.removed || Some(size) <= claim.volume.capacity {
            let detail = format!("{size} bytes requested for {node}: {claim:?}");
            return broken("only the volumes of members are resized, and none shrinks", detail);
        }
        Ok(())
    }

    /// Checks the volume on which a pod starts.
    pub(super) fn check_volume(&self, node: NodeId, claim: &Claim) -> Result<(), Violation> {
        if claim.given_up {
            return broken("nothing runs on the volume of a removed member", node.to_string());
        }
        Ok(())
    }

    /// Gives up the volume of a member that was removed and has stopped. Nothing may ever run on it again.
    pub(super) fn give_up_volume(&mut self, node: NodeId) -> Result<(), Violation> {
        let claim = self.claims.get(node).map(|claim| claim.object.given_up);
        if claim == Some(false) && self.rules.removed.contains(&raft::NodeId(node.0)) {
            self.claims.edit(node, |claim| claim.given_up = true);
            self.destroy(node)?;
        }
        Ok(())
    }

    /// Checks that the volume of a node is not marked as unused when a call tells the node to use it.
    pub(super) fn check_use(&self, callee: NodeId, request: &AdminRequest) -> Result<(), Violation> {
        let node = match request {
            AdminRequest::Bootstrap { .. } => Some(callee),
            AdminRequest::Change { changes, .. } => changes.iter().find_map(|change| match change {
                raft::Change::AddLearner { node, .. } => Some(NodeId(node.0)),
                _ => None,
            }),
            _ => None,
        };
        let is_unused = |node| self.claims.get(node).is_some_and(|claim| claim.object.unused);
        match node.filter(|node| is_unused(*node)) {
            Some(node) => broken("volumes are marked as used before nodes use them", node.to_string()),
            None => Ok(()),
        }
    }

    /// Checks that a member has lost its data when an operator says that it is gone.
    pub(super) fn check_gone(&self, request: &AdminRequest) -> Result<(), Violation> {
        let AdminRequest::ChangeWithGone { changes, .. } = request else { return Ok(()) };
        let is_removed = |node: raft::NodeId| changes.contains(&raft::Change::Remove { node });
        let has_data = |node: raft::NodeId, disk: DiskId| {
            let Some(host) = self.nodes.address.get(&node).copied() else { return false };
            let knows_loss =
                self.nodes.status(host).is_some_and(|status| status.raft.role == RoleKind::LostDisk);
            let host = &self.nodes.hosts[host];
            !self.nodes.is_gone(node, disk) && !knows_loss && !host.rolled_back && host.damaged.is_none()
        };
        let members = self.committed().unwrap_or_default();
        match members
            .members
            .iter()
            .find(|(node, member)| is_removed(**node) && has_data(**node, member.disk))
        {
            Some((node, _)) => {
                broken("only members without their data are said to be gone", node.to_string())
            }
            None => Ok(()),
        }
    }

    /// Checks that no other disk has bootstrapped the cluster before.
    pub(super) fn check_bootstrap(&mut self, host: usize) -> Result<(), Violation> {
        let disk = self.nodes.hosts[host].disk.id;
        let first = *self.rules.first.get_or_insert(disk);
        if first != disk {
            return broken("a cluster is bootstrapped once", format!("on {first:?}, then on {disk:?}"));
        }
        Ok(())
    }

    /// Checks a new status before it is written.
    pub(super) fn check_status(&mut self, next: &Status) -> Result<(), Violation> {
        let cluster = self.clusters.list()[&CLUSTER].object.clone();
        let last = &cluster.status;
        let id_changes =
            last.recorded.cluster_id.is_some() && next.recorded.cluster_id != last.recorded.cluster_id;
        let first_changes = last.recorded.first.is_some() && next.recorded.first != last.recorded.first;
        if id_changes
            || first_changes
            || last.recorded.bootstrapped && !next.recorded.bootstrapped
            || last.recorded.became_available && !next.recorded.became_available
            || next.recorded.configuration_at.index < last.recorded.configuration_at.index
        {
            return broken("recorded facts never change", format!("{next:?} replaces {last:?}"));
        }
        let generation = cluster.spec.generation;
        if next.recorded.available_at == Some(generation) && last.recorded.available_at != Some(generation) {
            self.hit(Mark::Settled);
            let members = self.committed().unwrap_or_default();
            let (count, voters) = (members.members.len(), members.voters().count());
            let wanted = cluster.spec.replicas as usize;
            if count != wanted || voters != voters_of(cluster.spec.replicas) {
                let detail = format!("{count} members with {voters} voters, but {wanted} members are wanted");
                return broken("only finished changes are reported as complete", detail);
            }
        }
        if next.recorded.became_available && !last.recorded.became_available {
            let voters = self.committed().unwrap_or_default().voters().count();
            if voters != voters_of(cluster.spec.replicas) {
                let detail = format!("there are {voters} voters");
                return broken("clients are admitted once all voters are there", detail);
            }
        }
        if let Some(needed) =
            self.long_needed().next().filter(|_| holds(next, Kind::Ready) && !holds(last, Kind::Ready))
        {
            return broken("a cluster that needs a member does not become ready", needed.to_string());
        }
        // Conditions may change at rest: that of a clock whose error is close to the limit comes and goes.
        if next.conditions != last.conditions {
            return Ok(());
        }
        self.check_rest(&Write::Status(None, Box::default()))
    }

    /// Checks that the cluster is not paused when an operator changes an object or the members.
    pub(super) fn check_pause(&self, what: &dyn Debug) -> Result<(), Violation> {
        let since = self.rules.paused_since.map(|since| self.now() - since);
        if since.is_some_and(|since| since > self.election() * LATE) {
            return broken("a paused cluster is not changed", format!("{what:?}"));
        }
        Ok(())
    }

    /// Checks that the cluster is not at rest when an operator writes something.
    pub(super) fn check_rest(&self, write: &Write) -> Result<(), Violation> {
        let since = self.rules.at_rest_since.map(|since| self.now() - since);
        if since.is_some_and(|since| since > self.election() * REST) {
            return broken("at rest, nothing is written", format!("{write:?}"));
        }
        Ok(())
    }

    /// Notes whether there is a leader, who has replicas and, after the faults, whether the cluster has reached the
    /// state that the user wants. The run ends once it has stayed there for some time.
    pub(super) fn check_recovery(&mut self) {
        let now = self.now();
        if self.nodes.leader().is_some() {
            self.rules.led_at = now;
        }
        let (placement, tolerance) =
            self.leader_status().map(|status| (status.placement, status.tolerance)).unwrap_or_default();
        let has_copies =
            self.nodes.leader().is_some_and(|(_, leader)| leader.configuration.voters().count() > 1)
                && placement.as_ref().is_none_or(|placement| placement.replication > 1);
        let needed = tolerance.iter().filter(|_| has_copies).flat_map(|tolerance| tolerance.needed.keys());
        let since = |node: NodeId| (node, self.rules.needed_since.get(&node).copied().unwrap_or(now));
        self.rules.needed_since = needed.map(|node| since(NodeId(node.0))).collect();
        let holders =
            placement.iter().flat_map(|placement| &placement.nodes).filter(|(_, share)| share.replicas > 0);
        let since = |node: NodeId| (node, self.rules.holds_since.get(&node).copied().unwrap_or(now));
        self.rules.holds_since = holders.map(|(node, _)| since(NodeId(node.0))).collect();
        if !self.is_healing() {
            return;
        }
        let mut trouble = self.trouble();
        self.rules.at_rest_since = trouble.is_none().then(|| self.rules.at_rest_since.unwrap_or(now));
        let is_long = self.rules.at_rest_since.is_some_and(|since| now - since > self.election() * REST * 2);
        if !is_long && trouble.is_none() {
            trouble = Some("the cluster has only just come to rest".to_owned());
        }
        if let Some(outside) = &mut self.nodes.outside {
            outside.trouble = trouble;
        }
    }

    /// Whether a volume is large enough, or its claim requests the wanted size and the storage cannot provide it. A
    /// volume that is large enough must not grow any further.
    fn has_right_size(&self, node: NodeId, wanted: u64) -> bool {
        let volume = self.claims.get(node).map(|claim| claim.object.volume).unwrap_or_default();
        let (Some(capacity), Some(requested)) = (volume.capacity, volume.requested) else { return false };
        if capacity < wanted {
            return requested == wanted && wanted > self.draw.largest_volume;
        }
        // A smaller request has to exceed the capacity.
        requested <= capacity + (1 << 20)
    }

    /// Returns how the layout differs from the spec. No cluster here has enough members for seven copies.
    fn wrong_layout(&self, spec: &Spec) -> Option<String> {
        let layout = self.leader_status()?.shown_layout()?;
        let copies = voters_of(spec.replicas.min(spec.replication.unwrap_or(5))) as u32;
        let is_right =
            layout.replication == Some(copies) && layout.merges == spec.merges && layout.drains.is_empty();
        (!is_right).then(|| format!("the layout is {layout:?}, but the spec is {spec:?}"))
    }

    /// Returns a learner that would spread the voters better, or a zone with a majority that the status keeps quiet about.
    fn wrong_zones(&self, configuration: &Configuration, status: &Status) -> Option<String> {
        let zone = |node: raft::NodeId| self.site(NodeId(node.0)).zone;
        let voters_beside = |node| configuration.voters().filter(|voter| zone(*voter) == zone(node)).count();
        let crowded = configuration.voters().max_by_key(|voter| voters_beside(*voter))?;
        let most = voters_beside(crowded);
        let members = || configuration.members.keys().copied();
        if let Some(learner) =
            members().find(|node| !configuration.is_voter(*node) && voters_beside(*node) + 1 < most)
        {
            return Some(format!("{most} voters are in {}, but {learner} is a learner", zone(crowded)));
        }
        let is_needed =
            most * 2 > configuration.voters().count() && members().any(|node| zone(node) != zone(crowded));
        (is_needed && !holds(status, Kind::ZoneHoldsMajority))
            .then(|| format!("{} holds a majority, but the status is {status:?}", zone(crowded)))
    }

    /// Returns how the cluster differs from the state that the user wants.
    fn trouble(&self) -> Option<String> {
        let cluster = self.clusters.list()[&CLUSTER].object.clone();
        let Some((_, leader)) = self.nodes.leader() else { return Some("there is no leader".to_owned()) };
        let (spec, status) = (&cluster.spec, &cluster.status);
        let configuration = &leader.configuration;
        let (count, voters) = (configuration.members.len(), configuration.voters().count());
        if count != spec.replicas as usize || voters != voters_of(spec.replicas) {
            return Some(format!(
                "there are {count} members with {voters} voters, but {} members are wanted",
                spec.replicas
            ));
        }
        for node in configuration.members.keys().map(|node| NodeId(node.0)) {
            let pod = self.pods.get(node).map(|pod| &pod.object);
            let is_well = pod.is_some_and(|pod| pod.ready && !pod.deleting && pod.template == spec.template);
            let set = self.sets.get(node).map(|set| &set.object);
            let is_right = set.is_some_and(|set| set.replicas == 1 && set.template == spec.template);
            if !is_well || !is_right || set.is_some_and(|set| set.replace) {
                return Some(format!("member {node} is not as wanted: {pod:?} of {set:?}"));
            }
        }
        let mut members = configuration.members.keys().map(|node| NodeId(node.0));
        if let Some(node) = members.find(|node| !self.has_right_size(*node, spec.volume_size)) {
            let claim = self.claims.get(node).map(|claim| &claim.object);
            return Some(format!(
                "the volume of member {node} should have {} bytes: {claim:?}",
                spec.volume_size
            ));
        }
        let is_extra = |node: &NodeId| !configuration.members.contains_key(&raft::NodeId(node.0));
        let extra = self.sets.list().keys().chain(self.pods.list().keys());
        if let Some(extra) = extra.copied().find(is_extra) {
            return Some(format!("{extra} is no member, but still has a StatefulSet or a pod"));
        }
        // A later KvCluster of this name would mistake it for the volume of a member.
        let mut kept = self.claims.list().iter().filter(|(_, claim)| !claim.object.removed);
        if let Some((node, _)) = kept.find(|(node, _)| is_extra(node)) {
            return Some(format!("{node} is no member, but its volume is not marked as removed"));
        }
        let is_complete = status.recorded.available_at == Some(spec.generation);
        if !is_complete || !holds(status, Kind::Available) {
            return Some(format!("generation {} is not complete in the status: {status:?}", spec.generation));
        }
        self.wrong_layout(spec).or_else(|| match spec.regions.is_empty() {
            true => self.wrong_zones(configuration, status),
            false => self.wrong_regions(spec, configuration, status),
        })
    }
}

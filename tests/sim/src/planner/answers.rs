//! What operators observe: the responses of nodes, and the listed objects as input of the planner.

use std::collections::BTreeMap;
use std::time::Duration;

use operator_plan::{
    ClusterId, DiskId, LeaderView, MemberObjects, MemberView, NodeId, NodeObservations, Observed, Position,
    Report, ReportedState, Role, Site, StatusResponse,
};
use raft::{MemberRole, RoleKind};
use store::command::layout::{Drain, Layout};
use store::replica::ReplicaStatus;
use store::store::{NodeStatus, PlacementStatus, Tolerance};

use super::objects::{Cluster, is_bad};
use super::operator::{Run, uid};
use super::world::World;
use crate::kit::Condition;

/// Converts the id of a disk.
pub fn disk(id: raft::DiskId) -> DiskId {
    DiskId(format!("{:032x}", id.0))
}

fn node(id: raft::NodeId) -> NodeId {
    NodeId(id.0)
}

impl World {
    /// Converts nanoseconds to milliseconds on the planner's clock, where an election timeout is one second.
    pub(super) fn millis(&self, nanos: u64) -> u64 {
        nanos * 1_000 / self.election()
    }

    /// Returns the response of a member's node to a status request. `None` if it does not answer.
    pub(super) fn response(&self, of: NodeId) -> Option<StatusResponse> {
        let host = &self.nodes.hosts[*self.volumes.get(&of)?];
        if !host.up || host.paused {
            return None;
        }
        let Some(store) = &host.store else {
            let state = match host.condition {
                Condition::Fine => return None,
                Condition::Corrupt => ReportedState::Corruption,
                Condition::Lost => ReportedState::LostDisk,
            };
            let report = Report {
                cluster_id: None,
                node: host.disk.node().map(node),
                disk: Some(disk(host.disk.id)),
                boot: 0,
                state,
                fault: "damaged".to_owned(),
                below_reserve: false,
                ranges: None,
                origin: None,
            };
            return Some(StatusResponse { report, leads: None });
        };
        let status = store.status(host.now(self.now()));
        let leads = status.first.as_ref().filter(|replica| replica.raft.role == RoleKind::Leader);
        Some(StatusResponse {
            report: report(&status),
            leads: leads.map(|replica| self.view(replica, &status)),
        })
    }

    fn view(&self, replica: &ReplicaStatus, status: &NodeStatus) -> LeaderView {
        let raft = &replica.raft;
        let member = |(id, member): (&raft::NodeId, &raft::Member)| {
            let follower = raft.followers.iter().find(|follower| follower.node == *id);
            let is_leader = *id == raft.node;
            let silent = follower.map_or(Duration::ZERO, |follower| follower.silent_for);
            MemberView {
                node: node(*id),
                disk: disk(member.disk),
                role: if member.role == MemberRole::Voter { Role::Voter } else { Role::Learner },
                matched: follower.map_or(raft.persisted, |follower| follower.matched).0,
                silent_millis: self.millis(silent.as_nanos() as u64),
                answers: is_leader || follower.is_some_and(|follower| follower.answers),
                caught_up: is_leader || follower.is_some_and(|follower| follower.caught_up),
            }
        };
        let ids = |ids: &[raft::NodeId]| ids.iter().copied().map(node).collect();
        LeaderView {
            leader: node(raft.node),
            term: raft.term.0,
            members: raft.configuration.members.iter().map(member).collect(),
            configuration_at: Position {
                index: raft.configuration_at.index.0,
                term: raft.configuration_at.term.0,
            },
            committed: raft.configuration_at.index <= raft.commit,
            reserved: raft.configuration.reserved.map(node),
            catch_up_stalled: ids(&replica.catch_up_stalled),
            short_of_space: ids(&replica.short_of_space),
            skewed_clocks: ids(&replica.skewed),
            ranges: ranges(status),
            layout: status.shown_layout().as_ref().map(layout),
            regions: super::regions::regions(status),
            placement: status.placement.as_deref().map(placement),
            tolerance: status.tolerance.as_deref().map(tolerance),
        }
    }

    /// Returns where the pod of a member runs: on a machine of its own, in one of the zones.
    pub(super) fn site(&self, node: NodeId) -> Site {
        Site { zone: format!("zone-{}", node.0 % self.draw.zones), host: format!("machine-{node}") }
    }

    /// Returns the input of a plan for this version of the KvCluster.
    pub(super) fn observed(&self, run: &Run, look: &NodeObservations, cluster: &Cluster) -> Observed {
        let mut objects: BTreeMap<NodeId, MemberObjects> = BTreeMap::new();
        for (node, claim) in run.claims.iter() {
            objects.entry(*node).or_default().claim = Some(operator_plan::Claim {
                uid: uid(claim.uid),
                cluster_id: claim.object.cluster_id.clone(),
                region: claim.object.region.clone(),
                removed: claim.object.removed,
                deleting: false,
                lost: run.lost.contains(node),
                volume: claim.object.volume,
                size: operator_plan::VolumeSize::Enough,
                not_grown: None,
                unused: claim.object.unused,
                about: String::new(),
            });
        }
        for (node, set) in run.sets.iter() {
            objects.entry(*node).or_default().set = Some(operator_plan::Set {
                uid: uid(set.uid),
                replicas: set.object.replicas,
                template: set.object.template.clone(),
                template_millis: Some(self.millis(self.now() - set.object.template_since)),
                orphaned: false,
                replace: set.object.replace,
                deleting: false,
            });
        }
        for (node, pod) in run.pods.iter() {
            let stuck = pod.object.stuck(run.claims.get(node).map(|claim| &claim.object));
            objects.entry(*node).or_default().site = pod.object.started.then(|| self.site(*node));
            objects.entry(*node).or_default().machine_region.clone_from(&pod.object.region);
            objects.entry(*node).or_default().pod = Some(operator_plan::Pod {
                uid: uid(pod.uid),
                ready: pod.object.ready,
                template: pod.object.template.clone(),
                deleting: pod.object.deleting,
                unschedulable: stuck.is_some() && !is_bad(&pod.object.template),
                stuck,
            });
        }
        look.observed(cluster.spec.clone(), cluster.status.recorded.clone(), objects)
    }
}

fn ranges(status: &NodeStatus) -> Option<operator_plan::Ranges> {
    let counts = &status.ranges;
    counts.is_split.then_some(operator_plan::Ranges {
        total: counts.total as u64,
        leaderless: counts.leaderless as u64,
        behind: counts.behind as u64,
        replicas: counts.replicas as u64,
    })
}

fn layout(layout: &Layout) -> operator_plan::Layout {
    let marked =
        |mark| layout.drains.iter().filter(|(_, drain)| **drain == mark).map(|(id, _)| node(*id)).collect();
    let sites = layout
        .sites
        .iter()
        .map(|(id, site)| (node(*id), Site { zone: site.zone.clone(), host: site.host.clone() }));
    operator_plan::Layout {
        replication: layout.replication,
        merges: layout.merges,
        split_keys: layout.split_keys.iter().map(|key| key.to_vec()).collect(),
        sites: sites.collect(),
        draining: marked(Drain::Draining),
        decommissioning: marked(Drain::Leaving),
    }
}

fn placement(placement: &PlacementStatus) -> operator_plan::Placement {
    let PlacementStatus { replication, plan, nodes, .. } = placement;
    operator_plan::Placement {
        replication: *replication as u32,
        short_of_copies: plan.short_of_copies as u64,
        unavailable: plan.unavailable as u64,
        blocked: plan.blocked as u64,
        is_moving: !plan.moves.is_empty(),
        replicas: nodes.iter().map(|(id, share)| (node(*id), share.replicas as u64)).collect(),
    }
}

fn tolerance(tolerance: &Tolerance) -> operator_plan::Tolerance {
    operator_plan::Tolerance {
        needed: tolerance.needed.keys().copied().map(node).collect(),
        needed_zones: tolerance.needed_zones.iter().cloned().collect(),
    }
}

fn report(status: &NodeStatus) -> Report {
    let role = status.first.as_ref().map(|replica| replica.raft.role);
    let member = status.identity.member;
    Report {
        cluster_id: member.map(|(cluster, _)| ClusterId(format!("{:032x}", cluster.0))),
        node: member.map(|(_, id)| node(id)),
        disk: Some(disk(status.identity.disk)),
        boot: status.boot.counter,
        state: match role {
            None => ReportedState::Waiting,
            Some(RoleKind::LostDisk) => ReportedState::LostDisk,
            Some(_) => ReportedState::Member,
        },
        fault: String::new(),
        below_reserve: status.free_bytes < status.reserve_bytes,
        ranges: ranges(status),
        origin: None,
    }
}

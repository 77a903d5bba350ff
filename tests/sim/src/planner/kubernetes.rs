//! The model of Kubernetes: the StatefulSet controller, the kubelets and the storage.

use operator_plan::{NodeId, Volume};
use raft::RoleKind;

use super::coverage::Mark;
use super::event::Event;
use super::objects::{Pod, is_bad};
use super::world::World;
use crate::kit::Violation;

/// How long a ready node stays ready without a leader, in election timeouts.
const LEADERLESS_ELECTIONS: u64 = 10;

impl World {
    /// Schedules the next step of the controllers for a member.
    pub(super) fn reconcile_soon(&mut self, node: NodeId) {
        let slowness = self.draw.slowness;
        self.later(1, slowness, Event::Reconcile(node));
    }

    /// Takes the next step towards the desired state of a member: expands its volume, and creates, starts or stops its
    /// pod.
    pub(super) fn reconcile(&mut self, node: NodeId) -> Result<(), Violation> {
        self.expand(node);
        let claim = self.claims.get(node).map(|claim| claim.object.clone());
        let set = self.sets.get(node).map(|set| set.object.clone()).filter(|set| set.replicas > 0);
        match (self.pods.get(node).map(|pod| pod.object.clone()), set) {
            (None, Some(set)) => {
                self.pods.create(
                    node,
                    Pod {
                        template: set.template,
                        ready: false,
                        deleting: false,
                        started: false,
                        region: None,
                        lacks_machine: false,
                    },
                );
            }
            (Some(pod), _) if pod.deleting => {
                self.stop(node)?;
                self.pods.delete(node);
            }
            (Some(_), None) => {
                self.pods.edit(node, |pod| pod.deleting = true);
            }
            (Some(pod), Some(_)) if !pod.started && !self.has_machine(node) => {
                if !pod.lacks_machine {
                    self.pods.edit(node, |pod| pod.lacks_machine = true);
                }
                return Ok(());
            }
            (Some(pod), Some(_)) => match claim {
                Some(claim) if !pod.started && !is_bad(&pod.template) && !claim.is_on_lost_machine => {
                    self.check_volume(node, &claim)?;
                    self.start(node)?;
                }
                _ => return Ok(()),
            },
            (None, None) => {
                self.give_up_volume(node)?;
                return Ok(());
            }
        }
        self.reconcile_soon(node);
        Ok(())
    }

    /// Expands a volume to the size that its claim requests, or reports that the storage cannot do that.
    fn expand(&mut self, node: NodeId) {
        let Some(volume) = self.claims.get(node).map(|claim| claim.object.volume) else { return };
        if volume.requested <= volume.capacity || volume.infeasible || self.rng.per_mille(700) {
            return;
        }
        let infeasible = volume.requested > Some(self.draw.largest_volume);
        let capacity = if infeasible { volume.capacity } else { volume.requested };
        self.claims.edit(node, |claim| claim.volume = Volume { capacity, infeasible, ..volume });
        self.hit(if infeasible { Mark::Infeasible } else { Mark::Expanded });
    }

    /// Starts the process of a pod on the host with its volume. A new volume waits for a free host.
    fn start(&mut self, node: NodeId) -> Result<(), Violation> {
        let taken = |host: &usize| self.volumes.values().any(|other| other == host);
        let free = (0..self.nodes.hosts.len()).find(|host| !taken(host));
        let Some(host) = self.volumes.get(&node).copied().or(free) else { return Ok(()) };
        self.volumes.insert(node, host);
        self.nodes.address.insert(raft::NodeId(node.0), host);
        self.note([2, node.0, host as u64], || format!("the pod of member {node} starts on h{host}"));
        let region = Some(self.region(node));
        self.pods.edit(node, |pod| (pod.started, pod.region) = (true, region));
        self.nodes.hosts[host].held = false;
        self.nodes.boot(host)
    }

    /// Stops the process of a pod, which does not restart on its own.
    pub(super) fn stop(&mut self, node: NodeId) -> Result<(), Violation> {
        let Some(host) = self.volumes.get(&node).copied() else { return Ok(()) };
        self.note([3, node.0, host as u64], || format!("the pod of member {node} on h{host} stops"));
        self.nodes.hosts[host].held = true;
        self.nodes.stop(host)
    }

    /// Destroys a volume. Its host gets an empty disk, and becomes free.
    pub(super) fn destroy(&mut self, node: NodeId) -> Result<(), Violation> {
        let Some(host) = self.volumes.remove(&node) else { return Ok(()) };
        self.note([4, node.0, host as u64], || {
            format!("the volume of member {node} on h{host} is destroyed")
        });
        self.nodes.hosts[host].held = true;
        self.nodes.replace_disk(host)?;
        self.nodes.address.retain(|_, other| *other != host);
        Ok(())
    }

    /// Probes all pods, and schedules the next step for every member.
    pub(super) fn probe(&mut self) -> Result<(), Violation> {
        let nodes: Vec<NodeId> = self.pods.list().keys().copied().collect();
        for node in nodes {
            let Some(pod) = self.pods.get(node) else { continue };
            let (was, uid) = (pod.object.ready, pod.uid);
            let ready = pod.object.started && self.is_ready(node, was);
            if ready != was {
                self.pods.edit(node, |pod| pod.ready = ready);
            }
            self.probed(node, uid, ready);
            // It may be waiting for a host that is free now.
            self.reconcile_soon(node);
        }
        let claims: Vec<NodeId> = self.claims.list().keys().copied().collect();
        claims.into_iter().for_each(|node| self.reconcile_soon(node));
        self.check_recovery();
        let interval = self.election() / 4;
        self.later(interval, 1, Event::Probe);
        Ok(())
    }

    /// Whether the node of a member reports that it can serve. `was`: whether it did so before.
    fn is_ready(&self, node: NodeId, was: bool) -> bool {
        let Some(host) = self.volumes.get(&node).copied() else { return false };
        if !self.nodes.hosts[host].is_live() {
            return false;
        }
        let Some(status) = self.nodes.status(host).map(|status| status.raft) else { return false };
        let is_member = status.configuration.members.contains_key(&status.node);
        if status.role == RoleKind::LostDisk || !is_member || status.receiving_snapshot {
            return false;
        }
        let is_near = status.commit.0.saturating_sub(status.applied.0)
            <= self.draw.nodes.settings.raft.caught_up_entries;
        match (status.leader, status.behind) {
            (Some(_), Some(behind)) => !behind && is_near && self.nodes.has_caught_up(host),
            _ => was && self.rules.leaderless_for(self.now()) < self.election() * LEADERLESS_ELECTIONS,
        }
    }
}

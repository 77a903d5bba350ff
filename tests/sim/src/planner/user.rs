//! Faults outside the nodes: changes by the user, and damage to objects, volumes and operators.

use operator_plan::{NodeId, Retention, Template};

use super::coverage::Mark;
use super::event::Event;
use super::operator::Operator;
use super::world::World;
use crate::kit::Violation;
use crate::kit::fault::KubeFault;

/// Time after the loss of a disk until all peers have noticed and every earlier plan has been carried out or dropped,
/// in election timeouts. Until then, the set of voters must not change.
const DOUBT: u64 = 8;

impl World {
    /// Injects a fault of the schedule that does not concern the nodes themselves.
    pub(super) fn inject(&mut self, fault: KubeFault, pick: u32) -> Result<(), Violation> {
        let pick = pick as usize >> 8;
        let spec = self.cluster().spec;
        let mark = match fault {
            KubeFault::Scale { replicas } => {
                self.edit_spec(|spec| spec.replicas = replicas);
                Some(Mark::Scaled)
            }
            KubeFault::VolumeSize { gib } => {
                self.edit_spec(|spec| spec.volume_size = gib << 30);
                Some(Mark::Resized)
            }
            KubeFault::Pause { paused } if paused == spec.paused => None,
            KubeFault::Pause { paused } => {
                self.edit_spec(|spec| spec.paused = paused);
                paused.then_some(Mark::Paused)
            }
            KubeFault::Template { bad_for } => {
                self.new_template(bad_for.is_some());
                if let Some(length) = bad_for {
                    self.later(length, 1, Event::Correct);
                }
                Some(if bad_for.is_some() { Mark::BadTemplate } else { Mark::Rolled })
            }
            KubeFault::Retention => {
                let other = match spec.retention {
                    Retention::Retain => Retention::Delete,
                    Retention::Delete => Retention::Retain,
                };
                self.edit_spec(|spec| spec.retention = other);
                Some(Mark::Policy)
            }
            KubeFault::ReplaceAfter { millis } => {
                self.edit_spec(|spec| spec.replace_after_millis = millis);
                Some(Mark::Policy)
            }
            KubeFault::Outage { length } => {
                self.unavailable_until = self.now() + length;
                Some(Mark::Outage)
            }
            KubeFault::KillOperator => self.acting().map(|operator| {
                self.crash(operator);
                Mark::OperatorKilled
            }),
            KubeFault::StopOperator { length } => self.acting().map(|operator| {
                self.operators[operator].suspend(self.nodes.now + length);
                Mark::OperatorSuspended
            }),
            KubeFault::Replace
            | KubeFault::DeletePod
            | KubeFault::DeleteSet
            | KubeFault::EditSet { .. }
            | KubeFault::DeleteClaim
            | KubeFault::WipeVolume
            | KubeFault::LoseMachine => {
                let pods = self.pods.list();
                let node = pods.keys().nth(pick % pods.len().max(1)).copied();
                match node {
                    Some(node) => self.inject_into_member(fault, node)?,
                    None => None,
                }
            }
        };
        if let Some(mark) = mark {
            self.hit(mark);
            self.nodes.injected += 1;
        }
        self.note([5, pick as u64, u64::from(mark.is_some())], || format!("{fault:?}: {mark:?}"));
        Ok(())
    }

    /// Injects a fault that concerns a member. Returns `None` if it is not possible now.
    fn inject_into_member(&mut self, fault: KubeFault, node: NodeId) -> Result<Option<Mark>, Violation> {
        match fault {
            KubeFault::Replace => {
                return Ok(self.sets.edit(node, |set| set.replace = true).then_some(Mark::Replace));
            }
            KubeFault::DeletePod => {
                self.pods.edit(node, |pod| pod.deleting = true);
                self.reconcile_soon(node);
                return Ok(Some(Mark::PodDeleted));
            }
            KubeFault::DeleteSet => {
                self.sets.delete(node);
                self.reconcile_soon(node);
                return Ok(Some(Mark::SetDeleted));
            }
            KubeFault::EditSet { again } => {
                return Ok(self.edit_set(node, again).then_some(Mark::SetEdited));
            }
            _ => {}
        }
        let Some(host) = self.volumes.get(&node).copied().filter(|host| self.may_destroy(*host)) else {
            return Ok(None);
        };
        self.expect_lost_disk();
        if fault == KubeFault::WipeVolume {
            self.nodes.replace_disk(host)?;
            self.nodes.boot(host)?;
            return Ok(Some(Mark::VolumeWiped));
        }
        self.destroy(node)?;
        self.pods.delete(node);
        self.reconcile_soon(node);
        if fault == KubeFault::LoseMachine {
            self.claims.edit(node, |claim| claim.is_on_lost_machine = true);
            return Ok(Some(Mark::MachineLost));
        }
        self.claims.delete(node);
        Ok(Some(Mark::ClaimDeleted))
    }

    /// Gives a StatefulSet two pods and another template, and schedules this many repetitions. Like an autoscaler, this
    /// leaves a StatefulSet with 0 replicas alone. Returns whether anything was changed.
    pub(super) fn edit_set(&mut self, node: NodeId, again: u32) -> bool {
        let now = self.now();
        let is_used = self.sets.get(node).is_some_and(|set| set.object.replicas > 0);
        let edited = is_used
            && self.sets.edit(node, |set| {
                (set.replicas, set.template, set.template_since) = (2, Template("edited".to_owned()), now);
            });
        if edited && again > 0 {
            let election = self.election();
            self.later(election, election, Event::Edit(node, again - 1));
        }
        edited
    }

    /// Whether a disk may be destroyed now. Only a minority may be lost, and never the only disk.
    fn may_destroy(&self, host: usize) -> bool {
        let is_bootstrapped = self.cluster().status.recorded.bootstrapped;
        is_bootstrapped
            && self.nodes.watch.is_none()
            && self.nodes.leader().is_some()
            && self.nodes.may_destroy(host)
    }

    /// Records that a disk has been lost, or is about to be.
    pub(super) fn expect_lost_disk(&mut self) {
        self.in_doubt_until = self.now() + self.election() * DOUBT;
    }

    /// Returns the operator that holds the lease.
    fn acting(&self) -> Option<usize> {
        self.operators.iter().position(Operator::leads)
    }
}

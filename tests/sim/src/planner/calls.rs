//! The calls of operators: writes to the API server, and requests to nodes.

use operator_plan::{Action, Change, Failure, NodeId, Position, Uid, Volume};
use raft::{ChangeError, LogIndex, LogPosition, Term, TransferError};
use storage::FIRST_RANGE;
use store::command::layout::{LayoutChange, Site};
use store::command::request::{Request, Token};
use store::store::{AdminError, AdminRequest, AdminResponse};

use super::coverage::Mark;
use super::event::{Call, Event, NodeRequest, ObjectVersion, Process, Write};
use super::objects::{Claim, Kind, Set};
use super::operator::uid;
use super::world::{CLUSTER, Pending, World};
use crate::kit::Violation;

/// Returns the current version of an object if it is still the incarnation that was planned for.
fn current<T: Clone>(kind: &Kind<T>, node: NodeId, planned: &Uid) -> Option<ObjectVersion> {
    let stored = kind.get(node)?;
    planned.is_of(Some(&uid(stored.uid).0)).then_some((stored.uid, stored.version))
}

fn position(at: Position) -> LogPosition {
    LogPosition::new(LogIndex(at.index), Term(at.term))
}

fn id(node: NodeId) -> raft::NodeId {
    raft::NodeId(node.0)
}

fn disk(id: &operator_plan::DiskId) -> raft::DiskId {
    raft::DiskId(u128::from_str_radix(&id.0, 16).unwrap_or_default())
}

/// How many of 1,000 requests for another size of a volume are refused until the faults end, as by a quota.
const REFUSED_SIZES: u64 = 500;

/// The node that receives a call: that of a member, or the leader.
enum Callee {
    Member(NodeId),
    Leader,
}

impl World {
    /// Carries out an action of an operator. Objects are read again right before they are changed.
    pub(super) fn act(&mut self, at: usize, action: &Action) {
        if let Some(mark) = mark(action) {
            self.coverage.hit(mark);
        }
        if action.is_recorded() {
            return self.done(at, 0);
        }
        if let Some((callee, request)) = request_of(action) {
            return self.call_node(at, &callee, NodeRequest::Admin(request));
        }
        if let Some(change) = layout_change_of(action) {
            return self.call_node(at, &Callee::Leader, NodeRequest::Layout(change));
        }
        if self.unavailable_until > self.now() {
            return self.fail(at, Failure::Other, "the API server is unavailable");
        }
        match self.write_of(at, action) {
            Some(write) => self.send(at, write),
            None => {
                self.hit(Mark::Outdated);
                self.fail(at, Failure::Race, "the object has changed");
            }
        }
    }

    /// Returns the write for an action on objects. `None` if the object has changed since it was planned.
    fn write_of(&self, at: usize, action: &Action) -> Option<Write> {
        let cluster = &self.operators[at].run()?.cluster.object;
        let template = cluster.spec.template.clone();
        Some(match action {
            Action::CreateClaim { node, region } => {
                let size = Some(cluster.spec.volume_size);
                let claim = Claim {
                    cluster_id: cluster.status.recorded.cluster_id.clone(),
                    region: region.clone(),
                    removed: false,
                    is_on_lost_machine: false,
                    unused: true,
                    volume: Volume { requested: size, capacity: size, bound: true, ..Volume::default() },
                    given_up: false,
                };
                self.claims.get(*node).is_none().then_some(Write::CreateClaim(*node, claim))?
            }
            Action::MarkUsed { node, .. } if self.claims.get(*node)?.object.removed => return None,
            Action::MarkRemoved { node, unused: true, .. }
            | Action::DeleteClaim { node, unused: true, .. }
                if !self.claims.get(*node)?.object.unused =>
            {
                return None;
            }
            Action::MarkUsed { node, uid } => Write::MarkUsed(*node, current(&self.claims, *node, uid)?),
            Action::CreateSet { node } => {
                self.sets.get(*node).is_none().then_some(Write::CreateSet(*node, template))?
            }
            Action::ScaleSet { node, uid, replicas } => {
                let template = self.sets.get(*node)?.object.template.clone();
                Write::ApplySet(*node, current(&self.sets, *node, uid)?, *replicas, template)
            }
            Action::UpdateSet { node, uid } => {
                let replicas = self.sets.get(*node)?.object.replicas;
                Write::ApplySet(*node, current(&self.sets, *node, uid)?, replicas, template)
            }
            Action::MarkRemoved { node, uid, .. } => {
                Write::MarkRemoved(*node, current(&self.claims, *node, uid)?)
            }
            Action::DeletePod { node, uid } => Write::DeletePod(*node, current(&self.pods, *node, uid)?),
            Action::DeleteSet { node, uid } => Write::DeleteSet(*node, current(&self.sets, *node, uid)?),
            Action::DeleteClaim { node, uid, .. } => {
                Write::DeleteClaim(*node, current(&self.claims, *node, uid)?)
            }
            _ => return None,
        })
    }

    /// Sends a request to the node in a listed pod.
    fn call_node(&mut self, at: usize, callee: &Callee, request: NodeRequest) {
        let Some(run) = self.operators[at].run() else { return };
        let node = match callee {
            Callee::Member(node) => Some(*node),
            Callee::Leader => run.leader_at,
        };
        let pod = node.and_then(|node| run.pods.get(&node)).map(|pod| pod.uid);
        match (node, pod) {
            (Some(node), Some(pod)) => {
                self.issue(at, |process, number| Event::Call(process, number, Call { node, pod, request }));
            }
            _ => self.fail(at, Failure::Race, "the pod is gone"),
        }
    }

    /// Handles a write that arrives at the API server.
    pub(super) fn write(&mut self, process: Process, number: u64, write: Write) -> Result<(), Violation> {
        let now = self.now();
        let refused = if matches!(write, Write::Resize(..)) { REFUSED_SIZES } else { self.draw.refused };
        if self.unavailable_until > now || !self.is_healing() && self.rng.per_mille(refused) {
            self.hit(Mark::CallRefused);
            let is_deletion = matches!(write, Write::DeleteClaim(..));
            let refused = Failure::Refused { why: "no permission, or over quota".to_owned(), is_deletion };
            let is_refusal = self.unavailable_until <= now && self.rng.coin();
            self.respond(process, number, Err(if is_refusal { refused } else { Failure::Other }));
            return Ok(());
        }
        let done = self.take_effect(&write)?;
        self.note([14, process.operator as u64, u64::from(done)], || {
            let result = if done { "done" } else { "refused" };
            format!("operator {} writes {write:?}: {result}", process.operator)
        });
        if !self.is_healing() && self.rng.per_mille(self.draw.unanswered) {
            self.hit(Mark::ResponseLost);
            self.respond(process, number, Err(Failure::Other));
            return Ok(());
        }
        self.coverage.hit_if(!done, Mark::Conflict);
        let version = self.clusters.list()[&CLUSTER].version;
        self.respond(process, number, if done { Ok(version) } else { Err(Failure::Race) });
        Ok(())
    }

    /// Carries out a write. Returns false if the object has changed in the meantime.
    fn take_effect(&mut self, write: &Write) -> Result<bool, Violation> {
        let done = match write {
            Write::Status(over, status) => {
                let done = over.is_none_or(|over| self.clusters.is(CLUSTER, over));
                if done {
                    self.check_status(status)?;
                    self.clusters.edit(CLUSTER, |cluster| cluster.status = (**status).clone());
                }
                return Ok(done);
            }
            Write::CreateClaim(node, claim) => self.claims.create(*node, claim.clone()),
            Write::CreateSet(node, template) => {
                let template_since = self.now();
                let set = Set { replicas: 1, template: template.clone(), template_since, replace: false };
                self.sets.create(*node, set)
            }
            Write::ApplySet(node, seen, replicas, template) => {
                let done = self.sets.is(*node, *seen);
                if done && *replicas == 0 {
                    self.check_teardown(*node, "its pod is stopped")?;
                }
                let now = self.now();
                done && self.sets.edit(*node, |set| {
                    if set.template != *template {
                        set.template_since = now;
                    }
                    (set.replicas, set.template) = (*replicas, template.clone());
                })
            }
            Write::MarkUsed(node, seen) => {
                let done = self.claims.is(*node, *seen);
                done && self.claims.edit(*node, |claim| claim.unused = false)
            }
            Write::Resize(node, seen, size) => {
                let done = self.claims.is(*node, *seen);
                if done {
                    self.check_resize(*node, *size)?;
                }
                done && self.claims.edit(*node, |claim| {
                    let request = Some(*size);
                    claim.volume = Volume {
                        requested: request,
                        requested_by_operator: request,
                        infeasible: false,
                        ..claim.volume
                    };
                })
            }
            Write::MarkRemoved(node, seen) => {
                let done = self.claims.is(*node, *seen);
                if done {
                    self.check_teardown(*node, "its volume is marked as removed")?;
                    self.claims.edit(*node, |claim| claim.removed = true);
                }
                done
            }
            Write::DeletePod(node, seen) => {
                let done = self.pods.is(*node, *seen);
                if done {
                    self.check_restart(*node)?;
                    self.pods.edit(*node, |pod| pod.deleting = true);
                }
                done
            }
            Write::DeleteSet(node, seen) => {
                let done = self.sets.is(*node, *seen);
                if done {
                    self.check_teardown(*node, "its StatefulSet is deleted")?;
                    self.sets.delete(*node);
                }
                done
            }
            Write::DeleteClaim(node, seen) => {
                let done = self.claims.is(*node, *seen);
                if done {
                    self.check_teardown(*node, "its volume is deleted")?;
                    self.stop(*node)?;
                    self.destroy(*node)?;
                    self.claims.delete(*node);
                    // The pod could never run again. The next one uses another claim.
                    self.pods.delete(*node);
                }
                done
            }
        };
        self.check_rest(write)?;
        self.check_pause(write)?;
        let (Write::CreateClaim(node, _)
        | Write::CreateSet(node, _)
        | Write::ApplySet(node, ..)
        | Write::MarkUsed(node, _)
        | Write::Resize(node, ..)
        | Write::MarkRemoved(node, _)
        | Write::DeletePod(node, _)
        | Write::DeleteSet(node, _)
        | Write::DeleteClaim(node, _)) = write
        else {
            return Ok(done);
        };
        self.reconcile_soon(*node);
        Ok(done)
    }

    /// Handles a call that arrives at a pod, if its node is running there.
    pub(super) fn call(&mut self, process: Process, number: u64, call: Call) -> Result<(), Violation> {
        let pod = self.pods.get(call.node).map(|pod| pod.uid);
        let host = self.volumes.get(&call.node).copied().filter(|_| pod == Some(call.pod));
        if host.is_some_and(|host| self.nodes.hosts[host].paused) {
            let soon = self.election() / 4;
            self.later(soon, soon, Event::Call(process, number, call));
            return Ok(());
        }
        self.calls_in_flight -= 1;
        let running = host.filter(|host| self.nodes.hosts[*host].store.is_some());
        let Some(host) = running.filter(|_| !self.is_in_doubt(&call.request)) else {
            self.respond(process, number, Err(Failure::Other));
            return Ok(());
        };
        self.check_pause(&call)?;
        let request = match call.request {
            NodeRequest::Admin(request) => request,
            NodeRequest::Layout(change) => {
                self.change_layout(host, change);
                self.respond(process, number, Ok(0));
                return Ok(());
            }
        };
        self.check_use(call.node, &request)?;
        self.check_gone(&request)?;
        let pending = Pending { process, number, host: (host, self.nodes.hosts[host].process) };
        // The node may answer immediately, so register the call first.
        self.calls.insert(self.nodes.tokens + 1, pending);
        self.nodes.admin(host, request).map(drop)
    }

    /// Hands a change of the layout to a node, which processes it with its next event. The operator is told that it has
    /// succeeded, and has to find out by its next look.
    fn change_layout(&mut self, host: usize, change: LayoutChange) {
        let (token, now) = (Token(self.nodes.token()), self.nodes.hosts[host].now(self.now()));
        if let Some(store) = &mut self.nodes.hosts[host].store {
            store.request(now, token, Request::ChangeLayout(change));
        }
    }

    /// Whether a request would change or remove members while peers may not have noticed the loss of a disk. That would
    /// be a second failure at the same time.
    fn is_in_doubt(&self, request: &NodeRequest) -> bool {
        let NodeRequest::Admin(
            AdminRequest::Change { changes, .. } | AdminRequest::ChangeWithGone { changes, .. },
        ) = request
        else {
            return false;
        };
        let is_risky = |change: &raft::Change| {
            !matches!(change, raft::Change::Reserve { .. } | raft::Change::AddLearner { .. })
        };
        self.in_doubt_until > self.now() && changes.iter().any(is_risky)
    }

    /// Handles the response of a node to a call.
    pub(super) fn answered(
        &mut self,
        token: u64,
        response: Result<AdminResponse, AdminError>,
    ) -> Result<(), Violation> {
        let Some(Pending { process, number, host }) = self.calls.remove(&token) else { return Ok(()) };
        let result = match response {
            Ok(AdminResponse::Changed(result)) if result.committed == 0 && result.error.is_some() => {
                Err(Failure::Race)
            }
            Ok(AdminResponse::Bootstrapped) => {
                self.check_bootstrap(host.0)?;
                Ok(0)
            }
            Ok(_) => Ok(0),
            Err(error) => Err(failure(&error)),
        };
        self.coverage.hit_if(result.is_err(), Mark::ChangeRefused);
        if !self.is_healing() && self.rng.per_mille(self.draw.unanswered) {
            self.hit(Mark::ResponseLost);
            return Ok(());
        }
        self.respond(process, number, result);
        Ok(())
    }
}

/// Returns what later passes need to know about the error of a node.
fn failure(error: &AdminError) -> Failure {
    match error {
        AdminError::Change(ChangeError::NoQuorum { .. })
        | AdminError::Transfer(TransferError::Silent { .. }) => Failure::Other,
        AdminError::Transfer(TransferError::NotVoter { .. })
        | AdminError::Change(
            ChangeError::BadList { .. }
            | ChangeError::LastVoter { .. }
            | ChangeError::NotMember { .. }
            | ChangeError::NotReserved { .. }
            | ChangeError::OtherDisk { .. }
            | ChangeError::DiskInUse { .. }
            | ChangeError::TooManyMembers { .. }
            | ChangeError::LostDisk,
        )
        | AdminError::Member { .. }
        | AdminError::Needed { .. }
        | AdminError::Begun { .. }
        | AdminError::OtherDisk { .. }
        | AdminError::Removed { .. }
        | AdminError::Voters { .. } => Failure::Refused { why: error.to_string(), is_deletion: false },
        _ => Failure::Race,
    }
}

/// Returns the request for an action that changes members, and the node that receives it. `None` for actions on
/// objects.
fn request_of(action: &Action) -> Option<(Callee, AdminRequest)> {
    let change = |planned_on: Position, changes| {
        let planned_on = position(planned_on);
        (Callee::Leader, AdminRequest::Change { range: FIRST_RANGE, planned_on, changes })
    };
    Some(match action {
        Action::Bootstrap { cluster_id, node, disk: first } => {
            let cluster = raft::ClusterId(u128::from_str_radix(&cluster_id.0, 16).unwrap_or_default());
            let voters = vec![(id(*node), disk(first))];
            (Callee::Member(*node), AdminRequest::Bootstrap { cluster, voters })
        }
        Action::Reserve { planned_on, abandon } => {
            change(*planned_on, vec![raft::Change::Reserve { abandon: abandon.map(id) }])
        }
        Action::AddLearner { planned_on, node, disk: of, boot } => change(
            *planned_on,
            vec![raft::Change::AddLearner { node: id(*node), disk: disk(of), boot: *boot }],
        ),
        Action::ChangeMembers { planned_on, changes, gone } => {
            let changes = changes.iter().map(|change| raft_change(*change)).collect();
            match gone {
                true => (
                    Callee::Leader,
                    AdminRequest::ChangeWithGone { planned_on: position(*planned_on), changes },
                ),
                false => change(*planned_on, changes),
            }
        }
        Action::Transfer { to } => {
            (Callee::Leader, AdminRequest::Transfer { range: FIRST_RANGE, to: id(*to) })
        }
        _ => return None,
    })
}

/// Returns the change of the layout that an action asks for, if any.
fn layout_change_of(action: &Action) -> Option<LayoutChange> {
    let site = |(node, operator_plan::Site { zone, host })| (id(node), Site { zone, host });
    match action.clone() {
        Action::SetLayout(change) => Some(LayoutChange::Set {
            replication: change.replication.map(Some),
            merges: change.merges,
            split_keys: change.split_keys.map(|keys| keys.into_iter().map(Into::into).collect()),
            sites: change.sites.map(|sites| sites.into_iter().map(site).collect()),
        }),
        Action::SetRegions(change) => Some(LayoutChange::Regions(super::regions::change(change))),
        Action::CancelRemoval { node } => Some(LayoutChange::Drain(id(node), None)),
        _ => None,
    }
}

fn raft_change(change: Change) -> raft::Change {
    match change {
        Change::Promote(node) => raft::Change::Promote { node: id(node) },
        Change::Demote(node) => raft::Change::Demote { node: id(node) },
        Change::Remove(node) => raft::Change::Remove { node: id(node) },
    }
}

/// Returns the mark that counts actions of this kind.
fn mark(action: &Action) -> Option<Mark> {
    Some(match action {
        Action::RecordClusterId | Action::RecordAdoption { .. } => Mark::RecordClusterId,
        Action::CreateClaim { .. } => Mark::CreateClaim,
        Action::MarkUsed { .. } => Mark::ClaimUsed,
        Action::CreateSet { .. } => Mark::CreateSet,
        Action::RecordFirst { .. } => Mark::RecordFirst,
        Action::Bootstrap { .. } => Mark::Bootstrap,
        Action::RecordBootstrapped => Mark::RecordBootstrapped,
        Action::RecordAvailable => Mark::RecordAvailable,
        Action::Reserve { .. } => Mark::Reserve,
        Action::AddLearner { .. } => Mark::AddLearner,
        Action::ChangeMembers { gone: false, .. } => Mark::ChangeMembers,
        Action::ChangeMembers { gone: true, .. } => Mark::Gone,
        Action::SetLayout(_) | Action::CancelRemoval { .. } => Mark::SetLayout,
        Action::SetRegions(_) => Mark::SetRegions,
        Action::Transfer { .. } => Mark::Transfer,
        Action::MarkRemoved { .. } => Mark::ClaimRemoved,
        Action::ScaleSet { .. } => Mark::ScaleSet,
        Action::UpdateSet { .. } => Mark::UpdateSet,
        Action::DeletePod { .. } => Mark::DeletePod,
        Action::DeleteSet { .. } => Mark::DeleteSet,
        Action::DeleteClaim { .. } => Mark::DeleteClaim,
        // The simulated Kubernetes has no Jobs.
        Action::RecordRestore { .. }
        | Action::RecordRecovery(_)
        | Action::RecordRecoveryEnd
        | Action::RecordNewCluster { .. }
        | Action::CreateJob(_)
        | Action::DeleteJob { .. } => return None,
    })
}

//! The operator. It replaces members whose disks are lost, then does what the schedule asks for, one call at
//! a time.

use std::collections::{BTreeSet, VecDeque};

use raft::{Change, ChangeError, Configuration, LogPosition, MemberRole, NodeId, Status};
use storage::FIRST_RANGE;
use store::store::{AdminError, AdminRequest, AdminResponse};

use super::coverage::Mark;
use super::event::Event;
use super::world::World;
use crate::kit::fault::MemberOp;
use crate::kit::size::{Step, towards};
use crate::kit::{Condition, Violation};

/// A call that has not ended.
#[derive(Debug)]
struct Call {
    token: u64,
    process: (usize, u64),
}

/// The state of the operator.
#[derive(Debug)]
pub struct Operator {
    voters: usize,
    learners: usize,
    asked: VecDeque<(MemberOp, u32)>,
    call: Option<Call>,
    /// The token of the last request that a store accepted.
    agreed: Option<u64>,
    /// Ids that must never be added, because their disks are lost.
    burnt: BTreeSet<NodeId>,
}

impl Operator {
    /// Returns an operator with this target size.
    pub fn new(voters: usize, learners: usize) -> Self {
        Self { voters, learners, asked: VecDeque::new(), call: None, agreed: None, burnt: BTreeSet::new() }
    }

    /// Requests an operation besides repairs.
    pub fn ask(&mut self, op: MemberOp, pick: u32) {
        self.asked.push_back((op, pick));
    }

    /// Drops all requested operations. The target size stays.
    pub fn settle(&mut self) {
        self.asked.clear();
    }

    /// Returns the target number of voters and learners.
    pub fn wanted(&self) -> (usize, usize) {
        (self.voters, self.learners)
    }

    /// Returns whether a call is running.
    pub fn is_busy(&self) -> bool {
        self.call.is_some()
    }

    /// Returns whether a store accepted this request. Only the last accepted request is known.
    pub fn has_agreed(&self, token: u64) -> bool {
        self.agreed == Some(token)
    }

    /// Marks ids that must never be added again.
    pub fn burn(&mut self, nodes: impl IntoIterator<Item = NodeId>) {
        self.burnt.extend(nodes);
    }
}

impl World {
    /// The operator checks the cluster.
    pub(super) fn operate(&mut self) -> Result<(), Violation> {
        let again = self.now + self.rng.operator.range(self.plan.election / 8, self.plan.election / 2);
        self.queue.push(again, Event::Operate);
        if self.watch.is_some() {
            return Ok(());
        }
        let Some((host, status)) = self.leader() else { return Ok(()) };
        self.begin_again(host, &status)?;
        self.tell_members(&status)?;
        if let Some(call) = &self.operator.call {
            if self.runs(call.process.0, call.process.1) {
                return Ok(());
            }
            self.operator.call = None;
        }
        if status.configuration_at.index > status.commit {
            return Ok(());
        }
        self.retire()?;
        let Some(changes) = self.decide(&status) else { return Ok(()) };
        let planned_on = status.configuration_at;
        let process = (host, self.hosts[host].process);
        // The answer may arrive immediately.
        self.operator.call = Some(Call { token: self.tokens + 1, process });
        let is_gone =
            |node| status.configuration.members.get(&node).is_some_and(|of| self.is_gone(node, of.disk));
        let request = if matches!(changes[..], [Change::Remove { node }] if is_gone(node))
            && self.tokens.is_multiple_of(2)
        {
            AdminRequest::ChangeWithGone { planned_on, changes }
        } else {
            AdminRequest::Change { range: FIRST_RANGE, planned_on, changes }
        };
        self.admin(host, request)?;
        Ok(())
    }

    /// A store answers an administrative request.
    pub(super) fn operator_told(
        &mut self,
        host: usize,
        token: u64,
        answer: &Result<AdminResponse, AdminError>,
    ) {
        self.trace.note(self.now, [14, host as u64, token, u64::from(answer.is_ok())], || {
            format!("h{host} answers request {token} with {answer:?}")
        });
        if answer.is_ok() {
            self.operator.agreed = Some(token);
        }
        if let Some(outside) = &mut self.outside {
            outside.answers.push((token, answer.clone()));
            return;
        }
        if self.operator.call.take_if(|call| call.token == token).is_none() {
            return;
        }
        match answer {
            Ok(AdminResponse::Changed(result)) if result.error.is_none() => {
                self.coverage.hit(if self.monitor.is_split() {
                    Mark::ChangedWithRanges
                } else {
                    Mark::Changed
                });
            }
            Ok(AdminResponse::Changed(result)) => {
                let lost = matches!(result.error, Some(ChangeError::LeadershipLost));
                self.coverage.hit_if(lost, Mark::ChangeLost);
            }
            Err(AdminError::RangesBehind { .. }) => self.coverage.hit(Mark::RangesBehind),
            Err(_) => self.coverage.hit(Mark::ChangeRefused),
            Ok(_) => {}
        }
    }

    fn decide(&mut self, status: &Status) -> Option<Vec<Change>> {
        let mut members = status.configuration.members.iter();
        if let Some((gone, _)) = members.find(|(node, member)| self.is_gone(**node, member.disk)) {
            self.coverage.hit(Mark::Replaced);
            return Some(vec![Change::Remove { node: *gone }]);
        }
        // The operator would not shrink a group while one of its members is about to fail.
        if self.hosts.iter().any(|host| host.damaged.is_some() && host.condition == Condition::Fine) {
            return None;
        }
        while let Some((op, pick)) = self.operator.asked.pop_front() {
            if let Some(changes) = self.asked(status, op, pick) {
                return Some(changes);
            }
        }
        match towards(status, self.operator.wanted(), &mut self.rng.operator)? {
            Step::Change(change) => Some(vec![change]),
            Step::Grow => self.grow(&status.configuration).map(|change| vec![change]),
        }
    }

    fn asked(&mut self, status: &Status, op: MemberOp, pick: u32) -> Option<Vec<Change>> {
        let configuration = &status.configuration;
        let voters: Vec<NodeId> = configuration.voters().collect();
        let learner = configuration.members.iter().find(|(_, member)| member.role == MemberRole::Learner);
        let voter = *voters.get(pick as usize % voters.len().max(1))?;
        match op {
            MemberOp::Scale { voters, learners } => {
                (self.operator.voters, self.operator.learners) = (voters.min(5), learners.min(3));
                None
            }
            MemberOp::RemoveLeader => Some(vec![Change::Remove { node: status.node }]),
            MemberOp::DemoteLeader => Some(vec![Change::Demote { node: status.node }]),
            MemberOp::List => Some(match learner {
                Some((learner, _)) if pick & 1 == 0 => {
                    vec![Change::Promote { node: *learner }, Change::Demote { node: voter }]
                }
                _ => vec![Change::Demote { node: voter }, Change::Promote { node: voter }],
            }),
            // These are specific to the core.
            MemberOp::StaleFence | MemberOp::Repeat | MemberOp::Abandon => None,
        }
    }

    /// Returns the next step of adding a learner on a spare host.
    fn grow(&mut self, configuration: &Configuration) -> Option<Change> {
        let Some(node) = configuration.reserved else { return Some(Change::Reserve { abandon: None }) };
        if self.operator.burnt.contains(&node) {
            return Some(Change::Reserve { abandon: Some(node) });
        }
        let host = match self.address.get(&node) {
            Some(host) => *host,
            None => {
                let host = self.spare_host()?;
                self.address.insert(node, host);
                host
            }
        };
        let disk = &self.hosts[host].disk;
        if disk.node().is_some_and(|other| other != node) || self.hosts[host].condition != Condition::Fine {
            self.operator.burnt.insert(node);
            return None;
        }
        Some(Change::AddLearner { node, disk: disk.id, boot: disk.boots() })
    }

    /// Returns a running host with an empty disk that is not reserved.
    pub(super) fn spare_host(&self) -> Option<usize> {
        (0..self.hosts.len()).find(|host| {
            let state = &self.hosts[*host];
            state.is_live() && state.disk.node().is_none() && !self.address.values().any(|a| a == host)
        })
    }

    /// Replaces the disk of a host that no member knows any longer, so that the host can be used again.
    fn retire(&mut self) -> Result<(), Violation> {
        if !self.rng.operator.per_mille(300) {
            return Ok(());
        }
        let Some(known) = self.known_nodes() else { return Ok(()) };
        // A new disk has no node until it is first contacted. If its address is that of an unknown node, it
        // is stale.
        let nodes: Vec<Option<NodeId>> = self.hosts.iter().map(|host| host.disk.node()).collect();
        self.address.retain(|node, host| nodes[*host].is_some() || known.contains(node));
        let unknown = nodes.iter().position(|node| node.is_some_and(|node| !known.contains(&node)));
        let Some(host) = unknown else { return Ok(()) };
        self.coverage.hit(Mark::Retired);
        self.replace_disk(host)?;
        self.boot(host)
    }

    /// Returns the members and the reserved node. Returns `None` if some replica may know a newer
    /// configuration than the leader.
    pub(super) fn known_nodes(&self) -> Option<BTreeSet<NodeId>> {
        let (_, leader) = self.leader()?;
        let newer = |(at, _): &(LogPosition, _)| *at > leader.configuration_at;
        let committed = leader.configuration_at.index <= leader.commit;
        if !committed || self.configurations_in_force(FIRST_RANGE).iter().any(newer) {
            return None;
        }
        let mut known: BTreeSet<NodeId> = leader.configuration.members.keys().copied().collect();
        known.extend(leader.configuration.reserved);
        Some(known)
    }
}

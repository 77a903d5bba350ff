//! Faults that destroy a disk or a part of it. They never destroy a majority of the voters' disks, and a disk
//! is rolled back only if a running leader can recognise it.

use std::sync::Arc;

use raft::{Configuration, DiskId, LogIndex, LogPosition, NodeId, Payload, RangeId, RoleKind, Term};
use storage::FIRST_RANGE;
use storage::log_store::{LogReader, LogStore, StoredReplica};
use storage::memory::MemoryEngine;
use store::command::layout::Drain;
use store::range::{RangeKind, flushed_applied};
use store::replica::ReplicaStatus;

use super::coverage::Mark;
use super::event::Event;
use super::host::Disk;
use super::world::World;
use crate::kit::{Condition, Violation, random_disk};

/// A disk that was rolled back, and the leader that must recognise it.
#[derive(Clone, Copy, Debug)]
pub struct Watch {
    host: usize,
    /// The range in which the disk lacks something.
    range: RangeId,
    /// This leader has led since before the rollback.
    leader: NodeId,
    term: Term,
    /// The disk must be recognised by this time, which is extended while the two are not connected.
    deadline: u64,
    /// The watch ends at this time in any case.
    end: u64,
}

impl Watch {
    /// Returns whether the leader of this range must recognise the disk of this host.
    pub fn is_on(&self, host: usize, range: RangeId) -> bool {
        (self.host, self.range) == (host, range)
    }
}

/// Returns what the log store holds for a range.
pub fn stored(disk: &Disk, range: RangeId) -> Option<StoredReplica> {
    let replicas = disk.log.reader().replicas().ok()?;
    replicas.into_iter().find(|(of, _)| *of == range).map(|(_, stored)| stored)
}

/// Returns the last configuration of a range that is durable in its log.
pub fn stored_configuration(disk: &Disk, range: RangeId) -> Option<(LogPosition, Arc<Configuration>)> {
    let stored = stored(disk, range)?;
    let entries = disk.log.reader().entries(range, stored.base.last.index.next(), stored.last, usize::MAX);
    let in_log = entries.unwrap_or_default().into_iter().rev().find_map(|entry| {
        let at = entry.position();
        match entry.payload {
            Payload::Configuration(configuration) => Some((at, configuration)),
            Payload::Noop | Payload::Command(_) => None,
        }
    });
    Some(in_log.unwrap_or((stored.base.configuration_at, stored.base.configuration)))
}

/// Returns the index up to which the data of a range are durable.
pub fn flushed(disk: &Disk, range: RangeId) -> LogIndex {
    flushed_applied(&disk.engine, range).unwrap_or_default().position.index
}

impl World {
    /// Returns the hosts to inject faults into: those that have, or had, replicas.
    pub(crate) fn victims(&self) -> Vec<usize> {
        let is_victim =
            |h: &usize| self.hosts[*h].condition == Condition::Fine && self.hosts[*h].disk.node().is_some();
        (0..self.hosts.len()).filter(is_victim).collect()
    }

    /// Returns whether a member's disk is lost: it is damaged, or no longer the disk that the others know.
    pub(crate) fn is_gone(&self, node: NodeId, disk: DiskId) -> bool {
        let Some(host) = self.address.get(&node).map(|h| &self.hosts[*h]) else { return true };
        host.condition != Condition::Fine
            || host.disk.id != disk
            || host.disk.node().is_some_and(|other| other != node)
    }

    /// Returns whether a majority of intact disks would remain in every configuration in force anywhere if
    /// this host's disk were destroyed. Also returns false while a membership change is running, since it
    /// could shrink the group without knowing of the loss.
    pub(crate) fn may_destroy(&self, host: usize) -> bool {
        let Some(node) = self.hosts[host].disk.node() else { return true };
        let is_doomed = |host: &usize| self.hosts[*host].rolled_back || self.hosts[*host].damaged.is_some();
        let doomed = |other: NodeId| self.address.get(&other).is_some_and(is_doomed);
        !self.operator.is_busy()
            && !self.outside.as_ref().is_some_and(|outside| outside.is_busy)
            && !self.ranges_may_shrink()
            && self.configurations_that_count().into_iter().all(|(_, configuration)| {
                let voters = configuration.voters().count();
                let bad = configuration.voters().filter(|other| {
                    let member = &configuration.members[other];
                    *other == node || self.is_gone(*other, member.disk) || doomed(*other)
                });
                !configuration.is_voter(node) || bad.count() * 2 < voters
            })
    }

    /// Returns the configurations in force. For a user range, those from before the last applied one are left out: it
    /// may have moved on long ago, and no replica that still believes in them can be elected.
    fn configurations_that_count(&self) -> Vec<(LogPosition, Arc<Configuration>)> {
        let of_user_ranges = self.monitor.user_ranges().flat_map(|(range, reference)| {
            let newer = self
                .configurations_in_force(range)
                .into_iter()
                .filter(|(at, _)| at.index > reference.members_at);
            newer.chain([(reference.created_at, Arc::clone(&reference.members))])
        });
        of_user_ranges.chain(self.configurations_in_force(FIRST_RANGE)).collect()
    }

    /// Returns whether a user range may come to depend on a disk that is destroyed now: because its leader has already
    /// asked who responds, or because it may lose voters or gain a doomed one before the loss is noticed.
    fn ranges_may_shrink(&self) -> bool {
        let first = self.monitor.first();
        let (layout, members) = (first.state.layout(), &first.members);
        let replication = layout.replication_with(members);
        let leaves = |node| layout.drains.get(node) == Some(&Drain::Leaving);
        self.monitor.is_split()
            && (replication < 3
                || members.members.keys().any(leaves)
                || self.hosts.iter().any(|host| host.condition == Condition::Fine && host.damaged.is_some())
                || self.monitor.user_ranges().any(|(range, reference)| {
                    // A single voter grows by way of two, which need each other.
                    !(2..=replication + 1).contains(&reference.members.voters().count())
                        || (0..self.hosts.len())
                            .any(|host| self.replica(host, range).is_some_and(|of| of.is_changing))
                }))
    }

    /// Counts the splits that only one of the two databases of a starting host has.
    pub(super) fn count_torn_splits(&mut self, host: usize) {
        let disk = &self.hosts[host].disk;
        for (range, _) in self.monitor.user_ranges() {
            let has_log = stored(disk, range).is_some_and(|stored| stored.last > LogIndex::ZERO);
            let has_data = flushed(disk, range) > LogIndex::ZERO;
            self.coverage.hit_if(has_log && !has_data, Mark::SplitOnlyInLog);
            self.coverage.hit_if(has_data && !has_log, Mark::SplitOnlyInData);
        }
    }

    /// Returns every configuration that some replica of a range considers in force, in memory or on disk.
    pub(crate) fn configurations_in_force(&self, range: RangeId) -> Vec<(LogPosition, Arc<Configuration>)> {
        let mut found = Vec::new();
        for host in 0..self.hosts.len() {
            if let Some(status) = self.replica(host, range) {
                found.push((status.raft.configuration_at, status.raft.configuration));
            }
            found.extend(stored_configuration(&self.hosts[host].disk, range));
        }
        found
    }

    /// Stops a host and gives it a new, empty disk. Its old ids are never used again.
    pub(crate) fn replace_disk(&mut self, host: usize) -> Result<(), Violation> {
        self.stop(host)?;
        let ids: Vec<NodeId> = self.address.iter().filter(|(_, h)| **h == host).map(|(n, _)| *n).collect();
        self.operator.burn(ids);
        self.trace.note(self.now, [15, host as u64, 0, 0], || format!("h{host} gets an empty disk"));
        let state = &mut self.hosts[host];
        state.disk = Disk::empty(random_disk(&mut self.rng.identity));
        state.condition = Condition::Fine;
        (state.rolled_back, state.damaged) = (false, None);
        state.checkpoint = None;
        Ok(())
    }

    /// Stops the process and flips a bit in the log, in a whole record or in a single entry. The restart or a
    /// later use detects the damage.
    pub(crate) fn flip_bit(&mut self, host: usize, pick: u32, down: u64) -> Result<bool, Violation> {
        let range = self.some_range(pick);
        let Some(status) = self.replica(host, range).filter(|_| self.may_destroy(host)) else {
            return Ok(false);
        };
        self.crash(host, down)?;
        let disk = &self.hosts[host].disk;
        let Some(stored) = stored(disk, range) else { return Ok(false) };
        let flushed = flushed(disk, range);
        let (first, last) = (stored.base.last.index.next(), stored.last);
        // An entry whose damage passes the log's own checksum must be used soon, and other nodes must have
        // it.
        let unused = flushed.next().max(first);
        let last_unused = status.raft.commit.min(last);
        let hit = if pick & 0x1000 == 0 && unused <= last_unused {
            let index = self.rng.fault.range(unused.0, last_unused.0);
            let bit = self.rng.fault.index(1 << 12);
            self.coverage.hit(Mark::EntryFlip);
            disk.log.flip_bit(range, LogIndex(index), bit)
        } else if first <= last {
            let index = self.rng.fault.range(first.0, last.0);
            self.coverage.hit(Mark::LogFlip);
            disk.log.damage(range, LogIndex(index))
        } else {
            false
        };
        self.trace.note(self.now, [18, host as u64, 2, flushed.0], || {
            format!("log {range} of h{host} from {first} to {last} is damaged: {hit}; flushed {flushed}")
        });
        if hit {
            self.hosts[host].damaged = Some(range);
        }
        Ok(hit)
    }

    /// Puts back an old copy of the data, or none at all, beside the current log.
    pub(crate) fn lose_data(&mut self, host: usize) -> Result<(), Violation> {
        let Some(copy) = self.hosts[host].checkpoint.take() else { return Ok(()) };
        let free = self.watch.is_none() && self.healing.is_none();
        if !free
            || !self.hosts[host].is_live()
            || self.hosts[host].damaged.is_some()
            || !self.may_destroy(host)
        {
            return Ok(());
        }
        // Data from before a merge stop the process only when it gets to that merge, which may be never.
        if self.monitor.ranges.values().any(|of| of.is_merged || of.state.merging().is_some()) {
            return Ok(());
        }
        self.stop(host)?;
        let disk = &mut self.hosts[host].disk;
        let has_removed = disk.log.reader().removed().is_ok_and(|marks| !marks.is_empty());
        let logs = disk.log.reader().replicas().unwrap_or_default();
        if logs.is_empty() || logs.iter().any(|(_, stored)| stored.intent.is_some()) {
            return self.boot(host);
        }
        let nothing = self.rng.fault.per_mille(300);
        disk.engine = if nothing { MemoryEngine::default() } else { copy.engine };
        let bases = logs.iter().map(|(range, stored)| (*range, stored.base.last.index));
        let gaps: Vec<_> = bases.filter(|(range, base)| flushed(disk, *range) < *base).collect();
        // The log of its parent may still lead to the creation of a range.
        let lost = nothing || gaps.iter().any(|(range, base)| *base > self.monitor.created_at(*range));
        self.coverage.hit_if(lost, Mark::DataLost);
        self.injected += 1;
        self.hosts[host].rolled_back = lost || has_removed || !gaps.is_empty();
        self.trace.note(self.now, [18, host as u64, 1, gaps.len() as u64], || {
            format!("h{host} starts with older data, which end before the logs {gaps:?}")
        });
        self.boot(host)?;
        self.hosts[host].rolled_back = self.hosts[host].condition == Condition::Lost;
        if lost && !self.hosts[host].rolled_back {
            let detail = format!("h{host} takes part, but its data end before the logs {gaps:?}");
            return Err(Violation::new("a disk that lost data is recognised", detail));
        }
        Ok(())
    }

    /// Puts back an old copy of a disk if a current leader can recognise it: an earlier boot of this disk
    /// acknowledged more in the leader's term, or the leader knows of more boots.
    pub(crate) fn roll_back(&mut self, host: usize) -> Result<(), Violation> {
        let Some(copy) = self.hosts[host].checkpoint.take() else { return Ok(()) };
        let free = self.watch.is_none() && self.healing.is_none();
        if !free
            || !self.hosts[host].is_live()
            || self.hosts[host].damaged.is_some()
            || !self.may_destroy(host)
        {
            return Ok(());
        }
        let Some(watch) = self.monitor.ranges.keys().find_map(|range| self.witness(host, *range, &copy))
        else {
            return Ok(());
        };
        self.stop(host)?;
        self.coverage.hit(match RangeKind::initial(watch.range) {
            RangeKind::Unsplit | RangeKind::System => Mark::Rollback,
            RangeKind::User => Mark::UserRangeRollback,
        });
        self.injected += 1;
        self.trace.note(self.now, [18, host as u64, 0, 0], || {
            format!("the disk of h{host} is rolled back: {watch:?}")
        });
        let state = &mut self.hosts[host];
        state.disk = *copy;
        state.rolled_back = true;
        self.watch = Some(watch);
        self.boot(host)
    }

    /// Returns a watch if the leader of a range can recognise this copy of a host's disk.
    fn witness(&self, host: usize, range: RangeId, copy: &Disk) -> Option<Watch> {
        let (_, status) = self.leader_of(range).filter(|(leader, _)| *leader != host)?;
        let node = self.hosts[host].disk.node().filter(|node| copy.node() == Some(*node))?;
        // The other ranges no longer listen to a node that has left the first one.
        if !RangeKind::initial(range).holds_cluster_state()
            && !self.monitor.first().members.members.contains_key(&node)
        {
            return None;
        }
        let follower = status.followers.iter().find(|follower| follower.node == node)?;
        let old = stored(copy, range).filter(|old| {
            old.last >= self.monitor.created_at(range) && self.is_needed(host, range, old.replica)
        })?;
        let lacks = old.hard_state.term < status.term || old.last < follower.matched;
        let acked_in_this_term = follower.matched > LogIndex::ZERO && old.intent.is_none();
        let (deadline, end) = (self.now + self.plan.election * 8, self.now + self.plan.election * 30);
        (lacks && acked_in_this_term).then_some(Watch {
            host,
            range,
            leader: status.node,
            term: status.term,
            deadline,
            end,
        })
    }

    /// Stops waiting for the old copy of a host's disk to be recognised.
    pub(super) fn end_watch(&mut self, host: usize) {
        self.watch = self.watch.filter(|watch| watch.host != host);
    }

    /// Checks whether a store reports that its disk lost data, which may only happen if the disk really did.
    pub(crate) fn note_lost(&mut self, host: usize, replicas: &[ReplicaStatus]) -> Result<(), Violation> {
        let is_lost = |status: &ReplicaStatus| status.raft.role == RoleKind::LostDisk;
        if !replicas.iter().any(is_lost) {
            return Ok(());
        }
        if !self.hosts[host].rolled_back {
            let detail = format!("h{host} reports that its disk lost data, but the disk is intact");
            return Err(Violation::new("only a lost disk is called lost", detail));
        }
        if let Some(status) = replicas.iter().find(|status| !is_lost(status)) {
            let detail = format!("h{host} still takes part in range {}", status.range);
            return Err(Violation::new("a lost disk stops all its replicas", detail));
        }
        if self.hosts[host].condition == Condition::Fine {
            self.coverage.hit(Mark::LostDisk);
            self.hosts[host].condition = Condition::Lost;
        }
        self.end_watch(host);
        Ok(())
    }

    /// Watches a rolled-back disk until it is recognised. If the leader loses its leadership before that, the
    /// disk is replaced before it can vote for a new leader, because then nobody could recognise it.
    pub(crate) fn check_watch(&mut self) -> Result<(), Violation> {
        let Some(watch) = self.watch else { return Ok(()) };
        let host = watch.host;
        let leader = self.address.get(&watch.leader).copied().unwrap_or(host);
        let connected = !self.net.is_cut(leader, host) && !self.net.is_cut(host, leader);
        let overdue = self.now >= watch.deadline;
        // A pod that cannot start may keep the node down for longer than the deadline.
        let is_away = !connected || self.hosts[host].held;
        if is_away && let Some(watch) = &mut self.watch {
            watch.deadline = watch.deadline.max(self.now + self.plan.election * 8);
        } else if overdue && self.hosts[host].is_live() {
            let detail = format!("h{host} runs from an older disk, but h{leader} has not reported it");
            return Err(Violation::new("a rolled-back disk is recognised", detail));
        }
        if self.now >= watch.end || self.leadership_is_in_doubt(&watch) || self.others_are_exposed(&watch) {
            self.watch = None;
            self.replace_disk(host)?;
            self.queue.push(self.now + self.plan.election / 2, Event::Boot { host });
        }
        Ok(())
    }

    /// Returns whether another range could use the disk before it is recognised: by a deposed leader whose successor the
    /// disk has forgotten, or in an election after the first range has accepted the boot.
    fn others_are_exposed(&self, watch: &Watch) -> bool {
        self.monitor.ranges.keys().filter(|range| **range != watch.range).any(|range| {
            let terms =
                self.hosts.iter().filter_map(|host| Some(stored(&host.disk, *range)?.hard_state.term));
            let newest = terms.max().unwrap_or_default();
            (0..self.hosts.len()).filter_map(|host| self.replica(host, *range)).any(|status| {
                match status.raft.role {
                    RoleKind::Leader => status.raft.term < newest,
                    RoleKind::Candidate => !RangeKind::initial(watch.range).holds_cluster_state(),
                    RoleKind::Follower | RoleKind::PreCandidate | RoleKind::LostDisk => false,
                }
            })
        })
    }

    /// Returns whether the watching leader no longer leads, or a node asks for votes in any term.
    fn leadership_is_in_doubt(&self, watch: &Watch) -> bool {
        let mut still_leads = false;
        for host in 0..self.hosts.len() {
            let Some(status) = self.replica(host, watch.range).map(|status| status.raft) else { continue };
            let is_the_leader = status.node == watch.leader && status.term == watch.term;
            match status.role {
                RoleKind::Leader if is_the_leader => {
                    let node = self.hosts[watch.host].disk.node();
                    still_leads =
                        self.hosts[host].is_live() && status.followers.iter().any(|of| Some(of.node) == node);
                }
                RoleKind::Leader | RoleKind::Candidate => return true,
                RoleKind::PreCandidate if host == watch.host => return true,
                RoleKind::Follower | RoleKind::PreCandidate | RoleKind::LostDisk => {}
            }
        }
        !still_leads
    }
}

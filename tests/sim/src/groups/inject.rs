//! Injects the faults of the schedule without exceeding the fault model: in every configuration in force, at
//! most a minority of the voters' disks is destroyed, and a disk is rolled back only if a running leader can
//! recognise it.

use std::sync::Arc;

use raft::{Configuration, LogPosition, NodeId, Payload, RangeId, RoleKind, Term};

use super::coverage::Mark;
use super::event::Event;
use super::world::World;
use crate::kit::fault::{CrashPoint, FaultKind, MemberOp, Shape};
use crate::kit::{Armed, Condition, Violation};

/// A disk that was rolled back, and the leader that must recognise it.
#[derive(Clone, Copy, Debug)]
pub struct Watch {
    host: usize,
    range: RangeId,
    /// This leader has led since before the rollback.
    leader: NodeId,
    term: Term,
    /// The disk must be recognised by this time, which is extended while the two are not connected.
    deadline: u64,
    /// The watch ends at this time in any case.
    end: u64,
}

impl World {
    /// A fault of the schedule is due.
    pub(crate) fn inject(&mut self, number: usize) -> Result<(), Violation> {
        if self.healing.is_some() {
            return Ok(());
        }
        if self.watch.is_some() {
            // Until the rolled-back disk is recognised, its leader must keep its leadership, so all other faults
            // wait.
            self.queue.push(self.now + self.plan.election / 4, Event::Fault(number));
            return Ok(());
        }
        let kind = self.plan.faults[number].kind;
        let hit = self.carry_out(kind)?;
        self.injected += u64::from(hit);
        self.trace.note(self.now, [16, number as u64, u64::from(hit), 0], || {
            format!("fault {number} {}: {kind:?}", if hit { "happens" } else { "waits or has no victim" })
        });
        Ok(())
    }

    /// Injects a fault. Returns true if it found a victim.
    fn carry_out(&mut self, kind: FaultKind) -> Result<bool, Violation> {
        match kind {
            FaultKind::CrashMany { mask, down } => return self.crash_many(mask, down),
            FaultKind::Partition { shape, pick, length } => return Ok(self.partition(shape, pick, length)),
            FaultKind::Storm { weather, length } => {
                self.net.weather = weather;
                self.queue.push(self.now + length, Event::Calm);
                self.coverage.hit(Mark::Storm);
                return Ok(true);
            }
            FaultKind::Member { op, pick } => {
                let group = pick as usize % self.groups.len();
                self.groups[group].ask(op, pick >> 8);
                let scales = matches!(op, MemberOp::Scale { .. });
                return Ok(scales || self.leader(self.groups[group].range).is_some());
            }
            FaultKind::Transfer { pick } => return self.transfer(pick),
            _ => {}
        }
        let Some(host) = self.victim(kind) else { return Ok(false) };
        match kind {
            FaultKind::Crash { point: CrashPoint::Now, down, .. } => {
                self.coverage.hit(Mark::Crash);
                self.crash(host, down)?;
            }
            // Counted when it triggers.
            FaultKind::Crash { point, down, .. } => {
                let until = self.now + self.plan.election * 6;
                self.hosts[host].armed = Some(Armed { point, down, until });
                return Ok(false);
            }
            FaultKind::Pause { pick, length } => {
                self.hosts[host].paused = true;
                self.queue.push(self.now + length, Event::Resume { host });
                self.coverage.hit(Mark::Pause);
                if pick & 0xc00 == 0 {
                    self.suspect(host)?;
                }
            }
            FaultKind::LaneStall { pick, lane, length } => {
                let Some(other) = self.other_victim(host, pick) else { return Ok(false) };
                self.net.stall(host, other, lane, self.now + length);
                self.coverage.hit(Mark::LaneStall);
            }
            FaultKind::Fade { late, after, length, .. } => self.fade(host, late, after, length),
            FaultKind::DiskStall { length, .. } => {
                let until = self.now + length;
                self.hosts[host].disk_stalled_until = self.hosts[host].disk_stalled_until.max(until);
                self.coverage.hit(Mark::DiskStall);
            }
            // Counted when it happens.
            FaultKind::FsyncError { down, .. } => {
                self.hosts[host].fsync_error = Some(down);
                return Ok(false);
            }
            FaultKind::BitFlip { down, .. } => {
                if !self.may_destroy(host) {
                    return Ok(false);
                }
                self.coverage.hit(Mark::BitFlip);
                self.crash(host, down)?;
                self.report_destroyed(host)?;
                self.hosts[host].condition = Condition::Corrupt;
            }
            FaultKind::Wipe { down, .. } => {
                if !self.may_destroy(host) {
                    return Ok(false);
                }
                self.coverage.hit(Mark::Wipe);
                self.replace_disk(host)?;
                self.queue.push(self.now + down, Event::Boot { host });
            }
            FaultKind::Rollback { age, .. } => {
                self.hosts[host].checkpoint = Some(Box::new(self.hosts[host].disk.durable_copy()));
                self.queue.push(self.now + age, Event::RollBack { host });
                return Ok(false);
            }
            FaultKind::Drift { rate, .. } => {
                self.hosts[host].clock.set_rate(self.now, rate);
                self.coverage.hit(Mark::Drift);
            }
            FaultKind::WallJump { .. } => {
                self.coverage.hit(Mark::WallJump);
                self.jump_wall_clock(host)?;
            }
            // A wrong hint that a leader is down must do no harm.
            FaultKind::Campaign { pick } if pick & 0x400 == 0 => self.suspect(host)?,
            FaultKind::Campaign { .. } => {
                let now = self.local(host);
                for replica in self.hosts[host].replicas.values_mut() {
                    replica.raft.campaign(now);
                }
                self.coverage.hit(Mark::Campaign);
                self.pump(host)?;
            }
            FaultKind::CrashMany { .. }
            | FaultKind::Partition { .. }
            | FaultKind::Storm { .. }
            | FaultKind::Transfer { .. }
            | FaultKind::Member { .. }
            | FaultKind::SlowDisk { .. }
            | FaultKind::ShortOfSpace { .. }
            | FaultKind::DataLost { .. }
            | FaultKind::Suspend { .. }
            | FaultKind::Ranges { .. }
            | FaultKind::Kube { .. } => {}
        }
        Ok(true)
    }

    /// Tells all other hosts that one is down.
    fn suspect(&mut self, suspected: usize) -> Result<(), Violation> {
        let Some(node) = self.hosts[suspected].disk.node else { return Ok(()) };
        self.coverage.hit(Mark::Suspected);
        for host in 0..self.hosts.len() {
            if host != suspected && self.hosts[host].is_live() {
                let now = self.local(host);
                self.hosts[host].replicas.values_mut().for_each(|replica| replica.raft.suspect(now, node));
                self.pump(host)?;
            }
        }
        Ok(())
    }

    /// Returns a running host to inject the fault into.
    fn victim(&self, kind: FaultKind) -> Option<usize> {
        let (FaultKind::Crash { pick, .. }
        | FaultKind::Pause { pick, .. }
        | FaultKind::LaneStall { pick, .. }
        | FaultKind::Fade { pick, .. }
        | FaultKind::DiskStall { pick, .. }
        | FaultKind::FsyncError { pick, .. }
        | FaultKind::BitFlip { pick, .. }
        | FaultKind::Wipe { pick, .. }
        | FaultKind::Rollback { pick, .. }
        | FaultKind::Drift { pick, .. }
        | FaultKind::WallJump { pick }
        | FaultKind::Campaign { pick }) = kind
        else {
            return None;
        };
        // The leader's host is chosen more often than others, because most bugs show there.
        if pick & 0x300 == 0
            && let Some((leader, _)) = self.leader(self.groups[pick as usize % self.groups.len()].range)
        {
            return Some(leader);
        }
        let live: Vec<usize> = self.victims().into_iter().filter(|h| self.hosts[*h].is_live()).collect();
        live.get((pick >> 10) as usize % live.len().max(1)).copied()
    }

    fn other_victim(&self, host: usize, pick: u32) -> Option<usize> {
        let others: Vec<usize> = self.victims().into_iter().filter(|h| *h != host).collect();
        others.get(pick as usize % others.len().max(1)).copied()
    }

    fn crash_many(&mut self, mask: u32, down: u64) -> Result<bool, Violation> {
        let up: Vec<usize> = (0..self.hosts.len()).filter(|h| self.hosts[*h].up).collect();
        let struck: Vec<usize> = up.iter().copied().filter(|h| mask >> (h % 32) & 1 == 1).collect();
        for host in &struck {
            let down = down + self.rng.fault.below(self.plan.election);
            self.crash(*host, down)?;
        }
        self.coverage.hit_if(struck.len() > 1, Mark::CrashSeveral);
        self.coverage.hit_if(struck.len() > 1 && struck.len() == up.len(), Mark::CrashAll);
        Ok(!struck.is_empty())
    }

    fn transfer(&mut self, pick: u32) -> Result<bool, Violation> {
        let range = self.groups[pick as usize % self.groups.len()].range;
        let Some((host, status)) = self.leader(range) else { return Ok(false) };
        let voters: Vec<NodeId> = status.configuration.voters().filter(|node| *node != status.node).collect();
        let Some(to) = voters.get((pick >> 8) as usize % voters.len().max(1)) else { return Ok(false) };
        let now = self.local(host);
        let Some(replica) = self.hosts[host].replicas.get_mut(&range) else { return Ok(false) };
        let asked = replica.raft.transfer_leadership(now, *to).is_ok();
        self.coverage.hit_if(asked, Mark::Transfer);
        self.pump(host)?;
        Ok(asked)
    }

    // ---- partitions and weather ---------------------------------------------------------------------

    fn partition(&mut self, shape: Shape, pick: u32, length: u64) -> bool {
        let pairs = shape.cuts(self.hosts.len(), &self.victims(), pick);
        if pairs.is_empty() {
            return false;
        }
        self.coverage.hit(match shape {
            Shape::Symmetric => Mark::PartitionSymmetric,
            Shape::OneWay | Shape::IsolateOneWay => Mark::PartitionOneWay,
            Shape::Isolate => Mark::PartitionIsolate,
            Shape::Bridge => Mark::PartitionBridge,
            Shape::Pair => Mark::PartitionPair,
        });
        self.queue.push(self.now, Event::Cut { pairs, length });
        true
    }

    /// A partition begins.
    pub(crate) fn cut(&mut self, pairs: Vec<(usize, usize)>, length: u64) -> Result<(), Violation> {
        if self.healing.is_none() {
            for (from, to) in &pairs {
                self.net.cut(*from, *to);
            }
            self.queue.push(self.now + length, Event::Mend(pairs));
        }
        Ok(())
    }

    /// Delays the replies to `host`, then cuts it off, so that what it knows of its peers is outdated but
    /// looks recent.
    fn fade(&mut self, host: usize, late: u64, after: u64, length: u64) {
        let others = (0..self.hosts.len()).filter(|other| *other != host);
        let pairs: Vec<(usize, usize)> = others.map(|other| (host, other)).collect();
        for (_, other) in &pairs {
            self.net.stall(*other, host, 0, self.now + late);
        }
        self.queue.push(self.now + after, Event::Cut { pairs, length });
        self.coverage.hit(Mark::Fade);
    }

    /// A partition ends.
    pub(crate) fn mend(&mut self, pairs: &[(usize, usize)]) -> Result<(), Violation> {
        for (from, to) in pairs {
            self.net.mend(*from, *to);
        }
        self.trace.note(self.now, [17, pairs.len() as u64, 0, 0], || format!("{} links mended", pairs.len()));
        Ok(())
    }

    /// A storm ends.
    pub(crate) fn calm(&mut self) -> Result<(), Violation> {
        if self.healing.is_none() {
            self.net.weather = self.plan.weather;
        }
        Ok(())
    }

    // ---- disks ----------------------------------------------------------------------------------------

    /// Returns whether a majority of intact disks would remain in every configuration in force anywhere, in
    /// memory or on disk, if this host's disk were destroyed. Also returns false while a membership change is
    /// running, since it could shrink the group without knowing of the loss.
    fn may_destroy(&self, host: usize) -> bool {
        let Some(node) = self.hosts[host].disk.node else { return true };
        self.groups.iter().all(|group| {
            !group.is_busy()
                && self.configurations_in_force(group.range).iter().all(|(_, configuration)| {
                    let voters = configuration.voters().count();
                    let bad = configuration.voters().filter(|other| {
                        let member = &configuration.members[other];
                        *other == node || self.is_gone(*other, member.disk) || self.is_doomed(*other)
                    });
                    !configuration.is_voter(node) || bad.count() * 2 < voters
                })
        })
    }

    /// Returns whether the disk of a node was rolled back but has not been recognised yet.
    fn is_doomed(&self, node: NodeId) -> bool {
        self.address.get(&node).is_some_and(|h| self.hosts[*h].rolled_back)
    }

    /// Returns every configuration that some replica considers in force, in memory or on disk.
    pub(crate) fn configurations_in_force(&self, range: RangeId) -> Vec<(LogPosition, Arc<Configuration>)> {
        let mut found = Vec::new();
        for (h, host) in self.hosts.iter().enumerate() {
            let Some(disk) = host.disk.replicas.get(&range) else { continue };
            let in_log = disk.entries.iter().rev().find_map(|entry| match &entry.payload {
                Payload::Configuration(configuration) => Some((entry.position(), Arc::clone(configuration))),
                Payload::Noop | Payload::Command(_) => None,
            });
            let at_base = || (disk.base.configuration_at, Arc::clone(&disk.base.configuration));
            found.push(in_log.unwrap_or_else(at_base));
            if let Some(replica) = host.replicas.get(&range) {
                let status = replica.raft.status(self.local(h));
                found.push((status.configuration_at, status.configuration));
            }
        }
        found
    }

    /// Puts back an old copy of a disk if the current leader can recognise it: an earlier boot of this disk
    /// acknowledged more in the leader's term, or the leader knows of more boots.
    pub(crate) fn roll_back(&mut self, host: usize) -> Result<(), Violation> {
        let Some(copy) = self.hosts[host].checkpoint.take() else { return Ok(()) };
        let ranges: Vec<RangeId> = self.hosts[host].disk.replicas.keys().copied().collect();
        let ([range], None, None) = (ranges.as_slice(), &self.watch, &self.healing) else { return Ok(()) };
        let range = *range;
        if !self.hosts[host].is_live() || !self.may_destroy(host) {
            return Ok(());
        }
        let Some((leader, status)) = self.leader(range).filter(|(leader, _)| *leader != host) else {
            return Ok(());
        };
        let node = self.hosts[host].disk.node.unwrap_or_default();
        let (Some(follower), Some(old)) =
            (status.followers.iter().find(|f| f.node == node), copy.replicas.get(&range))
        else {
            return Ok(());
        };
        let lacks = old.hard.term < status.term || old.last() < follower.matched;
        let acked_in_this_term = follower.matched > raft::LogIndex::ZERO && old.intent.is_none();
        if !lacks || !acked_in_this_term || !self.hosts[leader].is_live() {
            return Ok(());
        }
        self.stop(host)?;
        self.report_destroyed(host)?;
        self.coverage.hit(Mark::Rollback);
        self.injected += 1;
        self.trace.note(self.now, [18, host as u64, 0, 0], || format!("the disk of h{host} is rolled back"));
        let state = &mut self.hosts[host];
        state.disk = *copy;
        state.rolled_back = true;
        let (deadline, end) = (self.now + self.plan.election * 8, self.now + self.plan.election * 30);
        self.watch = Some(Watch { host, range, leader: status.node, term: status.term, deadline, end });
        self.boot(host)
    }

    /// Watches a rolled-back disk until it is recognised. If the leader loses its leadership before that, the
    /// disk is replaced before it can vote for a new leader, because then nobody could recognise it.
    pub(crate) fn check_watch(&mut self) -> Result<(), Violation> {
        let Some(watch) = self.watch else { return Ok(()) };
        let host = watch.host;
        let marked = self.hosts[host].disk.replicas.get(&watch.range).is_some_and(|disk| disk.hard.lost_disk);
        if marked {
            self.coverage.hit(Mark::LostDisk);
            self.hosts[host].condition = Condition::Lost;
            self.watch = None;
            return Ok(());
        }
        let leader = self.address.get(&watch.leader).copied().unwrap_or(host);
        let connected = !self.net.is_cut(leader, host) && !self.net.is_cut(host, leader);
        let overdue = self.now >= watch.deadline;
        if !connected && let Some(watch) = &mut self.watch {
            watch.deadline = watch.deadline.max(self.now + self.plan.election * 8);
        } else if overdue && self.hosts[host].is_live() {
            let detail = format!("h{host} runs from an older disk, but h{leader} has not reported it");
            return Err(Violation::new("a rolled-back disk is recognised", detail));
        }
        if self.now >= watch.end || self.leadership_is_in_doubt(&watch) {
            self.watch = None;
            self.replace_disk(host)?;
            self.queue.push(self.now + self.plan.election / 2, Event::Boot { host });
        }
        Ok(())
    }

    /// Returns whether the watching leader no longer leads, or a node asks for votes in any term. A
    /// node that missed membership changes may still count the rolled-back disk towards a majority.
    fn leadership_is_in_doubt(&self, watch: &Watch) -> bool {
        let mut still_leads = false;
        for (h, host) in self.hosts.iter().enumerate().filter(|(_, host)| host.up) {
            let Some(replica) = host.replicas.get(&watch.range) else { continue };
            let is_the_leader = host.disk.node == Some(watch.leader) && replica.term == watch.term;
            match replica.role {
                RoleKind::Leader if is_the_leader => still_leads = host.is_live(),
                RoleKind::Leader | RoleKind::Candidate => return true,
                RoleKind::PreCandidate if h == watch.host => return true,
                RoleKind::Follower | RoleKind::PreCandidate | RoleKind::LostDisk => {}
            }
        }
        !still_leads
    }

    /// A core reports that its disk lost data, which may only happen to a disk that was rolled back.
    pub(crate) fn lost_disk(&self, host: usize) -> Result<(), Violation> {
        if self.hosts[host].rolled_back {
            return Ok(());
        }
        let detail = format!("h{host} was told that its disk lost data, but the disk is intact");
        Err(Violation::new("only a lost disk is called lost", detail))
    }
}

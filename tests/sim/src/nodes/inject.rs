//! Injects the faults of the schedule into whole nodes, without exceeding the fault model.

use std::time::Duration;

use raft::{NodeId, RangeId};
use storage::FIRST_RANGE;
use storage::memory::DiskFault;
use store::range::RangeKind;
use store::store::AdminRequest;

use super::coverage::Mark;
use super::event::Event;
use super::workload::KEYS;
use super::world::World;
use crate::kit::fault::{CrashPoint, FaultKind, RangeFault, Shape};
use crate::kit::{Armed, Violation};

impl World {
    /// A fault of the schedule is due.
    pub(super) fn inject(&mut self, number: usize) -> Result<(), Violation> {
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
    pub(super) fn carry_out(&mut self, kind: FaultKind) -> Result<bool, Violation> {
        match kind {
            FaultKind::CrashMany { mask, down } => self.crash_many(mask, down),
            FaultKind::Partition { shape, pick, length } => Ok(self.partition(shape, pick, length)),
            FaultKind::Storm { weather, length } => {
                self.net.weather = weather;
                self.queue.push(self.now + length, Event::Calm);
                self.coverage.hit(Mark::Storm);
                Ok(true)
            }
            FaultKind::Member { op, pick } => {
                self.operator.ask(op, pick);
                Ok(true)
            }
            FaultKind::Transfer { pick } => self.transfer(self.some_range(pick), pick),
            FaultKind::ShortOfSpace { mask, length } => Ok(self.short_of_space(mask, length)),
            FaultKind::Suspend { length } => {
                self.suspend(length);
                Ok(true)
            }
            FaultKind::Ranges { fault: RangeFault::Split { count, then }, pick } => {
                self.want_splits(count, then, pick);
                Ok(true)
            }
            FaultKind::Ranges { fault: RangeFault::Filter { traffic, length }, pick } => {
                Ok(self.add_filter(traffic, pick, length))
            }
            FaultKind::Ranges { fault: RangeFault::Idle { length }, .. } => {
                self.idle_until = self.now + length;
                Ok(true)
            }
            FaultKind::Kube { fault, pick } => {
                if let Some(outside) = &mut self.outside {
                    outside.faults.push((fault, pick));
                }
                Ok(false)
            }
            FaultKind::Crash { pick, .. }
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
            | FaultKind::Campaign { pick }
            | FaultKind::Ranges { fault: RangeFault::Resign { .. }, pick }
            | FaultKind::SlowDisk { pick, .. }
            | FaultKind::DataLost { pick, .. } => match self.victim(pick, kind) {
                Some(host) => self.strike(host, pick, kind),
                None => Ok(false),
            },
        }
    }

    /// Injects a fault into one host. Returns true if it took effect.
    pub(super) fn strike(&mut self, host: usize, pick: u32, kind: FaultKind) -> Result<bool, Violation> {
        match kind {
            // Entries are applied to the data in one batch, so a crash around that is the same as a crash at
            // any moment.
            FaultKind::Crash {
                point: CrashPoint::Now | CrashPoint::BeforeApply | CrashPoint::MidApply,
                down,
                ..
            } => {
                self.coverage.hit(Mark::Crash);
                self.crash(host, down)?;
                if pick & 0x400 == 0 {
                    self.suspect(host)?;
                }
            }
            // Counted when it triggers.
            FaultKind::Crash { point, down, .. } => {
                let until = self.now + self.plan.election * 6;
                let rare = matches!(
                    point,
                    CrashPoint::BeforeIngest | CrashPoint::AfterIngest | CrashPoint::MidTransfer
                );
                for (at, host_state) in self.hosts.iter_mut().enumerate() {
                    // Few processes reach these points, so the first one to get there crashes.
                    if at == host || rare && host_state.armed.is_none() {
                        host_state.armed = Some(Armed { point, down, until });
                    }
                }
                return Ok(false);
            }
            FaultKind::Pause { length, .. } => {
                self.hosts[host].paused = true;
                self.queue.push(self.now + length, Event::Resume { host });
                self.coverage.hit(Mark::Pause);
                self.probe_reads(host);
                self.probe_condition(host);
                if pick & 0xc00 == 0 {
                    self.suspect(host)?;
                }
            }
            FaultKind::LaneStall { lane, length, .. } => {
                let Some(other) = self.victims().into_iter().find(|other| *other != host) else {
                    return Ok(false);
                };
                self.net.stall(host, other, lane, self.now + length);
                self.coverage.hit(Mark::LaneStall);
            }
            FaultKind::Fade { late, after, length, .. } => self.fade(host, late, after, length),
            FaultKind::DiskStall { length, .. } => {
                let until = self.now + length;
                self.hosts[host].stalled_until = self.hosts[host].stalled_until.max(until);
                self.coverage.hit(Mark::DiskStall);
            }
            FaultKind::SlowDisk { length, .. } => {
                self.hosts[host].slow_until = self.now + length;
                self.coverage.hit(Mark::SlowDisk);
                let kind = pick as usize >> 10 & 7;
                self.congest(host, [0, 0, 30, 100, 0, 0, 30, 150][kind], matches!(kind, 5 | 6));
                self.queue.push(self.now + length, Event::Compacted { host });
            }
            // Counted when it happens.
            FaultKind::FsyncError { down, .. } => {
                let fault = if pick & 0x400 == 0 { DiskFault::Io } else { DiskFault::NoSpace };
                let state = &mut self.hosts[host];
                state.failing = Some(down);
                let calls = pick as usize >> 16 & 7;
                match pick >> 11 & 3 {
                    0 | 1 => state.disk.log.fail_after(calls, fault),
                    _ => state.disk.engine.fail_after(calls, fault),
                }
                return Ok(false);
            }
            FaultKind::BitFlip { down, .. } => return self.flip_bit(host, pick, down),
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
            FaultKind::DataLost { age, .. } => {
                self.hosts[host].checkpoint = Some(Box::new(self.hosts[host].disk.durable_copy()));
                self.queue.push(self.now + age, Event::LoseData { host });
                return Ok(false);
            }
            FaultKind::Drift { rate, .. } => {
                self.hosts[host].clock.set_rate(self.now, rate);
                self.coverage.hit(Mark::Drift);
            }
            FaultKind::WallJump { .. } => {
                let far = if pick & 0x400 == 0 { 10_000 } else { 1_000_000_000 };
                let state = &mut self.hosts[host];
                state.wall = state.wall.saturating_add(self.rng.fault.below(far * 2)).saturating_sub(far);
                self.coverage.hit(Mark::WallJump);
            }
            FaultKind::Ranges { fault: RangeFault::Resign { after }, .. } => {
                self.queue.push(self.now + after, Event::Quit { host, process: self.hosts[host].process });
                self.coverage.hit(Mark::Resigned);
                self.admin(host, AdminRequest::Resign)?;
            }
            _ => return Ok(false),
        }
        Ok(true)
    }

    /// Tells all other hosts that one is down.
    fn suspect(&mut self, suspected: usize) -> Result<(), Violation> {
        let Some((&node, _)) = self.address.iter().rfind(|(_, host)| **host == suspected) else {
            return Ok(());
        };
        self.coverage.hit(Mark::Suspected);
        for host in 0..self.hosts.len() {
            let now = self.hosts[host].now(self.now);
            if host != suspected
                && self.hosts[host].is_live()
                && let Some(store) = &mut self.hosts[host].store
            {
                store.suspect(now, node, Duration::ZERO);
                self.pump(host)?;
            }
        }
        Ok(())
    }

    /// Tells a host how far its compactions are behind, and whether its flushes are.
    pub(super) fn congest(&mut self, host: usize, percent: u32, are_flushes_behind: bool) {
        if let Some(store) = &mut self.hosts[host].store {
            store.set_congestion_percent(percent);
            store.set_flushes_behind(are_flushes_behind);
            self.coverage.hit_if(percent > 0, Mark::Congested);
            self.coverage.hit_if(are_flushes_behind, Mark::FlushesBehind);
        }
    }

    /// Returns a range to inject a fault into: mostly one that clients use, or the one with the oracle.
    pub(super) fn some_range(&self, pick: u32) -> RangeId {
        let (ranges, which) = (&self.monitor.ranges, pick as usize >> 2 & 0x3f);
        match pick & 3 {
            0 => FIRST_RANGE,
            1 => ranges.keys().nth(which % ranges.len()).copied().unwrap_or(FIRST_RANGE),
            _ => self.monitor.range_of(KEYS[which % self.plan.keys]),
        }
    }

    /// Returns a running host to inject the fault into.
    fn victim(&self, pick: u32, kind: FaultKind) -> Option<usize> {
        // The leader's host is chosen more often than others, because most bugs show there, above all when it
        // is cut off without knowing it.
        let rarely = !matches!(kind, FaultKind::Fade { .. } | FaultKind::Pause { .. });
        if pick & (if rarely { 0x300 } else { 0x100 }) == 0
            && let Some((leader, _)) = self.leader_of(self.some_range(pick))
        {
            return Some(leader);
        }
        let live: Vec<usize> = self.victims().into_iter().filter(|h| self.hosts[*h].is_live()).collect();
        live.get((pick >> 10) as usize % live.len().max(1)).copied()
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

    /// Asks the leader of a range to hand it over. Returns true if there is another voter.
    pub(super) fn transfer(&mut self, range: RangeId, pick: u32) -> Result<bool, Violation> {
        let Some((host, status)) = self.leader_of(range) else { return Ok(false) };
        let voters: Vec<NodeId> = status.configuration.voters().filter(|node| *node != status.node).collect();
        let Some(to) = voters.get((pick >> 8) as usize % voters.len().max(1)) else { return Ok(false) };
        self.coverage.hit(match RangeKind::initial(range) {
            RangeKind::Unsplit | RangeKind::System => Mark::Transfer,
            RangeKind::User => Mark::UserRangeTransfer,
        });
        self.admin(host, AdminRequest::Transfer { range, to: *to })?;
        Ok(true)
    }

    fn partition(&mut self, shape: Shape, pick: u32, length: u64) -> bool {
        let pairs = shape.cuts(self.hosts.len(), &self.victims(), pick);
        if pairs.is_empty() {
            return false;
        }
        let one_way = matches!(shape, Shape::OneWay | Shape::IsolateOneWay);
        self.coverage.hit(if one_way { Mark::PartitionOneWay } else { Mark::Partition });
        self.queue.push(self.now, Event::Cut { pairs, length });
        true
    }

    /// A partition begins.
    pub(super) fn cut(&mut self, pairs: Vec<(usize, usize)>, length: u64) -> Result<(), Violation> {
        if self.healing.is_none() {
            for (from, to) in &pairs {
                self.net.cut(*from, *to);
            }
            self.queue.push(self.now + length, Event::Mend(pairs));
        }
        Ok(())
    }

    /// Delays the responses to `host`, then cuts it off, so that what it knows of its peers is outdated but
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
    pub(super) fn mend(&mut self, pairs: &[(usize, usize)]) -> Result<(), Violation> {
        for (from, to) in pairs {
            self.net.mend(*from, *to);
        }
        self.trace.note(self.now, [17, pairs.len() as u64, 0, 0], || format!("{} links mended", pairs.len()));
        Ok(())
    }

    /// A storm ends.
    pub(super) fn calm(&mut self) -> Result<(), Violation> {
        if self.healing.is_none() {
            self.net.weather = self.plan.weather;
        }
        Ok(())
    }

    /// Makes hosts report no free space.
    fn short_of_space(&mut self, mask: u32, length: u64) -> bool {
        for host in (0..self.hosts.len()).filter(|host| mask >> (host % 32) & 1 == 1) {
            self.set_free(host, 0);
        }
        self.queue.push(self.now + length, Event::Space);
        self.coverage.hit(Mark::ShortOfSpace);
        true
    }

    fn set_free(&mut self, host: usize, free: u64) {
        let state = &mut self.hosts[host];
        state.free = free;
        state.was_short |= free == 0;
        if let Some(store) = &mut state.store {
            store.set_free_bytes(free);
            // On every other host, the files of others fill the disk.
            if host % 2 == 1 || free > 0 {
                store.set_capacity_bytes(free);
            }
        }
        if let Some(snapshot_worker) = &mut state.snapshot_worker {
            snapshot_worker.set_free_bytes(free);
        }
    }

    /// Frees space on all hosts.
    pub(super) fn free_space(&mut self) -> Result<(), Violation> {
        (0..self.hosts.len()).for_each(|host| self.set_free(host, u64::MAX));
        Ok(())
    }

    /// Suspends all machines together, with everything in flight between them, while the clocks continue.
    fn suspend(&mut self, length: u64) {
        self.queue.put_off(length);
        self.coverage.hit(Mark::Suspend);
    }
}

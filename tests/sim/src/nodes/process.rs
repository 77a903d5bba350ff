//! Starting and stopping processes.

use raft::LogIndex;
use store::range::StateError;
use store::replica::{ExitCode, StoreFault};
use store::store::{Start, Store};

use super::control::Told;
use super::coverage::Mark;
use super::event::Event;
use super::world::World;
use crate::kit::fault::CrashPoint;
use crate::kit::{Condition, Violation};

impl World {
    /// Starts the process of a host from the state on its disk.
    pub(crate) fn boot(&mut self, host: usize) -> Result<(), Violation> {
        if self.hosts[host].up || self.hosts[host].held {
            return Ok(());
        }
        let (nonce, seed) = (self.rng.identity.next(), self.rng.identity.next());
        let state = &mut self.hosts[host];
        state.up = true;
        state.process += 1;
        state.heard.fill(0);
        state.told = Told::default();
        state.tick_at = 0;
        if state.condition != Condition::Fine {
            return Ok(());
        }
        let now = state.now(self.now);
        if let Err(fault) = self.finish_intents(host).and_then(|()| self.open_snapshot_worker(host, nonce)) {
            return self.stopped(host, &fault);
        }
        self.count_torn_splits(host);
        let state = &mut self.hosts[host];
        let start = Start { now, disk: state.disk.id, nonce, seed, free_bytes: state.free };
        let (engine, settings) = (state.disk.engine.clone(), self.plan.settings.clone());
        let opened = Store::open(&mut state.disk.log, engine, settings, start);
        self.trace.note(self.now, [5, host as u64, nonce, u64::from(opened.is_ok())], || {
            format!("h{host} starts: {}", opened.as_ref().map_or_else(ToString::to_string, |_| "ok".into()))
        });
        match opened {
            Ok(store) => self.hosts[host].store = Some(store),
            Err(fault) => return self.stopped(host, &fault),
        }
        let replicas = self.replicas(host);
        let applied = replicas.iter().map(|status| (status.range, status.applied.position.index));
        self.hosts[host].applied = applied.filter(|(_, index)| *index > LogIndex::ZERO).collect();
        self.coverage.hit_if(!self.hosts[host].applied.is_empty(), Mark::Restarted);
        self.note_lost(host, &replicas)?;
        self.check_children_started(host)?;
        self.compare(host)?;
        self.pump(host)
    }

    /// The store reports a fault that must stop the process. Only injected faults may cause one.
    pub(crate) fn stopped(&mut self, host: usize, fault: &StoreFault) -> Result<(), Violation> {
        let (code, state) = (fault.exit_code(), &mut self.hosts[host]);
        match (code, state.failing.take()) {
            (ExitCode::Sync, Some(down)) => {
                self.coverage.hit(Mark::DiskFailed);
                self.injected += 1;
                self.crash(host, down)
            }
            (ExitCode::Corruption, _) if state.damaged.is_some() => {
                self.coverage.hit(Mark::DamageFound);
                self.stop_as_corrupt(host)
            }
            // An old copy of a disk can lack a freeze that its node has reported. If the merge arrives before any leader
            // has recognised the copy, the node must stop instead of taking over an outdated right half.
            (ExitCode::Corruption, _)
                if state.rolled_back && matches!(fault, StoreFault::State(StateError::NotFrozen { .. })) =>
            {
                self.end_watch(host);
                self.stop_as_corrupt(host)
            }
            _ => Err(Violation::new("a process stops for a reason", format!("h{host}: {fault}"))),
        }
    }

    fn stop_as_corrupt(&mut self, host: usize) -> Result<(), Violation> {
        self.stop(host)?;
        self.hosts[host].condition = Condition::Corrupt;
        self.boot(host)
    }

    /// A disk operation of the shell itself failed.
    pub(crate) fn failed(&mut self, host: usize, fault: impl Into<StoreFault>) -> Result<(), Violation> {
        self.stopped(host, &fault.into())
    }

    /// Crashes the process of a host and restarts it after `down`.
    pub(crate) fn crash(&mut self, host: usize, down: u64) -> Result<(), Violation> {
        self.stop(host)?;
        self.queue.push(self.now + down, Event::Boot { host });
        Ok(())
    }

    /// Restarts a process that has resigned.
    pub(super) fn quit(&mut self, host: usize, process: u64) -> Result<(), Violation> {
        if self.runs(host, process) { self.crash(host, self.plan.election / 4) } else { Ok(()) }
    }

    /// Stops the process of a host.
    pub(crate) fn stop(&mut self, host: usize) -> Result<(), Violation> {
        if !self.hosts[host].up {
            return Ok(());
        }
        self.count_core(host);
        for (range, applied) in self.advanced(host) {
            self.note_applied(host, range, applied)?;
        }
        let state = &mut self.hosts[host];
        state.up = false;
        state.paused = false;
        state.backlog.clear();
        state.process += 1;
        state.store = None;
        state.begun.clear();
        state.syncing = 0;
        state.snapshot_worker = None;
        state.snapshot_events.clear();
        state.snapshot_calls.clear();
        state.carry_at = 0;
        state.armed = None;
        state.failing = None;
        state.tick_at = 0;
        let (batches, unflushed) = (state.disk.log.incomplete(), state.disk.engine.unflushed());
        let torn = state.disk.crash(&mut self.rng.disk);
        self.coverage.hit_if(torn, Mark::TornRecord);
        self.coverage.hit_if(batches > 0, Mark::UnsyncedLost);
        self.coverage.hit_if(unflushed > 0, Mark::UnflushedLost);
        self.trace.note(self.now, [6, host as u64, batches as u64, unflushed as u64], || {
            format!("h{host} stops with {batches} unsynced writes and {unflushed} unflushed batches")
        });
        Ok(())
    }

    /// Triggers an armed crash if the process has reached its crash point. Returns true if the process is now
    /// down.
    pub(crate) fn strikes(&mut self, host: usize, point: CrashPoint) -> Result<bool, Violation> {
        let Some(armed) = self.hosts[host].armed else { return Ok(false) };
        if armed.point != point || self.watch.is_some() {
            return Ok(false);
        }
        self.hosts[host].armed = None;
        if armed.until < self.now {
            return Ok(false);
        }
        self.injected += 1;
        self.coverage.hit(match point {
            CrashPoint::BeforeSubmit => Mark::CrashBeforeSubmit,
            CrashPoint::AfterSubmit => Mark::CrashAfterSubmit,
            CrashPoint::AfterSync => Mark::CrashAfterSync,
            CrashPoint::AfterNotice => Mark::CrashAfterNotice,
            CrashPoint::AfterFlush => Mark::CrashAfterFlush,
            CrashPoint::BeforeIngest => Mark::CrashBeforeIngest,
            CrashPoint::AfterIngest => Mark::CrashAfterIngest,
            CrashPoint::MidTransfer => Mark::CrashMidTransfer,
            CrashPoint::Now | CrashPoint::BeforeApply | CrashPoint::MidApply => Mark::Crash,
        });
        self.crash(host, armed.down)?;
        Ok(true)
    }

    /// Resumes a paused process, which handles everything that arrived in the meantime in random order.
    pub(crate) fn resume(&mut self, host: usize) -> Result<(), Violation> {
        if !self.hosts[host].paused {
            return Ok(());
        }
        self.hosts[host].paused = false;
        let mut backlog = std::mem::take(&mut self.hosts[host].backlog);
        self.rng.shell.shuffle(&mut backlog);
        if self.rng.shell.coin() {
            // Requests of clients may be handled before messages of peers and timers.
            backlog.sort_by_key(|event| !matches!(event, Event::Request { .. }));
        }
        self.trace.note(self.now, [7, host as u64, backlog.len() as u64, 0], || format!("h{host} resumes"));
        if self.monitor.is_split()
            && self.rng.shell.coin()
            && let Some(request) = self.probe_oracle(&backlog)
        {
            backlog.insert(0, request);
        }
        for event in backlog {
            self.dispatch(event)?;
        }
        Ok(())
    }

    /// Adds the counters of a process that is about to end.
    pub(crate) fn count_core(&mut self, host: usize) {
        let now = self.hosts[host].now(self.now);
        let Some(store) = &self.hosts[host].store else { return };
        let status = store.status(now);
        self.coverage.add_node(&status, &self.replicas(host));
        if let Some(snapshot_worker) = &self.hosts[host].snapshot_worker {
            self.coverage.add_snapshot_worker(snapshot_worker.counters());
        }
    }
}

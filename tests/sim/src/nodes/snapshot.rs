//! The snapshot worker of a host, which runs beside the store on its own thread and uses the network.

use bytes::Bytes;
use raft::NodeId;
use storage::log_store::{LogReader, LogStore};
use store::range::flushed_applied;
use store::replica::{SnapshotEvent, StoreFault};
use store::snapshot_worker::{ChunkMessage, SnapshotWorker, finish_open_intents};
use store::store::StoreCall;

use super::coverage::Mark;
use super::event::{Content, Event};
use super::world::World;
use crate::kit::Violation;
use crate::kit::fault::CrashPoint;

/// Maximum number of work steps at a time.
const STEPS: usize = 4;
/// Number of times per election timeout that an idle snapshot worker checks for timeouts.
const LOOKS: u64 = 8;

impl World {
    /// Finishes interrupted installs, which a start does before it opens the store. The host may crash again
    /// right afterwards.
    pub(super) fn finish_intents(&mut self, host: usize) -> Result<(), StoreFault> {
        for again in [true, false] {
            let disk = &mut self.hosts[host].disk;
            let open = disk.log.reader().replicas().unwrap_or_default();
            if !open.iter().any(|(_, stored)| stored.intent.is_some()) {
                return Ok(());
            }
            let supported = self.plan.snapshot_worker.supported;
            let no_files = |_: &str| Ok(Bytes::new());
            finish_open_intents(&mut disk.log, &disk.engine, supported, &no_files)?;
            self.coverage.hit(Mark::IntentFinished);
            // The install replaced the damaged log.
            let is_replaced = |range| open.iter().any(|(of, stored)| *of == range && stored.intent.is_some());
            self.hosts[host].damaged.take_if(|range| is_replaced(*range));
            if again && self.rng.disk.coin() {
                self.hosts[host].disk.crash(&mut self.rng.disk);
            }
        }
        Ok(())
    }

    /// Opens the snapshot worker of a process that is starting.
    pub(super) fn open_snapshot_worker(&mut self, host: usize, nonce: u64) -> Result<(), StoreFault> {
        let state = &mut self.hosts[host];
        let engine = state.disk.engine.clone();
        state.snapshot_worker =
            Some(SnapshotWorker::open(engine, self.plan.snapshot_worker, state.free, nonce)?);
        state.worked_at = self.now;
        self.carry_soon(host);
        Ok(())
    }

    /// The store sends an event to its snapshot worker.
    pub(super) fn snapshot_event(&mut self, host: usize, event: SnapshotEvent) -> Result<(), Violation> {
        match &event {
            SnapshotEvent::Installed { range } => {
                self.coverage.hit(Mark::Installed);
                self.hosts[host].damaged.take_if(|damaged| damaged == range);
            }
            SnapshotEvent::LogCut { range, base, .. } => {
                self.coverage.hit(Mark::LogCut);
                self.check_tails(host, *range, *base)?;
                let flushed = flushed_applied(&self.hosts[host].disk.engine, *range);
                if flushed.as_ref().is_ok_and(|flushed| *base > flushed.position.index) {
                    let detail = format!(
                        "h{host} cuts the log of range {range} at {base}, but {flushed:?} is flushed"
                    );
                    return Err(Violation::new("only what is flushed is cut from the log", detail));
                }
            }
            SnapshotEvent::Wanted { range, to, .. } => self.wants_snapshot(host, *range, *to),
            SnapshotEvent::Unwanted { range, to } => self.follows_by_log(host, *range, *to),
            SnapshotEvent::IntentDurable { range } => self.check_children_kept(host, *range)?,
            SnapshotEvent::Install { range, meta } => self.check_named(host, *range, meta)?,
            SnapshotEvent::Clear { ranges, keys } => {
                self.hosts[host].damaged.take_if(|damaged| ranges.contains(damaged));
                self.check_cleared(host, keys)?;
            }
            SnapshotEvent::Unneeded { .. } => self.coverage.hit(Mark::Unneeded),
            _ => {}
        }
        self.trace
            .note(self.now, [20, host as u64, 0, 0], || format!("h{host} to its snapshot worker: {event:?}"));
        self.hosts[host].snapshot_events.push(event);
        self.carry_soon(host);
        Ok(())
    }

    /// Schedules the snapshot worker to continue soon.
    fn carry_soon(&mut self, host: usize) {
        let at = self.now + self.rng.shell.below(500_000);
        self.carry_at(host, at);
    }

    fn carry_at(&mut self, host: usize, at: u64) {
        let state = &mut self.hosts[host];
        if state.carry_at == 0 || at < state.carry_at {
            state.carry_at = at;
            self.queue.push(at, Event::Carry { host });
        }
    }

    /// The snapshot worker continues its work.
    pub(super) fn carry(&mut self, host: usize) -> Result<(), Violation> {
        let state = &mut self.hosts[host];
        if state.snapshot_worker.is_none() || state.carry_at == 0 || state.carry_at > self.now {
            return Ok(());
        }
        state.carry_at = 0;
        let worked = self.work(host);
        let more = match worked {
            Ok(more) => more,
            Err(fault) => return self.stopped(host, &fault),
        };
        let Some(output) = self.hosts[host].snapshot_worker.as_mut().map(SnapshotWorker::take_output) else {
            return Ok(());
        };
        let ingested = output.calls.iter().any(|call| matches!(call, StoreCall::Ingested { .. }));
        let installing = more && self.replicas(host).iter().any(|status| status.installing);
        if ingested && self.strikes(host, CrashPoint::AfterIngest)?
            || installing && self.strikes(host, CrashPoint::BeforeIngest)?
        {
            return Ok(());
        }
        for (to, message) in output.messages {
            self.send_chunk(host, to, message);
        }
        if !output.calls.is_empty() {
            let at = self.now + self.rng.shell.below(100_000);
            self.hosts[host].snapshot_calls.extend(output.calls);
            self.queue.push(at, Event::SnapshotCalls { host, process: self.hosts[host].process });
        }
        let pause = match (more, installing) {
            // Reads may arrive during this pause.
            (true, true) => self.rng.shell.below(self.plan.election),
            (true, false) => self.rng.shell.below(2_000_000),
            (false, _) => self.plan.election / LOOKS,
        };
        self.carry_at(host, self.now + pause + 1);
        Ok(())
    }

    /// Lets the snapshot worker work. Returns whether it can continue immediately.
    fn work(&mut self, host: usize) -> Result<bool, StoreFault> {
        let state = &mut self.hosts[host];
        let elapsed = state.clock.at(self.now).since(state.clock.at(state.worked_at));
        state.worked_at = self.now;
        let Some(snapshot_worker) = &mut state.snapshot_worker else { return Ok(false) };
        for event in state.snapshot_events.drain(..) {
            snapshot_worker.event(event)?;
        }
        snapshot_worker.tick(elapsed)?;
        let steps = 1 + self.rng.shell.index(STEPS);
        for _ in 0..steps {
            if !snapshot_worker.work(1 + self.rng.shell.below(3_000))? {
                return Ok(false);
            }
            // Reads may arrive between two steps of an install.
            if snapshot_worker.status().iter().any(|range| range.installing) {
                return Ok(true);
            }
        }
        Ok(true)
    }

    /// The store handles the calls of its snapshot worker.
    pub(super) fn snapshot_calls(&mut self, host: usize, process: u64) -> Result<(), Violation> {
        if !self.runs(host, process) {
            return Ok(());
        }
        let now = self.hosts[host].now(self.now);
        let mut has_ingested = false;
        for call in std::mem::take(&mut self.hosts[host].snapshot_calls) {
            let ingested = match call {
                StoreCall::Ingested { range } => self.replica(host, range),
                _ => None,
            };
            self.trace.note(self.now, [21, host as u64, u64::from(ingested.is_some()), 0], || {
                format!("the snapshot worker of h{host} calls: {call:?}")
            });
            if let Some(store) = &mut self.hosts[host].store {
                store.snapshot_call(now, call);
            }
            if let Some(old) = ingested
                && let Some(new) = self.replica(host, old.range)
            {
                // The entries that led to this state are no longer in the log.
                self.hosts[host].applied.insert(new.range, new.applied.position.index);
                self.coverage.hit_if(!old.is_initialized, Mark::InitializedBySnapshot);
                self.coverage.hit_if(new.holders > 0, Mark::IntentsInSnapshot);
                self.coverage
                    .hit_if(old.is_initialized && old.descriptor != new.descriptor, Mark::SplitBySnapshot);
                has_ingested = true;
            }
        }
        self.pump(host)?;
        // An install must also leave the other replicas of the node alone.
        if has_ingested { self.compare(host) } else { Ok(()) }
    }

    fn send_chunk(&mut self, host: usize, to: NodeId, message: ChunkMessage) {
        if let Some(&target) = self.address.get(&to).filter(|target| **target != host) {
            let from = self.hosts[host].disk.node().unwrap_or_default();
            self.transmit(host, target, 1, Content::Chunk(from, message));
        }
    }

    /// A message from the snapshot worker of another host arrives.
    pub(super) fn receive_chunk(
        &mut self,
        host: usize,
        from: NodeId,
        message: ChunkMessage,
    ) -> Result<(), Violation> {
        let response = matches!(message, ChunkMessage::Response(_));
        self.trace.note(self.now, [22, host as u64, from.0, u64::from(response)], || {
            format!("the snapshot worker of h{host} receives from {from} {message:?}")
        });
        let Some(snapshot_worker) = &mut self.hosts[host].snapshot_worker else { return Ok(()) };
        if let Err(fault) = snapshot_worker.receive(from, message) {
            return self.stopped(host, &fault);
        }
        if response && self.strikes(host, CrashPoint::MidTransfer)? {
            return Ok(());
        }
        self.carry_soon(host);
        Ok(())
    }
}

//! The shell around the store of a host: handles its output and reports completions.

use raft::{Body, Message, Payload};
use storage::engine::Engine;
use store::command::control::ControlMessage;
use store::command::request::{Request, Token};
use store::store::{BatchSeq, NodeEnvelope, Output, Planned};

use super::coverage::Mark;
use super::event::{Content, Event, Packet};
use super::workers::Threads;
use super::world::World;
use crate::kit::fault::CrashPoint;
use crate::kit::{Rng, Violation};

/// Timers beyond this many nanoseconds are not set.
const FAR: u64 = 3_600_000_000_000;
/// Factor by which a slow disk takes longer.
const SLOW: u64 = 40;
/// One in this many envelopes is encoded and decoded, to test the codec.
const CODED: u64 = 8;
/// A busy process collects inputs for up to this many nanoseconds.
const LONGEST_TURN: u64 = 1_000_000;
/// A store with more outputs in a row than this is in an endless loop.
const MOST_OUTPUTS: usize = 10_000;
/// The share of plans that take long, in thousandths.
const SLOW_PLANS: u64 = 100;

impl World {
    /// Handles all output of a host's store, then sets the timer.
    pub(super) fn pump(&mut self, host: usize) -> Result<(), Violation> {
        let process = self.hosts[host].process;
        let mut outputs = 0;
        while self.runs(host, process) {
            let now = self.hosts[host].now(self.now);
            let (count, rng, coverage) = (self.plan.threads, &mut self.rng.threads, &mut self.coverage);
            let threads = &mut Threads { count, rng, coverage };
            let output = self.hosts[host].store.as_mut().and_then(|store| store.poll_output(now, threads));
            let Some(output) = output else { break };
            self.perform(host, output)?;
            outputs += 1;
            if outputs > MOST_OUTPUTS {
                return Err(Violation::new("liveness", format!("the output of h{host} never ends")));
            }
        }
        if self.runs(host, process) {
            if self.rng.disk.per_mille(self.plan.self_flush) {
                let some = self.rng.disk.index(self.hosts[host].disk.engine.unflushed() + 1);
                self.hosts[host].disk.engine.flush_oldest(some);
            }
            if self.rng.compactions.per_mille(self.plan.compactions) {
                // The other entries are in levels that the compaction does not see.
                let rng = &mut self.rng.compactions;
                let share = rng.pick(&[500, 1_000]);
                let dropped = self.hosts[host].disk.engine.compact(|| rng.per_mille(share));
                self.coverage.add(Mark::Dropped, dropped as u64);
            }
            self.observe(host)?;
            self.set_timer(host);
        }
        Ok(())
    }

    /// The same, but a busy process first takes the inputs of the next moments.
    fn pump_soon(&mut self, host: usize) -> Result<(), Violation> {
        if !self.rng.threads.per_mille(self.plan.batched) {
            return self.pump(host);
        }
        self.coverage.hit(Mark::InputsBatched);
        self.queue.push(self.now + self.rng.threads.below(LONGEST_TURN), Event::Poll { host });
        Ok(())
    }

    /// Handles one output. The process may crash while doing so.
    fn perform(&mut self, host: usize, output: Output) -> Result<(), Violation> {
        if let Some(fault) = &output.fault {
            return self.stopped(host, fault);
        }
        let process = self.hosts[host].process;
        for envelope in output.envelopes {
            self.send(host, envelope)?;
        }
        if let Some((seq, batch)) = output.log {
            self.check_proposed_splits(host, &batch)?;
            self.check_replicas(host, &batch)?;
            if self.strikes(host, CrashPoint::BeforeSubmit)? {
                return Ok(());
            }
            self.trace.note(self.now, [1, host as u64, seq.0, batch.items.len() as u64], || {
                format!("h{host} writes {seq:?} {:?}", batch.items)
            });
            self.hosts[host].begun.push_back(seq);
            if let Err(error) = self.hosts[host].disk.log.begin(batch) {
                return self.failed(host, error);
            }
            self.start_sync(host);
            if self.strikes(host, CrashPoint::AfterSubmit)? {
                return Ok(());
            }
        }
        for (token, answer) in output.responses {
            self.trace.note(self.now, [11, host as u64, token.0, 0], || {
                format!("h{host} answers {}: {answer:?}", token.0)
            });
            self.check_answer(host, token.0, &answer)?;
            if let Ok(response) = &answer {
                self.note_barrier(host, token.0, response);
            }
            let at = self.now + self.rng.shell.range(100_000, 1_500_000);
            self.queue.push(at, Event::Response { token: token.0, answer: Box::new(answer) });
        }
        for (token, answer) in output.admin {
            self.operator_told(host, token.0, &answer);
        }
        if output.flush {
            let at = self.now + self.rng.disk.below(self.plan.flush + 1);
            self.queue.push(at.max(self.hosts[host].stalled_until), Event::Flushed { host, process });
        }
        if let Some(job) = output.plan {
            // The plan of a large cluster takes about an election timeout.
            let longest =
                if self.rng.threads.per_mille(SLOW_PLANS) { self.plan.election } else { LONGEST_TURN };
            let (at, planned) = (self.now + self.rng.threads.below(longest), Box::new(job.run()));
            self.queue.push(at, Event::Planned { host, process, planned });
        }
        for event in output.snapshots {
            self.snapshot_event(host, event)?;
        }
        Ok(())
    }

    /// Starts a sync of the log if the disk is idle.
    fn start_sync(&mut self, host: usize) {
        let slow = if self.hosts[host].slow_until > self.now { SLOW } else { 1 };
        let state = &mut self.hosts[host];
        if state.syncing == 0 && !state.begun.is_empty() {
            state.syncing = state.begun.len();
            let latency = self.plan.sync + self.rng.disk.below(self.plan.sync_jitter + 1);
            let at = self.now.max(state.stalled_until) + latency * slow;
            self.queue.push(at, Event::Synced { host, process: state.process });
        }
    }

    /// A sync ends.
    pub(super) fn synced(&mut self, host: usize, process: u64) -> Result<(), Violation> {
        if !self.runs(host, process) {
            return Ok(());
        }
        let state = &mut self.hosts[host];
        if state.stalled_until > self.now {
            self.queue.push(state.stalled_until, Event::Synced { host, process });
            return Ok(());
        }
        let writes = std::mem::take(&mut state.syncing);
        if let Err(error) = state.disk.log.complete(writes) {
            return self.failed(host, error);
        }
        let Some(seq) = state.begun.drain(..writes).next_back() else { return Ok(()) };
        self.trace.note(self.now, [2, host as u64, seq.0, 0], || format!("h{host} synced {seq:?}"));
        if self.strikes(host, CrashPoint::AfterSync)? {
            return Ok(());
        }
        let at = self.now + self.rng.shell.below(20_000);
        self.queue.push(at, Event::Notice { host, process, seq });
        self.start_sync(host);
        Ok(())
    }

    /// The process learns that its writes are durable.
    pub(super) fn notice(&mut self, host: usize, process: u64, seq: BatchSeq) -> Result<(), Violation> {
        if !self.runs(host, process) {
            return Ok(());
        }
        let now = self.hosts[host].now(self.now);
        if let Some(store) = &mut self.hosts[host].store {
            store.log_persisted(now, seq);
        }
        self.pump(host)?;
        self.strikes(host, CrashPoint::AfterNotice)?;
        Ok(())
    }

    /// A flush of the data ends.
    pub(super) fn flushed(&mut self, host: usize, process: u64) -> Result<(), Violation> {
        if !self.runs(host, process) {
            return Ok(());
        }
        if let Err(error) = self.hosts[host].disk.engine.flush() {
            return self.failed(host, error);
        }
        if self.strikes(host, CrashPoint::AfterFlush)? {
            return Ok(());
        }
        if let Some(store) = &mut self.hosts[host].store {
            store.flushed();
        }
        self.pump(host)
    }

    /// The job for a plan ends.
    pub(super) fn planned(&mut self, host: usize, process: u64, planned: Planned) -> Result<(), Violation> {
        if !self.runs(host, process) {
            return Ok(());
        }
        let now = self.hosts[host].now(self.now);
        if let Some(store) = &mut self.hosts[host].store {
            store.planned(now, planned);
        }
        self.pump(host)
    }

    /// The timer of a host fires.
    pub(super) fn tick(&mut self, host: usize) -> Result<(), Violation> {
        let state = &mut self.hosts[host];
        if !state.up || state.tick_at == 0 || state.tick_at > self.now {
            return Ok(());
        }
        state.tick_at = 0;
        let now = state.now(self.now);
        self.look_at_tails(host);
        let state = &mut self.hosts[host];
        if let Some(store) = &mut state.store {
            store.tick(now);
            self.trace.note(self.now, [3, host as u64, 0, 0], || format!("h{host} ticks"));
        }
        self.pump(host)
    }

    fn set_timer(&mut self, host: usize) {
        let state = &self.hosts[host];
        let Some(deadline) = state.store.as_ref().and_then(|store| store.next_deadline()) else { return };
        let at = state.clock.real_time_of(deadline).max(self.now + 1);
        if at > self.now + FAR || (state.tick_at != 0 && state.tick_at <= at + self.plan.tick_late) {
            return;
        }
        let at = at + self.rng.shell.below(self.plan.tick_late + 1);
        self.hosts[host].tick_at = at;
        self.queue.push(at, Event::Tick { host });
    }

    /// A request of a client arrives at a host.
    pub(super) fn request(&mut self, host: usize, token: u64, request: Request) -> Result<(), Violation> {
        self.arrived(token, &request);
        let now = self.hosts[host].now(self.now);
        let Some(store) = &mut self.hosts[host].store else { return Ok(()) };
        self.trace.note(self.now, [9, host as u64, token, 0], || {
            format!("h{host} receives request {token}: {request:?}")
        });
        store.request(now, Token(token), request);
        self.pump_soon(host)
    }

    /// Sends an envelope over the network.
    fn send(&mut self, host: usize, mut envelope: NodeEnvelope) -> Result<(), Violation> {
        let header = envelope.envelope.header;
        let Some(&target) = self.address.get(&header.to.node).filter(|target| **target != host) else {
            return Ok(());
        };
        if self.rng.net.below(CODED) == 0 {
            let mut bytes = Vec::new();
            envelope.encode(&mut bytes);
            if NodeEnvelope::decode(bytes.into()).as_ref() != Ok(&envelope) {
                return Err(Violation::new("an envelope survives its encoding", format!("{envelope:?}")));
            }
        }
        self.check_sent(host, target, &envelope)?;
        self.open_relayed(host, &mut envelope)?;
        self.keep_echo(host, target, &envelope);
        self.filter(host, target, &mut envelope);
        self.disturb_steps(host, target, &mut envelope);
        let bulk = envelope.envelope.messages.iter().any(|message| matches!(message.body, Body::Append(_)));
        if bulk && self.healing.is_none() && self.plan.wire_flips > 0 {
            let flips = self.rng.net.below(self.plan.wire_flips) == 0;
            if flips && damage(&mut envelope.envelope.messages, &mut self.rng.net) {
                self.coverage.hit(Mark::WireFlip);
                self.injected += 1;
            }
        }
        self.transmit(host, target, usize::from(bulk), Content::Envelope(envelope));
        Ok(())
    }

    /// Checks and filters the envelopes that begin a detour inside this one.
    fn open_relayed(&mut self, host: usize, outer: &mut NodeEnvelope) -> Result<(), Violation> {
        for control in &mut outer.control_messages {
            let ControlMessage::Relayed { to, envelope } = control else { continue };
            let Some(&target) = self.address.get(to).filter(|_| *to != outer.envelope.header.to.node) else {
                continue;
            };
            let mut inner = NodeEnvelope::decode(envelope.clone())
                .map_err(|error| Violation::new("an envelope survives its encoding", error.to_string()))?;
            self.coverage.hit(Mark::Relayed);
            self.check_sent(host, target, &inner)?;
            self.filter(host, target, &mut inner);
            let mut bytes = Vec::new();
            inner.encode(&mut bytes);
            *envelope = bytes.into();
        }
        Ok(())
    }

    /// Sends a packet over the network.
    pub(super) fn transmit(&mut self, host: usize, target: usize, lane: usize, content: Content) {
        let fate = self.net.send(self.now, (host, target), lane, self.plan.election, &mut self.rng.net);
        self.coverage.hit_if(fate.lost, Mark::PacketLost);
        self.coverage.hit_if(fate.second.is_some(), Mark::PacketTwice);
        self.coverage.hit_if(fate.reordered, Mark::PacketReordered);
        let packet = Packet { from: host, process: self.hosts[host].process, content };
        if let Some(at) = fate.second {
            self.queue.push(at, Event::Deliver { host: target, packet: Box::new(packet.clone()) });
        }
        if let Some(at) = fate.first {
            self.queue.push(at, Event::Deliver { host: target, packet: Box::new(packet) });
        }
    }

    /// A packet arrives.
    pub(super) fn deliver(&mut self, host: usize, packet: Packet) -> Result<(), Violation> {
        let Packet { from, process, content } = packet;
        if self.net.is_cut(from, host) {
            return Ok(());
        }
        let envelope = match content {
            Content::Envelope(envelope) => envelope,
            Content::Chunk(from, message) => return self.receive_chunk(host, from, message),
        };
        let now = self.hosts[host].now(self.now);
        self.control_received(host, &envelope);
        let fresh = process == self.hosts[from].process;
        let state = &mut self.hosts[host];
        let Some(store) = &mut state.store else { return Ok(()) };
        let messages = envelope.envelope.messages.len() as u64;
        let number = (from as u64) << 8 | messages;
        let term = envelope.envelope.messages.first().map_or(0, |message| message.term.0);
        self.trace.note(self.now, [4, host as u64, number, term], || {
            format!(
                "h{host} receives from h{from} {:?} {:?}",
                envelope.envelope.messages, envelope.control_messages
            )
        });
        self.coverage.hit_if(!fresh, Mark::PacketOld);
        if fresh && state.heard[from] != process {
            state.heard[from] = process;
            store.connected(now, &envelope.envelope.header);
        }
        store.receive(now, envelope);
        self.pump_soon(host)
    }
}

/// Flips a bit in a command, if the messages contain one. Returns whether they did.
fn damage(messages: &mut [Message], rng: &mut Rng) -> bool {
    for message in messages {
        let Body::Append(append) = &mut message.body else { continue };
        for entry in &mut append.entries {
            if let Payload::Command(command) = &mut entry.payload {
                let mut bytes = command.to_vec();
                let at = rng.index(bytes.len());
                bytes[at] ^= 1 << rng.below(8);
                *command = bytes.into();
                return true;
            }
        }
    }
    false
}

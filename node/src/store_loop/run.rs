//! The store loop: takes inputs, passes them to the store, and carries out the result.

use std::sync::Arc;
use std::sync::mpsc::SyncSender;
use std::time::Duration;

use raft::NodeId;
use storage::engine::Engine;
use storage::log_store::{LogBatch, LogReader};
use store::range::Policy;
use store::replica::{Now, StoreFault};
use store::snapshot::ChunkRequest;
use store::store::{BatchSeq, NodeEnvelope, Output, PlanJob, Store};
use tokio::sync::watch;

use super::applied::Applied;
use super::background::Task;
use super::clock;
use super::congestion_meter::CongestionMeter;
use super::cpu_meter::CpuMeter;
use super::inbox::{ClientRequest, Input, SnapshotInput, Taken};
use super::load_meter::LoadMeter;
use super::queue::Owner;
use super::start::Shared;
use super::summary::Publisher;
use super::waiting::Waiting;
use super::watchdog::Pulse;
use super::workers::Sharing;
use storage_rocks::RocksView;

/// The maximum number of client requests in a turn, so that heartbeats do not have to wait for longer.
const REQUESTS_PER_TURN: usize = 512;
/// The maximum time for client requests in a turn, because some examine a lot of data before they are refused or
/// proposed.
const LONGEST_TURN: Duration = Duration::from_millis(10);
/// The maximum number of outputs in a turn. One often leads to another, but a long series must not hold up the inputs.
const OUTPUTS_PER_TURN: usize = 3;
/// The longest sleep. A node without a replica has no deadlines of its own.
const LONGEST_SLEEP: Duration = Duration::from_secs(1);

/// Sends the envelopes of a node. Called on the thread of the loop, so it must not block.
pub trait Outbound: Send {
    /// Sends each envelope to the node in its header. Envelopes for the same node stay in order. Envelopes that do
    /// not fit into a queue are dropped, because Raft sends them again.
    fn send(&mut self, envelopes: Vec<NodeEnvelope>);

    /// Requests a piece of a snapshot from a node. The response goes to
    /// [`Handle::chunk_response`](crate::store_loop::Handle::chunk_response). Requests that fail or do not fit into the
    /// queue are dropped, and repeated later.
    fn fetch(&mut self, from: NodeId, request: ChunkRequest);
}

/// The state of the store loop's thread.
pub(super) struct StoreLoop<L, E> {
    pub(super) store: Store<L, E>,
    pub(super) log: Owner<(BatchSeq, LogBatch)>,
    pub(super) background: Owner<Task>,
    pub(super) flushes: SyncSender<()>,
    pub(super) plan_jobs: SyncSender<Box<PlanJob>>,
    pub(super) outbound: Box<dyn Outbound>,
    pub(super) publisher: Publisher,
    pub(super) policy: watch::Sender<Policy>,
    pub(super) applied: Arc<Applied>,
    pub(super) waiting: Waiting,
    pub(super) pulse: Arc<Pulse>,
    pub(super) meter: LoadMeter,
    pub(super) cpu: CpuMeter,
    pub(super) congestion: CongestionMeter,
    pub(super) sharing: Sharing,
    pub(super) shared: Shared,
}

impl<L: LogReader + Sync, E: Engine<View = RocksView> + Sync> StoreLoop<L, E> {
    /// Runs until the inbox is closed, or the store has a fault.
    pub(super) fn run(mut self) {
        let mut taken = Taken::default();
        let mut idle = false;
        while self.shared.inbox.take(&mut taken, idle.then(|| self.timeout())) {
            self.pulse.begin();
            match self.turn(&mut taken) {
                Ok(busy) => idle = !busy,
                Err(fault) => {
                    self.shared.faults.raise(fault.into());
                    break;
                }
            }
            self.pulse.end();
        }
        self.end(taken);
    }

    /// Returns how long the loop may sleep if nothing arrives.
    fn timeout(&self) -> Duration {
        let next = [self.store.next_deadline(), self.publisher.due()].into_iter().flatten().min();
        let longest = self.congestion.timeout().unwrap_or(LONGEST_SLEEP);
        next.map_or(longest, |next| next.since(clock::now().time).min(longest))
    }

    /// Processes one set of inputs. Returns whether there may be more to do.
    fn turn(&mut self, taken: &mut Taken) -> Result<bool, StoreFault> {
        // Read after the inputs were taken, so that every request was sent before this time.
        let now = clock::now();
        self.shared.counters.turns.add(1);
        let due = self.store.next_deadline().is_some_and(|deadline| deadline <= now.time);
        if due || !taken.is_empty() {
            self.publisher.touch();
        }
        if let Some(load) = self.meter.read(clock::monotonic_nanos(), &self.shared.counters) {
            self.store.adapt_pace(load);
        }
        if let Some(percent) = self.cpu.read(clock::monotonic(), self.sharing.waited) {
            self.store.set_cpu_percent(percent);
            self.sharing.cores_used = self.cpu.cores_used();
        }
        if let Some(reading) = self.congestion.read(clock::monotonic()) {
            self.store.set_congestion_percent(reading.congestion_percent);
            self.store.set_flushes_behind(reading.are_flushes_behind);
        }
        self.store.tick(now);
        if let Some(seq) = taken.persisted.take() {
            self.store.log_persisted(now, seq);
        }
        for input in taken.system.drain(..) {
            self.input(now, input);
        }
        let (mut requests, begun) = (0, clock::monotonic());
        while requests < REQUESTS_PER_TURN
            && clock::monotonic().saturating_sub(begun) < LONGEST_TURN
            && let Some(request) = taken.foreground.pop_front()
        {
            requests += 1;
            taken.done.count += 1;
            taken.done.bytes += request.bytes;
            self.request(now, request);
        }
        self.shared.counters.requests.add(requests);
        for input in taken.elastic.drain(..) {
            match input {
                SnapshotInput::Call(call) => self.store.snapshot_call(now, call),
                SnapshotInput::Fetch(from, request) => self.outbound.fetch(from, request),
            }
        }
        let busy = self.perform_outputs(now)? || !taken.foreground.is_empty();
        taken.answered = self.waiting.take_answered();
        self.publisher.publish(now, &self.store);
        Ok(busy)
    }

    /// Carries out what the store has to do. Returns whether it may have more.
    fn perform_outputs(&mut self, now: Now) -> Result<bool, StoreFault> {
        for _ in 0..OUTPUTS_PER_TURN {
            let output = self.store.poll_output(now, &mut self.sharing);
            self.publish_applied();
            let Some(output) = output else { return Ok(false) };
            self.perform(output)?;
        }
        Ok(true)
    }

    /// Comes before responses and readers, which are checked against it.
    fn publish_applied(&self) {
        if let Some(policy) =
            self.store.policy().filter(|policy| policy.version > self.policy.borrow().version)
        {
            self.policy.send_replace(policy.clone());
        }
        self.applied.update(&self.store, self.publisher.hears_leader());
    }

    fn input(&mut self, now: Now, input: Input) {
        match input {
            Input::Envelope(envelope) => {
                self.shared.counters.envelopes_received.add(1);
                self.store.receive(now, envelope);
            }
            Input::Connected(header) => self.store.connected(now, &header),
            Input::Suspect { node, unless_heard_within } => {
                self.store.suspect(now, node, unless_heard_within)
            }
            Input::Admin(request, answered) => {
                let token = self.waiting.add_administrator(answered);
                self.store.admin(now, token, request);
            }
            Input::Status(answered) => {
                // The caller's next call may read the summary, and must not see an older state.
                self.publisher.publish_now(now, &self.store);
                self.publish_applied();
                // The caller may have gone away.
                let _ = answered.send(self.store.status(now));
            }
            Input::Replica(range, answered) => {
                let _ = answered.send(self.store.replica_status(now, range));
            }
            Input::Ranges { from, limit, answered } => {
                let _ = answered.send(self.store.ranges(now, &from, limit));
            }
            Input::EtcdReader(answered) => {
                self.publish_applied();
                let _ = answered.send(self.store.etcd_reader());
            }
            Input::Members(roster) => self.store.told_members(now, roster),
            Input::Mailbox(mailbox) => self.waiting.add_runtime(mailbox),
            Input::FreeBytes(free_bytes) => self.store.set_free_bytes(free_bytes),
            Input::CapacityBytes(capacity_bytes) => self.store.set_capacity_bytes(capacity_bytes),
            Input::CpuLimit(cores) => self.cpu.limit = cores,
            Input::Flushed => self.store.flushed(),
            Input::Planned(planned) => self.store.planned(now, *planned),
        }
    }

    fn request(&mut self, now: Now, request: ClientRequest) {
        let by = request.by;
        let (token, request) = self.waiting.add_client(request);
        self.store.request_by(now, token, by, request);
    }

    fn perform(&mut self, output: Output) -> Result<(), StoreFault> {
        if let Some(fault) = output.fault {
            return Err(fault);
        }
        // Sent first, so that others write their logs while this node writes its own.
        if !output.envelopes.is_empty() {
            self.shared.counters.envelopes_sent.add(output.envelopes.len());
            self.outbound.send(output.envelopes);
        }
        if let Some(batch) = output.log {
            self.shared.counters.log_batches.add(1);
            // The core limits the writes in progress. If the queue is closed, the log writer has failed, and the
            // inbox is closed too.
            let depth = self.log.0.push(batch, usize::MAX);
            self.shared.counters.log_depth.set(depth.unwrap_or_default());
        }
        output.blocked.into_iter().for_each(|token| self.waiting.blocked(token));
        if !output.responses.is_empty() {
            let now = clock::monotonic();
            for (token, response) in output.responses {
                self.waiting.respond(token, response, now);
            }
            self.waiting.deliver();
        }
        for (token, result) in output.admin {
            self.waiting.respond_to_administrator(token, result);
        }
        for event in output.snapshots {
            self.background.0.push(Task::Event(event), usize::MAX);
        }
        if output.flush {
            // There is room, because the store requests one flush at a time.
            let _ = self.flushes.try_send(());
        }
        if let Some(job) = output.plan {
            // Likewise.
            let _ = self.plan_jobs.try_send(job);
        }
        Ok(())
    }

    /// Tells all waiting callers that there will be no response.
    fn end(mut self, taken: Taken) {
        self.shared.inbox.close();
        let mut rest = Taken::default();
        self.shared.inbox.take(&mut rest, None);
        let mut unseen = Vec::new();
        for Taken { system, foreground, .. } in [taken, rest] {
            for input in system {
                if let Input::Mailbox(mailbox) = input {
                    self.waiting.add_runtime(mailbox);
                }
            }
            unseen.extend(foreground.into_iter().map(|request| (request.mailbox, request.callback)));
        }
        self.waiting.end(unseen);
    }
}

//! The nodes, the network between them, and the clock.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raft::{Body, ClusterId, LogIndex, Message, NodeId, Payload, RangeId, RoleKind, Time};
use storage::FIRST_RANGE;
use storage::engine::Engine;
use store::command::request::{self, Request, RequestError, Response, Token};
use store::range::{flushed_applied, state_hash};
use store::replica::{Now, ReplicaStatus, Settings, SnapshotEvent};
use store::snapshot::pace::Urgency;
use store::snapshot_worker::ChunkMessage;
use store::store::{AdminError, AdminRequest, AdminResponse, Alone, NodeEnvelope};

use crate::cluster::cost::{Cost, timed};
use crate::cluster::node::{MemoryStore, Node, disk, id};
use crate::cluster::random::Random;

pub const CLUSTER: ClusterId = ClusterId(0xc1);
const SLOW_STEP: Duration = Duration::from_millis(10);

/// A message in transit.
enum Packet {
    Envelope(NodeEnvelope),
    Chunk(usize, ChunkMessage),
}

pub struct World {
    pub random: Random,
    pub time: Time,
    pub nodes: Vec<Node>,
    /// The longest delay of a message, in milliseconds. With 0, messages stay in order.
    pub delay: usize,
    pub cut: BTreeSet<(usize, usize)>,
    /// The delay that some links add, in microseconds. Their messages stay in order.
    pub distances: BTreeMap<(usize, usize), u64>,
    /// Flips a bit of every command in transit.
    pub damage: bool,
    /// Drops all chunks of snapshots.
    pub no_chunks: bool,
    /// Drops the messages of a range to a node.
    pub muted: BTreeSet<(RangeId, usize)>,
    /// The nodes whose log completes no writes.
    pub stalled: BTreeSet<usize>,
    /// The nodes that carry out only one output in [`SLOW_STEP`], each with the time of its next one.
    pub slow: BTreeMap<usize, Time>,
    /// Keeps the stores waiting for their plans.
    pub holds_plans: bool,
    /// Whether envelopes and states are checked, which large clusters have no time for.
    pub is_checked: bool,
    /// The nodes whose costs are measured.
    pub costs: BTreeMap<usize, Cost>,
    /// How many messages of user ranges were sent.
    pub range_messages: usize,
    network: BTreeMap<(Time, u64), (usize, Packet)>,
    sent: u64,
    pub installed: u64,
    /// How urgent the snapshots of user ranges were.
    pub urgencies: BTreeSet<Urgency>,
    /// How many of them became needed while they were sent.
    pub urged: usize,
    pub responses: Vec<(Token, request::Result<Response>)>,
    pub blocked: Vec<Token>,
    pub admin: Vec<(Token, Result<AdminResponse, AdminError>)>,
    tokens: u64,
    hashes: BTreeMap<LogIndex, [u8; 32]>,
}

impl World {
    /// Creates running nodes with empty disks.
    pub fn new(seed: u64, nodes: usize) -> Self {
        let mut world = Self {
            random: Random::new(seed),
            time: Time::from_nanos(1_000_000),
            nodes: Vec::new(),
            delay: 1,
            cut: BTreeSet::new(),
            distances: BTreeMap::new(),
            damage: false,
            no_chunks: false,
            muted: BTreeSet::new(),
            stalled: BTreeSet::new(),
            slow: BTreeMap::new(),
            holds_plans: false,
            is_checked: true,
            costs: BTreeMap::new(),
            range_messages: 0,
            network: BTreeMap::new(),
            sent: 0,
            installed: 0,
            urged: 0,
            urgencies: BTreeSet::new(),
            responses: Vec::new(),
            blocked: Vec::new(),
            admin: Vec::new(),
            tokens: 0,
            hashes: BTreeMap::new(),
        };
        for at in 0..nodes {
            let wild = world.random.one_in(4) && at == 0;
            let offset = world.random.below(100) as i64 - 50 + if wild { 1_000_000 } else { 0 };
            world.nodes.push(Node::new(offset));
            world.start(at);
        }
        world
    }

    /// Bootstraps a cluster of these voters by sending the request to each of them.
    pub fn bootstrap(&mut self, voters: usize) {
        for at in 0..voters {
            let voters = (0..voters).map(|at| (id(at), disk(at))).collect();
            self.admin(at, AdminRequest::Bootstrap { cluster: CLUSTER, voters });
        }
    }

    pub fn now(&self, at: usize) -> Now {
        let millis = 1_000_000_000 + self.nodes[at].offset + (self.time.as_nanos() / 1_000_000) as i64;
        Now { time: self.time, wall_millis: millis as u64 }
    }

    fn token(&mut self) -> Token {
        self.tokens += 1;
        Token(self.tokens)
    }

    /// Calls the store of a node, if that runs.
    pub fn call<T>(&mut self, at: usize, call: impl FnOnce(&mut MemoryStore, Now) -> T) -> Option<T> {
        let now = self.now(at);
        let store = self.nodes[at].store.as_mut()?;
        let Some(cost) = self.costs.get_mut(&at) else { return Some(call(store, now)) };
        let (result, time) = timed(|| call(store, now));
        (cost.busy, cost.longest_call) = (cost.busy + time, cost.longest_call.max(time));
        Some(result)
    }

    pub fn request(&mut self, at: usize, request: Request) -> Token {
        let token = self.token();
        if self.call(at, |store, now| store.request(now, token, request)).is_some() {
            self.pump(at);
        }
        token
    }

    pub fn admin(&mut self, at: usize, request: AdminRequest) -> Token {
        let token = self.token();
        if self.call(at, |store, now| store.admin(now, token, request)).is_some() {
            self.pump(at);
        }
        token
    }

    pub fn status(&self, at: usize) -> Option<ReplicaStatus> {
        self.replica_status(at, FIRST_RANGE)
    }

    pub fn replica_status(&self, at: usize, range: RangeId) -> Option<ReplicaStatus> {
        self.nodes[at].store.as_ref()?.replica_status(self.now(at), range)
    }

    pub fn leader(&self) -> Option<usize> {
        (0..self.nodes.len()).find(|at| self.status(*at).is_some_and(|status| status.serves_writes))
    }

    pub fn start(&mut self, at: usize) {
        let now = self.now(at);
        self.nodes[at].start(at, now, &mut self.random);
        self.pump(at);
    }

    pub fn crash(&mut self, at: usize) {
        self.nodes[at].crash(&mut self.random);
    }

    /// Restarts one node after the other with changed settings.
    pub fn restart_with(&mut self, change: impl Fn(&mut Settings)) {
        for at in 0..self.nodes.len() {
            self.crash(at);
            change(&mut self.nodes[at].settings);
            self.start(at);
        }
    }

    /// Advances the time by this many milliseconds, one at a time.
    pub fn pass_millis(&mut self, count: usize) {
        for _ in 0..count {
            self.pass(1_000);
        }
    }

    /// Advances the time and does everything that falls due.
    pub fn pass(&mut self, micros: u64) {
        self.time = self.time + Duration::from_micros(micros);
        while let Some(entry) = self.network.first_entry().filter(|entry| entry.key().0 <= self.time) {
            let (to, packet) = entry.remove();
            self.deliver(to, packet);
        }
        for at in 0..self.nodes.len() {
            self.disk(at);
            let planned = self.nodes[at].planned.take_if(|_| !self.holds_plans);
            let ticked = self.call(at, |store, now| {
                if let Some(planned) = planned {
                    store.planned(now, planned);
                }
                if store.next_deadline().is_some_and(|deadline| deadline <= now.time) {
                    store.tick(now);
                }
            });
            if ticked.is_some() {
                self.pump(at);
            }
            self.carry(at, Duration::from_micros(micros));
        }
    }

    fn deliver(&mut self, to: usize, packet: Packet) {
        match packet {
            Packet::Envelope(envelope) => {
                if self.call(to, |store, now| store.receive(now, envelope)).is_some() && self.random.one_in(2)
                {
                    self.pump(to);
                }
            }
            Packet::Chunk(from, message) => {
                let Some(snapshot_worker) = &mut self.nodes[to].snapshot_worker else { return };
                snapshot_worker.receive(id(from), message).unwrap();
            }
        }
    }

    /// Completes some of the pending log writes.
    fn disk(&mut self, at: usize) {
        let begun = self.nodes[at].begun.len();
        if begun > 0 && !self.stalled.contains(&at) && !self.random.one_in(3) {
            let writes = 1 + self.random.below(begun);
            self.sync(at, writes);
        }
    }

    /// Completes this many of the pending log writes.
    pub fn sync(&mut self, at: usize, writes: usize) {
        let node = &mut self.nodes[at];
        node.log.complete(writes).unwrap();
        let done = node.begun.drain(..writes).next_back().unwrap();
        self.call(at, |store, now| store.log_persisted(now, done));
    }

    /// Lets the snapshot worker work, and delivers some of the messages between it and the store.
    fn carry(&mut self, at: usize, elapsed: Duration) {
        let now = self.now(at);
        let node = &mut self.nodes[at];
        let (Some(store), Some(snapshot_worker)) = (&mut node.store, &mut node.snapshot_worker) else {
            return;
        };
        let events = self.random.below(node.events.len() + 1);
        for event in node.events.drain(..events) {
            snapshot_worker.event(event).unwrap();
        }
        snapshot_worker.tick(elapsed).unwrap();
        for _ in 0..self.random.below(3) {
            if !snapshot_worker.work(1 + self.random.below(3_000) as u64).unwrap() {
                break;
            }
        }
        let output = snapshot_worker.take_output();
        node.calls.extend(output.calls);
        let calls = self.random.below(node.calls.len() + 1);
        for call in node.calls.drain(..calls) {
            store.snapshot_call(now, call);
        }
        for (to, message) in output.messages {
            if !self.no_chunks {
                self.transmit(at, to.0 as usize - 1, Packet::Chunk(at, message));
            }
        }
        if calls > 0 {
            self.pump(at);
        }
    }

    /// Carries out the outputs of a store.
    pub fn pump(&mut self, at: usize) {
        let now = self.now(at);
        while self.slow.get(&at).is_none_or(|next| *next <= now.time)
            && let Some(output) = self.call(at, |store, now| store.poll_output(now, &mut Alone)).flatten()
        {
            self.slow.entry(at).and_modify(|next| *next = now.time + SLOW_STEP);
            assert_eq!(output.fault, None, "node {at}");
            for envelope in output.envelopes {
                self.send(at, envelope);
            }
            let node = &mut self.nodes[at];
            if let Some((seq, batch)) = output.log {
                node.log.begin(batch).unwrap();
                node.begun.push_back(seq);
            }
            self.responses.extend(output.responses);
            self.blocked.extend(output.blocked);
            self.admin.extend(output.admin);
            if output.flush {
                node.engine.flush().unwrap();
                node.store.as_mut().unwrap().flushed();
            }
            if let Some(job) = output.plan {
                let (planned, time) = timed(|| job.run());
                assert!(node.planned.replace(planned).is_none(), "two jobs at a time");
                self.costs.entry(at).and_modify(|cost| cost.longest_plan = cost.longest_plan.max(time));
            }
            for event in output.snapshots {
                self.snapshot(at, event);
            }
        }
        if self.random.one_in(16) && self.is_checked {
            self.compare(at);
        }
    }

    /// Sends an envelope, after checking that it survives encoding.
    fn send(&mut self, from: usize, mut envelope: NodeEnvelope) {
        let to = envelope.envelope.header.to.node.0 as usize - 1;
        let cost = self.costs.get_mut(&from);
        if self.is_checked || cost.is_some() {
            let mut bytes = Vec::new();
            envelope.encode(&mut bytes);
            if let Some(cost) = cost {
                (cost.envelopes_sent, cost.bytes_sent) =
                    (cost.envelopes_sent + 1, cost.bytes_sent + bytes.len());
            }
            assert_eq!(NodeEnvelope::decode(bytes.into()).as_ref(), Ok(&envelope));
        }
        let messages = &mut envelope.envelope.messages;
        self.range_messages += messages.iter().filter(|message| message.range != FIRST_RANGE).count();
        messages.retain(|message| !self.muted.contains(&(message.range, to)));
        if self.damage {
            envelope.envelope.messages.iter_mut().for_each(damage);
        }
        self.transmit(from, to, Packet::Envelope(envelope));
    }

    fn transmit(&mut self, from: usize, to: usize, packet: Packet) {
        if self.cut.contains(&(from, to)) {
            return;
        }
        let micros = 100 + self.random.below((1_000 * self.delay).max(1)) as u64;
        let micros = self.distances.get(&(from, to)).copied().unwrap_or(micros);
        self.sent += 1;
        self.network.insert((self.time + Duration::from_micros(micros), self.sent), (to, packet));
    }

    fn snapshot(&mut self, at: usize, event: SnapshotEvent) {
        let node = &mut self.nodes[at];
        match &event {
            SnapshotEvent::Installed { .. } => self.installed += 1,
            SnapshotEvent::Wanted { range, urgency, .. } if *range != FIRST_RANGE => {
                self.urgencies.insert(*urgency);
            }
            SnapshotEvent::Needed { .. } => self.urged += 1,
            SnapshotEvent::LogCut { range, base, .. } => {
                let flushed = flushed_applied(&node.engine, *range).unwrap();
                assert!(*base <= flushed.position.index, "the log was compacted beyond the flushed index");
            }
            _ => {}
        }
        node.events.push_back(event);
    }

    /// Checks that all replicas have the same state at the same index.
    fn compare(&mut self, at: usize) {
        let Some(status) = self.status(at).filter(|status| !status.installing) else {
            return;
        };
        let index = status.applied.position.index;
        let hash = state_hash(&self.nodes[at].engine.view(), FIRST_RANGE).unwrap();
        assert_eq!(*self.hashes.entry(index).or_insert(hash), hash, "node {at} at {index}");
    }

    /// Forgets which states the replicas have had, because all disks are set back.
    pub fn forget_history(&mut self) {
        self.hashes.clear();
    }

    /// Ends all faults, and waits until all nodes run and have applied the same log.
    pub fn settle(&mut self) {
        self.delay = 1;
        self.cut.clear();
        for at in 0..self.nodes.len() {
            if self.nodes[at].store.is_none() {
                self.start(at);
            }
        }
        for _ in 0..20_000 {
            self.pass(1_000);
            let ends: BTreeSet<_> = (0..self.nodes.len())
                .map(|at| self.status(at).map(|s| (s.applied.position, s.raft.last == s.applied.position)))
                .collect();
            let ended = matches!(ends.first(), Some(Some((_, true)))) && ends.len() == 1;
            if ended && self.leader().is_some() {
                for at in 0..self.nodes.len() {
                    self.compare(at);
                    assert_ne!(self.status(at).unwrap().raft.role, RoleKind::LostDisk, "node {at}");
                }
                return;
            }
        }
        let ends: Vec<_> = (0..self.nodes.len()).map(|at| self.status(at)).collect();
        panic!("the replicas do not converge: {ends:#?}");
    }

    /// Sends a request to the current leader, and retries until it is answered.
    pub fn done(&mut self, request: Request) -> Response {
        for _ in 0..1_000 {
            let Some(leader) = self.leader() else {
                self.pass(5_000);
                continue;
            };
            let token = self.request(leader, request.clone());
            for _ in 0..200 {
                if let Some((_, answer)) = self.responses.iter().find(|(of, _)| *of == token) {
                    match answer.clone() {
                        Ok(response) => return response,
                        Err(RequestError::NotLeader { .. } | RequestError::Busy { .. }) => break,
                        Err(error) => panic!("{error}"),
                    }
                }
                self.pass(1_000);
            }
        }
        panic!("no response to {request:?}");
    }

    pub fn answer(&mut self, at: usize, request: Request) -> request::Result<Response> {
        let token = self.request(at, request);
        for _ in 0..1_000 {
            if let Some((_, answer)) = self.responses.iter().find(|(of, _)| *of == token) {
                return answer.clone();
            }
            self.pass(1_000);
        }
        panic!("no response")
    }

    pub fn administer(&mut self, at: usize, request: AdminRequest) -> Result<AdminResponse, AdminError> {
        let token = self.admin(at, request);
        for _ in 0..2_000 {
            if let Some((_, answer)) = self.admin.iter().find(|(of, _)| *of == token) {
                return answer.clone();
            }
            self.pass(1_000);
        }
        panic!("no response")
    }

    pub fn node_id(at: usize) -> NodeId {
        id(at)
    }
}

fn damage(message: &mut Message) {
    let Body::Append(append) = &mut message.body else { return };
    for entry in &mut append.entries {
        if let Payload::Command(command) = &mut entry.payload {
            let mut bytes = command.to_vec();
            bytes[3] ^= 1;
            *command = bytes.into();
        }
    }
}

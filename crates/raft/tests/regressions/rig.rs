//! Replicas that a test drives by hand, and builders for their logs.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raft::{
    Body, Boot, BootStart, ClusterId, Configuration, DiskId, Entry, HardState, Header, HeartbeatAck,
    Identity, LogIndex, LogPosition, LogWrite, Member, MemberRole, Message, NodeId, Output, Payload, Peer,
    Raft, RangeId, ReadReply, ReplicaId, Restored, RoleKind, Settings, SnapshotMeta, Target, Term, Time,
    VoteReply,
};

const CLUSTER: ClusterId = ClusterId(7);
const RANGE: RangeId = RangeId(1);
pub const SECOND: Duration = Duration::from_secs(1);

fn disk(node: u64) -> DiskId {
    DiskId(u128::from(node) + 100)
}

pub fn peer(node: u64, boot: u64) -> Peer {
    Peer { node: NodeId(node), disk: disk(node), boot: Boot { counter: boot, nonce: node * 1000 + boot } }
}

pub fn at(index: u64, term: u64) -> LogPosition {
    LogPosition::new(LogIndex(index), Term(term))
}

pub fn entry(index: u64, term: u64) -> Entry {
    let payload = Payload::Command(Bytes::from_static(b"x"));
    Entry { index: LogIndex(index), term: Term(term), payload }
}

/// Node n has replica n.
pub fn members(voters: &[u64], learners: &[u64], boot: u64) -> Configuration {
    let mut configuration = Configuration::default();
    for (node, role) in voters
        .iter()
        .map(|n| (*n, MemberRole::Voter))
        .chain(learners.iter().map(|n| (*n, MemberRole::Learner)))
    {
        let member = Member { replica: ReplicaId(node), disk: disk(node), boot, role };
        configuration.members.insert(NodeId(node), member);
        configuration.next_node = configuration.next_node.max(NodeId(node + 1));
        configuration.next_replica = configuration.next_replica.max(ReplicaId(node + 1));
    }
    configuration
}

pub fn first_entry(configuration: Configuration) -> Entry {
    let payload = Payload::Configuration(Arc::new(configuration));
    Entry { index: LogIndex(1), term: Term(1), payload }
}

pub fn hard_state(term: u64, commit: u64) -> HardState {
    HardState { term: Term(term), commit: LogIndex(commit), ..HardState::default() }
}

pub fn meta(index: u64, term: u64, configuration: Configuration) -> SnapshotMeta {
    SnapshotMeta { last: at(index, term), configuration: Arc::new(configuration), configuration_at: at(1, 1) }
}

/// One replica with its log on a disk, and what its caller would do.
pub struct Node {
    pub raft: Raft,
    pub me: Peer,
    pub now: Time,
    pub hard_state: HardState,
    base: SnapshotMeta,
    pub log: Vec<Entry>,
    pub applied: LogIndex,
    pub hung: bool,
    pub pending: Vec<LogWrite>,
}

impl Node {
    pub fn start(
        me: u64,
        boot: u64,
        settings: Settings,
        disk: (HardState, SnapshotMeta, Vec<Entry>),
        applied: u64,
    ) -> Self {
        let (hard_state, base, log) = disk;
        let applied = LogIndex(applied);
        let restored = Restored::scan(hard_state, base.clone(), log.clone(), applied).unwrap();
        let identity =
            Identity { cluster: CLUSTER, peer: peer(me, boot), range: RANGE, replica: ReplicaId(me) };
        let raft = Raft::restore(Time::ZERO, me, identity, settings, restored).unwrap();
        Self {
            raft,
            me: peer(me, boot),
            now: Time::ZERO,
            hard_state,
            base,
            log,
            applied,
            hung: false,
            pending: Vec::new(),
        }
    }

    /// Creates a member whose log holds only the first configuration.
    pub fn new(me: u64, configuration: Configuration) -> Self {
        let disk = (hard_state(1, 1), SnapshotMeta::empty(), vec![first_entry(configuration)]);
        Self::start(me, 1, Settings::default(), disk, 1)
    }

    pub fn pass(&mut self, time: Duration) {
        self.now = self.now + time;
        self.raft.tick(self.now);
    }

    pub fn from(&mut self, from: Peer, term: u64, body: Body) {
        let to = Target { node: self.me.node, disk: self.me.disk };
        let header = Header { cluster: CLUSTER, from, to };
        let (sender, receiver) = (ReplicaId(from.node.0), ReplicaId(self.me.node.0));
        let message = Message { range: RANGE, from: sender, to: receiver, term: Term(term), body };
        self.raft.step(self.now, &header, message);
    }

    /// Does what the replica asks for and returns it. Writes complete at once unless the disk hangs, and
    /// entries are applied at once.
    pub fn output(&mut self) -> Output {
        let mut all = Output::default();
        loop {
            let output = self.raft.take_output(self.now);
            if output.is_empty() {
                return all;
            }
            self.pending.extend(output.write.clone());
            if !self.hung {
                for write in std::mem::take(&mut self.pending) {
                    self.write(write);
                }
            }
            for entry in &output.apply {
                self.applied = entry.index;
                self.raft.applied(self.now, entry.index);
            }
            all.messages.extend(output.messages);
            all.apply.extend(output.apply);
            all.reads.extend(output.reads);
            all.failed_reads.extend(output.failed_reads);
            all.log_reads.extend(output.log_reads);
            all.snapshots_wanted.extend(output.snapshots_wanted);
            all.fetch = output.fetch.or(all.fetch);
            all.install = output.install.or(all.install);
            all.changes.extend(output.changes);
        }
    }

    pub fn write(&mut self, write: LogWrite) {
        self.hard_state = write.hard_state.unwrap_or(self.hard_state);
        if let Some(base) = write.base {
            let reset = base.reset;
            self.log.retain(|entry| !reset && entry.index > base.meta.last.index);
            self.base = base.meta;
        }
        if let Some(from) = write.truncate_from {
            self.log.retain(|entry| entry.index < from);
        }
        self.log.extend(write.entries);
        self.raft.log_persisted(self.now, write.seq);
    }

    pub fn role(&self) -> RoleKind {
        self.raft.status(self.now).role
    }

    /// Requests a read, which makes the replica ask its leader for a read index. Returns the leader's reply
    /// with this index.
    pub fn ask_to_read(&mut self, token: u64, index: u64) -> Body {
        self.raft.read_index(self.now, token).unwrap();
        let request = self.output().messages.into_iter().find_map(|outgoing| match outgoing.message.body {
            Body::ReadRequest(request) => Some(request.id),
            _ => None,
        });
        let (to_boot, id) = (self.me.boot, request.unwrap());
        Body::ReadReply(ReadReply { to_boot, id, index: Some(LogIndex(index)) })
    }

    /// Elects this replica with the votes of `voters`, and returns the term.
    pub fn elect(&mut self, voters: &[u64]) -> u64 {
        self.raft.campaign(self.now);
        self.answer_votes(voters);
        self.answer_votes(voters);
        self.output();
        assert_eq!(self.role(), RoleKind::Leader);
        self.raft.status(self.now).term.0
    }

    fn answer_votes(&mut self, voters: &[u64]) {
        for outgoing in self.output().messages {
            let (node, term, to_boot) = (outgoing.to.node.0, outgoing.message.term.0, self.me.boot);
            let reply = |campaign| VoteReply { to_boot, campaign, granted: true };
            let body = match outgoing.message.body {
                Body::PreVote(request) => Body::PreVoteReply(reply(request.campaign)),
                Body::Vote(request) => Body::VoteReply(reply(request.campaign)),
                _ => continue,
            };
            if voters.contains(&node) {
                self.from(peer(node, 1), term, body);
            }
        }
    }

    /// Acks the latest round of heartbeats as `from`, with a promise.
    pub fn ack_heartbeat(
        &mut self,
        from: Peer,
        term: u64,
        promised: Duration,
        start: Option<BootStart>,
    ) -> Output {
        self.pass(Duration::from_millis(100));
        let output = self.output();
        let round = output.messages.iter().find_map(|outgoing| match &outgoing.message.body {
            Body::Heartbeat(heartbeat) => Some(heartbeat.round),
            _ => None,
        });
        let ack = HeartbeatAck { to_boot: self.me.boot, round: round.unwrap(), promised, start };
        self.from(from, term, Body::HeartbeatAck(ack));
        self.output()
    }
}

/// Three replicas connected to each other.
pub struct Group {
    nodes: Vec<Node>,
    /// Links that lose all messages, as (from, to).
    cut: BTreeSet<(u64, u64)>,
    /// Which messages to a node are lost on all links.
    pub loses: fn(u64, &Body) -> bool,
    pub reads: Vec<(u64, u64)>,
}

impl Group {
    pub fn new(settings: &Settings) -> Self {
        let start = |n| {
            let disk =
                (hard_state(1, 1), SnapshotMeta::empty(), vec![first_entry(members(&[1, 2, 3], &[], 0))]);
            Node::start(n, 1, settings.clone(), disk, 1)
        };
        Self {
            nodes: [1, 2, 3].map(start).into(),
            cut: BTreeSet::new(),
            loses: |_, _| false,
            reads: Vec::new(),
        }
    }

    pub fn node(&mut self, node: u64) -> &mut Node {
        self.nodes.iter_mut().find(|n| n.me.node.0 == node).unwrap()
    }

    /// Delivers messages until there are none left.
    pub fn settle(&mut self) {
        loop {
            let mut sent = Vec::new();
            for node in &mut self.nodes {
                let output = node.output();
                self.reads.extend(output.reads.iter().map(|read| (node.me.node.0, read.token)));
                sent.extend(output.messages.into_iter().map(|outgoing| (node.me, outgoing)));
            }
            if sent.is_empty() {
                return;
            }
            for (from, outgoing) in sent {
                let to = outgoing.to.node.0;
                let lost = self.cut.contains(&(from.node.0, to)) || (self.loses)(to, &outgoing.message.body);
                if !lost {
                    let header = Header { cluster: CLUSTER, from, to: outgoing.to };
                    let node = self.node(to);
                    node.raft.step(node.now, &header, outgoing.message);
                }
            }
        }
    }

    /// Lets time pass. A replica is ticked only when it asked for it.
    pub fn pass(&mut self, time: Duration) {
        let step = Duration::from_millis(10);
        for _ in 0..time.as_millis() / step.as_millis() {
            for node in &mut self.nodes {
                node.now = node.now + step;
                if node.raft.next_deadline() <= node.now {
                    node.raft.tick(node.now);
                }
            }
            self.settle();
        }
    }

    pub fn elect(&mut self, node: u64) {
        let now = self.node(node).now;
        self.node(node).raft.campaign(now);
        self.settle();
        assert_eq!(self.node(node).role(), RoleKind::Leader);
    }

    pub fn propose(&mut self, node: u64) {
        let node = self.node(node);
        node.raft.propose(node.now, Bytes::from_static(b"x")).unwrap();
    }

    pub fn applied(&mut self, node: u64) -> LogIndex {
        self.node(node).applied
    }
}

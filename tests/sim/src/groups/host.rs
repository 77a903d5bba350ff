//! A host: a disk, a clock and, while its process runs, a core for each range.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use raft::{
    Boot, Entry, LogIndex, Message, Peer, Raft, RangeId, RoleKind, SnapshotFetch, SnapshotMeta, Target, Term,
    WriteSeq,
};

use super::disk::{Disk, Intent};
use super::event::Event;
use super::machine::Machine;
use crate::kit::{Armed, Clock, Condition};

/// A client that waits for a reply.
#[derive(Clone, Copy, Debug)]
pub struct Waiter {
    /// The client.
    pub client: usize,
    /// The operation.
    pub op: u64,
    /// The register.
    pub key: u8,
    /// The index that was committed when the request arrived.
    pub committed: LogIndex,
}

/// A snapshot that is being fetched.
#[derive(Clone, Debug)]
pub struct Fetch {
    /// The snapshot and its sender.
    pub what: SnapshotFetch,
    /// The time at which data last arrived.
    pub progress: u64,
}

/// A snapshot that is being installed.
#[derive(Clone, Debug)]
pub struct Install {
    /// The state to install.
    pub intent: Intent,
    /// Whether the intent is durable.
    pub durable: bool,
}

/// A core and the state of the shell around it, which lasts as long as the process.
#[derive(Debug)]
pub struct Replica {
    /// The core.
    pub raft: Raft,
    /// The role of the core after the last event.
    pub role: RoleKind,
    /// The term of the core after the last event.
    pub term: Term,
    /// The state machine in memory.
    pub machine: Machine,
    /// Entries waiting to be applied.
    pub to_apply: VecDeque<Entry>,
    /// Clients waiting for a write, by log position.
    pub writes: BTreeMap<(LogIndex, Term), Waiter>,
    /// Clients waiting for a read, by token.
    pub reads: BTreeMap<u64, Waiter>,
    /// The current snapshot transfer.
    pub fetch: Option<Fetch>,
    /// A completely received snapshot.
    pub received: Option<(SnapshotMeta, Bytes)>,
    /// The current install.
    pub install: Option<Install>,
    /// The last write that is durable but not yet reported to the core.
    pub durable: Option<WriteSeq>,
}

impl Replica {
    /// Returns the replica of a core that has just started.
    #[must_use]
    pub fn new(raft: Raft, machine: Machine) -> Self {
        Self {
            raft,
            role: RoleKind::Follower,
            term: Term(0),
            machine,
            to_apply: VecDeque::new(),
            writes: BTreeMap::new(),
            reads: BTreeMap::new(),
            fetch: None,
            received: None,
            install: None,
            durable: None,
        }
    }
}

/// A machine with one disk.
#[derive(Debug)]
pub struct Host {
    /// The state that survives a crash.
    pub disk: Disk,
    /// The monotonic clock.
    pub clock: Clock,
    /// The condition of the disk.
    pub condition: Condition,
    /// Whether the process runs.
    pub up: bool,
    /// Counts starts and stops. Events with another number are stale.
    pub process: u64,
    /// The current boot.
    pub boot: Boot,
    /// Whether the process is paused by a signal.
    pub paused: bool,
    /// Events that arrived during the pause.
    pub backlog: Vec<Event>,
    /// The replicas, by range.
    pub replicas: BTreeMap<RangeId, Replica>,
    /// Messages to send at the end of this event, with their streams.
    pub outbox: Vec<(Target, usize, Message)>,
    /// The time at which the timer fires; 0 if it is not set.
    pub tick_at: u64,
    /// A crash that waits for its crash point.
    pub armed: Option<Armed>,
    /// For each host, the process whose connection was last seen.
    pub heard: Vec<u64>,
    /// The disk completes nothing before this time.
    pub disk_stalled_until: u64,
    /// If set, the next sync fails, and the process is then down for this long.
    pub fsync_error: Option<u64>,
    /// Whether the disk was rolled back to an older state.
    pub rolled_back: bool,
    /// A copy of the disk for a later rollback.
    pub checkpoint: Option<Box<Disk>>,
}

impl Host {
    /// Returns a host that is switched off.
    #[must_use]
    pub fn new(disk: Disk, clock: Clock, hosts: usize) -> Self {
        Self {
            disk,
            clock,
            condition: Condition::Fine,
            up: false,
            process: 0,
            boot: Boot::default(),
            paused: false,
            backlog: Vec::new(),
            replicas: BTreeMap::new(),
            outbox: Vec::new(),
            tick_at: 0,
            armed: None,
            heard: vec![0; hosts],
            disk_stalled_until: 0,
            fsync_error: None,
            rolled_back: false,
            checkpoint: None,
        }
    }

    /// Returns whether the process runs, is not paused, and takes part.
    #[must_use]
    pub fn is_live(&self) -> bool {
        self.up && !self.paused && self.condition == Condition::Fine
    }

    /// Returns the sender of its envelopes, if the disk belongs to a node.
    #[must_use]
    pub fn peer(&self) -> Option<Peer> {
        self.disk.node.map(|node| Peer { node, disk: self.disk.id, boot: self.boot })
    }
}

//! The events of the simulation.

use bytes::Bytes;
use raft::{Entry, Envelope, LogRead, NodeId, RangeId, SnapshotId, Target};

use super::machine::Effect;

/// A packet between two hosts.
#[derive(Clone, Debug)]
pub struct Packet {
    /// The sending host.
    pub from: usize,
    /// The sending process. Packets of an earlier process arrive on an older connection.
    pub process: u64,
    /// The content.
    pub content: Content,
}

/// The content of a packet.
#[derive(Clone, Debug)]
pub enum Content {
    /// Messages between cores.
    Raft(Envelope),
    /// A request for a part of a snapshot.
    ChunkRequest {
        /// The range.
        range: RangeId,
        /// The node that has the snapshot.
        to: Target,
        /// The snapshot.
        id: SnapshotId,
        /// The first byte of the part.
        offset: usize,
    },
    /// A part of a snapshot.
    Chunk {
        /// The range.
        range: RangeId,
        /// The node that has the snapshot.
        from: NodeId,
        /// The snapshot.
        id: SnapshotId,
        /// The first byte of the part.
        offset: usize,
        /// The bytes and the total size of the snapshot; `None` if the snapshot does not exist.
        data: Option<(Bytes, usize)>,
    },
}

/// A reply to a client.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Answer {
    /// The write was applied.
    Applied(Effect),
    /// The value that was read.
    Value(u64),
    /// The operation was not executed. Names the host of the leader, if known.
    Refused(Option<usize>),
    /// The connection broke.
    Unknown,
}

/// A scheduled event. Events with a `process` are dropped when that process has ended.
#[derive(Clone, Debug)]
pub enum Event {
    /// A packet arrives.
    Deliver {
        /// The receiving host.
        host: usize,
        /// The packet.
        packet: Box<Packet>,
    },
    /// The timer of a host fires.
    Tick {
        /// The host.
        host: usize,
    },
    /// A sync of the log ends.
    Synced {
        /// The host.
        host: usize,
        /// Its process.
        process: u64,
    },
    /// The process learns that a sync has ended.
    Notice {
        /// The host.
        host: usize,
        /// Its process.
        process: u64,
    },
    /// The state machine applies the entries handed to it.
    Apply {
        /// The host.
        host: usize,
        /// Its process.
        process: u64,
        /// The range.
        range: RangeId,
    },
    /// A log read completes.
    LogRead {
        /// The host.
        host: usize,
        /// Its process.
        process: u64,
        /// The range.
        range: RangeId,
        /// The request.
        read: LogRead,
        /// The entries, if they were read before the delay rather than after it.
        entries: Option<Vec<Entry>>,
    },
    /// A snapshot is made for a follower.
    MakeSnapshot {
        /// The host.
        host: usize,
        /// Its process.
        process: u64,
        /// The range.
        range: RangeId,
        /// The follower.
        to: NodeId,
    },
    /// A snapshot transfer may need to send its next request.
    Fetch {
        /// The receiving host.
        host: usize,
        /// Its process.
        process: u64,
        /// The range.
        range: RangeId,
        /// The snapshot.
        id: SnapshotId,
    },
    /// A snapshot is ingested into the state machine.
    Ingest {
        /// The host.
        host: usize,
        /// Its process.
        process: u64,
        /// The range.
        range: RangeId,
    },
    /// A client starts an operation.
    Wake {
        /// The client.
        client: usize,
    },
    /// A request of a client arrives.
    Request {
        /// The receiving host.
        host: usize,
        /// The client.
        client: usize,
        /// The operation.
        op: u64,
    },
    /// A reply arrives at a client.
    Reply {
        /// The client.
        client: usize,
        /// The operation.
        op: u64,
        /// The reply.
        answer: Answer,
    },
    /// A client gives up on its operation.
    GiveUp {
        /// The client.
        client: usize,
        /// The operation.
        op: u64,
    },
    /// A fault of the schedule is due.
    Fault(usize),
    /// A partition begins.
    Cut {
        /// The directed links that are cut.
        pairs: Vec<(usize, usize)>,
        /// The duration of the partition.
        length: u64,
    },
    /// A partition ends.
    Mend(Vec<(usize, usize)>),
    /// A storm ends.
    Calm,
    /// A host starts.
    Boot {
        /// The host.
        host: usize,
    },
    /// A paused process resumes.
    Resume {
        /// The host.
        host: usize,
    },
    /// An old copy of a disk is put back.
    RollBack {
        /// The host.
        host: usize,
    },
    /// The operator checks a group.
    Operate {
        /// The group.
        group: usize,
    },
    /// All faults end.
    Heal,
    /// Checks whether everything has recovered.
    CheckHealed,
}

impl Event {
    /// Returns the host whose process handles the event, if any.
    #[must_use]
    pub fn process_host(&self) -> Option<usize> {
        match self {
            Event::Deliver { host, .. }
            | Event::Tick { host }
            | Event::Notice { host, .. }
            | Event::Apply { host, .. }
            | Event::LogRead { host, .. }
            | Event::MakeSnapshot { host, .. }
            | Event::Fetch { host, .. }
            | Event::Ingest { host, .. }
            | Event::Request { host, .. } => Some(*host),
            // Devices continue while the process is paused. The other events do not belong to a process.
            Event::Synced { .. }
            | Event::Wake { .. }
            | Event::Reply { .. }
            | Event::GiveUp { .. }
            | Event::Fault(_)
            | Event::Cut { .. }
            | Event::Mend(_)
            | Event::Calm
            | Event::Boot { .. }
            | Event::Resume { .. }
            | Event::RollBack { .. }
            | Event::Operate { .. }
            | Event::Heal
            | Event::CheckHealed => None,
        }
    }
}

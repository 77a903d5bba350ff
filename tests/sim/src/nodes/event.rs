//! The events of the simulation of whole nodes.

use bytes::Bytes;
use raft::NodeId;
use store::command::request::{Request, RequestError, Response};
use store::snapshot_worker::ChunkMessage;
use store::store::{BatchSeq, NodeEnvelope, Planned};

use super::ambush::Ambush;
use super::etcd;
use crate::kit::fault::Blow;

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
    /// An envelope for the store.
    Envelope(NodeEnvelope),
    /// A message from the snapshot worker of this node to another snapshot worker.
    Chunk(NodeId, ChunkMessage),
}

/// A scheduled event. Events with a `process` are dropped when that process has ended.
#[derive(Clone, Debug)]
pub enum Event {
    /// A packet arrives.
    Deliver { host: usize, packet: Box<Packet> },
    /// The timer of a host fires.
    Tick { host: usize },
    /// A busy process takes the output of its store.
    Poll { host: usize },
    /// A sync of the log ends.
    Synced { host: usize, process: u64 },
    /// The process learns that a sync has ended.
    Notice { host: usize, process: u64, seq: BatchSeq },
    /// A flush of the data ends.
    Flushed { host: usize, process: u64 },
    /// The store gets the plan that it has asked for.
    Planned { host: usize, process: u64, planned: Box<Planned> },
    /// The snapshot worker continues its work.
    Carry { host: usize },
    /// The store handles calls from its snapshot worker.
    SnapshotCalls { host: usize, process: u64 },
    /// A client starts a request, or retries one.
    Wake { client: usize },
    /// A request of a client arrives.
    Request { host: usize, token: u64, request: Box<Request> },
    /// An answer arrives at a client.
    Response { token: u64, answer: Box<Result<Response, RequestError>> },
    /// A client gives up on an attempt.
    GiveUp { client: usize, token: u64 },
    /// A watcher reads its next response.
    ReadWatch { watcher: usize },
    /// The timer of a node that serves watches fires.
    TickWatches { node: usize },
    /// The holder of a lock makes its next request.
    HoldLock { holder: usize },
    /// A client that stages its commits makes its next request.
    Stage { stager: usize },
    /// A client with row locks makes its next request.
    LockRows { locker: usize },
    /// Something happens to the clients of the etcd keyspace.
    Etcd(etcd::Event),
    /// A request that is only sent once has reached its deadline.
    Lost { token: u64 },
    /// A fault of the schedule is due.
    Fault(usize),
    /// The administrator asks for a split, or asks again.
    Split { key: Bytes },
    /// The administrator takes a split back.
    Unpin { key: Bytes },
    /// The administrator looks at the layout.
    Arrange,
    /// A fault follows the split that a host has applied.
    Blow { host: usize, blow: Blow },
    /// A fault strikes the range of a key.
    Ambush { key: Bytes, ambush: Ambush },
    /// A process that has resigned stops.
    Quit { host: usize, process: u64 },
    /// A partition begins, which cuts these directed links.
    Cut { pairs: Vec<(usize, usize)>, length: u64 },
    /// A partition ends.
    Mend(Vec<(usize, usize)>),
    /// A storm ends.
    Calm,
    /// The hosts have free space again.
    Space,
    /// The compactions of a host have caught up.
    Compacted { host: usize },
    /// A host starts.
    Boot { host: usize },
    /// A paused process resumes.
    Resume { host: usize },
    /// An old copy of a disk is put back.
    RollBack { host: usize },
    /// An old copy of the data is put back beside the log.
    LoseData { host: usize },
    /// The operator checks the cluster.
    Operate,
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
            | Event::Poll { host }
            | Event::Notice { host, .. }
            | Event::Planned { host, .. }
            | Event::Carry { host }
            | Event::SnapshotCalls { host, .. }
            | Event::Request { host, .. } => Some(*host),
            // Devices continue while the process is paused. The other events do not belong to a process.
            Event::Synced { .. }
            | Event::Flushed { .. }
            | Event::Wake { .. }
            | Event::Response { .. }
            | Event::GiveUp { .. }
            | Event::ReadWatch { .. }
            | Event::TickWatches { .. }
            | Event::HoldLock { .. }
            | Event::Stage { .. }
            | Event::LockRows { .. }
            | Event::Etcd(_)
            | Event::Lost { .. }
            | Event::Fault(_)
            | Event::Split { .. }
            | Event::Unpin { .. }
            | Event::Arrange
            | Event::Blow { .. }
            | Event::Ambush { .. }
            | Event::Quit { .. }
            | Event::Cut { .. }
            | Event::Mend(_)
            | Event::Calm
            | Event::Space
            | Event::Compacted { .. }
            | Event::Boot { .. }
            | Event::Resume { .. }
            | Event::RollBack { .. }
            | Event::LoseData { .. }
            | Event::Operate
            | Event::Heal
            | Event::CheckHealed => None,
        }
    }
}

//! The status of a snapshot worker.

use raft::RangeId;

use crate::snapshot::{Arrived, Failure};

/// Event counters for metrics. They never reset while the process runs.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Counters {
    /// Snapshots made for followers.
    pub exported: u64,
    /// Bytes of snapshot data sent.
    pub sent_bytes: u64,
    /// Bytes of snapshot data received.
    pub received_bytes: u64,
    /// Snapshots received completely.
    pub received: u64,
    /// Snapshots that could not be fetched.
    pub failed: u64,
    /// Snapshots that could not be fetched or exported for lack of disk space.
    pub no_space: u64,
    /// Snapshots installed.
    pub installed: u64,
    /// Requests dropped because too many were waiting.
    pub dropped_requests: u64,
}

/// The snapshot status of a range.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RangeStatus {
    /// The range.
    pub range: RangeId,
    /// Whether there is a snapshot for other nodes.
    pub exporting: bool,
    /// Whether a snapshot is being fetched.
    pub fetching: bool,
    /// Whether a snapshot is replacing the data of the range.
    pub installing: bool,
    /// How much is here of the snapshot that is being fetched or installed. Never more than is expected.
    pub arrived: Arrived,
    /// Why the last fetch or export failed.
    pub last_failure: Option<Failure>,
}

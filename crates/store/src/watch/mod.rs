//! The watches of a node. A watch delivers every change in a span of keys exactly once, in the order of timestamps,
//! across ranges.
//!
//! This is a client of the stores, and as deterministic as they are. The caller takes its requests to the leaders of
//! their keys, and reports the responses. So splits, merges, moves and elections need no handover.
//!
//! ```text
//! leaders ── pages ──► feeds ── events ──► buffer of each watch ── up to its frontier ──► responses
//!    └────── pages of its own pass, while a watch is behind ──┘
//! ```
//!
//! ```text
//!   watches   all watches of the node: takes the stores' responses, and returns requests and events
//!   stream    one watch: its frontier, and what it has to do next
//!   buffer    the events that a watch has yet to send
//!   feeds     the long polls that watches share, one for each range
//!   pass      reads all changes between two timestamps, page by page
//!   local     the keys that may have local writes
//!   spans     finds the watches of a key
//!   etcd      the streams of etcd's API, on top of all that
//!   requests  the requests in progress, and those that wait for their turn
//! ```

mod buffer;
pub mod etcd;
mod feeds;
mod local;
mod pass;
mod requests;
mod spans;
mod stream;
mod watches;

pub use local::LocalKeys;
pub use watches::Watches;

use std::time::Duration;

use keys::Timestamp;
use thiserror::Error;

use crate::command::request::{Event, LONGEST_WAIT, Limits, RequestError};

/// Names a watch on its node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct WatchId(u64);

/// What a watch sends.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Response {
    /// Events with their values, ordered by version and then by key. One timestamp may fill several responses.
    pub events: Vec<Event>,
    /// Everything at or below this timestamp has been sent.
    pub checkpoint: Timestamp,
}

/// Why a watch has ended.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum WatchError {
    /// A store has refused it.
    #[error(transparent)]
    Refused(#[from] RequestError),
    /// It has made no progress for too long.
    #[error(
        "this node cannot advance the watch: one of its ranges has no leader, or a key is locked by a transaction \
         whose range has none. Resume from the last checkpoint, on any node"
    )]
    Unavailable,
}

/// The limits and intervals of watches.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// The maximum number of watches.
    pub watches: usize,
    /// The limits of the stores. A response has those of a page.
    pub limits: Limits,
    /// The memory for the unsent events of one watch. It drops the newest ones beyond that, and reads them again later.
    pub buffer_bytes: usize,
    /// The same for all watches. An event that several of them share counts once.
    pub total_bytes: usize,
    /// The interval between the checkpoints of an idle watch.
    pub checkpoint_interval: Duration,
    /// How long a watch may make no progress while its reader waits.
    pub timeout: Duration,
    /// How long the poll of a feed waits for a change.
    pub poll_wait: Duration,
    /// The pause after a request has failed.
    pub retry_pause: Duration,
    /// The maximum rate of requests that close a timestamp, each of which wakes its range.
    pub closings_per_second: u32,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            watches: 100_000,
            limits: Limits::default(),
            buffer_bytes: 16 << 20,
            total_bytes: 128 << 20,
            checkpoint_interval: Duration::from_secs(10),
            timeout: Duration::from_secs(30),
            poll_wait: LONGEST_WAIT,
            retry_pause: Duration::from_millis(50),
            closings_per_second: 5_000,
        }
    }
}

/// The state of a node's watches, and counts since its start.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Status {
    /// The number of watches.
    pub watches: usize,
    /// The number of feeds, which is about that of the ranges that are watched.
    pub feeds: usize,
    /// The memory of the unsent events.
    pub buffered_bytes: usize,
    /// For how long the slowest watch has owed its reader a checkpoint.
    pub lag: Duration,
    /// The events that were sent.
    pub events: u64,
    /// How often a watch has dropped events for lack of memory, to read them again later.
    pub overflows: u64,
    /// The watches that have ended because the GC threshold had passed them.
    pub too_old: u64,
    /// The watches that have ended because they made no progress.
    pub unavailable: u64,
}

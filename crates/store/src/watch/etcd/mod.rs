//! The watches of etcd's API. They are [native watches](super::Watches) whose pages come from this node's copy of the etcd
//! keyspace, and whose timestamps are places in its history. This module adds what etcd's protocol has on top.
//!
//! ```text
//!   streams  all streams of the node: takes revisions and pages, and returns reads and responses
//!   stream   one stream: creates and cancels its watches, takes turns among them, and reports progress
//!   watcher  one watch: filters events, and keeps those of a revision together
//! ```

mod stream;
mod streams;
mod watcher;

pub use streams::{HistoryRead, Streams};

use std::time::Duration;

use crate::command::etcd::{KeyRange, Revision};
use crate::range::etcd::Event;

/// The id in a response that concerns no single watch.
pub const NO_WATCH: i64 = -1;

/// Names a stream on its node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct StreamId(u64);

/// What a client sends on a stream.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Request {
    /// Begin a watch.
    Create(Create),
    /// Answer a request to begin a watch with a refusal, for this reason.
    Refuse(String),
    /// End the watch with this id.
    Cancel(i64),
    /// Report a revision up to which all watches have sent their events.
    Progress,
}

/// A new watch.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Create {
    /// Its keys.
    pub keys: KeyRange,
    /// Its id, or 0 for the next free one.
    pub id: i64,
    /// Its first revision, or 0 for the next one.
    pub start: Revision,
    /// Report progress at intervals while there are no events.
    pub with_progress: bool,
    /// Leave out the puts.
    pub no_puts: bool,
    /// Leave out the deletes.
    pub no_deletes: bool,
    /// Add to each event what the key was before.
    pub with_previous: bool,
    /// Allow a revision to be cut into several responses.
    pub with_fragments: bool,
}

/// What a stream sends.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Response {
    /// The watch, or [`NO_WATCH`].
    pub id: i64,
    /// The revision for the header.
    pub revision: Revision,
    /// The rest.
    pub news: News,
}

/// What a response says.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum News {
    /// The watch has begun.
    Created,
    /// The watch could not begin, for this reason.
    Refused(String),
    /// These keys have changed.
    Events {
        /// The changes, in order.
        events: Vec<Event>,
        /// Whether the next response continues this one. Otherwise its last revision is complete.
        is_fragment: bool,
    },
    /// All events up to the revision have been sent, and none after it.
    Progress,
    /// The watch has ended, for this reason. It is empty if the client has asked for that.
    Canceled(String),
    /// The watch has ended, because it needs revisions before this one.
    Compacted(Revision),
}

/// The memory that a stream needs for its next response, in bytes. The buffers of the watches do not count it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Demand {
    /// The events that it holds already, until their revision is complete.
    pub held: usize,
    /// Those events, and the next one if it is known.
    pub needed: usize,
}

/// The limits and intervals of streams.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// Those of the watches underneath.
    pub watches: super::Settings,
    /// The interval between the reports of progress that a watch can ask for.
    pub progress_interval: Duration,
    /// How long a stream that requires a leader goes on without one.
    pub leaderless: Duration,
    /// The maximum size of the events of one revision, for a watch without fragments.
    pub revision_bytes: usize,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            watches: super::Settings::default(),
            progress_interval: Duration::from_secs(600),
            leaderless: Duration::from_secs(3),
            revision_bytes: 64 << 20,
        }
    }
}

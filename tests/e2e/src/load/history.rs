//! The requests of all clients, with their answers.

use std::time::Duration;

/// A finished request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Done {
    /// Key of the request.
    pub key: String,
    /// The request itself.
    pub request: Request,
    /// Time of the call, since the start of the load.
    pub invoked: Duration,
    /// Time of the answer, since the start of the load.
    pub returned: Duration,
    /// Outcome of the request.
    pub outcome: Outcome,
}

/// A request for a key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Request {
    /// Sets the key to this value, which no other request writes.
    Put(String),
    /// Reads the key, linearizably.
    Get,
}

/// The outcome of a request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// The request was executed.
    Answered {
        /// Timestamp of the answer: its position in the order of all requests to the cluster.
        timestamp: u64,
        /// The value that a read found. `None` for writes.
        found: Option<Found>,
    },
    /// The request may have been executed, or may still be executed later.
    Unknown,
    /// The request was not executed.
    Failed,
}

/// A value that was read.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Found {
    /// Timestamp of the write that created the value.
    pub version: u64,
    /// The value itself.
    pub value: String,
}

impl Found {
    pub(super) fn new(version: u64, value: &[u8]) -> Self {
        Self { version, value: String::from_utf8_lossy(value).into_owned() }
    }
}

impl Done {
    /// Returns the timestamp of the answer, if there was one.
    #[must_use]
    pub fn timestamp(&self) -> Option<u64> {
        match self.outcome {
            Outcome::Answered { timestamp, .. } => Some(timestamp),
            Outcome::Unknown | Outcome::Failed => None,
        }
    }

    /// Returns the time from the call to the answer.
    #[must_use]
    pub fn latency(&self) -> Duration {
        self.returned.saturating_sub(self.invoked)
    }

    /// Returns whether the request is a write.
    #[must_use]
    pub fn is_write(&self) -> bool {
        matches!(self.request, Request::Put(_))
    }
}

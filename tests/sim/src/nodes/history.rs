//! Records of client requests and their outcomes.

use std::collections::BTreeMap;
use std::time::Duration;

use keys::Timestamp;
use store::command::request::{Consistency, Request, RequestError, Response, WriteOutcome};

/// The outcome of a request.
#[derive(Clone, Debug)]
pub enum Outcome {
    /// The request was answered.
    Answered(Response),
    /// The request may have been executed, or may be later.
    Unknown,
    /// The request was not executed.
    Refused(RequestError),
}

/// A completed request.
#[derive(Clone, Debug)]
pub struct Done {
    /// The client.
    pub client: usize,
    /// The request as sent.
    pub request: Request,
    /// Its start, as a position in the order of all starts and ends.
    pub invoked: u64,
    /// The time of its start, in nanoseconds.
    pub invoked_at: u64,
    /// Its end, as a position in the same order.
    pub returned: u64,
    /// The time of its end, in nanoseconds.
    pub returned_at: u64,
    /// The outcome.
    pub outcome: Outcome,
}

impl Done {
    /// Returns the timestamp that the answer shows, unless that timestamp may lie before the request.
    pub fn shows_present(&self) -> Option<Timestamp> {
        let Outcome::Answered(response) = &self.outcome else { return None };
        match &self.request {
            // A snapshot read says nothing about the present.
            Request::Read(read) if matches!(read.consistency, Consistency::Snapshot(_)) => None,
            _ => timestamp(response),
        }
    }
}

/// Returns the timestamp in an answer.
pub fn timestamp(response: &Response) -> Option<Timestamp> {
    match response {
        Response::Write(
            WriteOutcome::Written { timestamp, .. }
            | WriteOutcome::ConditionFailed { timestamp, .. }
            | WriteOutcome::Conflict { timestamp, .. },
        )
        | Response::Value { timestamp, .. }
        | Response::Page { timestamp, .. }
        | Response::Begun(timestamp)
        | Response::Claimed { timestamp, .. }
        | Response::Staged { timestamp, .. }
        | Response::Session(timestamp) => Some(*timestamp),
        Response::Locked(locked) => Some(locked.timestamp),
        Response::Hold { id } => Some(Timestamp(*id)),
        // The answer to the write itself has the timestamp.
        Response::Settled(_) => None,
        Response::Changes(_)
        | Response::KeptAlive(_)
        | Response::Resolved { .. }
        | Response::Renewed(_)
        | Response::Unlocked { .. }
        | Response::TxnStep(_)
        | Response::Etcd(_)
        | Response::Done => None,
    }
}

/// Returns the last time that is `bound` before `time` on every clock.
pub fn earlier(time: u64, bound: Duration) -> u64 {
    let bound = bound.as_nanos() as u64;
    time.saturating_sub(bound + bound / 20 + 1)
}

/// The highest timestamp that clients had seen, by event and by time.
pub struct Observations {
    by_event: Vec<(u64, Timestamp)>,
    by_time: Vec<(u64, Timestamp)>,
    /// The time at which each timestamp was first seen.
    first: BTreeMap<Timestamp, u64>,
}

impl Observations {
    /// Collects what the clients of a history saw.
    pub fn new(history: &[Done]) -> Self {
        let (mut highest, mut by_event, mut by_time) = (Timestamp::ZERO, Vec::new(), Vec::new());
        let mut first = BTreeMap::new();
        let mut in_order: Vec<_> = history.iter().collect();
        in_order.sort_by_key(|done| done.returned);
        for done in in_order {
            if let Some(timestamp) = done.shows_present() {
                first.entry(timestamp).or_insert(done.returned_at);
                highest = highest.max(timestamp);
                by_event.push((done.returned, highest));
                by_time.push((done.returned_at, highest));
            }
        }
        Self { by_event, by_time, first }
    }

    /// Returns whether an answer had exactly this timestamp by `time`.
    pub fn was_shown(&self, timestamp: Timestamp, time: u64) -> bool {
        self.first.get(&timestamp).is_some_and(|first| *first <= time)
    }

    /// Returns the highest timestamp seen before an event.
    pub fn before(&self, event: u64) -> Timestamp {
        let count = self.by_event.partition_point(|(returned, _)| *returned < event);
        count.checked_sub(1).map_or(Timestamp::ZERO, |at| self.by_event[at].1)
    }

    /// Returns the highest timestamp seen at least `bound` before `time`, allowing for clock drift.
    pub fn until(&self, time: u64, bound: Duration) -> Timestamp {
        let time = earlier(time, bound);
        let count = self.by_time.partition_point(|(returned, _)| *returned <= time);
        count.checked_sub(1).map_or(Timestamp::ZERO, |at| self.by_time[at].1)
    }
}

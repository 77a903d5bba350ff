//! A naive model of a range. It holds the whole state after each entry of the log in maps.

use std::collections::BTreeMap;

use bytes::Bytes;
use keys::Timestamp;

use crate::command::request::{
    Attempt, Condition, Limits, Operation, Page, RequestError, Row, Scan, Test, Versioned, Write,
    WriteOutcome,
};

/// The state after an entry.
#[derive(Clone, Debug, Default)]
pub(super) struct Model {
    pub(super) timestamp: Timestamp,
    pub(super) keys: BTreeMap<Bytes, Versioned>,
    pub(super) sessions: BTreeMap<Timestamp, ModelSession>,
    pub(super) session_floor: Timestamp,
    pub(super) threshold: Timestamp,
    /// The timestamps that each hold protects, and at which it expires.
    pub(super) holds: BTreeMap<u64, (Timestamp, Timestamp)>,
    /// The outcome of the entry itself, if it is a write.
    pub(super) outcome: Option<WriteOutcome>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct ModelSession {
    pub(super) active: Timestamp,
    pub(super) floor: u64,
    pub(super) writes: BTreeMap<u64, Kept>,
}

/// The record of a session's write.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Kept {
    /// `None` if the write was given up.
    pub(super) outcome: Option<WriteOutcome>,
    /// `None` if any request with this number is accepted as a retry.
    request: Option<Vec<String>>,
}

/// Returns the conditions and operations of a write, independently of their order.
fn request(write: &Write) -> Vec<String> {
    let conditions = write.conditions.iter().map(|condition| format!("{condition:?}"));
    let mut parts: Vec<_> =
        conditions.chain(write.operations.iter().map(|operation| format!("{operation:?}"))).collect();
    parts.sort();
    parts
}

/// A condition that does not hold.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Unmet {
    pub(super) index: u32,
    pub(super) version: Timestamp,
    pub(super) value: Option<Bytes>,
}

/// The expected result of a write.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Expected {
    Refused(Refusal),
    Stored(WriteOutcome),
    Unmet(Unmet),
    Executed,
}

/// The kind of a refusal, without its details.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Refusal {
    Invalid,
    TooLarge,
    Expired,
    Acknowledged,
    GivenUp,
    Other,
}

impl From<&RequestError> for Refusal {
    fn from(error: &RequestError) -> Self {
        match error {
            RequestError::Invalid { .. } => Refusal::Invalid,
            RequestError::TooLarge { .. } => Refusal::TooLarge,
            RequestError::SessionExpired { .. } => Refusal::Expired,
            RequestError::AlreadyAcknowledged { .. } => Refusal::Acknowledged,
            RequestError::GivenUp { .. } => Refusal::GivenUp,
            _ => Refusal::Other,
        }
    }
}

fn within(key: &[u8], start: &[u8], end: &[u8]) -> bool {
    start <= key && (end.is_empty() || key < end)
}

fn overlap(one: &Operation, other: &Operation) -> bool {
    use Operation::{Delete, DeleteRange, Put, PutWithTtl};
    match (one, other) {
        (Put { key, .. } | PutWithTtl { key, .. } | Delete { key }, any)
        | (any, Put { key, .. } | PutWithTtl { key, .. } | Delete { key }) => match any {
            Put { key: other, .. } | PutWithTtl { key: other, .. } | Delete { key: other } => key == other,
            DeleteRange { start, end } => within(key, start, end),
        },
        (DeleteRange { start, end }, DeleteRange { start: first, end: last }) => {
            let later = start.max(first);
            within(later, start, end) && within(later, first, last)
        }
    }
}

impl Model {
    /// Returns the record of a session's write. Without a record, the session must have room for one.
    pub(super) fn known(&self, attempt: &Attempt, limits: &Limits) -> Result<Option<&Kept>, Refusal> {
        if attempt.number == 0 || attempt.acknowledged_below > attempt.number {
            return Err(Refusal::Invalid);
        }
        let session = self.sessions.get(&attempt.session).ok_or(Refusal::Expired)?;
        if attempt.number < session.floor {
            return Err(Refusal::Acknowledged);
        }
        let kept = session.writes.get(&attempt.number);
        let unacknowledged = session.writes.keys().filter(|n| **n >= attempt.acknowledged_below).count();
        if kept.is_none() && unacknowledged + 1 > limits.session_writes {
            return Err(Refusal::TooLarge);
        }
        Ok(kept)
    }

    /// Returns the expected result of a write.
    pub(super) fn expect(&self, write: &Write, limits: &Limits) -> Expected {
        match write.attempt.map(|attempt| self.known(&attempt, limits)) {
            Some(Err(refusal)) => return Expected::Refused(refusal),
            Some(Ok(Some(kept))) => {
                return match &kept.outcome {
                    _ if kept.request.as_ref().is_some_and(|kept| *kept != request(write)) => {
                        Expected::Refused(Refusal::Invalid)
                    }
                    Some(outcome) => Expected::Stored(outcome.clone()),
                    None => Expected::Refused(Refusal::GivenUp),
                };
            }
            Some(Ok(None)) | None => {}
        }
        let operations = &write.operations;
        if operations.len() > limits.batch_operations {
            return Expected::Refused(Refusal::TooLarge);
        }
        let reversed = |operation: &Operation| matches!(operation, Operation::DeleteRange { start, end } if !end.is_empty() && start > end);
        let twice = (0..operations.len())
            .any(|at| operations[..at].iter().any(|before| overlap(before, &operations[at])));
        if operations.is_empty() && write.conditions.is_empty() || operations.iter().any(reversed) || twice {
            return Expected::Refused(Refusal::Invalid);
        }
        if let Some(unmet) = self.unmet(&write.conditions) {
            return Expected::Unmet(unmet);
        }
        let removed = self.keys.keys().filter(|key| {
            let covers = |operation: &Operation| matches!(operation, Operation::DeleteRange { start, end } if within(key, start, end));
            operations.iter().any(covers)
        });
        if removed.count() > limits.delete_range_keys {
            return Expected::Refused(Refusal::TooLarge);
        }
        Expected::Executed
    }

    /// Returns the first condition that does not hold.
    pub(super) fn unmet(&self, conditions: &[Condition]) -> Option<Unmet> {
        conditions.iter().enumerate().find_map(|(index, condition)| {
            let found = self.keys.get(&condition.key);
            let version = found.map_or(Timestamp::ZERO, |found| found.version);
            let holds = match &condition.test {
                Test::Exists => found.is_some(),
                Test::Absent => found.is_none(),
                Test::ValueIs(value) => found.map(|found| &found.value) == Some(value),
                Test::VersionIs(wanted) => version == *wanted,
                Test::Unchanged { .. } | Test::BarrierAtMost(_) | Test::Held(_) => {
                    unreachable!("the simulator covers transactions")
                }
            };
            let value = found.map(|found| found.value.clone());
            (!holds).then_some(Unmet { index: index as u32, version, value })
        })
    }

    /// Returns the state after an entry that changes no data.
    pub(super) fn then(&self, timestamp: Timestamp) -> Model {
        assert!(timestamp > self.timestamp, "timestamps must rise along the log");
        Model { timestamp, outcome: None, ..self.clone() }
    }

    /// Returns the state after a write. `unmet` is the condition that did not hold.
    pub(super) fn written(&self, write: &Write, unmet: Option<Unmet>, timestamp: Timestamp) -> Model {
        let mut next = self.then(timestamp);
        let outcome = match unmet {
            Some(Unmet { index, version, value }) => {
                WriteOutcome::ConditionFailed { timestamp, index, version, value }
            }
            None => {
                let deleted =
                    write.operations.iter().map(|operation| next.operate(operation, timestamp)).sum();
                WriteOutcome::Written { timestamp, deleted }
            }
        };
        if let Some(attempt) = write.attempt {
            let request = Some(request(write));
            next.keep(&attempt, Kept { outcome: Some(outcome.clone()), request });
        }
        next.outcome = Some(outcome);
        next
    }

    /// Returns the state after a write was given up.
    pub(super) fn given_up(&self, attempt: &Attempt, timestamp: Timestamp) -> Model {
        let mut next = self.then(timestamp);
        next.keep(attempt, Kept { outcome: None, request: None });
        next
    }

    fn keep(&mut self, attempt: &Attempt, kept: Kept) {
        let session = self.sessions.get_mut(&attempt.session).unwrap();
        session.active = self.timestamp;
        session.floor = session.floor.max(attempt.acknowledged_below);
        session.writes.insert(attempt.number, kept);
        let floor = session.floor;
        session.writes.retain(|number, _| *number >= floor);
    }

    /// Returns the state after a session was closed.
    pub(super) fn closed(&self, session: Timestamp, timestamp: Timestamp) -> Model {
        let mut next = self.then(timestamp);
        next.sessions.remove(&session).expect("only open sessions are closed");
        next
    }

    fn operate(&mut self, operation: &Operation, version: Timestamp) -> u64 {
        let before = self.keys.len();
        match operation {
            Operation::Put { key, value } => {
                self.keys.insert(key.clone(), Versioned { value: value.clone(), version, ttl: None });
                return 0;
            }
            Operation::PutWithTtl { key, value, ttl } => {
                self.keys.insert(key.clone(), Versioned { value: value.clone(), version, ttl: Some(*ttl) });
                return 0;
            }
            Operation::Delete { key } => drop(self.keys.remove(key)),
            Operation::DeleteRange { start, end } => self.keys.retain(|key, _| !within(key, start, end)),
        }
        (before - self.keys.len()) as u64
    }

    /// Returns the state after the expiry of all sessions that were last active before `floor`.
    pub(super) fn expired(&self, floor: Timestamp, timestamp: Timestamp) -> Model {
        let mut next = self.then(timestamp);
        next.sessions.retain(|_, session| session.active >= floor);
        next.session_floor = next.session_floor.max(floor);
        next
    }

    /// Returns the threshold that may be proposed.
    pub(super) fn allowed_threshold(&self, wanted: Timestamp) -> Timestamp {
        self.holds.values().map(|(held, _)| *held).fold(wanted, Timestamp::min)
    }

    pub(super) fn collected(&self, threshold: Timestamp, timestamp: Timestamp) -> Model {
        let mut next = self.then(timestamp);
        next.threshold = next.threshold.max(threshold);
        next
    }

    /// Returns all rows of a scan, as if they fit on one page.
    pub(super) fn scan(&self, scan: &Scan) -> Vec<Row> {
        let rows = self.keys.iter().filter(|(key, _)| within(key, &scan.start, &scan.end));
        let row = |(key, found): (&Bytes, &Versioned)| Row {
            ttl: None,
            key: key.clone(),
            value: if scan.keys_only { Bytes::new() } else { found.value.clone() },
            version: found.version,
        };
        let mut rows: Vec<Row> = rows.map(row).collect();
        if scan.reverse {
            rows.reverse();
        }
        rows
    }
}

/// Checks that a page contains the first of `rows`, respects its limits, and has a resume key if more rows follow.
pub(super) fn check_page(page: &Page, rows: &[Row], scan: &Scan, limits: &Limits) {
    assert_eq!(page.rows, rows[..page.rows.len()], "{scan:?}");
    let most = if scan.limit == 0 { limits.page_keys } else { scan.limit.min(limits.page_keys) };
    let size = |row: &Row| row.key.len() + row.value.len();
    let bytes: usize = page.rows.iter().map(size).sum();
    assert!(page.rows.len() <= most && (bytes <= limits.page_bytes || page.rows.len() == 1));
    match rows.get(page.rows.len()) {
        Some(next) => {
            assert!(page.resume.is_some(), "rows are missing from {scan:?}");
            let full = page.rows.len() == most || bytes + size(next) > limits.page_bytes;
            assert!(full && !page.rows.is_empty(), "the page of {scan:?} has room for another row");
        }
        None => assert!(page.resume.is_none() || page.rows.len() == most),
    }
}

//! Checks that a history is linearizable and contains every acknowledged write.
//!
//! Every answer has a timestamp, which is its place in the order that the cluster claims. So there is no need to search
//! for an order, only to check this one: it must agree with real time, every read must see the last write before its
//! timestamp, and every value must have been written by a client.

use std::collections::BTreeMap;
use std::time::Duration;

use super::history::{Done, Found, Outcome, Request};

/// The reason why a history is invalid.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Violation {
    /// A request has an earlier timestamp than one that had ended before it began.
    #[error("{later:?} began after a request with timestamp {before} had been answered")]
    OutOfOrder {
        /// The later request.
        later: Box<Done>,
        /// The highest timestamp that had been answered before.
        before: u64,
    },
    /// Two writes to a key have the same timestamp.
    #[error("two writes to {key} have the timestamp {timestamp}")]
    SameTimestamp {
        /// The key.
        key: String,
        /// The timestamp of both writes.
        timestamp: u64,
    },
    /// The pages of a scan have different timestamps.
    #[error("the pages of a scan have the timestamps {timestamps:?}")]
    TwoMoments {
        /// The timestamp of each page.
        timestamps: Vec<u64>,
    },
    /// A scan returned a key twice, or in the wrong place.
    #[error("the scan with timestamp {timestamp} returned {key} twice or out of order")]
    Unsorted {
        /// The key.
        key: String,
        /// The timestamp of the scan.
        timestamp: u64,
    },
    /// A read did not see an acknowledged write.
    #[error("{read:?} does not see the write that was acknowledged with timestamp {missed}")]
    Missed {
        /// The read.
        read: Box<Done>,
        /// The timestamp of the write.
        missed: u64,
    },
    /// A read returned a value that no client wrote, or that was not written at that timestamp.
    #[error("{read:?} returned a value that was never written")]
    Invented {
        /// The read.
        read: Box<Done>,
    },
}

/// Checks a history. Returns the number of checked answers.
///
/// # Errors
/// Returns the first violation found.
pub fn check(history: &[Done]) -> Result<usize, Violation> {
    real_time(history)?;
    let mut keys: BTreeMap<&str, Vec<&Done>> = BTreeMap::new();
    for done in history {
        keys.entry(&done.key).or_default().push(done);
    }
    for (key, of_key) in keys {
        one_key(key, &of_key)?;
    }
    Ok(history.iter().filter(|done| done.timestamp().is_some()).count())
}

/// Checks that timestamps agree with real time: a request must not have an earlier timestamp than any that had been
/// answered when it began.
fn real_time(history: &[Done]) -> Result<(), Violation> {
    let answered = || history.iter().filter_map(|done| Some((done, done.timestamp()?)));
    let mut ends: Vec<(Duration, u64)> =
        answered().map(|(done, timestamp)| (done.returned, timestamp)).collect();
    ends.sort_unstable();
    let mut begins: Vec<(&Done, u64)> = answered().collect();
    begins.sort_by_key(|(done, _)| done.invoked);
    let (mut ended, mut before) = (ends.into_iter().peekable(), 0);
    for (done, timestamp) in begins {
        while let Some((_, answered)) = ended.next_if(|(end, _)| *end < done.invoked) {
            before = before.max(answered);
        }
        if timestamp < before || (done.is_write() && timestamp == before) {
            return Err(Violation::OutOfOrder { later: Box::new(done.clone()), before });
        }
    }
    Ok(())
}

fn one_key(key: &str, of_key: &[&Done]) -> Result<(), Violation> {
    let mut written: BTreeMap<u64, &str> = BTreeMap::new();
    let mut unknown: Vec<&str> = Vec::new();
    for done in of_key {
        let Request::Put(value) = &done.request else { continue };
        match done.outcome {
            Outcome::Answered { timestamp, .. } => {
                if written.insert(timestamp, value).is_some() {
                    return Err(Violation::SameTimestamp { key: key.to_owned(), timestamp });
                }
            }
            Outcome::Unknown => unknown.push(value),
            Outcome::Failed => {}
        }
    }
    // Once a read has seen a write of unknown outcome, the write happened, at the timestamp that the read reports.
    for done in of_key {
        let Outcome::Answered { timestamp, found: Some(Found { version, value }) } = &done.outcome else {
            continue;
        };
        let invented = || Violation::Invented { read: Box::new((*done).clone()) };
        let known = match written.get(version) {
            Some(known) => *known,
            None => {
                let seen = unknown.iter().position(|candidate| candidate == value).ok_or_else(invented)?;
                let seen = unknown.swap_remove(seen);
                written.insert(*version, seen);
                seen
            }
        };
        if known != value || version > timestamp {
            return Err(invented());
        }
    }
    for done in of_key.iter().filter(|done| !done.is_write()) {
        let Outcome::Answered { timestamp, found } = &done.outcome else { continue };
        let seen = found.as_ref().map_or(0, |found| found.version);
        let last = written.range(..=timestamp).next_back().map_or(0, |(version, _)| *version);
        if seen != last {
            return Err(Violation::Missed { read: Box::new((*done).clone()), missed: last });
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn put(value: &str, millis: (u64, u64), timestamp: Option<u64>) -> Done {
        let outcome =
            timestamp.map_or(Outcome::Unknown, |timestamp| Outcome::Answered { timestamp, found: None });
        done(Request::Put(value.to_owned()), millis, outcome)
    }

    fn get(found: Option<(u64, &str)>, millis: (u64, u64), timestamp: u64) -> Done {
        let found = found.map(|(version, value)| Found { version, value: value.to_owned() });
        done(Request::Get, millis, Outcome::Answered { timestamp, found })
    }

    fn done(request: Request, (invoked, returned): (u64, u64), outcome: Outcome) -> Done {
        let (invoked, returned) = (Duration::from_millis(invoked), Duration::from_millis(returned));
        Done { key: "key".to_owned(), request, invoked, returned, outcome }
    }

    #[test]
    fn valid_histories_pass() {
        let history = [
            get(None, (0, 1), 1),
            put("a", (2, 3), Some(2)),
            get(Some((2, "a")), (4, 5), 2),
            put("lost", (6, 7), None),
            put("b", (6, 9), Some(5)),
            get(Some((4, "done later")), (7, 9), 4),
            put("done later", (3, 8), None),
            get(Some((5, "b")), (10, 11), 6),
        ];
        assert_eq!(check(&history), Ok(6));
    }

    #[test]
    fn detects_lost_writes() {
        let history = [put("a", (0, 1), Some(1)), get(None, (2, 3), 2)];
        assert!(matches!(check(&history), Err(Violation::Missed { missed: 1, .. })));
    }

    #[test]
    fn detects_stale_reads() {
        let history = [put("a", (0, 1), Some(1)), put("b", (2, 3), Some(2)), get(Some((1, "a")), (4, 5), 3)];
        assert!(matches!(check(&history), Err(Violation::Missed { missed: 2, .. })));
        let history = [put("a", (0, 1), Some(1)), put("b", (2, 3), Some(2)), get(Some((1, "a")), (4, 5), 1)];
        assert!(matches!(check(&history), Err(Violation::OutOfOrder { before: 2, .. })));
    }

    #[test]
    fn writes_of_unknown_outcome_happen_at_most_once() {
        let history = [put("a", (0, 1), None), get(Some((1, "a")), (2, 3), 2), get(None, (4, 5), 3)];
        assert!(matches!(check(&history), Err(Violation::Missed { missed: 1, .. })));
        let history =
            [put("a", (0, 1), None), get(Some((1, "a")), (2, 3), 2), get(Some((3, "a")), (4, 5), 4)];
        assert!(matches!(check(&history), Err(Violation::Invented { .. })));
    }

    #[test]
    fn detects_values_that_were_never_written() {
        let history = [put("a", (0, 1), Some(1)), get(Some((1, "b")), (2, 3), 2)];
        assert!(matches!(check(&history), Err(Violation::Invented { .. })));
    }

    #[test]
    fn detects_two_writes_with_one_timestamp() {
        let history = [put("a", (0, 2), Some(1)), put("b", (1, 3), Some(1))];
        assert!(matches!(check(&history), Err(Violation::SameTimestamp { timestamp: 1, .. })));
    }
}

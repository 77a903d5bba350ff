//! The timestamps at which a leader may read.

use keys::Timestamp;

use crate::command::request::RequestError;

/// How far ahead of physical time a read may be.
const AHEAD_MILLIS: u64 = 5_000;

/// What a read at a timestamp has to wait for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Admission {
    /// Only effects that are already in flight. No later command changes what is read, on this replica or any other.
    Now,
    /// A command with this timestamp or a higher one must be applied first, so that no lower one follows. See
    /// [`Evaluator::tick`](crate::range::Evaluator::tick).
    AfterTick,
}

/// Returns whether a read at `timestamp` may be served. `latest` is the highest timestamp that is applied or in flight,
/// and `physical` is the time of the voters' clocks.
///
/// # Errors
/// The timestamp is too far ahead.
pub fn admit(
    timestamp: Timestamp,
    latest: Timestamp,
    physical: Timestamp,
) -> Result<Admission, RequestError> {
    let ahead = Timestamp(physical.0.saturating_add(Timestamp::from_millis(AHEAD_MILLIS).0));
    if timestamp <= latest {
        Ok(Admission::Now)
    } else if timestamp <= ahead {
        Ok(Admission::AfterTick)
    } else {
        Err(RequestError::InTheFuture { timestamp, latest })
    }
}

//! How long requests take to get through the stream to a far node.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

/// What a stream is sure to carry in a round trip. A node's window is 64 KiB, and opens once half of it has been read.
const BYTES_PER_ROUND_TRIP: usize = 32 << 10;

/// The size of the unanswered requests on a link.
#[derive(Debug, Default)]
pub(super) struct Backlog {
    bytes: AtomicUsize,
}

/// A request in the backlog, until this is dropped.
#[derive(Debug)]
pub(crate) struct Queued<'a> {
    backlog: &'a Backlog,
    bytes: usize,
    /// The time to send it, and those before it.
    pub time: Duration,
}

impl Backlog {
    pub(super) fn add(&self, bytes: usize, round_trip: Duration) -> Queued<'_> {
        let all = self.bytes.fetch_add(bytes, Ordering::Relaxed) + bytes;
        let round_trips = u32::try_from(all / BYTES_PER_ROUND_TRIP).unwrap_or(u32::MAX);
        Queued { backlog: self, bytes, time: round_trip.saturating_mul(round_trips) }
    }
}

impl Drop for Queued<'_> {
    fn drop(&mut self) {
        self.backlog.bytes.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_request_waits_for_the_large_ones_before_it() {
        let (backlog, round_trip) = (Backlog::default(), Duration::from_millis(100));
        let large = backlog.add(1 << 20, round_trip);
        assert_eq!([large.time, backlog.add(10, round_trip).time], [32 * round_trip; 2]);
        drop(large);
        assert_eq!(backlog.add(10, round_trip).time, Duration::ZERO);
    }
}

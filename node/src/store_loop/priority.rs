//! Decides at which priority snapshots are copied. Large copies get the processor time that clients leave. But on a busy
//! machine, a thread of low priority can wait for seconds, and a repair must not. So the priority is only low for as long
//! as data flow fast. It takes a second thread, because a thread cannot raise its priority again.

use rayon::{ThreadPool, ThreadPoolBuilder};

use super::fault::Fault;

const NAME: &str = "bulk";
/// The nice value of that thread, which leaves it a tenth of a core that it shares with one other thread.
const NICENESS: i32 = 10;
/// The priority is low while this many bytes are copied in less than `PERIOD`.
const BULK_BYTES: u64 = 4 << 20;
/// In nanoseconds.
const PERIOD: u64 = 1_000_000_000;

/// Starts the thread of low priority.
pub(super) fn start_bulk_thread() -> Result<ThreadPool, Fault> {
    let lower = |_| {
        // On Linux, this only concerns the current thread. Every thread may lower its own priority.
        let _ = rustix::process::nice(NICENESS);
    };
    let pool =
        ThreadPoolBuilder::new().num_threads(1).thread_name(|_| NAME.into()).start_handler(lower).build();
    pool.map_err(|error| Fault::NoThread { thread: NAME, detail: error.to_string() })
}

/// How fast snapshots are being copied.
#[derive(Default)]
pub(super) struct Throughput {
    /// When the current period began, in nanoseconds.
    since: u64,
    /// The bytes that had been copied by then.
    copied: u64,
    is_bulk: bool,
}

impl Throughput {
    /// Takes the bytes that have been `copied` since the start, and returns whether to go on at a low priority.
    pub(super) fn is_bulk(&mut self, now: u64, copied: u64) -> bool {
        let is_over = now.saturating_sub(self.since) >= PERIOD;
        if is_over || copied - self.copied >= BULK_BYTES {
            *self = Self { since: now, copied, is_bulk: !is_over };
        }
        self.is_bulk
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_large_copy_that_makes_progress_has_a_low_priority() {
        let mut throughput = Throughput::default();
        let mut is_bulk =
            |millis: u64, mebibytes: u64| throughput.is_bulk(millis * 1_000_000, mebibytes << 20);
        assert!(!is_bulk(5_000, 0));
        assert!(!is_bulk(5_100, 3), "a small copy");
        assert!(is_bulk(5_200, 4));
        assert!(is_bulk(6_100, 8));
        assert!(is_bulk(7_000, 9));
        assert!(!is_bulk(7_100, 9), "the copy has ended, or gets no processor");
        assert!(is_bulk(7_200, 13));
        assert!(!is_bulk(20_000, 17), "the thread has waited for a long time");
    }
}

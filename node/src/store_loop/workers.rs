//! The threads that share the work of the ranges with the store loop.

use std::sync::Arc;
use std::time::Duration;

use rayon::prelude::*;
use rayon::{ThreadPool, ThreadPoolBuilder};
use storage::engine::Engine;
use storage::log_store::LogReader;
use store::store::{Work, Workers};

use super::clock;
use super::counters::Counters;
use super::fault::Fault;

/// The most threads of a store. The loop takes all inputs by itself, so more would mostly wait for it.
pub const MAX_THREADS: usize = 8;
/// The name of all of them.
pub(super) const NAME: &str = "store";
/// Less work than this is not worth waking a thread.
const LEAST_SHARED: Duration = Duration::from_micros(200);
/// A process that uses fewer cores than this is not limited by one thread. Its machine may well be full, and then the
/// loop would wait for threads that get no processor.
const LEAST_CORES_USED: f64 = 0.75;
/// A thread that is done early takes over parts of the others.
const PARTS_PER_THREAD: usize = 2;
/// The last step counts for one in this many parts of the average.
const MEMORY: u32 = 4;

/// Decides which steps are shared. Must be used on a thread of its pool.
pub(super) struct Sharing {
    threads: usize,
    /// Whether the threads were asked for, and so are used for any load.
    is_forced: bool,
    /// The average time for the work of one range.
    per_range: Duration,
    /// How many cores the process has used lately.
    pub(super) cores_used: f64,
    /// How long the loop has slept in shared steps, waiting for other threads.
    pub(super) waited: Duration,
    counters: Arc<Counters>,
}

impl Sharing {
    /// Starts the `wanted` threads, or else one for each of the `cores`.
    pub(super) fn start(
        wanted: Option<usize>,
        cores: f64,
        counters: Arc<Counters>,
    ) -> Result<(Self, ThreadPool), Fault> {
        let threads = wanted.unwrap_or(cores as usize).clamp(1, MAX_THREADS);
        let pool = ThreadPoolBuilder::new().num_threads(threads).thread_name(|_| NAME.into()).build();
        let pool = pool.map_err(|error| Fault::NoThread { thread: NAME, detail: error.to_string() })?;
        let (is_forced, per_range, waited) = (wanted.is_some(), Duration::ZERO, Duration::ZERO);
        Ok((Self { threads, is_forced, per_range, cores_used: 0.0, waited, counters }, pool))
    }

    fn is_on(&self, is_mostly_reading: impl FnOnce() -> bool) -> bool {
        // Threads take turns at writing to the engine, which makes writes slower than on one thread.
        self.threads > 1 && (self.is_forced || self.cores_used >= LEAST_CORES_USED && is_mostly_reading())
    }

    /// Does the work on all threads, and returns how long they took together.
    fn share<L: LogReader + Sync, E: Engine + Sync>(&mut self, work: &mut Work<'_, L, E>) -> Duration {
        let asleep = || clock::monotonic().saturating_sub(clock::thread_cpu_time());
        let (before, mut took) = (asleep(), Duration::ZERO);
        work.divide(self.threads * PARTS_PER_THREAD, |parts| took = parts.par_iter_mut().map(finish).sum());
        self.waited += asleep().saturating_sub(before);
        self.counters.shared_steps.add(1);
        took
    }
}

impl<L: LogReader + Sync, E: Engine + Sync> Workers<L, E> for Sharing {
    fn help(&mut self, work: &mut Work<'_, L, E>) {
        let ranges = u32::try_from(work.ranges()).unwrap_or(u32::MAX);
        if ranges < 2 || !self.is_on(|| work.is_mostly_reading()) {
            return;
        }
        let is_short = self.per_range.saturating_mul(ranges) < LEAST_SHARED;
        let took = if is_short { finish(work) } else { self.share(work) };
        self.per_range = (self.per_range * (MEMORY - 1) + took / ranges) / MEMORY;
    }
}

/// Does the work, and returns how long it took.
fn finish<L: LogReader, E: Engine>(work: &mut Work<'_, L, E>) -> Duration {
    let begun = clock::monotonic();
    work.finish();
    clock::monotonic().saturating_sub(begun)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn by_default_only_reads_are_shared_and_only_if_one_core_is_not_enough() {
        let is_on = |wanted, cores, cores_used, reads| {
            let (sharing, _pool) = Sharing::start(wanted, cores, Arc::default()).unwrap();
            Sharing { cores_used, ..sharing }.is_on(|| reads)
        };
        assert!(is_on(None, 4.0, 1.0, true) && !is_on(None, 4.0, 0.6, true) && !is_on(None, 4.0, 1.0, false));
        assert!(!is_on(None, 1.5, 1.5, true), "half a core is not enough for another thread");
        assert!(is_on(Some(2), 0.5, 0.0, false) && !is_on(Some(1), 4.0, 4.0, true));
    }
}

//! Brings the data of requests into the cache before the store loop reads them. The loop would wait for the disk once
//! for each key, and everything else with it. These threads wait for many at once.
//!
//! A prefetch only costs time if the data are in memory anyway. So most requests go straight to the loop, until samples
//! show that they read from the disk. Later requests can overtake one that is prefetched.

use std::ffi::c_long;
use std::iter::repeat_n;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use store::command::request::{RequestError, Token};
use store::storage::engine::Engine;

use super::counters::Counters;
use super::inbox::{ClientRequest, Inbox};
use super::lookup::{Lookup, Reads};
use super::requests::Callback;
use super::watchdog::Pulse;
use super::work_queue::WorkQueue;

/// How many reads a pool of threads has the disk do at once.
pub(crate) const POOL_THREADS: usize = 16;
/// Reads and writes have a pool each.
pub(super) const THREADS: usize = 2 * POOL_THREADS;
/// One in so many requests is a sample.
const PART: usize = 64;
/// The same while all requests are prefetched, when a sample costs little more than any other request.
const PREFETCHED_PART: usize = 16;
/// All reads are prefetched while about one in so many of their lookups needs the disk, or more.
const READ_CREDIT: usize = 64;
/// The same for writes, whose prefetch costs more CPU time.
const WRITE_CREDIT: usize = 16;
/// After this many sampled lookups without the disk, only samples are left.
const MAX_CREDIT: usize = 3 * READ_CREDIT;

/// The way from clients to the inbox.
pub(crate) struct Prefetcher {
    inbox: Arc<Inbox>,
    reads: Pool,
    /// Writes must not queue behind a backlog of reads: the wait would lower their limit, and let their claims expire.
    writes: Pool,
}

/// The state that some threads share.
struct Pool {
    /// The lookups of the requests that the inbox holds back, whose number it limits.
    queue: WorkQueue<Job>,
    requests: AtomicUsize,
    /// All requests are prefetched while this is above zero.
    credit: AtomicUsize,
    /// How many prefetches one read from the disk pays for.
    credit_per_read: usize,
}

struct Job {
    lookup: Lookup,
    /// The request is released when all its lookups are done.
    held: Arc<Token>,
    is_sample: bool,
}

impl Pool {
    fn new(credit_per_read: usize) -> Self {
        let (requests, credit) = Default::default();
        Self { queue: WorkQueue::new(), requests, credit, credit_per_read }
    }

    fn note_sample(&self, used_disk: bool) {
        self.credit.update(Ordering::Relaxed, Ordering::Relaxed, |credit| {
            if used_disk { (credit + self.credit_per_read).min(MAX_CREDIT) } else { credit.saturating_sub(1) }
        });
    }
}

impl Prefetcher {
    pub(super) fn new(inbox: Arc<Inbox>) -> Self {
        Self { inbox, reads: Pool::new(READ_CREDIT), writes: Pool::new(WRITE_CREDIT) }
    }

    /// Like [`Inbox::push`], but the loop may only get the request after a prefetch.
    pub(super) fn push(&self, request: ClientRequest) -> Result<(), (Callback, RequestError)> {
        let Some(reads) = Reads::of(&request.request) else { return self.inbox.push(request) };
        let pool = if request.is_write { &self.writes } else { &self.reads };
        let is_on = pool.credit.load(Ordering::Relaxed) > 0;
        let part = if is_on { PREFETCHED_PART } else { PART };
        // All lookups of a sample count, because its first key may be a hot one.
        let is_sample = pool.requests.fetch_add(1, Ordering::Relaxed) % part == part - 1;
        if !is_sample && !is_on {
            return self.inbox.push(request);
        }
        let lookups = reads.lookups();
        // No reference may stay here, or the request would never be released.
        let held = repeat_n(Arc::new(self.inbox.hold(request)?), lookups.len());
        for (lookup, held) in lookups.into_iter().zip(held) {
            pool.queue.push(Job { lookup, held, is_sample });
        }
        Ok(())
    }

    /// Does the work of the thread with this number, until the prefetcher is closed.
    pub(super) fn run(&self, thread: usize, engine: &impl Engine, pulse: &Pulse, counters: &Counters) {
        let pool = if thread < POOL_THREADS { &self.reads } else { &self.writes };
        while let Some(Job { lookup, held, is_sample }) = pool.queue.pop() {
            counters.prefetches.add(1);
            let before = is_sample.then(blocks_read_from_disks);
            pulse.begin();
            // If the loop needs these data, it meets the same error, and acts on it.
            let _ = lookup.read(engine);
            pulse.end();
            if let Some(before) = before {
                pool.note_sample(blocks_read_from_disks() != before);
            }
            if Arc::into_inner(held).is_some_and(|held| !self.inbox.release(held)) {
                return;
            }
        }
    }

    /// Ends the threads. The inbox must be closed.
    pub(super) fn close(&self) {
        self.reads.queue.close();
        self.writes.queue.close();
    }
}

/// Tells by samples whether the gets of etcd's API wait for the disk. They do not pass through the store loop.
#[derive(Default)]
pub(crate) struct DiskSampler {
    gets: AtomicUsize,
    credit: AtomicUsize,
}

impl DiskSampler {
    /// Returns whether gets are worth threads of their own.
    pub(crate) fn is_cold(&self) -> bool {
        self.credit.load(Ordering::Relaxed) > 0
    }

    /// Runs a get on this thread.
    pub(crate) fn get<T>(&self, get: impl FnOnce() -> T) -> T {
        if self.gets.fetch_add(1, Ordering::Relaxed) % PART != PART - 1 {
            return get();
        }
        let (before, found) = (blocks_read_from_disks(), get());
        let used_disk = blocks_read_from_disks() != before;
        let credit =
            if used_disk { READ_CREDIT } else { self.credit.load(Ordering::Relaxed).saturating_sub(1) };
        self.credit.store(credit, Ordering::Relaxed);
        found
    }
}

/// Returns how much this thread has read that the kernel did not have in its cache, if the kernel counts that.
#[cfg(target_os = "linux")]
fn blocks_read_from_disks() -> Option<c_long> {
    use nix::sys::resource::{UsageWho, getrusage};

    getrusage(UsageWho::RUSAGE_THREAD).ok().map(|usage| usage.block_reads())
}

#[cfg(not(target_os = "linux"))]
fn blocks_read_from_disks() -> Option<c_long> {
    None
}

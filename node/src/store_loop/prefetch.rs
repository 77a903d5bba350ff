//! Brings the data of requests into the cache before the store loop reads them. The loop would wait for the disk once
//! for each key, and everything else with it. These threads wait for many at once.
//!
//! A prefetch only costs time if the data are in memory anyway. So most requests go straight to the loop, until samples
//! show that they read from the disk. Later requests can overtake one that is prefetched.

use std::fs::File;
use std::iter::repeat_n;
use std::os::unix::fs::FileExt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use store::command::request::{RequestError, Token};
use store::storage::engine::Engine;

use super::counters::Counters;
use super::inbox::{ClientRequest, Inbox};
use super::lookup::{Lookup, Reads};
use super::queue::Queue;
use super::requests::Callback;
use super::watchdog::Pulse;

/// How many reads a pool of threads has the disk do at once.
pub(crate) const POOL_THREADS: usize = 16;
/// Reads and writes have a pool each.
pub(super) const THREADS: usize = 2 * POOL_THREADS;
/// One in so many requests is a sample.
const PART: usize = 64;
/// All reads are prefetched while more than one in so many of their lookups needs the disk.
const READ_CREDIT: usize = 64;
/// The same for writes, whose prefetch costs more CPU time.
const WRITE_CREDIT: usize = 16;
/// The thread of a pool that gets all samples, and judges by its own reads. Only one does, as that takes an open file.
const SAMPLER: usize = 0;
/// After this many lookups of that thread without the disk, only samples are left.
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
    /// For each thread, lookups of the requests that the inbox holds back, whose number it limits. A request is released
    /// when all its lookups are done.
    queues: [Queue<(Lookup, Arc<Token>)>; POOL_THREADS],
    requests: AtomicUsize,
    /// Whether all requests are prefetched.
    is_on: AtomicBool,
    /// How many prefetches one read from the disk pays for.
    credit_per_read: usize,
}

impl Pool {
    fn new(credit_per_read: usize) -> Self {
        let (requests, is_on) = Default::default();
        Self { queues: std::array::from_fn(|_| Queue::new()), requests, is_on, credit_per_read }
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
        let (number, is_on) =
            (pool.requests.fetch_add(1, Ordering::Relaxed), pool.is_on.load(Ordering::Relaxed));
        if number % PART != PART - 1 && !is_on {
            return self.inbox.push(request);
        }
        let lookups = reads.lookups();
        // No reference may stay here, or the request would never be released.
        let held = repeat_n(Arc::new(self.inbox.hold(request)?), lookups.len());
        for (position, job) in lookups.into_iter().zip(held).enumerate() {
            // A sample goes to the sampler whole, because its first key may be a hot one.
            let thread = if is_on { number.wrapping_add(position) % POOL_THREADS } else { SAMPLER };
            pool.queues[thread].push(job, usize::MAX);
        }
        Ok(())
    }

    /// Does the work of the thread with this number, until the prefetcher is closed.
    pub(super) fn run(&self, thread: usize, engine: &impl Engine, pulse: &Pulse, counters: &Counters) {
        let pool = if thread < POOL_THREADS { &self.reads } else { &self.writes };
        let thread = thread % POOL_THREADS;
        let statistics = (thread == SAMPLER).then(io_statistics).flatten();
        let disk_bytes = || statistics.as_ref().and_then(bytes_read_from_disks);
        let (mut taken, mut read, mut credit) = (Vec::new(), disk_bytes(), 0_usize);
        while pool.queues[thread].take(&mut taken, None) {
            let lookups = taken.len();
            counters.prefetches.add(lookups);
            for (lookup, held) in taken.drain(..) {
                pulse.begin();
                // If the loop needs these data, it meets the same error, and acts on it.
                let _ = lookup.read(engine);
                pulse.end();
                if Arc::into_inner(held).is_some_and(|held| !self.inbox.release(held)) {
                    return;
                }
            }
            if thread == SAMPLER {
                let used_disk = std::mem::replace(&mut read, disk_bytes()) != read;
                credit = if used_disk {
                    (credit + pool.credit_per_read).min(MAX_CREDIT)
                } else {
                    credit.saturating_sub(lookups)
                };
                pool.is_on.store(credit > 0, Ordering::Relaxed);
            }
        }
    }

    /// Ends the threads. The inbox must be closed.
    pub(super) fn close(&self) {
        self.reads.queues.iter().chain(&self.writes.queues).for_each(Queue::close);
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
        let is_sample = self.gets.fetch_add(1, Ordering::Relaxed) % PART == PART - 1;
        let Some(statistics) = is_sample.then(io_statistics).flatten() else { return get() };
        let (before, found) = (bytes_read_from_disks(&statistics), get());
        let used_disk = bytes_read_from_disks(&statistics) != before;
        let credit =
            if used_disk { READ_CREDIT } else { self.credit.load(Ordering::Relaxed).saturating_sub(1) };
        self.credit.store(credit, Ordering::Relaxed);
        found
    }
}

fn io_statistics() -> Option<File> {
    File::open("/proc/thread-self/io").ok()
}

/// Returns how much a thread has read that the kernel did not have in its cache, if the kernel counts that.
fn bytes_read_from_disks(statistics: &File) -> Option<u64> {
    let mut text = [0; 256];
    let length = statistics.read_at(&mut text, 0).ok()?;
    str::from_utf8(&text[..length])
        .ok()?
        .lines()
        .find_map(|line| line.strip_prefix("read_bytes: "))?
        .parse()
        .ok()
}

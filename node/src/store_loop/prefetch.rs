//! Brings the data of requests into the cache before the store loop reads them. The loop would wait for the disk once
//! for each key, and everything else with it. These threads wait for many at once.
//!
//! A prefetch only costs time if the data are in memory anyway. So most requests go straight to the loop, until samples
//! show that they read from the disk. Later requests can overtake one that is prefetched.

use std::iter::repeat_n;
use std::sync::Arc;

use storage::engine::Engine;
use store::command::request::{RequestError, Token};

use super::counters::Counters;
use super::disk_sampler::DiskSampler;
use super::inbox::{ClientRequest, Inbox};
use super::lookup::{Lookup, Reads};
use super::requests::Callback;
use super::watchdog::Pulse;
use super::work_queue::WorkQueue;

/// How many reads a pool of threads has the disk do at once.
pub(crate) const POOL_THREADS: usize = 16;
/// Reads and writes have a pool each.
pub(super) const THREADS: usize = 2 * POOL_THREADS;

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
    sampler: DiskSampler,
}

struct Job {
    lookup: Lookup,
    /// The request is released when all its lookups are done.
    held: Arc<Token>,
    is_sample: bool,
}

impl Pool {
    fn new(sampler: DiskSampler) -> Self {
        Self { queue: WorkQueue::new(), sampler }
    }
}

impl Prefetcher {
    pub(super) fn new(inbox: Arc<Inbox>) -> Self {
        Self {
            inbox,
            reads: Pool::new(DiskSampler::for_reads()),
            writes: Pool::new(DiskSampler::for_writes()),
        }
    }

    /// Like [`Inbox::push`], but the loop may only get the request after a prefetch.
    pub(super) fn push(&self, request: ClientRequest) -> Result<(), (Callback, RequestError)> {
        let Some(reads) = Reads::of(&request.request) else { return self.inbox.push(request) };
        let pool = if request.is_write { &self.writes } else { &self.reads };
        // All lookups of a sample count, because its first key may be a hot one.
        let is_sample = pool.sampler.count();
        if !is_sample && !pool.sampler.is_cold() {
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
            pulse.begin();
            // If the loop needs these data, it meets the same error, and acts on it.
            let _ = pool.sampler.run(is_sample, || lookup.read(engine));
            pulse.end();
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

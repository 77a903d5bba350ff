//! Brings the data of gets into the cache before the store loop reads them. The loop would wait for the disk once for
//! each get, and everything else with it. These threads wait for many at once.
//!
//! A prefetch only costs time if the data are in memory anyway. So most gets go straight to the loop, until samples
//! show that they read from the disk. The answer never depends on a prefetch.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use bytes::Bytes;
use store::command::request::{Query, Read, Request, RequestError, Token};
use store::storage::engine::Engine;
use store::storage::key::version;
use store::types::Timestamp;

use super::counters::Counters;
use super::inbox::{ClientRequest, Inbox};
use super::queue::Queue;
use super::requests::Callback;
use super::watchdog::Pulse;

/// How many reads a node has the disk do at once.
pub(crate) const THREADS: usize = 16;
/// One in so many gets is a sample. All are prefetched while more than one in so many reads from the disk.
const PART: usize = 64;
/// The thread that gets all samples, and judges by its own reads. Only one does, because that takes an open file.
const SAMPLER: usize = (PART - 1) % THREADS;
/// After this many prefetches of that thread without the disk, only samples are left.
const MAX_CREDIT: usize = 3 * PART;

/// The way from clients to the inbox.
pub(crate) struct Prefetcher {
    inbox: Arc<Inbox>,
    /// For each thread, the keys of gets that the inbox holds back. Its limits bound them.
    queues: [Queue<(Bytes, Token)>; THREADS],
    gets: AtomicUsize,
    /// Whether all gets are prefetched.
    is_on: AtomicBool,
}

impl Prefetcher {
    pub(super) fn new(inbox: Arc<Inbox>) -> Self {
        let (gets, is_on) = Default::default();
        Self { inbox, queues: std::array::from_fn(|_| Queue::new()), gets, is_on }
    }

    /// Like [`Inbox::push`], but the loop may only get the request after a prefetch.
    pub(super) fn push(&self, request: ClientRequest) -> Result<(), (Callback, RequestError)> {
        let Request::Read(Read { query: Query::Get { key }, .. }) = &request.request else {
            return self.inbox.push(request);
        };
        let number = self.gets.fetch_add(1, Ordering::Relaxed);
        if number % PART != PART - 1 && !self.is_on.load(Ordering::Relaxed) {
            return self.inbox.push(request);
        }
        let held = (key.clone(), self.inbox.hold(request)?);
        self.queues[number % THREADS].push(held, usize::MAX);
        Ok(())
    }

    /// Does the work of the thread with this number, until the prefetcher is closed.
    pub(super) fn run(&self, thread: usize, engine: &impl Engine, pulse: &Pulse, counters: &Counters) {
        let statistics = (thread == SAMPLER).then(io_statistics).flatten();
        let disk_bytes = || statistics.as_ref().and_then(bytes_read_from_disks);
        let (mut taken, mut read, mut credit) = (Vec::new(), disk_bytes(), 0_usize);
        while self.queues[thread].take(&mut taken, None) {
            let gets = taken.len();
            counters.prefetches.add(gets);
            for (key, held) in taken.drain(..) {
                pulse.begin();
                // The loop meets the same error, and acts on it.
                let _ = engine.seek_version(version(&key, Timestamp::MAX), |_, _| ());
                pulse.end();
                if !self.inbox.release(held) {
                    return;
                }
            }
            if thread == SAMPLER {
                let used_disk = std::mem::replace(&mut read, disk_bytes()) != read;
                credit =
                    if used_disk { (credit + PART).min(MAX_CREDIT) } else { credit.saturating_sub(gets) };
                self.is_on.store(credit > 0, Ordering::Relaxed);
            }
        }
    }

    /// Ends the threads. The inbox must be closed.
    pub(super) fn close(&self) {
        self.queues.iter().for_each(Queue::close);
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
        let credit = if used_disk { PART } else { self.credit.load(Ordering::Relaxed).saturating_sub(1) };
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

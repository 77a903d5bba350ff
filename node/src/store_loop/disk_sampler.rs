//! Tells by samples whether lookups wait for the disk. If they do, they are worth threads of their own.

use std::ffi::c_long;
use std::sync::atomic::{AtomicUsize, Ordering};

/// One in so many requests is a sample.
const PART: usize = 64;
/// The same while the data are cold, when a sample costs little more than any other request.
const COLD_PART: usize = 16;
/// The data of reads are cold while about one in so many of their lookups needs the disk, or more.
const READ_CREDIT: usize = 64;
/// The same for writes, whose prefetch costs more CPU time.
const WRITE_CREDIT: usize = 16;
/// After this many sampled lookups without the disk, the data are no longer cold.
const MAX_CREDIT: usize = 3 * READ_CREDIT;

/// Samples one kind of requests.
pub(crate) struct DiskSampler {
    requests: AtomicUsize,
    /// The data are cold while this is above zero.
    credit: AtomicUsize,
    /// How many lookups on other threads one read from the disk pays for.
    credit_per_read: usize,
}

impl DiskSampler {
    pub(crate) fn for_reads() -> Self {
        Self::new(READ_CREDIT)
    }

    pub(super) fn for_writes() -> Self {
        Self::new(WRITE_CREDIT)
    }

    fn new(credit_per_read: usize) -> Self {
        Self { requests: AtomicUsize::new(0), credit: AtomicUsize::new(0), credit_per_read }
    }

    /// Returns whether lookups are worth threads of their own.
    pub(crate) fn is_cold(&self) -> bool {
        self.credit.load(Ordering::Relaxed) > 0
    }

    /// Counts a request. Returns whether it is a sample.
    pub(super) fn count(&self) -> bool {
        let part = if self.is_cold() { COLD_PART } else { PART };
        self.requests.fetch_add(1, Ordering::Relaxed) % part == part - 1
    }

    /// Counts a request with one lookup, and runs that on this thread.
    pub(crate) fn get<T>(&self, lookup: impl FnOnce() -> T) -> T {
        self.run(self.count(), lookup)
    }

    /// Runs a lookup on this thread. If it belongs to a sample, notes whether it needs the disk.
    pub(super) fn run<T>(&self, is_sample: bool, lookup: impl FnOnce() -> T) -> T {
        if !is_sample {
            return lookup();
        }
        let (before, found) = (blocks_read_from_disks(), lookup());
        let used_disk = blocks_read_from_disks() != before;
        self.credit.update(Ordering::Relaxed, Ordering::Relaxed, |credit| {
            if used_disk { (credit + self.credit_per_read).min(MAX_CREDIT) } else { credit.saturating_sub(1) }
        });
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

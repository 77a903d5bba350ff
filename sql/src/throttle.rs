//! Limits the bytes that the gateway's reads have asked for and not yet got.
//!
//! A node keeps few unread responses, and refuses further reads as busy. The size of a response is not known before it
//! arrives, so a read is expected to be like the last ones of its index.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::pin::pin;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use sql_catalog::keys;
use tokio::sync::{Mutex, Semaphore, SemaphorePermit};
use tokio::time::{sleep, timeout};

/// The memory budget: how many bytes may be expected at once. A node with 256 MiB keeps this much of unread responses.
const BUDGET_BYTES: usize = 6 << 20;
/// How many bytes of that budget one index may take, so that an unavailable range does not stop the reads of other indexes.
const INDEX_BUDGET_BYTES: usize = 4 << 20;
/// Responses up to this size do not count against the budget, in bytes.
const SMALL_BYTES: usize = 1 << 10;
/// The size that is expected of an index that has not been read yet, and at least of a read that was refused, in bytes.
const CAUTIOUS_BYTES: usize = 64 << 10;
/// How many lanes there are. Indexes share them by a hash.
const LANES: usize = 1024;
/// How long a read keeps its share of the budget. A slower read probably waits for a leader, and must not hold up other ranges.
const RESERVATION_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a read is repeated while the node is busy, and the pause between two attempts.
const BUSY_TIME: Duration = Duration::from_secs(15);
const BUSY_PAUSE: Duration = Duration::from_millis(100);

/// How much a read asks for.
#[derive(Clone, Copy, Hash)]
pub enum Extent {
    Key,
    Page,
}

/// The reads of one extent from one index.
struct Lane {
    /// The size that is expected of the next response, in bytes.
    size: AtomicUsize,
    /// Only the first read in line asks for a share of the budget, so that the others learn from the responses that arrive meanwhile.
    line: Mutex<()>,
    budget: Semaphore,
}

impl Lane {
    fn new() -> Self {
        Self { size: CAUTIOUS_BYTES.into(), line: Mutex::new(()), budget: Semaphore::new(INDEX_BUDGET_BYTES) }
    }

    /// Adapts the expected size to a response. It rises at once and falls slowly, most slowly for a key that is absent,
    /// which says little about the rows.
    fn learn(&self, bytes: usize) {
        let size = self.size.load(Relaxed);
        let fall = if bytes == 0 { size / 256 } else { size / 16 };
        self.size.store(bytes.max(size - fall), Relaxed);
    }
}

pub struct Throttle {
    lanes: Vec<Lane>,
    budget: Semaphore,
}

impl Default for Throttle {
    fn default() -> Self {
        Self { lanes: (0..LANES).map(|_| Lane::new()).collect(), budget: Semaphore::new(BUDGET_BYTES) }
    }
}

impl Throttle {
    /// Runs a read that begins at `key` once its response fits into the budget, and repeats it while the node is busy.
    pub async fn read<T, F: Future<Output = Result<T, kvcluster::Error>>>(
        &self,
        key: &[u8],
        extent: Extent,
        read: impl Fn() -> F,
        size_of: fn(&T) -> usize,
    ) -> Result<T, kvcluster::Error> {
        // Signs of life and the catalog never wait for rows.
        let lane = keys::storage_prefix_of(key).map(|index| self.lane(index, extent));
        let (mut least, mut refused) = (0, None);
        loop {
            let result = match lane.filter(|lane| lane.size.load(Relaxed).max(least) > SMALL_BYTES) {
                // The box keeps the future of small reads small.
                Some(lane) => Box::pin(self.within_budget(lane, least, read())).await,
                None => read().await,
            };
            match (&result, lane) {
                (Ok(response), Some(lane)) => lane.learn(size_of(response)),
                (Err(kvcluster::Error::Busy { .. }), _)
                    if refused.get_or_insert_with(Instant::now).elapsed() < BUSY_TIME =>
                {
                    least = CAUTIOUS_BYTES;
                    Box::pin(sleep(BUSY_PAUSE)).await;
                    continue;
                }
                _ => {}
            }
            return result;
        }
    }

    fn lane(&self, index: &[u8], extent: Extent) -> &Lane {
        let mut hasher = DefaultHasher::new();
        (index, extent).hash(&mut hasher);
        &self.lanes[hasher.finish() as usize % LANES]
    }

    /// Runs a read once the budget has the expected size left, or `least` bytes if that is more.
    async fn within_budget<T>(&self, lane: &Lane, least: usize, read: impl Future<Output = T>) -> T {
        let (reservation, mut read) = (self.reserve(lane, least).await, pin!(read));
        if let Ok(response) = timeout(RESERVATION_TIMEOUT, &mut read).await {
            return response;
        }
        drop(reservation);
        read.await
    }

    /// Returns `None` only if a semaphore is closed, which they never are.
    async fn reserve<'a>(&'a self, lane: &'a Lane, least: usize) -> Option<[SemaphorePermit<'a>; 2]> {
        let bytes = || lane.size.load(Relaxed).max(least).min(INDEX_BUDGET_BYTES) as u32;
        if let Ok(own) = lane.budget.try_acquire_many(bytes())
            && let Ok(shared) = self.budget.try_acquire_many(bytes())
        {
            return Some([own, shared]);
        }
        let _first = lane.line.lock().await;
        Some([lane.budget.acquire_many(bytes()).await.ok()?, self.budget.acquire_many(bytes()).await.ok()?])
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::future::{pending, ready};

    use futures_util::FutureExt;
    use futures_util::future::join_all;

    use super::*;

    #[tokio::test]
    async fn wide_rows_that_do_not_arrive_do_not_hold_up_other_tables() {
        let (throttle, sent) = (Throttle::default(), Cell::new(0));
        let (stuck, other) = (keys::storage_prefix(1, 1), keys::storage_prefix(2, 2));
        // Absent keys must not make it forget that the rows are wide.
        for bytes in [1 << 20].into_iter().chain([0; 30]) {
            throttle.read(&stuck, Extent::Key, || ready(Ok(bytes)), |bytes: &usize| *bytes).await.unwrap();
        }
        let never = || async {
            sent.set(sent.get() + 1);
            pending::<Result<usize, kvcluster::Error>>().await
        };
        let mut reads = pin!(join_all((0..20).map(|_| throttle.read(&stuck, Extent::Key, never, |_| 0))));
        tokio::task::yield_now().await;
        assert!(reads.as_mut().now_or_never().is_none());
        assert_eq!(sent.get(), 4);
        assert!(throttle.read(&other, Extent::Key, || ready(Ok(())), |()| 1).now_or_never().is_some());
    }
}

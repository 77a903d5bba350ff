//! Limits the bytes that the gateway's reads have asked for and not yet got.
//!
//! A node keeps few unread answers, and refuses further reads as busy. The size of an answer is not known before it
//! arrives, so a read is expected to be like the last ones of its index.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::pin::pin;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use sql_catalog::keys;
use tokio::sync::{Mutex, Semaphore, SemaphorePermit};
use tokio::time::{sleep, timeout};

/// How many bytes may be expected at once. A node with 256 MiB keeps 6 MiB of unread answers.
const ROOM_BYTES: usize = 4 << 20;
/// Answers up to this size need no room, in bytes.
const SMALL_BYTES: usize = 1 << 10;
/// The size that is expected of an index that has not been read yet, and at least of a read that was refused, in bytes.
const CAUTIOUS_BYTES: usize = 64 << 10;
/// How many sizes are remembered. Indexes share them by a hash.
const SLOTS: usize = 4096;
/// How long a read keeps its room. One that takes longer probably waits for a leader, and must not hold up the others.
const ROOM_TIME: Duration = Duration::from_secs(1);
/// How long a read is repeated while the node is busy, and the pause between two tries.
const BUSY_TIME: Duration = Duration::from_secs(15);
const BUSY_PAUSE: Duration = Duration::from_millis(100);

/// How much a read asks for.
#[derive(Clone, Copy, Hash)]
pub enum Extent {
    Key,
    Page,
}

pub struct Throttle {
    /// Moving averages of the sizes of answers, in bytes.
    sizes: Vec<AtomicUsize>,
    /// Only the first read in line asks for room, so that the others learn from the answers that arrive meanwhile.
    line: Mutex<()>,
    room: Semaphore,
}

impl Default for Throttle {
    fn default() -> Self {
        let sizes = (0..SLOTS).map(|_| CAUTIOUS_BYTES.into()).collect();
        Self { sizes, line: Mutex::new(()), room: Semaphore::new(ROOM_BYTES) }
    }
}

impl Throttle {
    /// Runs a read that begins at `key` once there is room for its answer, and repeats it while the node is busy.
    pub async fn read<T, F: Future<Output = Result<T, client::Error>>>(
        &self,
        key: &[u8],
        extent: Extent,
        read: impl Fn() -> F,
        size_of: fn(&T) -> usize,
    ) -> Result<T, client::Error> {
        // Signs of life and the catalog never wait for rows.
        let size = keys::storage_prefix_of(key).map(|index| self.size(index, extent));
        let (mut least, mut refused) = (0, None);
        loop {
            let expected = || size.map_or(0, |size| size.load(Relaxed).max(least));
            let result = match expected() {
                0..=SMALL_BYTES => read().await,
                // The box keeps the future of small reads small.
                _ => Box::pin(self.with_room(expected, read())).await,
            };
            match (&result, size) {
                (Ok(answer), Some(size)) => {
                    size.store((3 * size.load(Relaxed) + size_of(answer)) / 4, Relaxed)
                }
                (Err(client::Error::Busy { .. }), _)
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

    fn size(&self, index: &[u8], extent: Extent) -> &AtomicUsize {
        let mut hasher = DefaultHasher::new();
        (index, extent).hash(&mut hasher);
        &self.sizes[hasher.finish() as usize % SLOTS]
    }

    async fn with_room<T>(&self, expected: impl Fn() -> usize, read: impl Future<Output = T>) -> T {
        let (room, mut read) = (self.take_room(expected).await, pin!(read));
        if let Ok(answer) = timeout(ROOM_TIME, &mut read).await {
            return answer;
        }
        drop(room);
        read.await
    }

    /// Returns `None` only if the semaphore is closed, which it never is.
    async fn take_room(&self, expected: impl Fn() -> usize) -> Option<SemaphorePermit<'_>> {
        let bytes = || expected().min(ROOM_BYTES) as u32;
        if let Ok(room) = self.room.try_acquire_many(bytes()) {
            return Some(room);
        }
        let _first = self.line.lock().await;
        self.room.acquire_many(bytes()).await.ok()
    }
}

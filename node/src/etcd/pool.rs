//! Threads for reads that take too long for the threads of clients.

use std::sync::Arc;

use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;

/// Lets a number of reads run at a time, in the order of their arrival.
pub(super) struct Pool {
    threads: u32,
    free: Arc<Semaphore>,
}

impl Pool {
    pub(super) fn new(threads: u32) -> Self {
        Self { threads, free: Arc::new(Semaphore::new(threads as usize)) }
    }

    /// Runs a read on another thread. Returns `None` if it panics, or the node stops.
    pub(super) async fn run<T: Send + 'static>(
        &self,
        read: impl FnOnce() -> T + Send + 'static,
    ) -> Option<T> {
        let thread = Arc::clone(&self.free).acquire_owned().await.ok()?;
        // The result takes memory that nothing else counts yet, so the next read begins when this one was received.
        spawn_blocking(move || (read(), thread)).await.ok().map(|(result, _)| result)
    }

    /// Waits until no read runs.
    pub(super) async fn idle(&self) {
        let _all = self.free.acquire_many(self.threads).await;
    }
}

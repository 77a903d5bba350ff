//! Memory that several owners share.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// A number of bytes that is shared by all clones. A request for more than that gets all of it.
#[derive(Clone, Debug)]
pub struct MemoryBudget {
    most: u32,
    free: Arc<Semaphore>,
}

impl MemoryBudget {
    /// Creates a budget of `bytes`.
    #[must_use]
    pub fn new(bytes: usize) -> Self {
        let most = bytes.min(Semaphore::MAX_PERMITS).try_into().unwrap_or(u32::MAX);
        Self { most, free: Arc::new(Semaphore::new(most as usize)) }
    }

    /// Returns the total number of bytes.
    pub(crate) fn most(&self) -> u32 {
        self.most
    }

    /// Returns the number of bytes in use.
    #[must_use]
    pub fn taken(&self) -> usize {
        self.most as usize - self.free.available_permits()
    }

    /// Takes `bytes` until the permit is dropped. Returns `None` if they are not free.
    pub(crate) fn try_take(&self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        let bytes = u32::try_from(bytes).unwrap_or(u32::MAX).min(self.most);
        Arc::clone(&self.free).try_acquire_many_owned(bytes).ok()
    }

    /// Waits until `bytes` are free, and takes them. Never returns `None`, because the semaphore is never closed.
    pub(crate) async fn take(&self, bytes: u32) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.free).acquire_many_owned(bytes.min(self.most)).await.ok()
    }
}

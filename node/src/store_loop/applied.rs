//! What other threads have to know about the system range to interpret a reply.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use store::storage::engine::Engine;
use store::store::Store;
use store::watch::LocalKeys;

/// It is updated before any reply that depends on a later entry.
#[derive(Debug, Default)]
pub(crate) struct Applied {
    barrier: AtomicU64,
    local_keys: Mutex<LocalKeys>,
}

impl Applied {
    pub(super) fn update<L, E: Engine>(&self, store: &Store<L, E>) {
        self.barrier.fetch_max(store.barrier(), Ordering::SeqCst);
        if let Some(layout) = store.layout().filter(|layout| layout.regions.has_local()) {
            self.local_keys().add(layout);
        }
    }

    pub(crate) fn barrier(&self) -> u64 {
        self.barrier.load(Ordering::SeqCst)
    }

    pub(crate) fn local_keys(&self) -> MutexGuard<'_, LocalKeys> {
        self.local_keys.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

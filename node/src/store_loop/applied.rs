//! What other threads have to know about the system range to interpret a reply.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use store::storage::engine::Engine;
use store::store::Store;

/// It is updated before any reply that depends on a later entry.
#[derive(Debug, Default)]
pub(crate) struct Applied {
    barrier: AtomicU64,
    has_had_local_rules: AtomicBool,
}

impl Applied {
    pub(super) fn update<L, E: Engine>(&self, store: &Store<L, E>) {
        self.barrier.fetch_max(store.barrier(), Ordering::SeqCst);
        if store.has_local_rules() {
            self.has_had_local_rules.store(true, Ordering::SeqCst);
        }
    }

    pub(crate) fn barrier(&self) -> u64 {
        self.barrier.load(Ordering::SeqCst)
    }

    pub(crate) fn has_had_local_rules(&self) -> bool {
        self.has_had_local_rules.load(Ordering::SeqCst)
    }
}

//! Shares one view among all reads between two changes. Creating a view takes a lock of the whole database.

use std::sync::{Mutex, MutexGuard, PoisonError};

use super::RocksView;

/// The view of the current state, if there is one.
#[derive(Default)]
pub(super) struct Recent(Mutex<State>);

#[derive(Default)]
struct State {
    view: Option<RocksView>,
    /// The number of changes in progress. No view is kept meanwhile, because it may or may not show them.
    changes: usize,
    /// How often a view was asked for.
    reads: u64,
}

impl Recent {
    /// Returns the view of the current state, which is `created` if there is none.
    pub(super) fn view(&self, create: impl FnOnce() -> RocksView) -> RocksView {
        let mut state = self.state();
        state.reads += 1;
        if state.changes > 0 { create() } else { state.view.get_or_insert_with(create).clone() }
    }

    /// Returns how often a view was asked for since the last call.
    pub(super) fn take_reads(&self) -> u64 {
        std::mem::take(&mut self.state().reads)
    }

    /// Makes a change. Like any view, the one that is dropped here has kept replaced entries alive.
    pub(super) fn during<T>(&self, change: impl FnOnce() -> T) -> T {
        let mut state = self.state();
        state.changes += 1;
        let outdated = state.view.take();
        drop((state, outdated));
        let result = change();
        self.state().changes -= 1;
        result
    }

    /// Drops the view after a flush. Its prefetches have stopped at the memtable, even if versions were written out of
    /// order.
    pub(super) fn forget(&self) {
        let outdated = self.state().view.take();
        drop(outdated);
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::thread;

    use keys::Timestamp;
    use storage::engine::{Batch, Engine};
    use storage::key::version;
    use tempfile::TempDir;

    use crate::{EngineSettings, RocksEngine};

    fn put(engine: &RocksEngine, at: u64) {
        let mut batch = Batch::default();
        batch.put(version(b"key", Timestamp(at)), "value");
        engine.write(batch).unwrap();
    }

    #[test]
    fn reads_share_a_view_during_a_flush() {
        let folder = TempDir::new().unwrap();
        let engine = RocksEngine::open(folder.path(), &EngineSettings::default()).unwrap();
        (1..50_000).for_each(|at| put(&engine, at));
        let _before = engine.view();
        thread::scope(|scope| {
            let flush = scope.spawn(|| engine.flush().unwrap());
            while !flush.is_finished() {
                let _views = [engine.view(), engine.view()];
                assert!(engine.shared.database.property("rocksdb.num-snapshots").unwrap() <= 2);
            }
        });
    }

    #[test]
    fn reads_after_a_flush_do_not_stop_at_its_memtable() {
        let folder = TempDir::new().unwrap();
        let engine = RocksEngine::open(folder.path(), &EngineSettings::default()).unwrap();
        let newest = || engine.seek_version(version(b"key", Timestamp::MAX), |key, _| key.to_vec()).unwrap();
        for at in [2, 1] {
            put(&engine, at);
            newest();
            engine.prefetch_version(version(b"key", Timestamp::MAX)).unwrap();
            engine.flush().unwrap();
        }
        assert_eq!(newest(), Some(version(b"key", Timestamp(2))));
    }
}

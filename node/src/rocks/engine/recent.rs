//! Shares one view among all reads between two changes. Creating a view and its iterator costs more than a get.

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
}

impl Recent {
    /// Returns the view of the current state, which is `created` if there is none.
    pub(super) fn view(&self, create: impl FnOnce() -> RocksView) -> RocksView {
        let mut state = self.state();
        if state.changes > 0 { create() } else { state.view.get_or_insert_with(create).clone() }
    }

    /// Makes a change. Like any view, the one that is dropped here has kept replaced files and memtables alive.
    pub(super) fn during<T>(&self, change: impl FnOnce() -> T) -> T {
        let mut state = self.state();
        state.changes += 1;
        let outdated = state.view.take();
        drop((state, outdated));
        let result = change();
        self.state().changes -= 1;
        result
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

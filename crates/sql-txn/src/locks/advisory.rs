//! The advisory locks of a session that outlast its transactions.
//!
//! The session counts how often it has taken each. A replay only turns the counts back, and the store is told once the
//! replay is over. So a lock is never free in between, and is not taken twice.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use sql_catalog::{IfLocked, RowMode};
use sql_types::{Result, error};

use super::{Kind, Locker, Waiter, Wish};
use crate::mutant::{Mutant, planted};

type Count = Arc<BTreeMap<(Bytes, RowMode), u64>>;

#[derive(Default)]
pub(super) struct Counts {
    present: Count,
    /// As they were where a replay begins.
    settled: Count,
    /// As the client may know them.
    shown: Count,
    /// The number of each lock that the store has, or may have.
    numbers: BTreeMap<(Bytes, RowMode), u64>,
}

impl Locker {
    /// Takes a lock once more. Returns a timestamp that shows the commits of its earlier holders, or `None` if it is not to
    /// be waited for and another session has it.
    pub(crate) async fn lock_for_session(
        &self,
        key: Bytes,
        mode: RowMode,
        if_locked: IfLocked,
        waiter: Waiter<'_>,
    ) -> Result<Option<u64>> {
        let (name, single, most) =
            ((key.clone(), mode), self.single_number(), self.0.database.limits().operations / 4);
        let (number, is_held) = {
            let state = &mut *self.state();
            if state.counts.numbers.len() >= most && !state.counts.numbers.contains_key(&name) {
                return Err(error!(OUT_OF_MEMORY, "a session may hold at most {most} advisory locks")
                    .with_hint(
                        "Release some, or use the locks of a transaction, such as pg_advisory_xact_lock.",
                    ));
            }
            let number = *state.counts.numbers.entry(name.clone()).or_insert(single);
            (
                number,
                state
                    .held
                    .get(&key)
                    .into_iter()
                    .flatten()
                    .any(|own| own.number == number && own.grant.is_some()),
            )
        };
        let mut timestamp = 0;
        if !is_held {
            let wish = Wish { if_locked, ..Wish::new(number, Kind::Session, mode) };
            let Some(locked) = self.take(&[key], wish, waiter).await? else { return Ok(None) };
            timestamp = locked.moment.timestamp;
        }
        *Arc::make_mut(&mut self.state().counts.present).entry(name).or_default() += 1;
        Ok(Some(timestamp))
    }

    /// Releases an advisory lock of the session once. Returns whether the session had it.
    #[must_use]
    pub fn unlock_for_session(&self, key: Bytes, mode: RowMode) -> bool {
        let (name, present) = ((key, mode), &mut self.state().counts.present);
        let Some(count) = present.get(&name).copied() else { return false };
        match count {
            1 => Arc::make_mut(present).remove(&name),
            _ => Arc::make_mut(present).insert(name, count - 1),
        };
        true
    }

    /// Releases all advisory locks of the session.
    pub fn unlock_all_for_session(&self) {
        self.state().counts.present = Arc::default();
    }

    /// Gives up the locks whose count is zero. Call it whenever no replay is under way. With `is_final`, no replay will
    /// begin before this point.
    pub fn show_counts(&self, is_final: bool) {
        let mut state = self.state();
        let Counts { present, settled, shown, numbers } = &mut state.counts;
        shown.clone_from(present);
        if is_final {
            settled.clone_from(present);
        }
        let free = Vec::from_iter(numbers.extract_if(.., |name, _| !present.contains_key(name)));
        drop(state);
        free.into_iter().for_each(|(_, number)| self.release(number..number + 1));
    }

    /// Turns the counts back for a replay.
    pub fn rewind_counts(&self) {
        let counts = &mut self.state().counts;
        if !planted(Mutant::ReplayCountsLocksAgain) {
            counts.present = counts.settled.clone();
        }
    }

    /// Returns to the counts that the client knows, after a replay has failed.
    pub fn restore_counts(&self) {
        let counts = &mut self.state().counts;
        counts.present = counts.shown.clone();
    }
}

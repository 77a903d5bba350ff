//! Looks up keys in the state that the log will lead to, and tracks which effects in flight were seen.

use bytes::Bytes;
use storage::engine::Engine;

use super::{LogIndex, Overlay, Prescan, RangeState, StateError, Timestamp};
use crate::command::request::{Depends, Versioned};
use crate::range::read::{self, Current};

/// The applied state with the overlay on top.
pub(super) struct Lookup<'a, E: Engine> {
    overlay: &'a Overlay,
    engine: &'a E,
    /// What was read in advance, if the write reads a lot.
    prescan: Option<&'a Prescan>,
    seen: LogIndex,
    seen_at: Timestamp,
}

impl<'a, E: Engine> Lookup<'a, E> {
    pub(super) fn new(
        state: &RangeState,
        overlay: &'a Overlay,
        engine: &'a E,
        prescan: Option<&'a Prescan>,
    ) -> Self {
        let applied = state.applied();
        let (seen, seen_at) = (applied.position.index, applied.timestamp);
        Self { overlay, engine, prescan, seen, seen_at }
    }

    /// Returns the applied state, for reads of spans and records.
    pub(super) fn view(&self) -> E::View {
        self.engine.view()
    }

    /// Returns the applied state, for reads of single keys.
    pub(super) fn applied(&self) -> Current<'a, E> {
        Current(self.engine)
    }

    pub(super) fn prescan(&self) -> Option<&'a Prescan> {
        self.prescan
    }

    /// Returns whether the condition at `index` is known to hold, and no effect in flight can change that.
    pub(super) fn is_known_to_hold(&self, key: &Bytes, index: u32) -> bool {
        self.prescan.is_some_and(|prescan| prescan.holds(key, index)) && self.overlay.key(key).is_none()
    }

    /// Notes that the effects of the entry at `index` with this timestamp were seen.
    pub(super) fn saw(&mut self, index: LogIndex, timestamp: Timestamp) {
        self.seen = self.seen.max(index);
        self.seen_at = self.seen_at.max(timestamp);
    }

    /// Returns the entries that must be applied before a response may show what was seen.
    pub(super) fn depends(&self) -> Depends {
        Depends { on: self.seen }
    }

    /// Returns the timestamp of the state that was seen. This is not the timestamp of the last entry in flight, because
    /// that entry may be lost, and the next leader may write other entries with lower timestamps.
    pub(super) fn timestamp(&self) -> Timestamp {
        self.seen_at
    }

    /// Returns the value of a key.
    pub(super) fn get(&mut self, key: &[u8]) -> Result<Option<Versioned>, StateError> {
        let Some(pending) = self.overlay.key(key) else { return read::newest(&self.applied(), key) };
        self.saw(pending.index, pending.version);
        let (version, ttl) = (pending.version, pending.ttl);
        Ok(pending.value.clone().map(|value| Versioned { value, version, ttl }))
    }

    /// Returns whether a key has a value. Only for writes that are proposed, because the lookup is not tracked.
    pub(super) fn exists(&self, key: &[u8]) -> Result<bool, StateError> {
        match (self.overlay.key(key), self.prescan) {
            (Some(pending), _) => Ok(pending.value.is_some()),
            (None, Some(prescan)) => Ok(prescan.exists(key)),
            (None, None) => Ok(read::size(&self.applied(), key)?.is_some()),
        }
    }
}

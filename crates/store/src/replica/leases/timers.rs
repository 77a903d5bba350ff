//! The timers of a replica's leases, on its monotonic clock. Followers run them too, so that an election does not
//! renew dead leases.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use bytes::Bytes;
use raft::{LogIndex, Time};

use crate::range::RangeState;
use crate::types::LeaseName;

/// When each lease of a range runs out.
#[derive(Debug, Default)]
pub(crate) struct Timers {
    by_name: BTreeMap<LeaseName, Timer>,
    by_time: BTreeSet<(Time, LeaseName)>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Timer {
    pub(super) due: Time,
    /// No applied entry after this one has renewed the lease.
    pub(super) renewed_by: LogIndex,
}

impl Timers {
    /// Starts the timers of all leases, for a replica that may have missed their keep-alives.
    pub(in crate::replica) fn start(state: &RangeState, now: Time) -> Self {
        let mut timers = Self::default();
        timers.start_missing(state, now);
        timers
    }

    /// Starts those of the leases that have none.
    pub(in crate::replica) fn start_missing(&mut self, state: &RangeState, now: Time) {
        for name in state.lease_names() {
            if !self.by_name.contains_key(&name) {
                self.reset(state, &name, now);
            }
        }
    }

    /// Gives a lease its whole TTL again, or stops its timer if it has ended.
    pub(in crate::replica) fn reset(&mut self, state: &RangeState, name: &LeaseName, now: Time) {
        if let Some((name, Timer { due, .. })) = self.by_name.remove_entry(name) {
            self.by_time.remove(&(due, name));
        }
        if let Some((name, ttl)) = state.ttl_of(name) {
            self.insert(name, Timer { due: now + ttl, renewed_by: state.applied().position.index });
        }
    }

    fn insert(&mut self, name: LeaseName, timer: Timer) {
        self.by_name.insert(name.clone(), timer);
        self.by_time.insert((timer.due, name));
    }

    /// Lets a lease run out at `due`, unless it does so earlier.
    pub(super) fn shorten(&mut self, name: &LeaseName, due: Time) {
        if let Some((name, timer)) = self.by_name.remove_entry(name) {
            self.by_time.remove(&(timer.due, name.clone()));
            self.insert(name, Timer { due: due.min(timer.due), ..timer });
        }
    }

    pub(super) fn get(&self, name: &LeaseName) -> Option<Timer> {
        self.by_name.get(name).copied()
    }

    /// Returns the timers after a name, or all of them, in the order of their names.
    pub(super) fn after(&self, name: Option<&LeaseName>) -> impl Iterator<Item = (&LeaseName, &Timer)> {
        self.by_name.range::<LeaseName, _>((name.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded))
    }

    /// [Resets](Timers::reset) the timers of keys that have changed.
    pub(in crate::replica) fn reset_keys<'a>(
        &mut self,
        state: &RangeState,
        keys: impl Iterator<Item = &'a Bytes>,
        now: Time,
    ) {
        if !self.by_name.is_empty() || !state.leases().is_empty() {
            keys.for_each(|key| self.reset(state, &LeaseName::Key(key.clone()), now));
        }
    }

    /// Returns when a lease runs out.
    pub(in crate::replica) fn due(&self, name: &LeaseName) -> Option<Time> {
        self.get(name).map(|timer| timer.due)
    }

    /// Returns when the next lease runs out.
    pub(super) fn next(&self) -> Option<Time> {
        self.by_time.first().map(|(due, _)| *due)
    }

    /// Returns the leases that have run out.
    pub(super) fn overdue(&self, now: Time) -> impl Iterator<Item = &LeaseName> {
        self.by_time.iter().take_while(move |(due, _)| *due <= now).map(|(_, name)| name)
    }

    /// Returns the timers of the keys from `key` on, and keeps the others.
    pub(in crate::replica) fn split_off(&mut self, key: &[u8]) -> Self {
        let first = LeaseName::Key(Bytes::copy_from_slice(key));
        let by_time = self.by_time.extract_if(.., |(_, name)| *name >= first).collect();
        Self { by_name: self.by_name.split_off(&first), by_time }
    }
}

//! The timers of a replica's leases, on its monotonic clock. Followers run them too, so that an election does not
//! renew dead leases.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use raft::Time;

use crate::range::RangeState;

/// When each lease of a range runs out.
#[derive(Debug, Default)]
pub(crate) struct Timers {
    by_key: BTreeMap<Bytes, Time>,
    by_time: BTreeSet<(Time, Bytes)>,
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
        for key in state.leases().keys() {
            if !self.by_key.contains_key(key) {
                self.reset(state, key, now);
            }
        }
    }

    /// Gives the lease on a key its whole TTL again, or stops the timer if the key has no lease any more.
    pub(in crate::replica) fn reset(&mut self, state: &RangeState, key: &[u8], now: Time) {
        if let Some((key, due)) = self.by_key.remove_entry(key) {
            self.by_time.remove(&(due, key));
        }
        if let Some((key, lease)) = state.leases().get_key_value(key) {
            let due = now + lease.ttl.duration();
            self.by_key.insert(key.clone(), due);
            self.by_time.insert((due, key.clone()));
        }
    }

    /// Returns when the next lease runs out.
    pub(super) fn next(&self) -> Option<Time> {
        self.by_time.first().map(|(due, _)| *due)
    }

    /// Returns the keys whose leases have run out.
    pub(super) fn overdue(&self, now: Time) -> impl Iterator<Item = &Bytes> {
        self.by_time.iter().take_while(move |(due, _)| *due <= now).map(|(_, key)| key)
    }

    /// Returns the timers of the keys from `key` on, and keeps the others.
    pub(in crate::replica) fn split_off(&mut self, key: &[u8]) -> Self {
        let by_time = self.by_time.extract_if(.., |(_, leased)| leased[..] >= *key).collect();
        Self { by_key: self.by_key.split_off(key), by_time }
    }
}

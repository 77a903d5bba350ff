//! Splits a range where the layout says, or because it gets too many requests or has [grown too large](super::size).

use std::sync::Arc;

use bytes::Bytes;
use keys::KeyPosition;
use raft::Time;
use storage::engine::Engine;

use super::split::check_count;
use crate::command::request::{Limits, Request};
use crate::range::RangeKind;
use crate::replica::{Context, Outbox, Replica, StoreFault};

/// How many keys are sampled between two rounds of maintenance.
const SAMPLES: usize = 8;
/// The samples of this many rounds of maintenance choose a key, and as many more have to confirm it.
const WINDOW: usize = 10;

/// What one leadership has seen of its load.
#[derive(Debug, Default)]
pub(in crate::replica) struct LoadSplitter {
    /// The requests since the last maintenance.
    requests: u64,
    counted_since: Time,
    /// Keys of requests since the load has been high.
    samples: Vec<Bytes>,
    wanted_samples: usize,
}

impl LoadSplitter {
    pub(in crate::replica) fn count(&mut self, request: &Request, limits: &Limits) {
        self.requests += 1;
        // A step is addressed to the start of the range, whatever its keys are.
        if self.samples.len() < self.wanted_samples
            && !matches!(request, Request::TxnStep(_))
            && let Some(KeyPosition::At(key)) = request.position()
            && key.len() <= limits.key_bytes
        {
            self.samples.push(Bytes::copy_from_slice(key));
        }
    }

    /// Returns the key that halves the requests, once there have been at least `limit` per second for long enough.
    fn key_by_load(&mut self, now: Time, limit: u64) -> Option<Bytes> {
        let elapsed = now.since(std::mem::replace(&mut self.counted_since, now));
        let requests = u128::from(std::mem::take(&mut self.requests));
        if limit == 0 || requests * 1_000 < u128::from(limit) * elapsed.as_millis() {
            (self.samples, self.wanted_samples) = (Vec::new(), 0);
            return None;
        }
        if self.samples.len() < 2 * WINDOW * SAMPLES {
            self.wanted_samples = self.samples.len() + SAMPLES;
            return None;
        }
        self.wanted_samples = 0;
        let mut earlier = std::mem::take(&mut self.samples);
        let later = earlier.split_off(WINDOW * SAMPLES);
        earlier.sort_unstable();
        let key = earlier.swap_remove(earlier.len() / 2);
        // No split helps with one hot key, or with keys that keep rising.
        let below = later.iter().filter(|sample| **sample < key).count();
        (4 * below.min(later.len() - below) >= later.len()).then_some(key)
    }
}

impl Replica {
    /// Asks for a split if one is due.
    pub(in crate::replica) fn split_if_due<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        let layout = Arc::clone(context.system.unwrap_or(self).state.layout());
        let may_split = self.state.kind().has_keys() && check_count(context).is_ok();
        // A snapshot that is on its way has to start over. But a slow or failing one must not let the range grow for
        // ever.
        let spares_copy = self.is_sending_snapshot() && !self.is_far_too_large(context);
        let Some(leadership) = self.leadership.as_mut().filter(|_| may_split) else { return Ok(()) };
        out.router.splits.extend(layout.next_split(&self.state.descriptor().bounds()).cloned());
        if spares_copy {
            return Ok(());
        }
        let (load_splitter, now, settings) =
            (&mut leadership.load_splitter, context.now.time, context.settings);
        // A single range needs no oracle and has the largest batches, so load alone is no reason for the first split.
        let limit = match self.state.kind() {
            RangeKind::Unsplit | RangeKind::System => 0,
            RangeKind::User => settings.split_requests_per_second,
        };
        out.router.splits.extend(load_splitter.key_by_load(now, limit));
        self.look_at_size(context, out)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// Returns the first split for a minute of 100 requests per second, whose keys depend on their number.
    fn split(limit: u64, key: impl Fn(u32) -> u32) -> Option<u32> {
        let mut load_splitter = LoadSplitter::default();
        let found = (1..=60).find_map(|second| {
            for number in 100 * second..100 * (second + 1) {
                load_splitter.count(
                    &Request::Split { key: Bytes::copy_from_slice(&key(number).to_be_bytes()) },
                    &Limits::default(),
                );
            }
            load_splitter.key_by_load(Time::ZERO + Duration::from_secs(second.into()), limit)
        });
        found.map(|key| u32::from_be_bytes(key[..].try_into().unwrap()))
    }

    #[test]
    fn only_a_high_load_on_many_keys_is_halved() {
        let spread = |number| number * 619 % 1_009;
        assert!(matches!(split(100, spread), Some(400..600)));
        assert_eq!(split(101, spread), None);
        assert_eq!(split(0, spread), None);
        assert_eq!(split(100, |_| 7), None, "one hot key");
        assert_eq!(split(100, |number| number), None, "rising keys");
    }
}

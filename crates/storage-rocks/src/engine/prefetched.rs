//! Keeps what a prefetch has found in a view, so that the store loop does not search for it again. A view never changes,
//! so nothing here gets out of date.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use storage::key::filter_prefix;

/// The most bytes to keep. That is enough for two thousand small entries.
const MAX_BYTES: usize = 1 << 20;
/// A larger value costs more to copy than to find again.
const MAX_VALUE_BYTES: usize = 8 << 10;
/// About what an entry takes beside its keys and its value, in bytes.
const OVERHEAD: usize = 200;

/// The results of seeks, at most one for each user key.
#[derive(Default)]
pub(super) struct Prefetched(Mutex<State>);

#[derive(Default)]
struct State {
    /// By their [`filter_prefix`].
    seeks: HashMap<Vec<u8>, Seek>,
    bytes: usize,
}

/// A seek and its result.
pub(super) struct Seek {
    version: Vec<u8>,
    /// The key and the value of the first entry at or after `version`, if that has the same user key.
    pub(super) found: Option<(Vec<u8>, Vec<u8>)>,
}

impl Seek {
    /// Returns `None` if the result is not worth keeping.
    pub(super) fn new(version: &[u8], found: Option<(&[u8], &[u8])>) -> Option<Self> {
        found.is_none_or(|(_, value)| value.len() <= MAX_VALUE_BYTES).then(|| Self {
            version: version.to_vec(),
            found: found.map(|(key, value)| (key.to_vec(), value.to_vec())),
        })
    }

    /// Returns whether a seek of another version of the same user key has the same result.
    fn answers(&self, version: &[u8]) -> bool {
        *self.version <= *version && self.found.as_ref().is_none_or(|(key, _)| *version <= **key)
    }

    fn bytes(&self) -> usize {
        OVERHEAD + 3 * self.version.len() + self.found.as_ref().map_or(0, |(_, value)| value.len())
    }
}

impl Prefetched {
    pub(super) fn keep(&self, seek: Seek) {
        let (prefix, mut state) = (filter_prefix(&seek.version).to_vec(), self.state());
        // Nobody takes the results for requests that were refused or forwarded.
        let abandoned = (state.bytes + seek.bytes() > MAX_BYTES).then(|| std::mem::take(&mut *state));
        state.bytes += seek.bytes();
        let replaced = state.seeks.insert(prefix, seek);
        state.bytes -= replaced.as_ref().map_or(0, Seek::bytes);
        // The store loop should not wait while they are freed.
        drop((state, abandoned));
    }

    /// Forgets the seek of this user key. Returns it if it has the result for `version`.
    pub(super) fn take(&self, version: &[u8]) -> Option<Seek> {
        let mut state = self.state();
        if state.seeks.is_empty() {
            return None;
        }
        let seek = state.seeks.remove(filter_prefix(version))?;
        state.bytes -= seek.bytes();
        seek.answers(version).then_some(seek)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use keys::Timestamp;
    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};
    use storage::engine::{Batch, Engine};
    use storage::key::version;
    use storage::memory::MemoryEngine;
    use tempfile::TempDir;

    use super::*;
    use crate::engine::buffer::tests::seek;
    use crate::{EngineSettings, RocksEngine};

    #[test]
    fn a_prefetch_changes_no_result() {
        let folder = TempDir::new().unwrap();
        let engine = RocksEngine::open(folder.path(), &EngineSettings::default()).unwrap();
        let (model, mut rng) = (MemoryEngine::default(), StdRng::seed_from_u64(1));
        for step in 0..50_000_u64 {
            // The versions of a key are put in order. Each key is a prefix of the next.
            let (key, now) = (vec![0; rng.random_range(1..5)], step / 500);
            let at = (now + 1).saturating_sub(rng.random_range(0..6));
            let mut batch = Batch::default();
            match rng.random_range(0..20) {
                0 => batch.put(version(&key, Timestamp(now)), step.to_string()),
                1..3 => batch.delete(version(&key, Timestamp(at))),
                3..12 => engine.prefetch_version(version(&key, Timestamp(at))).unwrap(),
                _ => assert_eq!(seek(&engine, &key, at), seek(&model, &key, at), "step {step}"),
            }
            engine.write(batch.clone()).and(model.write(batch)).unwrap();
            if step % 5_000 == 0 {
                engine.flush().unwrap();
            }
        }
    }

    #[test]
    fn results_that_nobody_takes_do_not_pile_up() {
        let (prefetched, value) = (Prefetched::default(), [7; 1_000]);
        let key = |number: u32| version(&number.to_be_bytes(), Timestamp(1));
        for number in 0..10_000 {
            // Every key is prefetched twice, and every other one is then taken.
            for _ in 0..2 {
                prefetched.keep(Seek::new(&key(number), Some((&key(number), &value))).unwrap());
            }
            assert!(number % 2 == 0 || prefetched.take(&key(number)).is_some());
            let state = prefetched.state();
            assert_eq!(state.bytes, state.seeks.values().map(Seek::bytes).sum::<usize>());
            assert!(state.seeks.len() * value.len() <= MAX_BYTES);
        }
    }
}

//! Tombstone spans are spans in which all keys are deleted. Deleted keys stay for the whole retention time, and a queue
//! or a lock leaves one with every use. Without tombstone spans, each scan would pass them all again.
//!
//! ```text
//!   list    the known tombstone spans: how writes cut them, and which ones are kept
//!   view    skips them in scans
//!   runs    finds the longest run of deleted keys that a scan has passed
//!   survey  reads such a run again in the current state, which yields new tombstone spans
//! ```
//!
//! A scan may have an old view, or run on another thread, so a run is only a hint. Tombstone spans are a cache in the
//! memory of one replica. Their bounds are engine keys, so they also serve the index of the etcd keyspace.

mod list;
mod runs;
mod survey;
mod view;

pub use view::SkippingView;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use keys::Timestamp;
use storage::engine::{Batch, Change, View};
use storage::key::etcd::INDEX_PREFIX;
use storage::key::{DecodeError, after_versions, filter_prefix, split_version};

use self::list::List;
use self::runs::Run;
use crate::mutant::{Mutant, planted};

/// The known tombstone spans of a replica, at its applied position.
#[derive(Debug)]
pub struct TombstoneSpans {
    /// Views keep the list of their time.
    list: Arc<List>,
    hint: Arc<Hint>,
}

/// Where scans leave a run for the next survey.
#[derive(Debug)]
struct Hint {
    /// Shorter runs are not worth it.
    least_keys: usize,
    run: Mutex<Option<Run>>,
}

impl Hint {
    fn run(&self) -> MutexGuard<'_, Option<Run>> {
        self.run.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl TombstoneSpans {
    /// Begins without any tombstone spans. It will look for them where scans pass at least `least_keys` deleted keys in
    /// a row.
    #[must_use]
    pub fn new(least_keys: usize) -> Self {
        Self { list: Arc::default(), hint: Arc::new(Hint { least_keys, run: Mutex::default() }) }
    }

    /// Makes a view of the applied state skip these tombstone spans.
    pub(crate) fn view<V: View>(&self, view: V) -> SkippingView<V> {
        SkippingView { view, list: Arc::clone(&self.list), hint: Arc::clone(&self.hint), delays_store: true }
    }

    /// The same for a view that is read on another thread.
    pub(crate) fn lend<V: View>(&self, view: V) -> SkippingView<V> {
        SkippingView { delays_store: false, ..self.view(view) }
    }

    /// Takes the keys that a batch writes out of the tombstone spans. Removals of garbage change no tombstone span.
    pub(crate) fn applied(&mut self, batch: &Batch) {
        for change in batch.changes.iter().filter(|_| !planted(Mutant::TombstoneSpanHidesWrite)) {
            if let Change::Put { key, .. } = change
                && let Some(index) = list::containing(self.list.spans(), key)
            {
                Arc::make_mut(&mut self.list).cut(index, filter_prefix(key));
            }
        }
    }
}

/// Like [`split_version`], but also for the index of the etcd keyspace.
fn split(key: &[u8]) -> Result<(&[u8], Timestamp), DecodeError> {
    let (_, version) = split_version(key.strip_prefix(&INDEX_PREFIX).unwrap_or(key))?;
    Ok((filter_prefix(key), version))
}

/// Returns the bound above all versions with this prefix.
fn after(prefix: &[u8]) -> Vec<u8> {
    let mut bound = Vec::with_capacity(prefix.len());
    after_versions(prefix, &mut bound);
    bound
}

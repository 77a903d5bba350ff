//! The keys that may have local writes, in which a watch has to close its start.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use keys::Bounds;

use crate::command::layout::{Layout, span_of};

/// With more prefixes than this, all keys count as local.
const MAX_PREFIXES: usize = 1_024;

/// The prefixes of all local rules that a node has seen. None is forgotten, because prefetched timestamps outlast
/// their rule.
/// Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct LocalKeys {
    prefixes: Arc<BTreeSet<Bytes>>,
    /// The last layout that was added.
    layout: Option<Arc<Layout>>,
}

impl LocalKeys {
    /// Adds the local rules of a layout.
    pub fn add(&mut self, layout: &Arc<Layout>) {
        if self.layout.replace(Arc::clone(layout)).is_some_and(|last| Arc::ptr_eq(&last, layout)) {
            return;
        }
        let local = layout.regions.rules().iter().filter(|(_, rule)| rule.is_local);
        let prefixes = Arc::make_mut(&mut self.prefixes);
        prefixes.extend(local.map(|(prefix, _)| prefix.clone()));
        if prefixes.len() > MAX_PREFIXES {
            *prefixes = [Bytes::new()].into();
        }
    }

    /// Returns the parts of a span that may have local writes.
    pub(super) fn within(&self, keys: &Bounds) -> Vec<Bounds> {
        self.prefixes.iter().filter_map(|prefix| span_of(prefix).intersection(keys)).collect()
    }
}

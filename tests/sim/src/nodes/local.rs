//! Which writes may be dated before they were sent.

use std::sync::Arc;
use std::time::Duration;

use store::command::layout::Layout;
use store::command::request::{Operation, Test, Write};
use store::watch::LocalKeys;

use super::history::earlier;

/// The layouts with local rules that the cluster has had.
#[derive(Debug, Default)]
pub struct LocalRules {
    /// Each with the last time at which it was in force.
    layouts: Vec<(Arc<Layout>, u64)>,
    /// By how much a local write may be early, and outlast its rule.
    pub lifetime: Duration,
    /// What the watches are told.
    pub keys: LocalKeys,
}

fn is_local(layout: &Layout, key: &[u8]) -> bool {
    layout.regions.rule_at(key).is_some_and(|(_, rule)| rule.is_local)
}

impl LocalRules {
    /// Notes the layout that is in force now.
    pub fn observe(&mut self, layout: &Arc<Layout>, now: u64) {
        self.keys.add(layout);
        match self.layouts.last_mut() {
            Some((last, until)) if Arc::ptr_eq(last, layout) => *until = now,
            _ if layout.regions.has_local() => self.layouts.push((Arc::clone(layout), now)),
            _ => {}
        }
    }

    /// Returns whether a key has ever been under a local rule.
    pub fn have_covered(&self, key: &[u8]) -> bool {
        self.layouts.iter().any(|(layout, _)| is_local(layout, key))
    }

    /// Returns whether a write that was sent at some time may be early.
    pub fn allow(&self, write: &Write, sent: u64) -> bool {
        let is_strict =
            |test: &Test| matches!(test, Test::Unchanged { .. } | Test::BarrierAtMost(_) | Test::Held(_));
        let changed = write.operations.iter().filter_map(|operation| match operation {
            Operation::Put { key, .. } | Operation::PutWithTtl { key, .. } | Operation::Delete { key } => {
                Some(key)
            }
            Operation::DeleteRange { .. } => None,
        });
        let keys = changed.chain(write.conditions.iter().map(|condition| &condition.key)).map(|key| &key[..]);
        let keys: Vec<_> = keys.chain([write.first_key()]).collect();
        let mut recent = self.layouts.iter().filter(|(_, until)| *until >= earlier(sent, self.lifetime));
        !write.conditions.iter().any(|condition| is_strict(&condition.test))
            && recent.any(|(layout, _)| keys.iter().all(|key| is_local(layout, key)))
    }
}

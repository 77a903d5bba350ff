//! The intents that a leader has proposed to store or to remove.

use std::collections::BTreeMap;

use bytes::Bytes;
use keys::Timestamp;
use raft::LogIndex;

use super::StoredIntent;
use crate::command::intent::{ResolvedIntents, Staged};
use crate::mutant::{Mutant, planted};

/// For each key of a holder: the last entry in flight that concerns it, and the intent that this leaves.
pub(super) type OfHolder = BTreeMap<Bytes, (LogIndex, Option<StoredIntent>)>;

/// The intents in flight, by holder.
#[derive(Clone, Debug, Default)]
pub(crate) struct PendingIntents(BTreeMap<Timestamp, OfHolder>);

impl PendingIntents {
    pub(super) fn of(&self, holder: Timestamp) -> Option<&OfHolder> {
        self.0.get(&holder).filter(|_| !planted(Mutant::IntentMissedInFlight))
    }

    pub(in crate::range) fn stage(&mut self, staged: &Staged, index: LogIndex, timestamp: Timestamp) {
        let stored = |new| Some(StoredIntent::new(new, staged.attempt, timestamp));
        let intents = staged.intents.iter().map(|new| (new.key.clone(), (index, stored(new))));
        self.0.entry(staged.holder).or_default().extend(intents);
    }

    pub(in crate::range) fn resolve(&mut self, resolved: &ResolvedIntents, index: LogIndex) {
        let discarded = resolved.discarded.iter().map(|(key, _)| key);
        let keys = resolved.changes.iter().map(|change| &change.key).chain(discarded);
        self.0.entry(resolved.holder).or_default().extend(keys.map(|key| (key.clone(), (index, None))));
    }

    /// Forgets what the entries up to `index` do for a holder.
    pub(in crate::range) fn applied(&mut self, holder: Timestamp, index: LogIndex) {
        let Some(intents) = self.0.get_mut(&holder) else { return };
        intents.retain(|_, (last, _)| *last > index);
        if intents.is_empty() {
            self.0.remove(&holder);
        }
    }
}

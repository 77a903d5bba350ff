//! Applies the entries that store and resolve intents, and divides their holders at a split.

use bytes::Bytes;
use keys::Timestamp;
use raft::RangeId;
use storage::engine::{Batch, Span};
use storage::key::{HOLDER_BYTES, Local, intent, intents_span, local, user_span};

use super::stored::{HEADER_BYTES, StoredIntent};
use crate::command::intent::{Holder, Holders, ResolvedIntents, Staged};
use crate::mutant::{Mutant, planted};
use crate::range::state::codec;
use crate::range::{AppliedEntries, AppliedIntent, RangeState};

impl RangeState {
    pub(in crate::range) fn stage(
        &mut self,
        staged: Staged,
        timestamp: Timestamp,
        applied: &mut AppliedEntries,
    ) {
        let holder = self.holders.stage(&staged);
        applied.batch.put(local(self.range, Local::Holder(holder.id)), codec::encode_holder(holder));
        if !staged.spans.is_empty() {
            store_spans(self.range, holder, &mut applied.batch);
        }
        for new in staged.intents {
            let (key, value) =
                (intent(holder.id, &new.key), StoredIntent::new(&new, staged.attempt, timestamp).encode());
            let replaced = new.replaces.map_or(0, |value_bytes| size_of_intent(&key, value_bytes));
            let bytes = size_of_intent(&key, new.intent.value_bytes()) - replaced;
            applied.batch.put(key, value);
            applied.intents.push(AppliedIntent { key: new.key, holder: holder.id, bytes });
        }
    }

    pub(in crate::range) fn resolve_intents(
        &mut self,
        resolved: ResolvedIntents,
        applied: &mut AppliedEntries,
    ) {
        let (holder, batch) = (resolved.holder, &mut applied.batch);
        batch.delete(local(self.range, Local::HeldSpans(holder)));
        match self.holders.resolve(&resolved) {
            Some(left) => batch.put(local(self.range, Local::Holder(holder)), codec::encode_holder(left)),
            None => batch.delete(local(self.range, Local::Holder(holder))),
        }
        let changed =
            resolved.changes.iter().map(|of| (of.key.clone(), of.value.as_ref().map_or(0, Bytes::len)));
        for (key, value_bytes) in changed.chain(resolved.discarded) {
            let stored_key = intent(holder, &key);
            let bytes = -size_of_intent(&stored_key, value_bytes);
            batch.delete(stored_key);
            applied.intents.push(AppliedIntent { key, holder, bytes });
        }
        self.change(resolved.changes, resolved.version, applied);
    }

    /// Gives the child of a split the holders of its keys. Their intents stay where they are.
    pub(in crate::range) fn divide_holders(&mut self, child: &mut Self, batch: &mut Batch) {
        for holder in self.holders.iter() {
            batch.delete(local(self.range, Local::Holder(holder.id)));
            batch.delete(local(self.range, Local::HeldSpans(holder.id)));
        }
        if !planted(Mutant::ChildForgetsIntents) {
            child.holders = self.holders.within(&child.descriptor.bounds());
        }
        // A span may begin below the lowest key. The system range would never release that part.
        let has_keys = self.kind().has_keys();
        self.holders =
            if has_keys { self.holders.within(&self.descriptor.bounds()) } else { Holders::default() };
        self.store_holders(batch);
    }

    pub(in crate::range) fn store_holders(&self, batch: &mut Batch) {
        for holder in self.holders.iter() {
            batch.put(local(self.range, Local::Holder(holder.id)), codec::encode_holder(holder));
            if !holder.spans.is_empty() {
                store_spans(self.range, holder, batch);
            }
        }
    }

    /// Returns where the engine keeps the intents of the range, in order.
    #[must_use]
    pub fn intent_spans(&self) -> Vec<Span> {
        self.holders.iter().flat_map(Holder::intent_spans).collect()
    }

    /// Returns where the engine keeps the intents and the versions of the range, in order.
    pub(crate) fn data_spans(&self) -> Vec<Span> {
        let mut spans = self.intent_spans();
        spans.push(self.span());
        spans
    }
}

impl Holder {
    pub(crate) fn intent_spans(&self) -> impl Iterator<Item = Span> {
        self.extents.spans().iter().map(|keys| intents_span(self.id, &user_span(&keys.start, &keys.end)))
    }
}

/// Returns what an intent adds to the size of its range. It counts like a version, so without the prefix of its holder.
fn size_of_intent(stored_key: &[u8], value_bytes: usize) -> i64 {
    (stored_key.len() - HOLDER_BYTES + HEADER_BYTES + value_bytes) as i64
}

/// The spans have a key of their own, because most entries of a holder leave them as they are.
fn store_spans(range: RangeId, holder: &Holder, batch: &mut Batch) {
    batch.put(local(range, Local::HeldSpans(holder.id)), codec::encode_held_spans(&holder.spans));
}

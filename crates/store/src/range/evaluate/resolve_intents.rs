//! Evaluation of the entries that resolve intents. Each carries its changes, so that applying it needs no reads.

use std::ops::ControlFlow;

use bytes::Bytes;
use keys::Bounds;
use storage::engine::Engine;

use super::stage::{ENTRY_OVERHEAD, INTENT_OVERHEAD};
use super::{Evaluator, Proposal, RangeError, StateError};
use crate::command::effects::{Body, Change};
use crate::command::intent::{Holder, KeySet, LockOwner, ResolvedIntents, Verdict, behind};
use crate::mutant::{Mutant, planted};
use crate::range::Intents;
use crate::range::intents::StoredIntent;
use crate::types::TimestampSource;

/// An entry resolves as many keys as this many pages of a scan have.
const SCAN_PAGES: usize = 4;
/// The maximum number of extents of a holder.
const MAX_EXTENTS: usize = 64;

/// Keys whose intents are to be resolved, as far as they fit into an entry.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Wanted {
    pub(crate) keys: Bounds,
    /// Whether the last keys come first.
    pub(crate) reverse: bool,
}

/// The intents for one entry.
struct Page {
    /// In the order of their keys.
    intents: Vec<(Bytes, StoredIntent)>,
    /// The extents of the holder without them.
    left: KeySet,
    /// The size of the intents in the entry, at most.
    bytes: usize,
    /// The first intent that did not fit.
    stop: Option<Bytes>,
}

impl<E: Engine> Evaluator<'_, E> {
    /// Returns the entry that resolves the first wanted intents of an owner that has ended, unless there is nothing to
    /// do. Also returns the key of the first intent that is left out.
    pub(crate) fn resolve_intents(
        &self,
        owner: &LockOwner,
        verdict: Verdict,
        wanted: &[Wanted],
        clock: &mut impl TimestampSource,
    ) -> Result<(Option<Proposal>, Option<Bytes>), RangeError> {
        let Some(holder) = self.overlay.holders().of(owner) else { return Ok((None, None)) };
        let Page { intents, left, bytes, stop } = self.page_of_intents(holder, wanted)?;
        // Smaller extents only save time, so they must not make the entry too large.
        let left_bytes = left.bytes() + left.spans().len() * INTENT_OVERHEAD;
        let fits = left.is_empty() || ENTRY_OVERHEAD + bytes + left_bytes <= self.limits.entry_bytes;
        let left = (left != holder.extents && fits).then_some(left);
        if intents.is_empty() && left.is_none() && holder.spans.is_empty() {
            return Ok((None, stop));
        }
        let (mut changes, mut discarded) = (Vec::with_capacity(intents.len()), Vec::new());
        let mut version = verdict.ended_at().unwrap_or_default();
        for (key, stored) in intents {
            if !is_committed(&stored, verdict) {
                discarded.push((key, stored.intent.value_bytes()));
                continue;
            }
            if planted(Mutant::ResolvedAtStaging) {
                version = stored.staged_at;
            }
            changes.push(Change::new(key, stored.intent.value().cloned()));
        }
        let resolved = ResolvedIntents { holder: holder.id, version, changes, discarded, left };
        Ok((Some(self.propose(Body::ResolveIntents(Box::new(resolved)), clock)?), stop))
    }

    fn page_of_intents(&self, holder: &Holder, wanted: &[Wanted]) -> Result<Page, StateError> {
        let (limits, intents) = (self.limits, Intents::with(self.engine, &self.overlay.intents));
        let room = limits.page_bytes.min(limits.entry_bytes.saturating_sub(ENTRY_OVERHEAD));
        let mut page = Page { intents: Vec::new(), left: holder.extents.clone(), bytes: 0, stop: None };
        let mut count = 0;
        for Wanted { keys, reverse } in wanted {
            let before = count;
            page.stop = intents.walk(holder, keys, *reverse, |key, stored| {
                let bytes = page.bytes + key.len() + stored.intent.value_bytes() + INTENT_OVERHEAD;
                if count > 0 && (count >= limits.page_keys.saturating_mul(SCAN_PAGES) || bytes > room) {
                    return ControlFlow::Break(());
                }
                (count, page.bytes) = (count + 1, bytes);
                page.intents.push((key.clone(), stored));
                ControlFlow::Continue(())
            })?;
            let mut left = page.left.clone();
            left.remove(&match &page.stop {
                None => keys.clone(),
                Some(stop) if *reverse => Bounds { start: behind(stop), end: keys.end.clone() },
                Some(stop) => Bounds { start: keys.start.clone(), end: stop.clone() },
            });
            // A further extent is only worth it if it spares later searches many removal markers.
            let most = if count - before >= limits.page_keys { MAX_EXTENTS } else { 0 };
            if left.spans().len() <= most.max(page.left.spans().len()) {
                page.left = left;
            }
            if page.stop.is_some() {
                break;
            }
        }
        // The wanted keys may overlap, and come in any order.
        page.intents.sort_by(|(one, _), (other, _)| one.cmp(other));
        page.intents.dedup_by(|(one, _), (other, _)| one == other);
        Ok(page)
    }
}

/// Returns whether an intent becomes a version.
fn is_committed(stored: &StoredIntent, verdict: Verdict) -> bool {
    let Verdict::Committed { at, attempt } = verdict else { return false };
    // An intent from after the decision was staged by a late duplicate. The real one is resolved.
    stored.intent.is_change()
        && (stored.attempt == attempt || planted(Mutant::EveryAttemptCommits))
        && (stored.staged_at < at || planted(Mutant::LateIntentCommits))
}

//! What a range knows in memory about the owners of its intents. It is part of the replicated state.

use std::collections::BTreeMap;

use keys::{Bounds, Timestamp};

use super::{KeySet, LockOwner, Mode, ResolvedIntents, Staged, behind};

/// An owner that has locks in a range.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Holder {
    /// The timestamp of its first entry in the range, or in the one that this was split from. Its commit is later.
    pub id: Timestamp,
    /// The transaction.
    pub owner: LockOwner,
    /// The strongest mode that it has had on a single key.
    pub strongest: Mode,
    /// Where it may have intents on single keys. Those are only in the engine.
    pub extents: KeySet,
    /// The spans that it has locked in [`Mode::Share`].
    pub spans: KeySet,
}

impl Holder {
    /// Returns whether any of its intents may be a change.
    #[must_use]
    pub fn has_changes(&self) -> bool {
        self.strongest > Mode::Share
    }

    /// Returns its part within some bounds, unless that has no locks.
    #[must_use]
    pub fn within(&self, bounds: &Bounds) -> Option<Self> {
        let (extents, spans) = (self.extents.within(bounds), self.spans.within(bounds));
        (!extents.is_empty() || !spans.is_empty()).then(|| Self {
            owner: self.owner.clone(),
            extents,
            spans,
            ..*self
        })
    }
}

/// The holders of a range, by id. An owner has at most one.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Holders(BTreeMap<Timestamp, Holder>);

impl Holders {
    /// Returns all of them, the oldest first.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &Holder> {
        self.0.values()
    }

    /// Returns whether the range has no staged locks.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn of(&self, owner: &LockOwner) -> Option<&Holder> {
        self.iter().find(|holder| holder.owner == *owner)
    }

    pub(crate) fn get_mut(&mut self, id: Timestamp) -> Option<&mut Holder> {
        self.0.get_mut(&id)
    }

    pub(crate) fn insert(&mut self, holder: Holder) {
        self.0.insert(holder.id, holder);
    }

    /// Returns the timestamp above which an intent may still change some of these keys, if one may.
    pub(crate) fn changing_above(&self, keys: &Bounds) -> Option<Timestamp> {
        self.iter()
            .find(|holder| holder.has_changes() && holder.extents.overlaps(keys))
            .map(|holder| holder.id)
    }

    /// Adds locks, and returns their holder.
    pub(crate) fn stage(&mut self, staged: &Staged) -> &Holder {
        let holder = self.0.entry(staged.holder).or_insert_with(|| Holder {
            id: staged.holder,
            owner: staged.owner.detached(),
            strongest: Mode::KeyShare,
            extents: KeySet::default(),
            spans: KeySet::default(),
        });
        if let Some((first, last)) = staged.intents.first().zip(staged.intents.last()) {
            let keys = Bounds { start: first.key.clone(), end: behind(&last.key) };
            let hull = holder.extents.hull().map_or(keys.clone(), |hull| hull.hull(&keys));
            holder.extents.add(&hull);
        }
        holder.strongest =
            staged.intents.iter().map(|new| new.intent.mode()).fold(holder.strongest, Mode::max);
        staged.spans.iter().for_each(|span| holder.spans.add(span));
        holder
    }

    /// Removes locks, and returns their holder unless it has none left.
    pub(crate) fn resolve(&mut self, resolved: &ResolvedIntents) -> Option<&Holder> {
        let mut holder = self.0.remove(&resolved.holder)?;
        holder.spans = KeySet::default();
        if let Some(left) = &resolved.left {
            holder.extents = left.spans().iter().collect();
        }
        (!holder.extents.is_empty()).then(|| &*self.0.entry(holder.id).or_insert(holder))
    }

    /// Returns the share of one half of a split.
    pub(crate) fn within(&self, bounds: &Bounds) -> Self {
        Self(self.iter().filter_map(|holder| Some((holder.id, holder.within(bounds)?))).collect())
    }
}

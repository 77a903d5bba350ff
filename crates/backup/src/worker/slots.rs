//! Finds the bookmarks that belong to a destination. Its name is not enough, because two servers may have the same
//! path. So each name has a few slots, and a destination owns the slot whose bookmark names a backup that the
//! destination has.

use super::About;
use super::marks::Mark;
use crate::mutant::{Mutant, planted};
use crate::parts::Points;
use crate::storage::Storage;
use crate::{Catalog, Error};

/// So many destinations can have the same name. A destination that loses its backups again and again must not use up
/// all holds.
const SLOTS: usize = 8;

/// The bookmarks of one destination. The cluster may have either, both, or none.
#[derive(Clone)]
pub(super) struct Slot {
    /// Stands at the end of the last backup.
    pub(super) changes: Mark,
    /// Stands at a base that is being written.
    pub(super) base: Mark,
}

impl Slot {
    fn all(about: &About, destination: &str) -> [Self; SLOTS] {
        std::array::from_fn(|at| {
            let name = if at == 0 { destination.to_owned() } else { format!("{destination} ({})", at + 1) };
            Self { base: Mark::find(about, format!("{name} (base)")), changes: Mark::find(about, name) }
        })
    }

    /// Returns the slot that a destination owns, if there is one. `catalog` must have been read after `about`.
    async fn owned(about: &About, storage: &Storage, catalog: &mut Catalog) -> Result<Option<Self>, Error> {
        let slots = Self::all(about, storage.name());
        let ends = slots.iter().map(|slot| slot.changes.timestamp).collect();
        catalog.load_parts_at(storage, &Points::from([(about.cluster_id.clone(), ends)])).await?;
        let goes_on = |slot: &&Self| catalog.has(&slot.changes.layer) || planted(Mutant::BookmarkShared);
        let has_begun = |slot: &&Self| {
            slot.changes.id == 0 && slot.base.next.as_ref().is_some_and(|next| catalog.has(&next.layer))
        };
        Ok(slots.iter().find(goes_on).or_else(|| slots.iter().find(has_begun)).cloned())
    }

    /// Returns the slot that a destination owns, or else the first free one, or else the one that was used least
    /// recently.
    pub(super) async fn of(about: &About, storage: &Storage, catalog: &mut Catalog) -> Result<Self, Error> {
        let [first, others @ ..] = Self::all(about, storage.name());
        // An id is the time at which the bookmark was set, or 0.
        let older = |best: Self, slot: Self| if slot.changes.id < best.changes.id { slot } else { best };
        Ok(Self::owned(about, storage, catalog)
            .await?
            .unwrap_or_else(|| others.into_iter().fold(first, older)))
    }

    /// Returns whether another destination with the same name has a bookmark.
    pub(super) fn has_neighbours(&self, about: &About, destination: &str) -> bool {
        Self::all(about, destination)
            .iter()
            .any(|of| of.changes.id > 0 && of.changes.name != self.changes.name)
    }

    fn ids(&self) -> Vec<u64> {
        [self.changes.id, self.base.id].into_iter().filter(|id| *id > 0).collect()
    }
}

/// Returns the ids of the bookmarks of each destination with this name.
#[must_use]
pub fn bookmarks_named(about: &About, destination: &str) -> Vec<Vec<u64>> {
    Slot::all(about, destination).iter().map(Slot::ids).filter(|ids| !ids.is_empty()).collect()
}

/// Returns the ids of the bookmarks that belong to a destination, or `None` if it has no backup of the cluster to tell
/// them by.
///
/// # Errors
/// The storage does not answer.
pub async fn bookmarks_of(about: &About, storage: &Storage) -> Result<Option<Vec<u64>>, Error> {
    let mut catalog = storage.catalog(Some(&about.cluster_id)).await?;
    let ids = Slot::owned(about, storage, &mut catalog).await?.map(|slot| slot.ids());
    let has_backups = !catalog.backups.is_empty() || !catalog.unreadable.is_empty();
    Ok(ids.or(has_backups.then(Vec::new)))
}

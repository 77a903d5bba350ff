//! Applies holds and bookmarks.

use keys::Timestamp;
use storage::engine::Batch;
use storage::key::{Local, local};

use super::state::codec;
use super::{Hold, RangeState};
use crate::command::bookmark::Bookmark;
use crate::types::Owner;

impl Hold {
    /// Returns the hold of a bookmark. No caller has the name of its owner, so clients cannot release it.
    pub(super) fn of_bookmark(bookmark: &Bookmark, expires: Timestamp) -> Self {
        Self { timestamp: bookmark.timestamp, expires, owner: Some(Owner::named("bookmark")) }
    }
}

impl RangeState {
    pub(super) fn insert_hold(&mut self, id: u64, hold: Hold, batch: &mut Batch) {
        batch.put(local(self.range, Local::Hold(id)), codec::encode_hold(&hold));
        self.holds.insert(id, hold);
    }

    pub(super) fn remove_hold(&mut self, id: u64, batch: &mut Batch) {
        batch.delete(local(self.range, Local::Hold(id)));
        self.holds.remove(&id);
        if self.bookmarks.remove(&id).is_some() {
            batch.delete(local(self.range, Local::Bookmark(id)));
        }
    }

    pub(super) fn set_bookmark(
        &mut self,
        id: u64,
        bookmark: Bookmark,
        expires: Timestamp,
        batch: &mut Batch,
    ) {
        if let Some(replaced) = self.bookmark_named(&bookmark.name) {
            self.remove_hold(replaced, batch);
        }
        self.insert_hold(id, Hold::of_bookmark(&bookmark, expires), batch);
        batch.put(local(self.range, Local::Bookmark(id)), codec::encode_bookmark(&bookmark));
        self.bookmarks.insert(id, bookmark);
    }

    /// Returns the id of the bookmark with this name.
    pub(super) fn bookmark_named(&self, name: &[u8]) -> Option<u64> {
        self.bookmarks.iter().find(|(_, of)| of.name == name).map(|(id, _)| *id)
    }
}

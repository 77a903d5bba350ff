//! Sets bookmarks.

use keys::Timestamp;
use storage::engine::Engine;

use super::{Evaluator, Proposal, RangeError, within};
use crate::command::bookmark::Bookmark;
use crate::command::effects::Body;
use crate::command::request::RequestError;
use crate::types::TimestampSource;

/// The limit for the name of a bookmark, and for its content, in bytes.
const MAX_BYTES: usize = 1 << 10;
/// A bookmark lasts so many times as long as the longest hold, which is a day. So a daily backup may be late, or fail once.
const HOLDS: u64 = 3;

impl<E: Engine> Evaluator<'_, E> {
    /// Creates a bookmark, or moves the one whose id is `replaces`.
    ///
    /// # Errors
    /// The bookmark with this name has another id by now, or a hold would be refused.
    pub fn set_bookmark(
        &self,
        replaces: Option<u64>,
        bookmark: Bookmark,
        clock: &mut impl TimestampSource,
    ) -> Result<Proposal, RangeError> {
        within(
            "the name or the content of a bookmark",
            bookmark.name.len().max(bookmark.content.len()),
            MAX_BYTES,
        )?;
        if self.overlay.bookmark_named(self.state, &bookmark.name) != replaces {
            return Err(RequestError::BookmarkChanged.into());
        }
        let now = self.check_held(bookmark.timestamp, clock)?;
        if replaces.is_none() {
            self.check_room_for_hold()?;
        }
        let life = Timestamp::from_millis(self.limits.hold_millis.saturating_mul(HOLDS));
        let expires = Timestamp(now.0.saturating_add(life.0));
        self.propose_at(now, Body::Bookmark { bookmark: Box::new(bookmark), expires }, None)
    }
}

//! Evaluation of changes to the layout and the directory.

use std::collections::BTreeMap;
use std::sync::Arc;

use raft::{Configuration, RangeId};
use storage::engine::Engine;

use super::{Evaluator, Proposal, RangeError};
use crate::command::directory::Description;
use crate::command::effects::Body;
use crate::command::layout::LayoutChange;
use crate::types::TimestampSource;

/// The limit for the descriptions in one entry, in bytes. The oracle waits behind it.
const DESCRIBED_BYTES: usize = 64 << 10;

impl<E: Engine> Evaluator<'_, E> {
    /// Changes the layout. Returns `None` if it already is as asked.
    pub(crate) fn change_layout(
        &self,
        change: LayoutChange,
        members: &Configuration,
        clock: &mut impl TimestampSource,
    ) -> Result<Option<Proposal>, RangeError> {
        let present = self.overlay.layout(self.state);
        let next = present.after(change, members, self.limits)?;
        (next != *present).then(|| self.propose(Body::SetLayout(Arc::new(next)), clock)).transpose()
    }

    /// Takes as many descriptions from `reported` as fit into an entry. Returns `None` if none of them is news.
    pub(crate) fn describe(
        &self,
        reported: &mut BTreeMap<RangeId, Description>,
        clock: &mut impl TimestampSource,
    ) -> Result<Option<Proposal>, RangeError> {
        let (mut room, mut news) = (DESCRIBED_BYTES.min(self.limits.entry_bytes), Vec::new());
        while let Some(next) =
            reported.first_entry().filter(|next| news.is_empty() || next.get().size() <= room)
        {
            let next = next.remove();
            if self.state.directory().is_news(&next) {
                room = room.saturating_sub(next.size());
                news.push(next);
            }
        }
        (!news.is_empty()).then(|| self.propose(Body::Described(news), clock)).transpose()
    }
}

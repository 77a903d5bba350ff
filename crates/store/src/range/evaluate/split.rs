//! Evaluation of splits and pins.

use std::sync::Arc;

use bytes::Bytes;
use keys::LOWEST_KEY;
use raft::{Configuration, RangeId};
use storage::engine::Engine;

use super::{Evaluator, Proposal, RangeError};
use crate::command::effects::{Body, Split};
use crate::range::RangeKind;
use crate::types::TimestampSource;

impl<E: Engine> Evaluator<'_, E> {
    /// Takes the next step to make `key`, which is in this range, the first key of a range. Returns `None` if it
    /// already is. The first range gives all of its keys to its child, which then has to be split in turn.
    pub(crate) fn split(
        &self,
        key: &Bytes,
        child: RangeId,
        members: &Configuration,
        is_pinned: bool,
        clock: &mut impl TimestampSource,
    ) -> Result<Option<Proposal>, RangeError> {
        self.check_key(key)?;
        if key == LOWEST_KEY || *key == self.state.descriptor().start {
            return if is_pinned { self.pin(key, true, clock) } else { Ok(None) };
        }
        let (key, is_pinned) = match self.state.kind() {
            RangeKind::Unsplit | RangeKind::System => (Bytes::from_static(LOWEST_KEY), false),
            RangeKind::User => (key.clone(), is_pinned),
        };
        let configuration = Arc::new(Configuration { reserved: None, ..members.clone() });
        self.propose(Body::Split(Split { key, child, configuration, is_pinned }), clock).map(Some)
    }

    /// Pins or unpins the range if it starts at `key`. Returns `None` if there is nothing to do.
    pub(crate) fn pin(
        &self,
        key: &Bytes,
        is_pinned: bool,
        clock: &mut impl TimestampSource,
    ) -> Result<Option<Proposal>, RangeError> {
        self.check_key(key)?;
        let is_start = key != LOWEST_KEY && *key == self.state.descriptor().start;
        let changes = is_start && self.overlay.is_pinned(self.state) != is_pinned;
        changes.then(|| self.propose(Body::Pin(is_pinned), clock)).transpose()
    }
}

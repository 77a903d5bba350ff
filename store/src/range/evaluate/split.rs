//! Evaluation of a split.

use std::sync::Arc;

use bytes::Bytes;
use raft::{Configuration, RangeId};

use super::{Evaluator, Proposal, RangeError};
use crate::effects::{Body, Split};
use crate::engine::Engine;
use crate::request::LOWEST_KEY;
use crate::timestamp::TimestampSource;

impl<E: Engine> Evaluator<'_, E> {
    /// Takes the next step to make `key`, which is in this range, the first key of a range. Returns `None` if it already
    /// is. The first range gives all of its keys to its child, which then has to be split in turn.
    pub(crate) fn split(
        &self,
        key: &Bytes,
        child: RangeId,
        members: &Configuration,
        clock: &mut impl TimestampSource,
    ) -> Result<Option<Proposal>, RangeError> {
        self.check_key(key)?;
        if key == LOWEST_KEY || *key == self.state.descriptor().start {
            return Ok(None);
        }
        let key = if self.state.is_child() { key.clone() } else { Bytes::from_static(LOWEST_KEY) };
        let configuration = Arc::new(Configuration { reserved: None, ..members.clone() });
        self.propose(Body::Split(Split { key, child, configuration }), clock).map(Some)
    }
}

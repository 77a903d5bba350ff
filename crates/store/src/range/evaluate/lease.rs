//! Evaluation of puts with a TTL, and of the expiry of leases.

use bytes::Bytes;
use storage::Ttl;
use storage::engine::Engine;

use super::{Evaluator, Proposal, RangeError, invalid, within};
use crate::command::effects::{Body, Change, Written};
use crate::command::request::limited::LEASES;
use crate::types::TimestampSource;

impl<E: Engine> Evaluator<'_, E> {
    pub(super) fn check_ttl(&self, ttl: Ttl) -> Result<(), RangeError> {
        let (millis, shortest) = (ttl.millis(), self.limits.shortest_ttl_millis);
        if millis < shortest {
            return Err(invalid(format!(
                "the TTL is {millis} ms: it must be at least {shortest} ms, to outlast the failure of a leader"
            )));
        }
        within("the TTL in milliseconds", millis as usize, self.limits.longest_ttl_millis as usize)
    }

    pub(super) fn check_room_for_leases(&self, changes: &[Change]) -> Result<(), RangeError> {
        let is_new =
            |change: &&Change| change.ttl.is_some() && !self.state.leases().contains_key(&change.key);
        match changes.iter().filter(is_new).count() {
            0 => Ok(()),
            new => within(LEASES, self.overlay.most_leases(self.state) + new, self.limits.leases),
        }
    }

    /// Deletes keys whose leases have run out. Unlike the write of a client, the entry has no outcome to count them in.
    pub(crate) fn expire(
        &self,
        mut keys: Vec<Bytes>,
        clock: &mut impl TimestampSource,
    ) -> Result<Option<Proposal>, RangeError> {
        if keys.is_empty() {
            return Ok(None);
        }
        keys.sort_unstable();
        let changes = keys.into_iter().map(|key| Change::new(key, None)).collect();
        self.propose(Body::Written(Written { changes, deleted: 0, record: None }), clock).map(Some)
    }
}

//! Leases: keys that are deleted unless they are kept alive. A lease may end late, but never early.
//!
//! ```text
//!   timers      when each lease runs out, on every replica
//!   inquiry     a replica that has lost its timers asks the others for theirs
//!   checkpoint  it also stores the timers of idle leases, in case all voters lose theirs
//!   keep_alive  the leader renews leases through the log, which orders renewal and expiry
//!   expiry      the leader deletes the keys of those that have run out
//! ```

mod checkpoint;
mod expiry;
mod inquiry;
mod keep_alive;
mod timers;

pub(super) use checkpoint::Checkpoint;
pub(crate) use checkpoint::{checkpoint_period, delete_checkpoint};
pub(super) use expiry::Expiry;
pub(super) use inquiry::Inquiry;
pub(super) use keep_alive::KeepAlives;
pub(crate) use timers::Timers;

use bytes::Bytes;

use super::{Context, Replica};
use crate::command::effects::Body;
use crate::command::request::limited::LEASE_BYTES;
use crate::command::request::{Limits, RequestError};

impl Replica {
    /// Refuses an entry with new leases if this node has too many. The limit of a range is not enough: ranges split.
    pub(super) fn check_lease_memory<L, E>(
        &self,
        context: &Context<'_, L, E>,
        body: &Body,
    ) -> Result<(), RequestError> {
        let (size, limit) =
            (context.lease_bytes.max(self.state.lease_bytes()), context.settings.limits.lease_bytes);
        if size > limit && body.has_ttls() {
            return Err(RequestError::TooLarge { what: LEASE_BYTES, size, limit });
        }
        Ok(())
    }
}

/// Returns how many of the first keys fit into one entry. The first one always does.
fn fitting<'a>(keys: impl Iterator<Item = &'a Bytes>, limits: &Limits) -> usize {
    /// More than an entry takes for each key.
    const AROUND: usize = 8;
    let sizes = keys.take(limits.batch_operations).scan(0, |bytes, key| {
        let before = std::mem::replace(bytes, *bytes + key.len() + AROUND);
        Some(before == 0 || *bytes <= limits.entry_bytes / 8)
    });
    sizes.take_while(|fits| *fits).count()
}

//! Locks whose anchor does not answer. They stay until its range is available again, so requests do not wait for them.

use bytes::Bytes;
use keys::KeyPosition;

use super::Transactions;
use super::participant::shown;
use super::waiting::{Obstacle, TIMEOUT_ELECTIONS};
use crate::command::request::{Call, Request, RequestError};
use crate::command::transaction::{Access, Lock, Locks};
use crate::replica::{Context, Outbox};

impl Transactions {
    /// Refuses the requests that wait for such a lock, and tells them which key and which range it is about.
    pub(super) fn refuse_stranded<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        locks: &Locks,
        out: &mut Outbox,
    ) {
        let (Some(system), timeout) =
            (context.system, TIMEOUT_ELECTIONS * context.settings.raft.election_timeout)
        else {
            return;
        };
        for lock in locks.iter() {
            let probe = self.probes.get_mut(&lock.transaction);
            if probe.is_none_or(|probe| probe.unanswered_for(context.now.time) < timeout) {
                continue;
            }
            let Some(anchor) = system.state().directory().nearest(KeyPosition::at(&lock.anchor)) else {
                continue;
            };
            // A split that is not applied yet may have taken a request's keys. It is routed again after that.
            let key_of = |call: &Call| first_locked(&call.request, lock, locks);
            for obstacle in [Obstacle::Outcome(lock.transaction), Obstacle::Lock(lock.transaction)] {
                for call in self.waiters.take(obstacle, |call| key_of(call).is_some()) {
                    let key = key_of(&call).unwrap_or_default();
                    let error =
                        RequestError::Locked { key, range: anchor.range, readable_at: lock.written_at };
                    self.give_up(&call, error, out);
                }
            }
        }
    }
}

/// Returns the first key at which a request meets a lock.
fn first_locked(request: &Request, lock: &Lock, locks: &Locks) -> Option<Bytes> {
    let meets = |access: &Access| locks.colliding(access).any(|of| of.transaction == lock.transaction);
    let own = match request {
        Request::Read(read) => Access { keys: shown(&read.query, None), is_exclusive: false },
        Request::Claim { access, .. } => access.clone(),
        Request::LockRows(request) => request.keys.first().map(|(key, mode)| mode.access(key))?,
        _ => request.write()?.accesses().find(meets)?,
    };
    let held = lock.accesses.iter().filter(|held| held.is_exclusive || own.is_exclusive);
    let common = held.filter_map(|held| {
        let first = (&held.keys.start).max(&own.keys.start);
        (held.keys.contains(first) && own.keys.contains(first)).then_some(first)
    });
    common.min().cloned()
}

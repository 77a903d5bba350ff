//! Claims reserve keys for a transaction, so that it loses to no younger one. Safety does not depend on them.

use std::collections::BTreeMap;

use raft::{LogIndex, Time};

use super::Transactions;
use crate::engine::Engine;
use crate::replica::read::{HeldReply, Waiting};
use crate::replica::write::Refused;
use crate::replica::{Gathered, Host, Replica, SHORT_MILLIS, StoreFault};
use crate::request::{Reply, Request, RequestError, Token};
use crate::transaction::{Access, AccessTable, Priority};

/// The limit for the claims of a range, in bytes.
const MAX_BYTES: usize = 8 << 20;

/// Claims by transaction and by key. Those of several transactions may collide: they then form a queue by age.
#[derive(Debug, Default)]
pub(super) struct Claims {
    /// With the time at which they expire.
    by_owner: BTreeMap<Priority, (Time, Vec<Access>)>,
    table: AccessTable<Priority>,
    bytes: usize,
}

impl Claims {
    pub(super) fn is_empty(&self) -> bool {
        self.by_owner.is_empty()
    }

    pub(super) fn has(&self, owner: Priority) -> bool {
        self.by_owner.contains_key(&owner)
    }

    /// Adds claims. A new one renews the others of its owner. Returns whether there was room.
    pub(super) fn add<L, E>(&mut self, host: &Host<'_, L, E>, owner: Priority, accesses: &[Access]) -> bool {
        if accesses.is_empty() {
            return true;
        }
        if self.bytes >= MAX_BYTES || self.table.is_full_for(accesses) {
            return false;
        }
        let (expires, own) = self.by_owner.entry(owner).or_default();

        for access in accesses.iter().map(Access::detached) {
            if self.table.insert(owner, &access) {
                *expires = host.now.time + host.settings.raft.election_timeout;
                self.bytes += access.size();
                own.push(access);
            }
        }
        true
    }

    pub(super) fn renew(&mut self, owner: Priority, until: Time) {
        self.by_owner.entry(owner).and_modify(|(expires, _)| *expires = until);
    }

    fn release(&mut self, owner: Priority) {
        if let Some((_, accesses)) = self.by_owner.remove(&owner) {
            self.table.remove(owner, &accesses);
            self.bytes -= accesses.iter().map(Access::size).sum::<usize>();
        }
    }

    /// Ends the claims that have expired, and returns the number of their owners.
    pub(super) fn expire(&mut self, now: Time) -> u64 {
        let expired = self.by_owner.iter().filter(|(_, (expires, _))| *expires <= now);
        let owners: Vec<_> = expired.map(|(owner, _)| *owner).collect();
        owners.iter().for_each(|owner| self.release(*owner));
        owners.len() as u64
    }

    /// Returns the transaction just ahead in the queue. By waiting for that one, each waiter is only woken in its turn.
    pub(super) fn ahead_of(&self, priority: Priority, accesses: &[Access]) -> Option<Priority> {
        accesses
            .iter()
            .flat_map(|access| self.table.colliding(access))
            .filter(|owner| *owner < priority)
            .max()
    }
}

impl Transactions {
    pub(super) fn release(&mut self, owner: Priority) {
        self.claims.release(owner);
        self.wanted.release(owner);
    }
}

impl Replica {
    /// Grants a claim whose turn has come.
    pub(in crate::replica) fn claim<L, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
        token: Token,
        priority: Priority,
        access: &Access,
    ) -> Result<Result<(), Refused>, StoreFault> {
        let timestamp = self.evaluate(host, |evaluator, clock| {
            Ok(if evaluator.state.is_child() { clock.0 } else { evaluator.overlay.timestamp() })
        })?;
        Ok(timestamp.and_then(|timestamp| {
            let bounds = self.state.descriptor().bounds();
            let here = access.within(&bounds);
            if !self.transactions().is_some_and(|own| own.claims.add(host, priority, here.as_slice())) {
                return Err(RequestError::Busy {
                    what: "too many keys are claimed",
                    delay_millis: SHORT_MILLIS,
                }
                .into());
            }
            // The first range takes the timestamp from an entry that may be in flight.
            let on = if self.state.is_child() { LogIndex::ZERO } else { self.raft.last_position().index };
            let reply = Ok(Reply::Claimed { timestamp, resume: access.keys.beyond(&bounds) });
            Ok(self.confirm(host, Waiting::Reply(HeldReply { token, reply, on }))?)
        }))
    }

    /// Ends the claims of a transaction whose write is being evaluated.
    pub(in crate::replica) fn end_claims(&mut self, priority: Option<Priority>) {
        if let Some((own, priority)) = self.transactions().zip(priority) {
            own.release(priority);
        }
    }

    /// Ends the claims of a transaction at the request of its client, including those that wait for their turn.
    pub(in crate::replica) fn release_claims(&mut self, token: Token, owner: Priority, out: &mut Gathered) {
        let Some(own) = self.transactions() else { return out.refuse(token, self.not_ready()) };
        if own.claims.has(owner) {
            own.release(owner);
            for call in own
                .waiters
                .remove(|call| matches!(call.request, Request::Claim { priority, .. } if priority == owner))
            {
                let what = "the claim was released while it waited";
                out.refuse(call.token, RequestError::Busy { what, delay_millis: SHORT_MILLIS });
            }
        }
        out.reply(token, Reply::Done);
    }
}

//! Claims reserve keys for a transaction, so that it loses to no younger one. Safety does not depend on them.

use std::collections::{BTreeMap, VecDeque};

use keys::KeyPosition;
use raft::{LogIndex, Time};
use storage::engine::Engine;

use super::Transactions;
use super::waiting::TIMEOUT_ELECTIONS;
use crate::command::request::{Operation, Request, RequestError, Response, Token, Write};
use crate::command::transaction::{Access, AccessTable, Priority};
use crate::mutant::{Mutant, planted};
use crate::replica::requests::{HeldResponse, Refused, Waiting};
use crate::replica::{Context, Outbox, Replica, SHORT_MILLIS, StoreFault};

/// The limit for the claims of a range, in bytes.
const MAX_BYTES: usize = 8 << 20;
/// The round trips by which a claim lasts longer at a distance: a few more claims, some reads, and the commit.
const CLAIM_TRIPS: u32 = 10;
/// The round trips from a conflict until the next try of its transaction arrives.
const NEXT_TRY_TRIPS: u32 = 4;
/// The election timeouts that a claim lasts once its owner has outlasted one: less than a write is willing to wait.
const EXTENDED_TIMEOUTS: u32 = TIMEOUT_ELECTIONS - 1;
/// How many expiries are remembered.
const MAX_EXPIRED: usize = 256;

/// The claims for the next try of a transaction.
#[derive(Debug)]
pub(in crate::replica) struct NextTry(Priority, Vec<Access>);

/// Claims by transaction and by key. Those of several transactions may collide: they then form a queue by age.
#[derive(Debug, Default)]
pub(super) struct Claims {
    by_owner: BTreeMap<Priority, Owned>,
    table: AccessTable<Priority>,
    bytes: usize,
    /// The last owners whose claims have expired. One that claims again is slow, not gone.
    expired: VecDeque<Priority>,
}

/// The claims of one transaction.
#[derive(Debug, Default)]
struct Owned {
    accesses: Vec<Access>,
    expires: Time,
    /// Whether they are those of a conflict. Nobody may be there to use or release them, so they expire early.
    are_brief: bool,
    /// Whether earlier claims of the transaction have expired.
    are_extended: bool,
}

impl Owned {
    fn renew<L, E>(&mut self, context: &Context<'_, L, E>) {
        let timeout = context.settings.raft.election_timeout;
        let usual = timeout + CLAIM_TRIPS * context.settings.round_trip;
        let lifetime = if self.are_extended { usual.max(EXTENDED_TIMEOUTS * timeout) } else { usual };
        self.expires = context.now.time + lifetime;
    }
}

impl Claims {
    pub(super) fn is_empty(&self) -> bool {
        self.by_owner.is_empty()
    }

    pub(super) fn has(&self, owner: Priority) -> bool {
        self.by_owner.contains_key(&owner)
    }

    /// Adds claims. A new one renews the others of its owner. Returns whether there was room.
    pub(super) fn add<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        owner: Priority,
        accesses: &[Access],
    ) -> bool {
        if accesses.is_empty() {
            return true;
        }
        if self.bytes >= MAX_BYTES || self.table.is_full_for(accesses) {
            return false;
        }
        let own = self.by_owner.entry(owner).or_insert_with(|| Owned {
            are_extended: self.expired.contains(&owner) && !planted(Mutant::ClaimNotExtended),
            ..Owned::default()
        });
        let mut renews = std::mem::take(&mut own.are_brief);
        for access in accesses.iter().map(Access::detached) {
            if self.table.insert(owner, &access) {
                renews = true;
                self.bytes += access.size();
                own.accesses.push(access);
            }
        }
        if renews {
            own.renew(context);
        }
        true
    }

    /// Gives the claims of a transaction their full time again.
    pub(super) fn renew<L, E>(&mut self, context: &Context<'_, L, E>, owner: Priority) {
        self.by_owner.entry(owner).and_modify(|own| own.renew(context));
    }

    fn release(&mut self, owner: Priority) {
        if let Some(Owned { accesses, .. }) = self.by_owner.remove(&owner) {
            self.table.remove(owner, &accesses);
            self.bytes -= accesses.iter().map(Access::size).sum::<usize>();
        }
    }

    /// Ends the claims that have expired, and returns the number of their owners.
    pub(super) fn expire(&mut self, now: Time) -> u64 {
        let expired = self.by_owner.iter().filter(|(_, own)| own.expires <= now);
        let owners: Vec<_> = expired.map(|(owner, own)| (*owner, own.are_brief)).collect();
        // The oldest transactions are forgotten last.
        for &(owner, were_brief) in owners.iter().rev() {
            self.release(owner);
            if !were_brief {
                self.expired.push_front(owner);
                self.expired.truncate(MAX_EXPIRED);
            }
        }
        owners.len() as u64
    }

    /// Returns the transaction just ahead in the queue. By waiting for that one, each waiter is only woken in its turn.
    pub(super) fn ahead_of<'a>(
        &self,
        priority: Priority,
        accesses: impl IntoIterator<Item = &'a Access>,
    ) -> Option<Priority> {
        accesses
            .into_iter()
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
        context: &Context<'_, L, E>,
        token: Token,
        priority: Priority,
        access: &Access,
    ) -> Result<Result<(), Refused>, StoreFault> {
        let timestamp = self.evaluate(context, |evaluator, clock| {
            Ok(if evaluator.state.kind().uses_oracle() { clock.0 } else { evaluator.overlay.timestamp() })
        })?;
        Ok(timestamp.and_then(|timestamp| {
            let bounds = self.state.descriptor().bounds();
            let here = access.within(&bounds);
            if !self.transactions().is_some_and(|own| own.claims.add(context, priority, here.as_slice())) {
                return Err(RequestError::Busy {
                    what: "too many keys are claimed",
                    delay_millis: SHORT_MILLIS,
                }
                .into());
            }
            // The first range takes the timestamp from an entry that may be in flight.
            let on = if self.state.kind().uses_oracle() {
                LogIndex::ZERO
            } else {
                self.group.raft().last_position().index
            };
            let response = Ok(Response::Claimed { timestamp, resume: access.keys.beyond(&bounds) });
            Ok(self.confirm(context, Waiting::Response(HeldResponse { token, response, on }))?)
        }))
    }

    /// Ends the claims of a transaction whose write is being evaluated. Returns those that it wants after a conflict.
    pub(in crate::replica) fn end_claims(
        &mut self,
        priority: Option<Priority>,
        write: &Write,
    ) -> Option<NextTry> {
        let priority = priority?;
        self.transactions()?.release(priority);
        let operations = write.claims_on_conflict.then_some(&write.operations)?;
        let keys = operations.iter().map(Operation::keys);
        let keys = keys.filter(|keys| {
            keys.end.is_none() && self.state.descriptor().contains(KeyPosition::at(&keys.start))
        });
        Some(NextTry(priority, keys.map(|keys| Access { keys, is_exclusive: true }).collect()))
    }

    /// Keeps the turn of a transaction that has had a conflict. The others then wait, instead of failing with it again.
    pub(in crate::replica) fn claim_for<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        next_try: Option<NextTry>,
    ) {
        if let Some((own, NextTry(priority, accesses))) = self.transactions().zip(next_try) {
            own.claims.add(context, priority, &accesses);
            if let Some(owned) = own.claims.by_owner.get_mut(&priority) {
                let lifetime = context.settings.raft.heartbeat + NEXT_TRY_TRIPS * context.settings.round_trip;
                (owned.expires, owned.are_brief) = (context.now.time + lifetime, true);
            }
        }
    }

    /// Ends the claims of a transaction at the request of its client, including those that wait for their turn.
    pub(in crate::replica) fn release_claims(&mut self, token: Token, owner: Priority, out: &mut Outbox) {
        let Some(own) = self.transactions() else { return out.refuse(token, self.not_ready()) };
        // A commit that its client has given up must not claim anything later.
        let undecided = own.undecided.values_mut().filter_map(|coordination| coordination.call.as_mut());
        for call in own.waiters.calls_mut().chain(undecided).filter(|call| call.priority() == Some(owner)) {
            if let Some(write) = call.request.write_mut() {
                write.claims_on_conflict = false;
            }
        }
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
        out.respond(token, Response::Done);
    }
}

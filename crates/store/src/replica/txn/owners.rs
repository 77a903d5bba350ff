//! What a leader knows about the owners of [intents](crate::command::intent). It reads their records, and resolves the
//! intents of those that have ended: at once where a request waits for that, and else a page in each round.

use std::collections::BTreeMap;

use bytes::Bytes;
use keys::{Bounds, Timestamp};
use raft::{LogIndex, Time};
use storage::engine::Engine;

use super::waiting::Obstacle;
use super::{Silence, Transactions};
use crate::command::effects::Body;
use crate::command::intent::{LockOwner, Verdict};
use crate::command::request::{Call, Request, RequestError};
use crate::command::transaction::{Message, TxnStep};
use crate::mutant::{Mutant, planted};
use crate::range::read::{Current, newest};
use crate::range::{Proposal, RangeState, Wanted};
use crate::replica::oracle::Job;
use crate::replica::requests::{Awaits, Refused};
use crate::replica::{Context, Outbox, Replica, StoreFault};

/// How many owners get a page resolved in one round, unless requests wait for them.
const OWNERS_PER_ROUND: usize = 8;
/// How many spans may wait for an owner's next entry. The requests for further ones ask again after it.
const MAX_WANTED: usize = 1_024;
/// For a planted bug: the rounds after which an open owner is taken for aborted.
const EXPIRY_ROUNDS: u32 = 10;

/// The owners that have locks in the range, or that a request has asked about.
#[derive(Debug, Default)]
pub(super) struct Owners {
    probes: BTreeMap<LockOwner, OwnerProbe>,
    /// The number of the last probe.
    last: u64,
}

/// What is known about an owner.
#[derive(Debug)]
struct OwnerProbe {
    /// Names it in an [`Obstacle`].
    number: u64,
    verdict: Verdict,
    /// The highest timestamp at which a request needs to know whether it is open.
    needed_at: Timestamp,
    /// Whether a read of its record is under way.
    is_asked: bool,
    silence: Silence,
    /// Until when a request may wait for it, even if it has no locks here.
    needed_until: Time,
    wanted: Vec<Wanted>,
    resolving: Resolving,
}

/// The state of the one entry that resolves what is wanted of an owner.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Resolving {
    Idle,
    /// It waits for a timestamp.
    Queued,
    /// The waiting requests can go on once the log is applied up to here.
    Proposed(LogIndex),
}

impl OwnerProbe {
    fn ask(&mut self, state: &RangeState, owner: &LockOwner, out: &mut Outbox) {
        self.is_asked = true;
        let (from, to) = (state.descriptor().start.clone(), owner.record.clone());
        out.router.steps.push(Message { transaction: owner.opened, from, to, step: TxnStep::ReadRecord });
    }

    fn want(&mut self, wanted: impl IntoIterator<Item = Wanted>) {
        let room = MAX_WANTED.saturating_sub(self.wanted.len());
        self.wanted.extend(wanted.into_iter().take(room));
    }
}

impl Owners {
    pub(super) fn is_empty(&self) -> bool {
        self.probes.is_empty()
    }

    fn probe(&mut self, owner: &LockOwner) -> &mut OwnerProbe {
        self.probes.entry(owner.detached()).or_insert_with(|| {
            self.last += 1;
            OwnerProbe {
                number: self.last,
                verdict: Verdict::Open(Timestamp::ZERO),
                needed_at: Timestamp::ZERO,
                is_asked: false,
                silence: Silence::default(),
                needed_until: Time::ZERO,
                wanted: Vec::new(),
                resolving: Resolving::Idle,
            }
        })
    }
}

impl Transactions {
    /// Lets a request wait until the owner is known to have ended, or to be open `at` a timestamp.
    pub(super) fn await_verdict<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        state: &RangeState,
        (owner, at): (&LockOwner, Timestamp),
        mut call: Call,
        out: &mut Outbox,
    ) {
        let probe = self.owners.probe(owner);
        probe.needed_at = probe.needed_at.max(at);
        probe.needed_until = probe.needed_until.max(call.deadline(context));
        if !probe.is_asked {
            probe.silence = Silence::default();
            probe.ask(state, owner, out);
        }
        let obstacle = Obstacle::Verdict(probe.number, at);
        self.wait(context, obstacle, call, out);
    }

    /// Has intents of an owner that has ended resolved. Returns what to wait for until that is done.
    pub(super) fn want_resolved(&mut self, owner: &LockOwner, wanted: Vec<Wanted>) -> Obstacle {
        let probe = self.owners.probe(owner);
        probe.want(wanted);
        Obstacle::Resolution(probe.number)
    }

    /// Takes the result of a read of a record. Results may come late and out of order, but each stays true.
    pub(super) fn told_verdict(
        &mut self,
        state: &RangeState,
        owner: &LockOwner,
        told: Verdict,
        out: &mut Outbox,
    ) {
        let Some(probe) = self.owners.probes.get_mut(owner) else { return };
        probe.is_asked = false;
        probe.verdict = match (probe.verdict, told) {
            (Verdict::Open(_), Verdict::Open(_)) if planted(Mutant::OwnerOpenForGood) => {
                Verdict::Open(Timestamp::MAX.previous())
            }
            (Verdict::Open(known), Verdict::Open(told)) => Verdict::Open(known.max(told)),
            (Verdict::Open(_), ended) | (ended, _) => ended,
        };
        let (number, verdict) = (probe.number, probe.verdict);
        let is_known_at = |at| verdict.ended_at().is_some() || verdict.allows_read_at(at);
        if !is_known_at(probe.needed_at) {
            probe.ask(state, owner, out);
        }
        let is_answered =
            |obstacle| matches!(obstacle, Obstacle::Verdict(of, at) if of == number && is_known_at(at));
        for call in self.waiters.take_all(is_answered) {
            if verdict.ended_at().is_some() || matches!(call.request, Request::Read(_)) {
                out.router.returned.push(call);
            } else {
                self.lock_out(&call, owner, out);
            }
        }
    }

    /// Refuses a request because of an open owner. It may stay for long, so its client has to do the waiting.
    pub(super) fn lock_out(&mut self, call: &Call, owner: &LockOwner, out: &mut Outbox) {
        out.transactions.locked_out += 1;
        self.give_up(call, RequestError::LockedBy { owner: owner.detached() }, out);
    }
}

impl Replica {
    fn owner_probe(&mut self, owner: &LockOwner) -> Option<&mut OwnerProbe> {
        self.transactions()?.owners.probes.get_mut(owner)
    }

    /// Returns what the reads of an owner's record have shown so far.
    pub(super) fn known_verdict(&self, owner: &LockOwner) -> Verdict {
        let probe = self.leadership.as_ref().and_then(|of| of.transactions.owners.probes.get(owner));
        probe.map_or(Verdict::Open(Timestamp::ZERO), |probe| probe.verdict)
    }

    /// The same, but before the first split every replica has the record, and judges by its applied state.
    pub(super) fn verdict<L, E: Engine>(
        &self,
        context: &Context<'_, L, E>,
        owner: &LockOwner,
    ) -> Result<Verdict, StoreFault> {
        let known = self.known_verdict(owner);
        if self.state.kind().uses_oracle() || known.ended_at().is_some() || !self.state.kind().has_keys() {
            return Ok(known);
        }
        let record = newest(&Current(context.engine), &owner.record)?;
        Ok(Verdict::of(owner.opened, self.state.applied().timestamp, record.as_ref()))
    }

    /// Returns whether the next entry may end the locks of an owner with this verdict. A timestamp that was granted before
    /// the decision would let other writes get in below the commit.
    pub(super) fn may_resolve(&self, verdict: Verdict) -> bool {
        let granted = self.leadership.as_ref().and_then(|leadership| leadership.timestamps.granted());
        let is_later = |ended| granted.is_none_or(|granted| granted > ended);
        verdict.ended_at().is_some_and(|ended| is_later(ended) || planted(Mutant::ResolvedBeforeDecision))
    }

    /// Does a round: asks about the open owners, and resolves a page for some of the others.
    pub(super) fn tend_owners<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        let mut held = Vec::new();
        for holder in self.overlay().into_iter().flat_map(|overlay| overlay.holders().iter()) {
            held.push((holder.owner.clone(), self.verdict(context, &holder.owner)?));
        }
        let (Some(leadership), state) = (&mut self.leadership, &self.state) else { return Ok(()) };
        let (own, mut pages) = (&mut leadership.transactions, 0);
        let everything = Wanted { keys: Bounds { start: Bytes::new(), end: Bytes::new() }, reverse: false };
        for (owner, verdict) in &held {
            let probe = own.owners.probe(owner);
            probe.needed_until =
                probe.needed_until.max(context.now.time + context.settings.raft.election_timeout);
            if planted(Mutant::IntentsExpire)
                && probe.silence.0 > EXPIRY_ROUNDS
                && verdict.ended_at().is_none()
            {
                probe.verdict = Verdict::Missing(Timestamp::ZERO);
            }
            if verdict.ended_at().is_some() && pages < OWNERS_PER_ROUND && !planted(Mutant::LeftIntentsStay) {
                pages += 1;
                probe.want((!probe.wanted.contains(&everything)).then(|| everything.clone()));
            }
        }
        own.owners.probes.retain(|owner, probe| {
            context.now.time < probe.needed_until || state.holders().of(owner).is_some()
        });
        for (owner, probe) in &mut own.owners.probes {
            let is_needed = probe.is_asked || state.holders().of(owner).is_some();
            if probe.silence.repeats()
                && is_needed
                && probe.verdict.ended_at().is_none()
                && state.kind().uses_oracle()
            {
                probe.ask(state, owner, out);
            }
            // The entry that they wait for may have been refused.
            if probe.resolving == Resolving::Idle && probe.wanted.is_empty() {
                own.waiters.wake(|obstacle| obstacle == Obstacle::Resolution(probe.number), out);
            }
        }
        Ok(())
    }

    /// Lets the requests go on whose entry is applied, and begins the next entry for each owner that needs one.
    pub(in crate::replica) fn go_on_resolving<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        let applied = self.state.applied().position.index;
        let Some(own) = self.transactions().filter(|own| !own.owners.is_empty()) else { return Ok(()) };
        let mut due = Vec::new();
        for (owner, probe) in &mut own.owners.probes {
            if matches!(probe.resolving, Resolving::Proposed(index) if index <= applied) {
                probe.resolving = Resolving::Idle;
                own.waiters.wake(|obstacle| obstacle == Obstacle::Resolution(probe.number), out);
            }
            if probe.resolving == Resolving::Idle && !probe.wanted.is_empty() {
                probe.resolving = Resolving::Queued;
                due.push(owner.clone());
            }
        }
        for owner in due {
            if self.state.kind().uses_oracle() {
                self.queue(Job::ResolveIntents(owner), out);
            } else {
                self.resolve_wanted(context, &owner, out)?;
            }
        }
        Ok(())
    }

    /// Notes that the entry for an owner no longer waits for a timestamp. Returns what it was to resolve.
    pub(in crate::replica) fn resolution_dequeued(&mut self, owner: &LockOwner) -> Vec<Wanted> {
        let Some(probe) = self.owner_probe(owner) else { return Vec::new() };
        probe.resolving = Resolving::Idle;
        std::mem::take(&mut probe.wanted)
    }

    /// Proposes the entry for what is wanted of an owner. A user range must have a timestamp for that.
    pub(in crate::replica) fn resolve_wanted<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        owner: &LockOwner,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        let (wanted, verdict) = (self.resolution_dequeued(owner), self.verdict(context, owner)?);
        if !self.may_resolve(verdict) {
            return Ok(());
        }
        let entry = self.evaluate(context, |evaluator, clock| {
            evaluator.resolve_intents(owner, verdict, &wanted, clock)
        })?;
        if entry.and_then(|(entry, _)| self.propose_for_intents(context, entry, None, out)).is_err() {
            return Ok(());
        }
        let last = self.group.raft().last_position().index;
        self.owner_probe(owner).into_iter().for_each(|probe| probe.resolving = Resolving::Proposed(last));
        // Nothing else may happen in the range if there was no entry to propose.
        if last <= self.state.applied().position.index { self.go_on_resolving(context, out) } else { Ok(()) }
    }

    /// Proposes an entry, and counts its intents.
    pub(super) fn propose_for_intents<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        proposal: Option<Proposal>,
        awaits: Option<Awaits>,
        out: &mut Outbox,
    ) -> Result<(), Refused> {
        let (staged, committed, discarded) = match proposal.as_ref().map(|proposal| &proposal.effects.body) {
            Some(Body::Stage(staged)) => (staged.intents.len(), 0, 0),
            Some(Body::ResolveIntents(resolved)) => (0, resolved.changes.len(), resolved.discarded.len()),
            _ => (0, 0, 0),
        };
        self.propose(context, proposal, awaits)?;
        out.transactions.intents_staged += staged as u64;
        out.transactions.intents_committed += committed as u64;
        out.transactions.intents_discarded += discarded as u64;
        Ok(())
    }
}

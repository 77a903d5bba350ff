//! What a leader does for [transactions](crate::command::transaction), which span ranges by two-phase commit. All of it
//! is in memory, and ends with the leadership.
//!
//! ```text
//!   waiting      requests that wait for the locks and claims of others, by wound-wait
//!   claims       keys that are reserved for a moment
//!   coordinator  in the range of the anchor: collects the votes, and decides
//!   resolver     in the range of the anchor: tells the others about a commit until they have resolved their locks
//!   participant  in the other ranges: writes and resolves locks, and asks about them
//!   stranded     locks whose anchor does not answer
//!   staging      staged commits: stores and resolves intents, and keeps writes from passing them
//!   hidden       reads that meet intents
//!   owners       reads the records of their owners, and resolves the intents of those that have ended
//!   row_locks    grants row locks, and keeps writes from passing them
//!   logged_locks logs them for the next leader, and ends them
//! ```

mod claims;
mod coordinator;
mod hidden;
mod logged_locks;
mod owners;
mod participant;
mod resolver;
mod row_locks;
mod staging;
mod stranded;
mod waiting;

use std::collections::{BTreeMap, BTreeSet};

use keys::Timestamp;
use raft::Time;
use storage::engine::Engine;

use self::claims::Claims;
use self::coordinator::Coordination;
pub(super) use self::hidden::Visible;
pub(super) use self::logged_locks::Ending;
use self::owners::Owners;
use self::participant::LockProbe;
use self::resolver::Resolution;
use self::waiting::Waiters;
use super::requests::{HeldResponse, Refused};
use super::{Context, Outbox, Replica, StoreFault};
use crate::command::intent::LockOwner;
use crate::command::request::{Response, Token};
use crate::command::transaction::{Message, Priority, TxnStep};
use crate::mutant::{Mutant, planted};
use crate::range::Prescan;

/// How many ranges get a message about one transaction before the first ones have answered.
const AT_ONCE: usize = 64;

/// The transactions of one leadership.
#[derive(Debug, Default)]
pub(super) struct Transactions {
    waiters: Waiters,
    claims: Claims,
    /// The keys of writes that wait for a lock. Younger transactions write no more locks on them.
    wanted: Claims,
    /// The priority of the expiry of leases, while it waits for a lock.
    expiry: Option<Priority>,
    /// The undecided transactions that are anchored here.
    undecided: BTreeMap<Timestamp, Coordination>,
    /// The latest of them for each session and number of a write.
    attempts: BTreeMap<(Timestamp, u64), Timestamp>,
    /// Those whose commit is in flight.
    committing: BTreeSet<Timestamp>,
    /// Those whose commit is applied.
    committed: BTreeMap<Timestamp, Resolution>,
    /// What is known about the locks in this range.
    probes: BTreeMap<Timestamp, LockProbe>,
    owners: Owners,
    /// When the next round of timeouts and repeated messages is due.
    due: Time,
}

/// Counts the rounds in which a message has had no answer.
#[derive(Clone, Copy, Debug, Default)]
struct Silence(u32);

impl Silence {
    /// Counts a round, and returns whether to repeat the message. The first round may come at once.
    fn repeats(&mut self) -> bool {
        self.0 = self.0.wrapping_add(1);
        matches!(self.0, 2 | 3) || self.0.is_multiple_of(5)
    }
}

impl Transactions {
    /// Aborts the undecided transactions and routes all requests again, after a split, a merge or at the end of the
    /// leadership.
    pub(super) fn start_over(&mut self, out: &mut Outbox) {
        while let Some(&transaction) = self.undecided.keys().next() {
            self.restart(transaction, out);
        }
        self.waiters.wake(|_| true, out);
    }
}

impl Replica {
    fn transactions(&mut self) -> Option<&mut Transactions> {
        self.leadership.as_mut().map(|leadership| &mut leadership.transactions)
    }

    /// Returns when the next round is due, if this leader has anything to do with transactions.
    pub(super) fn transactions_due(&self) -> Option<Time> {
        let (overlay, own) = (self.overlay()?, &self.leadership.as_ref()?.transactions);
        let is_idle = overlay.locks().is_empty()
            && self.state.commits().is_empty()
            && overlay.holders().is_empty()
            && overlay.row_locks.is_empty()
            && own.owners.is_empty()
            && own.waiters.is_empty()
            && own.claims.is_empty()
            && own.wanted.is_empty()
            && own.undecided.is_empty()
            && own.attempts.is_empty()
            && own.committed.is_empty()
            && own.probes.is_empty();
        (!is_idle).then_some(own.due)
    }

    /// Does a round if one is due.
    pub(super) fn tend_transactions<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        let now = context.now.time;
        let is_due = self.transactions_due().is_some_and(|due| due <= now);
        let Some(leadership) = self.leadership.as_mut().filter(|_| is_due) else { return Ok(()) };
        let (Some(overlay), own) = (&leadership.overlay, &mut leadership.transactions) else { return Ok(()) };
        own.due = now + context.settings.raft.heartbeat;
        // Time that is spent waiting here does not count against a claim.
        for owner in own.waiters.priorities().chain(own.undecided.values().map(|of| of.priority)) {
            own.claims.renew(context, owner);
            own.wanted.renew(context, owner);
        }
        out.transactions.claims_expired += own.claims.expire(now);
        own.wanted.expire(now);
        own.refuse_stranded(context, overlay.locks(), out);
        own.tend_waiters(now, out);
        own.tend_undecided(now, out);
        own.tend_commits(&self.state, out);
        own.tend_locks(&self.state, overlay, out);
        out.transactions.row_locks_expired += self.tend_row_locks(context)?;
        self.tend_owners(context, out)
    }

    /// Acts on the entries that were applied.
    pub(super) fn transactions_applied(&mut self, was_reshaped: bool, out: &mut Outbox) {
        let Some(leadership) = &mut self.leadership else { return };
        leadership.transactions.announce_commits(&self.state, out);
        if was_reshaped && !planted(Mutant::DecidesAfterSplit) {
            leadership.transactions.start_over(out);
        }
    }

    /// Takes a message that needs no timestamp. Returns the others, which are served as requests.
    pub(crate) fn hear<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        message: Box<Message>,
        out: &mut Outbox,
    ) -> Option<Box<Message>> {
        self.follow_role(context, out);
        let transaction = message.transaction;
        match message.step {
            TxnStep::Prepare(..) | TxnStep::Inquire { .. } | TxnStep::Resolve(_) | TxnStep::ReadRecord => {
                return Some(message);
            }
            TxnStep::Vote(vote) if self.transactions()?.undecided.contains_key(&transaction) => {
                self.transactions()?.count_vote(context, transaction, &message.from, vote, out);
            }
            TxnStep::Vote(vote) if vote.is_final() => {}
            // The lock may have been written after its range was told about the abort.
            TxnStep::Vote(_) => {
                return Some(Box::new(Message { step: TxnStep::Inquire { aborts: false }, ..*message }));
            }
            TxnStep::Blocked => self.transactions()?.told_blocked(transaction, out),
            TxnStep::Undecided(timestamp) => self.transactions()?.told_undecided(transaction, timestamp, out),
            TxnStep::Verdict(verdict) => {
                let owner = LockOwner { record: message.from, opened: transaction };
                self.leadership.as_mut()?.transactions.told_verdict(&self.state, &owner, verdict, out);
            }
            TxnStep::Resolved(end) => {
                self.transactions()?.told_resolved(transaction, &message.from, end, out)
            }
        }
        None
    }

    /// Serves a message that has got a timestamp.
    pub(super) fn take_step<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        token: Token,
        message: &Message,
        prescan: Option<&Prescan>,
        out: &mut Outbox,
    ) -> Result<Result<(), Refused>, StoreFault> {
        let answer = match &message.step {
            TxnStep::Prepare(priority, part) => {
                self.prepare(context, message, *priority, part, prescan)?.map(Some)
            }
            TxnStep::Inquire { aborts } => {
                self.answer_inquiry(context, message.transaction, *aborts, out)?.map(Some)
            }
            TxnStep::Resolve(committed) => self.resolve(context, message.transaction, *committed, out)?,
            TxnStep::Vote(_)
            | TxnStep::Blocked
            | TxnStep::Undecided(_)
            | TxnStep::Resolved(_)
            | TxnStep::ReadRecord
            | TxnStep::Verdict(_) => Ok(None),
        };
        Ok(answer.map(|answer| match answer {
            None => out.respond(token, Response::Done),
            Some(step) if matches!(step, TxnStep::Undecided(_)) || planted(Mutant::AnswersBeforeApplied) => {
                out.respond(token, Response::TxnStep(Box::new(step)));
            }
            // The log alone proves these answers, so they do not depend on a lease.
            Some(step) => {
                let (response, on) =
                    (Ok(Response::TxnStep(Box::new(step))), self.group.raft().last_position().index);
                self.respond_when_applied(HeldResponse { token, response, on }, out);
            }
        }))
    }
}

//! What a leader does for [transactions](crate::command::transaction), which span ranges by two-phase commit. All of it
//! is in memory, and ends with the leadership.
//!
//! ```text
//!   waiting      requests that wait for the locks and claims of others, by wound-wait
//!   claims       keys that are reserved for a moment
//!   coordinator  in the range of the anchor: collects the votes, and decides
//!   resolver     in the range of the anchor: tells the others about a commit until they have resolved their locks
//!   participant  in the other ranges: lays and resolves locks, and asks about them
//!   stranded     locks whose anchor does not answer
//! ```

mod claims;
mod coordinator;
mod participant;
mod resolver;
mod stranded;
mod waiting;

use std::collections::{BTreeMap, BTreeSet};

use raft::Time;

use self::claims::Claims;
use self::coordinator::Coordination;
use self::participant::LockProbe;
use self::resolver::Resolution;
use self::waiting::Waiters;
use super::requests::{HeldReply, Refused};
use super::{Gathered, Host, Replica, StoreFault};
use crate::canary::{Canary, planted};
use crate::command::request::{Reply, Token};
use crate::command::transaction::{Message, Step};
use crate::range::Prescan;
use crate::storage::engine::Engine;
use crate::types::Timestamp;

/// How many ranges get a message about one transaction before the first ones have answered.
const AT_ONCE: usize = 64;

/// The transactions of one leadership.
#[derive(Debug, Default)]
pub(super) struct Transactions {
    waiters: Waiters,
    claims: Claims,
    /// The keys of writes that wait for a lock. Younger transactions lay no more locks on them.
    wanted: Claims,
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
    pub(super) fn start_over(&mut self, out: &mut Gathered) {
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
    pub(super) fn tend_transactions<L, E>(&mut self, host: &Host<'_, L, E>, out: &mut Gathered) {
        let now = host.now.time;
        let is_due = self.transactions_due().is_some_and(|due| due <= now);
        let Some(leadership) = self.leadership.as_mut().filter(|_| is_due) else { return };
        let (Some(overlay), own) = (&leadership.overlay, &mut leadership.transactions) else { return };
        own.due = now + host.settings.raft.heartbeat;
        // Time that is spent waiting here does not count against a claim.
        for owner in own.waiters.priorities().chain(own.undecided.values().map(|of| of.priority)) {
            own.claims.renew(owner, now + host.settings.raft.election_timeout);
            own.wanted.renew(owner, now + host.settings.raft.election_timeout);
        }
        out.transactions.claims_expired += own.claims.expire(now);
        own.wanted.expire(now);
        own.refuse_stranded(host, overlay.locks(), out);
        own.tend_waiters(now, out);
        own.tend_undecided(now, out);
        own.tend_commits(&self.state, out);
        own.tend_locks(&self.state, overlay, out);
    }

    /// Acts on the entries that were applied.
    pub(super) fn transactions_applied(&mut self, was_reshaped: bool, out: &mut Gathered) {
        let Some(leadership) = &mut self.leadership else { return };
        leadership.transactions.announce_commits(&self.state, out);
        if was_reshaped && !planted(Canary::DecidesAfterSplit) {
            leadership.transactions.start_over(out);
        }
    }

    /// Takes a message that needs no timestamp. Returns the others, which are served as requests.
    pub(crate) fn hear<L, E>(
        &mut self,
        host: &Host<'_, L, E>,
        message: Box<Message>,
        out: &mut Gathered,
    ) -> Option<Box<Message>> {
        self.follow_role(host, out);
        let transaction = message.transaction;
        match message.step {
            Step::Prepare(..) | Step::Inquire { .. } | Step::Resolve(_) => return Some(message),
            Step::Vote(vote) if self.transactions()?.undecided.contains_key(&transaction) => {
                self.transactions()?.count_vote(host, transaction, &message.from, vote, out);
            }
            Step::Vote(vote) if vote.is_final() => {}
            // The lock may have been laid after its range was told about the abort.
            Step::Vote(_) => {
                return Some(Box::new(Message { step: Step::Inquire { aborts: false }, ..*message }));
            }
            Step::Undecided(timestamp) => self.transactions()?.told_undecided(transaction, timestamp, out),
            Step::Resolved(end) => self.transactions()?.told_resolved(transaction, &message.from, end, out),
        }
        None
    }

    /// Serves a message that has got a timestamp.
    pub(super) fn take_step<L, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
        token: Token,
        message: &Message,
        prescan: Option<&Prescan>,
        out: &mut Gathered,
    ) -> Result<Result<(), Refused>, StoreFault> {
        let answer = match &message.step {
            Step::Prepare(priority, part) => self.prepare(host, message, *priority, part, prescan)?.map(Some),
            Step::Inquire { aborts } => {
                self.answer_inquiry(host, message.transaction, *aborts, out)?.map(Some)
            }
            Step::Resolve(committed) => self.resolve(host, message.transaction, *committed, out)?,
            Step::Vote(_) | Step::Undecided(_) | Step::Resolved(_) => Ok(None),
        };
        Ok(answer.map(|answer| match answer {
            None => out.reply(token, Reply::Done),
            Some(step) if matches!(step, Step::Undecided(_)) || planted(Canary::AnswersBeforeApplied) => {
                out.reply(token, Reply::Step(Box::new(step)));
            }
            // The log alone proves these answers, so they do not depend on a lease.
            Some(step) => {
                let (reply, on) = (Ok(Reply::Step(Box::new(step))), self.group.raft().last_position().index);
                self.reply_when_applied(HeldReply { token, reply, on }, out);
            }
        }))
    }
}

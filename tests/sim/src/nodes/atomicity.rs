//! Rules of commits over several ranges: the logs agree on each outcome, and prove what the ranges tell each other.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use keys::Timestamp;
use raft::RangeId;
use storage::engine::Engine;
use store::command::effects::{Body, Effects};
use store::command::transaction::{Failure, Found, Message, TxnStep, Vote};
use store::range::read::Reader;

use super::check::ensure;
use super::model::within;
use super::monitor::Monitor;
use crate::kit::Violation;

const ONE_OUTCOME: &str = "a transaction has one outcome in all ranges";

/// What the ranges have promised about transactions.
#[derive(Debug, Default)]
pub struct Promises {
    /// Each transaction commits only above this timestamp, which is the highest one once it is aborted.
    floors: BTreeMap<Timestamp, Timestamp>,
    /// The transaction of each lock that was ever written, and the start of its range.
    locked: BTreeSet<(Timestamp, Bytes)>,
    /// Messages that are checked once the monitor knows what their sender has applied.
    pub sent: Vec<Message>,
}

impl Monitor {
    /// Returns whether a range that starts in a span has yet to write its part of a committed transaction.
    fn is_unresolved(&self, transaction: Timestamp, start: &[u8], end: &[u8]) -> bool {
        let committed = self.model.committed(transaction);
        self.ranges
            .values()
            .filter(|of| within(&of.descriptor().start, start, end))
            .any(|of| of.state.locks().get(transaction).is_some_and(|lock| Some(lock.written_at) < committed))
    }

    /// Checks a command before the reference of its range applies it.
    pub(super) fn check_atomic(&mut self, range: RangeId, effects: &Effects) -> Result<(), Violation> {
        let state = &self.ranges[&range].state;
        let detail = || format!("{effects:?} in range {range}");
        match &effects.body {
            Body::Lock(lock) => {
                self.promises.locked.insert((lock.transaction, state.descriptor().start.clone()));
                Ok(())
            }
            Body::Commit(_, commit) => {
                let floor = self.promises.floors.insert(commit.transaction, Timestamp::MAX);
                ensure(floor < Some(effects.timestamp), ONE_OUTCOME, detail)
            }
            Body::Resolve { transaction, committed } => {
                self.promises.floors.insert(*transaction, Timestamp::MAX);
                let lock = state.locks().get(*transaction);
                let expected =
                    lock.map(|lock| self.model.committed(*transaction).filter(|at| lock.written_at < *at));
                ensure(expected == Some(*committed), ONE_OUTCOME, detail)
            }
            Body::ForgetCommits(all) => {
                let is_early = all.iter().any(|transaction| self.is_unresolved(*transaction, &[], &[]));
                ensure(!is_early, "a commit outlives its locks", detail)
            }
            _ => Ok(()),
        }
    }

    /// Checks the messages about transactions that were sent since the last call.
    pub(super) fn check_promises(&mut self) -> Result<(), Violation> {
        while let Some(message) = self.promises.sent.pop() {
            let (transaction, committed) = (message.transaction, self.model.committed(message.transaction));
            let holds = match &message.step {
                TxnStep::Prepare(..)
                | TxnStep::Blocked
                | TxnStep::Inquire { .. }
                | TxnStep::Vote(Vote::Refused(_) | Vote::Failed(Failure { found: Found::Conflict(_), .. })) => {
                    true
                }
                TxnStep::Vote(_) => self.promises.locked.contains(&(transaction, message.from.clone())),
                TxnStep::Undecided(at) => {
                    let floor = self.promises.floors.entry(transaction).or_default();
                    *floor = (*floor).max(*at);
                    committed.is_none_or(|committed| committed > *at)
                }
                // A commit that is forgotten counts as aborted, too.
                TxnStep::Resolve(None) => {
                    self.promises.floors.insert(transaction, Timestamp::MAX);
                    !self.is_unresolved(transaction, &[], &[])
                }
                TxnStep::Resolve(told) => *told == committed,
                TxnStep::Resolved(end) => !self.is_unresolved(transaction, &message.from, end),
            };
            ensure(holds, "ranges tell each other what their logs show", || format!("{message:?}"))?;
        }
        Ok(())
    }

    /// Returns a range that still has a lock or the record of a commit.
    pub(super) fn range_with_transaction(&self) -> Option<RangeId> {
        let mut ranges = self.user_ranges();
        ranges
            .find(|(_, of)| of.state.locks().iter().len() + of.state.commits().len() > 0)
            .map(|(range, _)| range)
    }

    /// Checks at the end of a run that the references, which keep all versions, have every change of every commit.
    pub(super) fn check_commits(&self) -> Result<(), Violation> {
        let view = self.engine.view();
        for (at, effects) in self.model.commands.iter().filter(|(_, of)| matches!(of.body, Body::Commit(..)))
        {
            for (key, value) in self.model.changes_of(effects) {
                let found = Reader::new(&view, *at, || Timestamp::ZERO).get(&key);
                let found = found.ok().map(|found| found.map(|found| (found.version, found.value)));
                ensure(found == Some(value.map(|value| (*at, value))), ONE_OUTCOME, || {
                    format!("{key:?} is {found:?} after {effects:?}")
                })?;
            }
        }
        Ok(())
    }
}

//! Rules of commits over several ranges, and of staged ones: the logs agree on each outcome, and prove what the ranges tell each other.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use keys::{Bounds, Timestamp};
use raft::RangeId;
use storage::engine::Engine;
use store::command::effects::{Body, Change, Effects};
use store::command::intent::{LockOwner, Verdict};
use store::command::transaction::{Failure, Found, Message, TxnStep, Vote};
use store::range::RangeState;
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
            Body::ResolveIntents(resolved) => {
                let decision = self.model.commands.get(&resolved.version).map(|of| self.model.changes_of(of));
                let is_decided = |change: &Change| {
                    decision.as_ref().and_then(|of| of.get(&change.key)) == Some(&change.value)
                };
                let is_new =
                    |change: &Change| !self.has_version(&change.key, resolved.version, change.value.as_ref());
                ensure(
                    resolved.changes.iter().all(|change| is_decided(change) && is_new(change)),
                    ONE_OUTCOME,
                    detail,
                )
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
                | TxnStep::ReadRecord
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
                TxnStep::Verdict(Verdict::Open(at)) => {
                    self.model.get(&message.from, *at).is_some_and(|(version, _)| version == transaction)
                }
                TxnStep::Verdict(Verdict::Committed { at, .. }) => self.model.has_version(&message.from, *at),
                TxnStep::Verdict(Verdict::Missing(at)) => self.model.get(&message.from, *at).is_none(),
            };
            ensure(holds, "ranges tell each other what their logs show", || format!("{message:?}"))?;
        }
        Ok(())
    }

    /// Returns a range that still has a lock or the record of a commit.
    pub(super) fn range_with_transaction(&self) -> Option<RangeId> {
        let has_any =
            |of: &RangeState| of.locks().iter().len() + of.commits().len() + of.holders().iter().len() > 0;
        self.ranges.iter().find(|(_, of)| !of.is_merged && has_any(&of.state)).map(|(range, _)| *range)
    }

    /// Returns whether the references have stored exactly this version. A tombstone shows by hiding an older value.
    fn has_version(&self, key: &[u8], at: Timestamp, value: Option<&Bytes>) -> bool {
        let found = Reader::new(&self.engine.view(), at, || Timestamp::ZERO).get(key);
        found.is_ok_and(|found| {
            found.map(|found| (found.version, found.value)) == value.map(|value| (at, value.clone()))
        })
    }

    /// Checks the claim that an owner has no committed change left to resolve on some keys.
    pub(super) fn check_resolved(&self, owner: &LockOwner, keys: &Bounds) -> Result<(), Violation> {
        let end = [&owner.record[..], &[0]].concat().into();
        let ended = self.model.next_versions(owner.record.clone(), end, owner.opened).next();
        let is_resolved = ended.is_some_and(|at| {
            let mut changes = self.model.changes_of(&self.model.commands[&at]).into_iter();
            changes.all(|(key, value)| {
                !keys.contains(&key)
                    || !self.model.staged_keys.contains(&key)
                    || self.has_version(&key, at, value.as_ref())
            })
        });
        ensure(is_resolved, "a record outlives the intents that it commits", || {
            format!("{owner:?} in {keys:?}")
        })
    }

    /// Checks at the end of a run that the references, which keep all versions, have every change of every commit.
    pub(super) fn check_commits(&self) -> Result<(), Violation> {
        let is_commit =
            |of: &Effects| matches!(of.body, Body::Commit(..)) || self.model.decides(of).is_some();
        for (at, effects) in self.model.commands.iter().filter(|(_, of)| is_commit(of)) {
            for (key, value) in self.model.changes_of(effects) {
                ensure(self.has_version(&key, *at, value.as_ref()), ONE_OUTCOME, || {
                    format!("{key:?} is not {value:?} after {effects:?}")
                })?;
            }
        }
        Ok(())
    }
}

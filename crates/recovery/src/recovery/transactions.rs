//! Decides on the transactions that were between their two phases.

use std::collections::BTreeMap;

use proto::admin::v1::{CommittedTransaction, KeySpan};

use super::logs::{Log, Logs, id_of};
use super::spans::{self, Condition, Span};
use crate::keys::Keys;
use crate::mutant::{Mutant, planted};

/// What becomes of the transactions. The locks of all others are discarded, because they were aborted.
#[derive(Debug, Default)]
pub(super) struct Outcomes {
    /// The versions of the committed ones that still have locks.
    pub(super) committed: BTreeMap<u64, u64>,
    pub(super) doubtful: BTreeMap<u64, Vec<KeySpan>>,
    pub(super) torn: Vec<CommittedTransaction>,
}

pub(super) fn decide(logs: &Logs<'_>, spans: &[Span]) -> Outcomes {
    let mut commits = BTreeMap::<u64, &CommittedTransaction>::new();
    for commit in logs.iter().flat_map(|log| shown_by(log, spans)) {
        let known = commits.entry(commit.transaction).or_insert(commit);
        *known = std::cmp::max_by_key(*known, commit, |of| of.parts.len());
    }
    let is_damaged = |span: &Span| span.condition != Condition::Intact;
    let is_torn = |commit: &&CommittedTransaction| {
        commit.parts.iter().any(|part| spans::within(spans, part).any(is_damaged))
            && !planted(Mutant::TornCommitNotReported)
    };
    let torn = commits.values().copied().filter(is_torn).cloned().collect();
    let mut outcomes = Outcomes { torn, ..Outcomes::default() };
    for span in spans {
        let copies = span.source.into_iter().flat_map(|source| logs.copies_of(source.range));
        let winner = copies.map(|held| held.copy).find(|copy| Some(id_of(copy)) == span.source);
        for lock in winner.into_iter().flat_map(|copy| &copy.locks) {
            let Some(keys) = lock.keys.as_ref().and_then(|keys| keys.intersection(&span.keys)) else {
                continue;
            };
            // The lost majority may have resolved the lock, whereupon the anchor has forgotten the commit.
            let is_doubtful = is_damaged(span) || spans::at(spans, &lock.anchor).is_none_or(is_damaged);
            match commits.get(&lock.transaction) {
                Some(_) if planted(Mutant::CommittedLockDropped) => {}
                Some(commit) => _ = outcomes.committed.insert(lock.transaction, commit.timestamp),
                None if is_doubtful && !planted(Mutant::DoubtNotReported) => {
                    outcomes.doubtful.entry(lock.transaction).or_default().push(keys);
                }
                None => {}
            }
        }
        // The new cluster goes by the record that survives, which the lost majority may have replaced or deleted.
        for intents in span.intents.iter().filter(|_| !planted(Mutant::DoubtfulIntentsNotReported)) {
            if is_damaged(span) || spans::at(spans, &intents.record).is_none_or(is_damaged) {
                outcomes.doubtful.entry(intents.opened).or_default().extend(intents.keys.clone());
            }
        }
    }
    outcomes
}

/// Returns the commits that a log proves, or that take effect with it. A commit at the end of the log may never have been
/// agreed on, so it only counts if the keys of its anchor, which is its first part, are taken from there.
fn shown_by<'a>(log: Log<'a>, spans: &[Span]) -> impl Iterator<Item = &'a CommittedTransaction> {
    let proven = log.replica.committed.iter().flat_map(|committed| &committed.commits);
    let adopted = log.replayed().into_iter().flat_map(move |replayed| {
        let wins = |anchor: &KeySpan| {
            let source = spans::at(spans, &anchor.start).and_then(|span| span.source);
            replayed.copies.iter().any(|copy| Some(id_of(copy)) == source)
        };
        replayed.commits.iter().filter(move |commit| commit.parts.first().is_none_or(wins))
    });
    proven.chain(adopted)
}

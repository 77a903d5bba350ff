//! The term of every entry in the log, stored as runs. Terms change rarely, so the whole log takes a few
//! words, and no entry has to be read back to find its term.

use std::collections::VecDeque;

use crate::types::{LogIndex, LogPosition, Term};

/// The terms from the base of the log to its last entry.
#[derive(Clone, PartialEq, Eq, Debug)]
#[repr(C)]
pub(crate) struct Terms {
    last: LogPosition,
    base: LogPosition,
    /// The first entry of each run, in order.
    runs: VecDeque<LogPosition>,
    /// The first entry of each run before the base, as far back as they are known.
    past: VecDeque<LogPosition>,
}

/// The maximum number of terms that are remembered from before the base of the log.
pub const MOST_PAST_TERMS: usize = 1024;

impl Terms {
    pub(crate) fn new(base: LogPosition) -> Self {
        Self { base, last: base, runs: VecDeque::new(), past: VecDeque::new() }
    }

    pub(crate) fn base(&self) -> LogPosition {
        self.base
    }

    pub(crate) fn last(&self) -> LogPosition {
        self.last
    }

    /// Returns the term at `index`, or `None` outside the log. It never makes up a term 0.
    pub(crate) fn at(&self, index: LogIndex) -> Option<Term> {
        // Nearly every lookup is for the last entry or the last run.
        if index == self.last.index {
            return Some(self.last.term);
        }
        if index == self.base.index {
            return Some(self.base.term);
        }
        if index < self.base.index || index > self.last.index {
            return None;
        }
        if let Some(back) = self.runs.back()
            && back.index <= index
        {
            return Some(back.term);
        }
        let after = self.runs.partition_point(|run| run.index <= index);
        self.runs.get(after.checked_sub(1)?).map(|run| run.term)
    }

    /// Returns the term at an `index` before the base, if it is still known.
    pub(crate) fn past_at(&self, index: LogIndex) -> Option<Term> {
        let after = self.past.partition_point(|run| run.index <= index);
        let run = self.past.get(after.checked_sub(1)?)?;
        (index < self.base.index).then_some(run.term)
    }

    /// Returns whether the log holds exactly this entry, or starts after it.
    pub(crate) fn contains(&self, position: LogPosition) -> bool {
        self.at(position.index) == Some(position.term)
    }

    pub(crate) fn push(&mut self, position: LogPosition) {
        assert_eq!(position.index, self.last.index.next(), "log entries are consecutive");
        assert!(position.term >= self.last.term, "terms never decrease along the log");
        if self.runs.back().is_none_or(|run| run.term < position.term) {
            self.runs.push_back(position);
        }
        self.last = position;
    }

    /// Removes `from` and everything after it.
    pub(crate) fn truncate(&mut self, from: LogIndex) {
        assert!(from > self.base.index, "the base is never truncated");
        while self.runs.back().is_some_and(|run| run.index >= from) {
            self.runs.pop_back();
        }
        let term = self.runs.back().map_or(self.base.term, |run| run.term);
        self.last = LogPosition::new(self.last.index.min(from.prev()), term);
    }

    /// Replaces the terms remembered from before the base by those in `applied`.
    pub(crate) fn remember(&mut self, applied: impl IntoIterator<Item = LogPosition>) {
        self.past.clear();
        for entry in applied.into_iter().take_while(|entry| entry.index <= self.base.index) {
            if self.past.back().is_none_or(|run| run.term != entry.term) {
                self.past.push_back(entry);
            }
        }
    }

    /// Moves the base to `base`, which is in the log.
    pub(crate) fn compact(&mut self, base: LogPosition) {
        let gone = self.runs.iter().take_while(|run| run.index <= base.index);
        let known = self.past.back().map(|run| run.term);
        self.past.extend(gone.filter(|run| Some(run.term) != known));
        let too_many = self.past.len().saturating_sub(MOST_PAST_TERMS);
        self.past.drain(..too_many);
        while self.runs.get(1).is_some_and(|run| run.index <= base.index.next()) {
            self.runs.pop_front();
        }
        if self.last.index == base.index {
            self.runs.clear();
        } else if let Some(first) = self.runs.front_mut() {
            first.index = first.index.max(base.index.next());
        }
        self.base = base;
    }

    /// Returns the last index at or below `hint.index` whose term is at most `hint.term`, where two logs may
    /// still agree. This skips whole terms (§3.5).
    pub(crate) fn last_not_above(&self, hint: LogPosition) -> LogIndex {
        if self.base.term > hint.term {
            return self.base.index.prev().min(hint.index);
        }
        let above = self.runs.partition_point(|run| run.term <= hint.term);
        let last = self.runs.get(above).map_or(self.last.index, |run| run.index.prev());
        last.min(hint.index)
    }

    /// Returns the number of runs.
    pub(crate) fn runs(&self) -> usize {
        self.runs.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn at(index: u64, term: u64) -> LogPosition {
        LogPosition::new(LogIndex(index), Term(term))
    }

    /// The same terms in a plain vector.
    #[derive(Default)]
    struct Model {
        base: (u64, u64),
        terms: Vec<u64>,
        /// The terms before the base, from index 1 on.
        past: Vec<u64>,
    }

    impl Model {
        fn last(&self) -> u64 {
            self.base.0 + self.terms.len() as u64
        }
        fn at(&self, index: u64) -> Option<u64> {
            if index == self.base.0 {
                return Some(self.base.1);
            }
            let offset = index.checked_sub(self.base.0 + 1)?;
            self.terms.get(usize::try_from(offset).ok()?).copied()
        }
    }

    proptest! {
        #[test]
        fn matches_a_plain_vector(steps in prop::collection::vec((0u8..4, 0u64..6), 1..200)) {
            let mut terms = Terms::new(at(0, 0));
            let mut model = Model::default();
            for (step, n) in steps {
                match step {
                    0 | 1 => {
                        let term = model.at(model.last()).unwrap() + n / 4;
                        terms.push(at(model.last() + 1, term));
                        model.terms.push(term);
                    }
                    2 => {
                        let from = (model.base.0 + 1 + n).min(model.last() + 1);
                        terms.truncate(LogIndex(from));
                        model.terms.truncate((from - model.base.0 - 1) as usize);
                    }
                    _ => {
                        let to = (model.base.0 + n).min(model.last());
                        let term = model.at(to).unwrap();
                        terms.compact(at(to, term));
                        model.past.extend(model.terms.drain(..(to - model.base.0) as usize));
                        model.base = (to, term);
                    }
                }
                prop_assert_eq!(terms.last(), at(model.last(), model.at(model.last()).unwrap()));
                for (index, term) in (1..model.base.0).zip(&model.past) {
                    prop_assert_eq!(terms.past_at(LogIndex(index)), Some(Term(*term)));
                }
                prop_assert_eq!(terms.past_at(LogIndex(0)), None);
                prop_assert_eq!(terms.past_at(LogIndex(model.base.0)), None);
                for index in 0..model.last() + 3 {
                    prop_assert_eq!(terms.at(LogIndex(index)), model.at(index).map(Term));
                    let naive = (model.base.0..=index.min(model.last()))
                        .rev()
                        .find(|i| model.at(*i).is_some_and(|t| t <= n));
                    if let Some(naive) = naive {
                        prop_assert_eq!(terms.last_not_above(at(index, n)), LogIndex(naive));
                    }
                }
            }
        }
    }
}

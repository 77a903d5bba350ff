//! Counts elections while ranges split and merge.

use std::collections::BTreeMap;

use proto::admin::v1::Range;

/// The id of the first range. Its split turns it into the system range, which is not listed.
const FIRST_RANGE: u64 = 1;

/// The latest term in which each range was seen with a leader, by the id of the range.
#[derive(Debug)]
pub(super) struct Terms(BTreeMap<u64, u64>);

impl Terms {
    /// Collects the term of the `first` range, or of etcd, and those of the listed ranges.
    pub(super) fn of(first: u64, ranges: &[Range]) -> Self {
        let led = ranges.iter().filter(|range| range.leader != 0).map(|range| (range.id, range.term));
        Self(led.chain([(FIRST_RANGE, first)]).collect())
    }

    /// Takes `later` terms, and returns how many have begun meanwhile. A new range counts from the first time that it is
    /// seen with a leader, because a split always needs an election.
    pub(super) fn advance(&mut self, later: Self) -> u64 {
        let rise = |(range, term): (u64, u64)| {
            let known = self.0.entry(range).or_insert(term);
            let rise = term.saturating_sub(*known);
            *known += rise;
            rise
        };
        later.0.into_iter().map(rise).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each range is an id, a term and a leader.
    fn terms(first: u64, ranges: &[(u64, u64, u64)]) -> Terms {
        let range = |&(id, term, leader)| Range { id, term, leader, ..Range::default() };
        Terms::of(first, &ranges.iter().map(range).collect::<Vec<_>>())
    }

    #[test]
    fn elections_count_once_in_every_range() {
        let mut known = terms(1, &[(1, 1, 3)]);
        assert_eq!(known.advance(terms(2, &[(1, 2, 3)])), 1);
        assert_eq!(known.advance(terms(2, &[(2, 3, 3), (3, 4, 3)])), 0);
        assert_eq!(known.advance(terms(2, &[(2, 4, 0), (3, 6, 1)])), 2);
        assert_eq!(known.advance(terms(3, &[(2, 4, 2), (3, 5, 3)])), 2);
        assert_eq!(known.advance(terms(3, &[(2, 4, 2), (3, 6, 1)])), 0);
    }

    #[test]
    fn the_first_election_of_a_new_range_does_not_count() {
        let mut known = terms(1, &[(2, 2, 3)]);
        assert_eq!(known.advance(terms(1, &[(2, 2, 3), (3, 2, 0)])), 0);
        assert_eq!(known.advance(terms(1, &[(2, 2, 3), (3, 3, 3)])), 0);
    }
}

//! The arithmetic of counters.

use sql_catalog::Sequence;

/// The values of a counter. Its position is the last value that it has handed out, or `None` before the first.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Series {
    pub first: i64,
    pub increment: i64,
    pub min: i64,
    pub max: i64,
    pub cycle: bool,
}

/// Values that follow each other in a series.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Run {
    pub first: i64,
    pub count: i64,
    increment: i64,
}

impl Series {
    pub fn of(sequence: &Sequence) -> Self {
        let &Sequence { first, increment, min, max, cycle, .. } = sequence;
        Self { first, increment, min, max, cycle }
    }

    pub const fn counting(min: i64, max: i64) -> Self {
        Self { first: min, increment: 1, min, max, cycle: false }
    }

    /// Returns the limit towards which it moves.
    pub fn bound(self) -> i64 {
        if self.increment > 0 { self.max } else { self.min }
    }

    /// Returns whether `value` lies further than `other`, in the direction in which the series moves.
    pub fn is_beyond(self, value: i64, other: i64) -> bool {
        if self.increment > 0 { value > other } else { value < other }
    }

    /// Returns how many values follow a position, up to and including `limit`. It does not cycle.
    pub fn values_until(self, last: Option<i64>, limit: i64) -> i64 {
        let steps = (i128::from(limit) - self.origin(last)).checked_div(self.increment.into()).unwrap_or(0);
        i64::try_from(steps.max(0)).unwrap_or(i64::MAX)
    }

    /// Returns how many values are left before it ends or cycles.
    pub fn left(self, last: Option<i64>) -> i64 {
        self.values_until(last, self.bound())
    }

    /// Returns the position after `count` more values, or after all that are left. It does not cycle.
    pub fn skip(self, last: Option<i64>, count: i64) -> Option<i64> {
        let count = count.min(self.left(last));
        let position = self.origin(last) + i128::from(count) * i128::from(self.increment);
        if count > 0 { position.try_into().ok() } else { last }
    }

    /// Returns the first position from `last` on at which `value` has been passed.
    pub fn pass(self, last: Option<i64>, value: i64) -> Option<i64> {
        let position = self.skip(last, self.values_until(last, value));
        let is_short = position.is_some_and(|position| self.is_beyond(value, position));
        if is_short { self.skip(position, 1) } else { position }
    }

    /// Returns up to `count` values that follow a position, unless the series has ended. A run stops at the bound.
    pub fn run_after(self, last: Option<i64>, count: i64) -> Option<Run> {
        let again = if self.increment > 0 { self.min } else { self.max };
        let first = if self.left(last) > 0 { self.skip(last, 1) } else { self.cycle.then_some(again) }?;
        let count = count.min(self.left(Some(first)).saturating_add(1));
        Some(Run { first, count, increment: self.increment })
    }

    /// Returns a position as a number, which may lie outside the type before the first value.
    fn origin(self, last: Option<i64>) -> i128 {
        last.map_or(i128::from(self.first) - i128::from(self.increment), i128::from)
    }
}

impl Run {
    /// Returns its last value.
    pub fn last(self) -> i64 {
        self.value_at(self.count - 1)
    }

    /// Returns the value before its first, for a run of which some were taken.
    pub fn previous(self) -> i64 {
        self.value_at(-1)
    }

    /// Removes up to `count` values from its start, and returns them, unless it is empty.
    pub fn take(&mut self, count: i64) -> Option<Self> {
        let taken = Self { count: count.min(self.count), ..*self };
        (self.first, self.count) = (self.value_at(taken.count), self.count - taken.count);
        (taken.count > 0).then_some(taken)
    }

    /// The product may overflow where the result does not.
    fn value_at(self, index: i64) -> i64 {
        self.first.wrapping_add(self.increment.wrapping_mul(index))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const UP: Series = Series { first: 1, increment: 5, min: 1, max: 18, cycle: true };

    #[test]
    fn runs_end_with_the_series() {
        let ends =
            |series: Series, last, count| series.run_after(last, count).map(|run| (run.first, run.last()));
        assert_eq!([ends(UP, None, 2), ends(UP, Some(6), 32)], [Some((1, 6)), Some((11, 16))]);
        assert_eq!(ends(UP, Some(16), 32), Some((1, 16)));
        let down = Series { first: 0, increment: i64::MIN, min: i64::MIN, max: 0, cycle: false };
        assert_eq!([ends(down, None, 32), ends(down, Some(-1), 32)], [Some((0, i64::MIN)), None]);
        let all = Series::counting(i64::MIN, i64::MAX);
        assert_eq!(ends(all, Some(i64::MAX - 2), i64::MAX), Some((i64::MAX - 1, i64::MAX)));
    }

    #[test]
    fn run_hands_out_only_what_it_has() {
        let mut run = UP.run_after(None, 3).unwrap();
        let taken = [2, 2, 1].map(|count| run.take(count).map(|taken| (taken.first, taken.count)));
        assert_eq!(taken, [Some((1, 2)), Some((11, 1)), None]);
    }

    #[test]
    fn passing_a_value_keeps_the_increment_and_never_goes_back() {
        assert_eq!(
            [0, 1, 7, 11, 18].map(|value| UP.pass(None, value)),
            [None, Some(1), Some(11), Some(11), Some(16)]
        );
        assert_eq!(UP.pass(Some(11), 3), Some(11));
    }
}

//! How far counters jump to avoid the values that were handed out in the lost time, and that no stored row has.

use sql_catalog::{ColumnId, Table};

use crate::database::Series;

/// A counter skips between one and two in this many of the values that it has left.
const SHARE: i64 = 256;
/// Programs often keep a `bigint` in 32 bits or in a double while it fits, so a jump never crosses these limits.
const LIMITS: [i64; 2] = [i32::MAX as i64, 1 << 53];
/// How many column ids a table skips, unless that is more than an eighth of those that it has left.
const COLUMNS: ColumnId = 32;

/// The jump of one repair.
#[derive(Clone, Copy)]
pub(super) struct Margin {
    /// When the repair began.
    began: u64,
    /// Varies the distance, so that two restores of one backup are unlikely to go on with the same values.
    salt: i64,
}

impl Margin {
    pub fn new(cluster: &str, began: u64) -> Self {
        let hash = blake3::Hasher::new().update(cluster.as_bytes()).update(&began.to_be_bytes()).finalize();
        Self { began, salt: hash.as_bytes().first_chunk().copied().map_or(0, i64::from_be_bytes) }
    }

    /// Returns whether a key that was written at this timestamp has yet to jump. So each one jumps only once.
    pub fn is_due(self, written: Option<u64>) -> bool {
        written.is_none_or(|written| written < self.began)
    }

    /// Returns the position of a counter after its jump, which also stays short of those `limits` that lie ahead.
    pub fn after(self, series: Series, last: Option<i64>, limits: &[i64]) -> Option<i64> {
        let usual = LIMITS.map(|limit| limit * series.increment.signum());
        let distances = usual.iter().chain(limits).map(|limit| series.values_until(last, *limit));
        let least = distances.filter(|distance| *distance > 0).fold(series.left(last), i64::min) / SHARE;
        series.skip(last, least + self.salt.rem_euclid(least + 1))
    }

    /// Returns the id for the next column of a table after its jump.
    pub fn next_column(next: ColumnId) -> ColumnId {
        next + COLUMNS.min(Table::MAX_COLUMNS.saturating_sub(next) / 8)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jumps_are_wide_but_exhaust_nothing() {
        let down = Series { first: -1, increment: -1, min: i64::MIN, max: -1, cycle: false };
        for began in 0..100 {
            let after = |series, last| Margin::new("cluster", began).after(series, last, &[]);
            for max in [i32::MAX.into(), i64::MAX] {
                assert!((8_000_000..17_000_000).contains(&after(Series::counting(1, max), Some(5)).unwrap()));
            }
            assert!((-17_000_000..-8_000_000).contains(&after(down, None).unwrap()));
            assert!(
                (1 << 44..1 << 47).contains(&after(Series::counting(1, i64::MAX), Some(1 << 32)).unwrap())
            );
            assert_eq!(after(Series::counting(1, 30), None), None);
            // The sequence is also the default of a smallint column.
            let narrow = |last| {
                Margin::new("cluster", began).after(Series::counting(1, i64::MAX), Some(last), &[32767])
            };
            assert!(narrow(1) < Some(300) && narrow(100_000) > Some(8_000_000));
        }
        assert_eq!([3, 1590, 1601].map(Margin::next_column), [35, 1591, 1601]);
    }
}

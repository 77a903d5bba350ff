//! Scans. Each counts as a read of every key that it covers, present or not, at the timestamp of its first page. The
//! check of the history therefore finds a hole as a missed write, and a row from another moment as a wrong value.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use kvcluster::{Client, Error, Scan};

use super::check::Violation;
use super::history::{Done, Found, Outcome, Request};

/// A finished scan.
#[derive(Clone, Debug, Default)]
pub(super) struct Scanned {
    invoked: Duration,
    returned: Duration,
    /// The timestamp of each page.
    timestamps: Vec<u64>,
    /// The rows as they arrived; those of a reverse scan from last to first.
    rows: Vec<(String, Found)>,
}

impl Scanned {
    /// Reads all pages of a prefix. `begun` is the start of the load.
    pub async fn read(client: &Client, prefix: &str, reverse: bool, begun: Instant) -> Result<Self, Error> {
        let mut scanned = Self { invoked: begun.elapsed(), ..Self::default() };
        let scan = Scan::prefix(prefix.to_owned());
        let mut pages = client.pages(if reverse { scan.reverse() } else { scan });
        while let Some(page) = pages.next().await? {
            scanned.timestamps.push(page.timestamp);
            scanned.rows.extend(page.rows.iter().map(|row| {
                (String::from_utf8_lossy(&row.key).into_owned(), Found::new(row.version, &row.value))
            }));
        }
        if reverse {
            scanned.rows.reverse();
        }
        scanned.returned = begun.elapsed();
        Ok(scanned)
    }

    pub fn pages(&self) -> usize {
        self.timestamps.len()
    }

    /// Returns a read for each row, and one that found nothing for each other key of `covered`.
    pub fn into_reads(self, covered: impl Iterator<Item = String>) -> Result<Vec<Done>, Violation> {
        let Self { invoked, returned, timestamps, rows } = self;
        let timestamp = timestamps.first().copied().unwrap_or_default();
        if timestamps.iter().any(|other| *other != timestamp) {
            return Err(Violation::TwoMoments { timestamps });
        }
        if let Some(pair) = rows.windows(2).find(|pair| pair[0].0 >= pair[1].0) {
            return Err(Violation::Unsorted { key: pair[1].0.clone(), timestamp });
        }
        let mut keys: BTreeMap<String, Option<Found>> = covered.map(|key| (key, None)).collect();
        keys.extend(rows.into_iter().map(|(key, found)| (key, Some(found))));
        let read = |(key, found)| {
            let outcome = Outcome::Answered { timestamp, found };
            Done { key, request: Request::Get, invoked, returned, outcome }
        };
        Ok(keys.into_iter().map(read).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::super::check::check;
    use super::*;

    /// Checks a scan that runs while `a` is written at 1 and 3, and `b` at 2 and 4.
    fn checked(timestamps: &[u64], rows: &[(&str, u64)]) -> Result<usize, Violation> {
        let row = |(key, version): &(&str, u64)| {
            ((*key).to_owned(), Found { version: *version, value: version.to_string() })
        };
        let rows = rows.iter().map(row).collect();
        let scanned = Scanned { timestamps: timestamps.to_vec(), rows, ..Scanned::default() };
        let mut history = scanned.into_reads(["a", "b", "c"].into_iter().map(str::to_owned))?;
        history.extend([("a", 1), ("b", 2), ("a", 3), ("b", 4)].map(|(key, timestamp)| Done {
            key: key.to_owned(),
            request: Request::Put(format!("{timestamp}")),
            invoked: Duration::ZERO,
            returned: Duration::ZERO,
            outcome: Outcome::Answered { timestamp, found: None },
        }));
        check(&history)
    }

    #[test]
    fn a_scan_of_one_moment_passes() {
        assert_eq!(checked(&[3, 3], &[("a", 3), ("b", 2)]), Ok(7));
    }

    #[test]
    fn detects_holes_and_repeated_rows() {
        assert!(matches!(checked(&[3], &[("a", 3)]), Err(Violation::Missed { missed: 2, .. })));
        assert!(matches!(checked(&[3], &[("a", 3), ("a", 3), ("b", 2)]), Err(Violation::Unsorted { .. })));
    }

    #[test]
    fn detects_two_moments_whatever_the_pages_claim() {
        let rows = [("a", 1), ("b", 4)];
        assert!(matches!(checked(&[2, 4], &rows), Err(Violation::TwoMoments { .. })));
        assert!(matches!(checked(&[2, 2], &rows), Err(Violation::Invented { .. })));
        assert!(matches!(checked(&[4, 4], &rows), Err(Violation::Missed { missed: 3, .. })));
    }
}

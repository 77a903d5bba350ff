//! The time by which certificates and tokens are judged. A leader whose wall clock is wrong would refuse every caller
//! and keep leading, so the clocks of the other members outvote it.

use std::collections::BTreeMap;
use std::sync::{PoisonError, RwLock};
use std::time::Duration;

use raft::{MAX_MEMBERS, NodeId, Time};
use store::replica::Now;
use tls::{TimeProvider, UnixTime};

use crate::store_loop;

/// How long the clock of a member counts after it was heard.
const FRESH: Duration = Duration::from_secs(10);
/// The wall clock is used while it is this close to the median, which lags when messages are late.
const TOLERANCE: Duration = Duration::from_secs(10);
/// How long a tie may go against the wall clock. The jump may have been its correction.
const LONGEST_TIE: Duration = Duration::from_secs(300);

#[derive(Debug, Default)]
pub(super) struct Clock(RwLock<Readings>);

/// Wall clocks, each with the monotonic time of this node at which it was read.
#[derive(Debug, Default)]
struct Readings {
    members: BTreeMap<NodeId, Now>,
    median: Option<Now>,
    /// Since when a tie has gone against the wall clock.
    tied_since: Option<Time>,
}

/// Returns what a clock shows now, in milliseconds since 1970, unless its reading is too old.
fn advanced(reading: Now, now: Now) -> Option<u64> {
    let age = now.time.since(reading.time);
    (age < FRESH).then(|| reading.wall_millis.saturating_add(age.as_millis() as u64))
}

impl Readings {
    fn hear(&mut self, node: NodeId, wall_millis: u64, now: Now) {
        self.members.retain(|other, reading| *other != node && advanced(*reading, now).is_some());
        if self.members.len() < MAX_MEMBERS {
            self.members.insert(node, Now { wall_millis, ..now });
        }
        let mut clocks: Vec<_> =
            self.members.values().filter_map(|reading| advanced(*reading, now)).collect();
        clocks.push(now.wall_millis);
        // A follower only hears its leader. The time so far breaks the tie, against the clock that has jumped.
        let (is_tie, so_far) = (clocks.len().is_multiple_of(2), self.millis(now));
        self.tied_since = (is_tie && so_far != now.wall_millis).then(|| self.tied_since.unwrap_or(now.time));
        if is_tie {
            let is_over = self.tied_since.is_some_and(|since| now.time.since(since) >= LONGEST_TIE);
            clocks.push(if is_over { now.wall_millis } else { so_far });
        }
        clocks.sort_unstable();
        self.median = Some(Now { wall_millis: clocks[clocks.len() / 2], ..now });
    }

    fn millis(&self, now: Now) -> u64 {
        let is_far = |median: &u64| Duration::from_millis(median.abs_diff(now.wall_millis)) > TOLERANCE;
        self.median.and_then(|median| advanced(median, now)).filter(is_far).unwrap_or(now.wall_millis)
    }
}

impl Clock {
    /// Notes what the wall clock of a member has just shown.
    pub(super) fn hear(&self, node: NodeId, wall_millis: u64) {
        self.0.write().unwrap_or_else(PoisonError::into_inner).hear(node, wall_millis, store_loop::now());
    }

    /// Returns the seconds since 1970.
    pub(super) fn seconds(&self) -> i64 {
        let millis = self.0.read().unwrap_or_else(PoisonError::into_inner).millis(store_loop::now());
        (millis / 1_000).cast_signed()
    }
}

impl TimeProvider for Clock {
    fn current_time(&self) -> Option<UnixTime> {
        Some(UnixTime::since_unix_epoch(Duration::from_secs(self.seconds().cast_unsigned())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TRUE: u64 = 1 << 40;
    const WRONG: [u64; 2] = [TRUE + 3_600_000, TRUE - 3_600_000];

    /// Lets the peers speak at this second, and returns the resulting time. All clocks are given as of second 0.
    fn judged(readings: &mut Readings, second: u64, own: u64, peers: &[u64]) -> u64 {
        let passed = second * 1_000;
        let now = Now { time: Time::ZERO + Duration::from_secs(second), wall_millis: own + passed };
        (2..).zip(peers).for_each(|(node, clock)| readings.hear(NodeId(node), clock + passed, now));
        readings.millis(now) - passed
    }

    #[test]
    fn one_wrong_clock_among_three_has_no_effect() {
        for wrong in WRONG {
            for [own, peers @ ..] in [[wrong, TRUE, TRUE], [TRUE, wrong, TRUE], [TRUE, TRUE, wrong]] {
                assert_eq!(judged(&mut Readings::default(), 0, own, &peers), TRUE);
            }
        }
    }

    #[test]
    fn of_two_clocks_the_one_that_has_jumped_is_ignored_until_the_other_follows() {
        for wrong in WRONG {
            for (own, leader) in [(wrong, TRUE), (TRUE, wrong)] {
                let mut readings = Readings::default();
                judged(&mut readings, 0, TRUE, &[TRUE]);
                assert!((1..30).all(|second| judged(&mut readings, second, own, &[leader]) == TRUE));
                assert_eq!(judged(&mut readings, 30, wrong, &[wrong]), wrong);
            }
        }
    }

    #[test]
    fn a_wrong_leader_does_not_undo_the_correction_of_a_follower_for_long() {
        let mut readings = Readings::default();
        judged(&mut readings, 0, WRONG[1], &[WRONG[1]]);
        let times: Vec<_> = (1..400).map(|second| judged(&mut readings, second, TRUE, &[WRONG[1]])).collect();
        assert!(times[0] == WRONG[1] && times[310..].iter().all(|time| *time == TRUE));
    }

    #[test]
    fn a_node_that_hears_nobody_returns_to_its_own_clock() {
        let mut readings = Readings::default();
        judged(&mut readings, 0, TRUE, &[TRUE, TRUE]);
        assert_eq!(judged(&mut readings, 1, WRONG[0], &[]), TRUE);
        assert_eq!(judged(&mut readings, FRESH.as_secs(), WRONG[0], &[]), WRONG[0]);
    }
}

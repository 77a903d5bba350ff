//! Limits the writes in progress to as many as can be answered in time. Any more would only wait longer, and their
//! clients would give up while they are executed.
//!
//! Like the window of a TCP connection in slow start, the limit grows with each write that is answered quickly. If
//! responses stay late, it falls to what the measured rate allows.
//!
//! A range without a quorum answers nothing, and would take the whole limit. So a range that has less than an equal
//! share of the limit may exceed it.
//!
//! A write that waits for another transaction stops counting. Otherwise a queue for one key would lower the limit and
//! fill it, and the commit that the queue waits for would not get in. The store has its own limits for such queues.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::time::Duration;

use raft::RangeId;

/// The initial limit: far less than a node executes in a second, far more than a burst of a few clients.
const FIRST: usize = 2_048;
/// The minimum, however slow the responses are: it takes some responses to notice that they have become faster.
const MIN: usize = 32;
const MAX: usize = 65_536;
/// When a refused client may try again, at the earliest and at the latest.
const DELAY: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(1));

/// Answered writes.
#[derive(Default)]
pub(super) struct WriteResponses {
    /// All answered writes, and those that have stopped counting.
    pub(super) count: usize,
    /// The writes that were executed.
    pub(super) executed: u32,
    /// The total time that these waited.
    pub(super) waited: Duration,
    /// The range of each counted write that was admitted with one.
    pub(super) ranges: Vec<RangeId>,
}

impl WriteResponses {
    /// Adds a write that was admitted with `range`.
    pub(super) fn add(&mut self, range: Option<RangeId>) {
        self.count += 1;
        self.ranges.extend(range);
    }

    /// Returns the average wait of the executed writes, if there are any.
    fn mean(&self) -> Option<Duration> {
        self.waited.checked_div(self.executed)
    }
}

/// The limit on writes in progress.
pub(super) struct WriteLimit {
    /// The maximum time that a write may wait.
    wait: Duration,
    limit: usize,
    under_way: usize,
    /// The writes in progress of each range that has any. Empty until the cluster is split.
    by_range: BTreeMap<RangeId, usize>,
    /// The responses since `since`, by the monotonic clock.
    recent: WriteResponses,
    since: Duration,
    /// When responses were last found to be late.
    late_at: Option<Duration>,
    delay: Duration,
}

impl WriteLimit {
    pub(super) fn new(wait: Duration) -> Self {
        let (since, recent) = (Duration::ZERO, WriteResponses::default());
        Self {
            wait,
            limit: FIRST,
            under_way: 0,
            by_range: BTreeMap::new(),
            recent,
            since,
            late_at: None,
            delay: DELAY.0,
        }
    }

    /// Admits a write.
    ///
    /// # Errors
    /// The write would wait too long. Returns when it may try again.
    pub(super) fn enter(&mut self, range: Option<RangeId>) -> Result<(), Duration> {
        if self.under_way >= self.limit && !range.is_some_and(|range| self.is_below_share(range)) {
            return Err(self.delay);
        }
        self.under_way += 1;
        if let Some(range) = range {
            *self.by_range.entry(range).or_default() += 1;
        }
        Ok(())
    }

    fn is_below_share(&self, range: RangeId) -> bool {
        let own = self.by_range.get(&range).copied().unwrap_or_default();
        own < self.limit / (self.by_range.len() + usize::from(own == 0))
    }

    /// Updates the limit after writes were answered.
    pub(super) fn answered(&mut self, answered: &WriteResponses, now: Duration) {
        let busy = self.under_way >= self.limit / 2;
        self.under_way -= answered.count;
        for range in &answered.ranges {
            if let Entry::Occupied(mut own) = self.by_range.entry(*range) {
                *own.get_mut() -= 1;
                if *own.get() == 0 {
                    own.remove();
                }
            }
        }
        let Some(waited) = answered.mean() else { return };
        if busy && waited <= self.wait / 2 {
            self.limit = (self.limit + answered.executed as usize).min(MAX);
        }
        self.recent.executed += answered.executed;
        self.recent.waited += answered.waited;
        if now.saturating_sub(self.since) >= self.wait / 4 {
            self.look(now);
            (self.recent, self.since) = (WriteResponses::default(), now);
        }
    }

    /// Adapts the limit to the rate of the recent responses.
    fn look(&mut self, now: Duration) {
        let waited = self.recent.mean().unwrap_or_default();
        self.delay = waited.clamp(DELAY.0, DELAY.1);
        if waited <= self.wait {
            return;
        }
        // Responses that are late only once have waited for a stall, which is over. Under overload, more follow soon.
        if self.late_at.replace(now).is_some_and(|before| now.saturating_sub(before) <= waited + self.wait) {
            let elapsed = now.saturating_sub(self.since);
            let in_time = f64::from(self.recent.executed) * self.wait.div_duration_f64(elapsed);
            // A little below the measured rate, so that the queue gets shorter.
            self.limit = ((in_time * 0.75) as usize).clamp(MIN, self.limit.max(MIN));
        }
    }

    /// Returns the current limit.
    pub(super) fn limit(&self) -> usize {
        self.limit
    }

    pub(super) fn under_way(&self) -> usize {
        self.under_way
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use super::*;

    const WAIT: Duration = Duration::from_millis(500);
    const TURN: Duration = Duration::from_millis(10);

    /// A server that executes a limited number of writes per turn, in order.
    struct Server {
        write_limit: WriteLimit,
        now: Duration,
        queue: VecDeque<Duration>,
    }

    impl Server {
        fn new() -> Self {
            Self { write_limit: WriteLimit::new(WAIT), now: Duration::ZERO, queue: VecDeque::new() }
        }

        /// Offers `offered` writes in each turn and executes up to `speed`. Returns how many were executed and
        /// refused, and the longest wait.
        fn run(&mut self, turns: usize, offered: usize, speed: usize) -> (usize, usize, Duration) {
            let (mut executed, mut refused, mut longest) = (0, 0, Duration::ZERO);
            for _ in 0..turns {
                for _ in 0..offered {
                    match self.write_limit.enter(None) {
                        Ok(()) => self.queue.push_back(self.now),
                        Err(delay) => {
                            assert!(delay >= DELAY.0 && delay <= DELAY.1);
                            refused += 1;
                        }
                    }
                }
                self.now += TURN;
                let done = self.queue.drain(..speed.min(self.queue.len()));
                let waits: Vec<Duration> = done.map(|entered| self.now - entered).collect();
                longest = longest.max(waits.iter().max().copied().unwrap_or_default());
                executed += waits.len();
                let (count, executed) = (waits.len(), u32::try_from(waits.len()).unwrap());
                self.write_limit.answered(
                    &WriteResponses { count, executed, waited: waits.iter().sum(), ranges: Vec::new() },
                    self.now,
                );
            }
            (executed, refused, longest)
        }
    }

    #[test]
    fn a_tenfold_overload_does_not_exceed_the_maximum_wait() {
        let mut server = Server::new();
        server.run(300, 150, 15);
        let (executed, refused, longest) = server.run(1_000, 150, 15);
        assert_eq!(executed, 15_000, "the server is never idle");
        assert_eq!(refused, 150_000 - 15_000);
        assert!(longest <= WAIT + TURN, "{longest:?}");
        let (executed, refused, _) = server.run(1_000, 7, 15);
        assert!(executed >= 7_000 && refused == 0, "half the load is admitted in full");
    }

    #[test]
    fn a_fast_server_admits_thousands() {
        let mut server = Server::new();
        server.run(100, 1_000, 200);
        let (_, refused, longest) = server.run(1, 1_000, 200);
        assert!(server.queue.len() >= 200 * 25 - 1_000, "{}", server.queue.len());
        assert!(refused > 0 && longest <= WAIT + TURN);
    }

    #[test]
    fn writes_that_the_store_refuses_do_not_change_the_limit() {
        let mut write_limit = WriteLimit::new(WAIT);
        (0..FIRST).for_each(|_| write_limit.enter(None).unwrap());
        assert!(write_limit.enter(None).is_err());
        write_limit
            .answered(&WriteResponses { count: FIRST, ..WriteResponses::default() }, Duration::from_secs(9));
        assert_eq!((write_limit.limit(), write_limit.under_way()), (FIRST, 0));
        assert!(write_limit.enter(None).is_ok());
    }

    #[test]
    fn a_range_that_answers_nothing_leaves_the_others_their_share() {
        let mut write_limit = WriteLimit::new(WAIT);
        let fill = |write_limit: &mut WriteLimit, range| {
            (0..MAX).take_while(|_| write_limit.enter(Some(RangeId(range))).is_ok()).count()
        };
        assert_eq!(fill(&mut write_limit, 2), FIRST);
        for range in [3, 4] {
            let count = fill(&mut write_limit, range);
            assert_eq!(count, FIRST / 2);
            let ranges = vec![RangeId(range); count];
            write_limit.answered(&WriteResponses { count, ranges, ..WriteResponses::default() }, TURN);
        }
        assert_eq!(fill(&mut write_limit, 2), 0);
    }

    #[test]
    fn nothing_is_refused_for_a_stall_that_is_over() {
        for (stalled_turns, idle_turns) in [(60, 0), (80, 0), (500, 0), (60, 1_000)] {
            let mut server = Server::new();
            server.run(1, 256, 0);
            server.run(stalled_turns, 0, 0);
            // The late responses come in two parts.
            server.run(2, 0, 128);
            server.run(idle_turns, 0, 0);
            server.run(1, 1, 1);
            let (executed, refused, _) = server.run(100, 256, 256);
            assert_eq!((executed, refused), (25_600, 0), "{stalled_turns} stalled, {idle_turns} idle");
        }
    }

    #[test]
    fn the_quick_answers_of_one_range_do_not_hide_the_late_ones_of_another() {
        let mut write_limit = WriteLimit::new(WAIT);
        for turn in 1..=100 {
            let (count, each) = if turn % 40 == 0 { (100, 4 * WAIT) } else { (1, TURN) };
            (0..count).for_each(|_| write_limit.enter(None).unwrap());
            let (executed, waited) = (count as u32, count as u32 * each);
            write_limit
                .answered(&WriteResponses { count, executed, waited, ranges: Vec::new() }, turn * TURN);
        }
        assert!(write_limit.limit() < FIRST / 4, "{}", write_limit.limit());
    }

    #[test]
    fn the_limit_recovers_after_a_stall() {
        let mut server = Server::new();
        server.run(10, 100, 100);
        server.run(200, 100, 0);
        server.run(10, 100, 100);
        let (executed, refused, _) = server.run(100, 60, 100);
        assert!(refused == 0 && executed >= 6_000 - 100, "{executed} {refused}");
    }
}

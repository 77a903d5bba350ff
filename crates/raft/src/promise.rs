//! The promises of a replica: how long it supports nobody but a given leader (§6.4.1).

use std::time::Duration;

use crate::types::{NodeId, Time};

/// The maximum number of leaders that can have a promise at the same time. Further ones get none.
const MAX_PROMISES: usize = 16;

/// The promises of this boot, and what is known about those of earlier boots.
#[derive(Clone, Debug)]
#[repr(C)]
pub(crate) struct Promises {
    /// When the promises of earlier boots have expired at the latest. It is not known whom they were made to.
    embargo_until: Time,
    longest_of_boot: Duration,
    /// The leaders that have a promise, and when it ends. A slot whose time has passed is free.
    given: [(NodeId, Time); MAX_PROMISES],
}

impl Promises {
    /// Creates the promises of a new boot. `durable` is the longest promise that earlier boots may have
    /// given.
    pub(crate) fn after_restart(now: Time, durable: Duration) -> Self {
        let given = Default::default();
        Self { given, embargo_until: now + durable, longest_of_boot: Duration::ZERO }
    }

    /// Promises to support only `leader` for `length`, and returns how long was promised. A shorter promise
    /// does not shorten an earlier one.
    pub(crate) fn give(&mut self, now: Time, leader: NodeId, length: Duration) -> Duration {
        if length.is_zero() {
            return length;
        }
        let same = self.given.iter().position(|(to, _)| *to == leader);
        let place = same.or_else(|| self.given.iter().position(|(_, until)| *until <= now));
        let Some(place) = place else { return Duration::ZERO };
        let (_, until) = self.given[place];
        self.given[place] = (leader, until.max(now + length));
        self.longest_of_boot = self.longest_of_boot.max(length);
        length
    }

    /// Returns whether the promises allow this replica to support `candidate` now.
    pub(crate) fn allow(&self, now: Time, candidate: NodeId) -> bool {
        self.embargo_until <= now
            && self.given.iter().all(|(leader, until)| *leader == candidate || *until <= now)
    }

    /// Returns when all promises have expired, except those to the node `except`.
    pub(crate) fn free_at(&self, except: NodeId) -> Time {
        let given = self.given.iter().filter(|(leader, _)| *leader != except).map(|(_, until)| *until).max();
        given.unwrap_or_default().max(self.embargo_until)
    }

    /// Reads the fields that the next promise uses.
    pub(crate) fn warm(&self) -> u64 {
        self.embargo_until.as_nanos() ^ self.given[0].1.as_nanos()
    }

    /// Returns when the promises of earlier boots have expired at the latest.
    pub(crate) fn embargo_until(&self) -> Time {
        self.embargo_until
    }

    pub(crate) fn longest_of_boot(&self) -> Duration {
        self.longest_of_boot
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn shorter_promises_do_not_shorten_earlier_ones() {
        let mut p = Promises::after_restart(Time::ZERO, Duration::ZERO);
        p.give(Time::ZERO, NodeId(1), SECOND * 2);
        p.give(Time::ZERO, NodeId(1), SECOND);
        assert!(!p.allow(Time::ZERO + SECOND, NodeId(2)));
        assert!(p.allow(Time::ZERO + SECOND, NodeId(1)));
        assert!(p.allow(Time::ZERO + SECOND * 2, NodeId(2)));
    }

    #[test]
    fn promises_to_two_leaders_exclude_both() {
        let mut p = Promises::after_restart(Time::ZERO, Duration::ZERO);
        p.give(Time::ZERO, NodeId(1), SECOND);
        p.give(Time::ZERO, NodeId(2), SECOND);
        assert!(!p.allow(Time::ZERO, NodeId(1)) && !p.allow(Time::ZERO, NodeId(2)));
    }

    #[test]
    fn promises_of_earlier_boots_exclude_everyone() {
        let p = Promises::after_restart(Time::ZERO, SECOND);
        assert!(!p.allow(Time::ZERO, NodeId(1)));
        assert!(p.allow(Time::ZERO + SECOND, NodeId(1)));
    }

    #[test]
    fn promises_are_bounded() {
        let mut p = Promises::after_restart(Time::ZERO, Duration::ZERO);
        let given = (0..100).filter(|n| !p.give(Time::ZERO, NodeId(*n), SECOND).is_zero()).count();
        assert_eq!(given, MAX_PROMISES);
    }
}

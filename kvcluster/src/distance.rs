//! Estimates the round trip to a node from the times that it took to answer.
//!
//! Connecting and load only ever add to a sample, so the lowest samples say the most. Those of a far node lie close
//! together, while those of a busy one are scattered. Samples do not age: however long a load lasts, it moves no node.

use std::time::Duration;

/// Distances up to this count as none, and so do differences between them.
const NEAR: Duration = Duration::from_millis(5);
/// This many samples have to agree before a node counts as far.
const KEPT: usize = 4;
/// If they still do not agree after this many, further samples are no longer urgent.
const URGENT: u32 = 16;
/// Nothing is assumed to be farther than this.
const FARTHEST: Duration = Duration::from_secs(1);

/// What is known about the round trip over one connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Distance {
    /// The lowest samples, in ascending order.
    lowest: [Option<Duration>; KEPT],
    samples: u32,
    /// The id of the node that they come from.
    node: u64,
}

impl Distance {
    pub(crate) const UNKNOWN: Self = Self { lowest: [None; KEPT], samples: 0, node: 0 };

    /// Adds a sample. Starts over if the address now leads to another node, as that of a load balancer may.
    pub(crate) fn add(&mut self, node: u64, sample: Duration) {
        if node != self.node {
            // The count stays, or a proxy that picks a node for each call would keep samples urgent for ever.
            *self = Self { node, samples: self.samples, ..Self::UNKNOWN };
        }
        self.samples = self.samples.saturating_add(1);
        let sample = sample.min(FARTHEST);
        if let Some(at) = self.lowest.iter().position(|kept| kept.is_none_or(|kept| sample < kept)) {
            self.lowest[at..].rotate_right(1);
            self.lowest[at] = Some(sample);
        }
    }

    /// Returns the upper bound, or `None` without a sample.
    pub(crate) fn at_most(&self) -> Option<Duration> {
        self.lowest[0]
    }

    /// Returns the part of the distance that load does not explain.
    pub(crate) fn at_least(&self) -> Duration {
        let [Some(lowest), .., Some(highest)] = self.lowest else { return Duration::ZERO };
        beyond_near(lowest.saturating_sub(2 * (highest - lowest)))
    }

    /// Returns the distance to allow for where too much does less harm than too little, or `None` without a sample.
    pub(crate) fn likely(&self) -> Option<Duration> {
        if self.is_vague() { self.at_most() } else { self.at_most().map(|_| self.at_least()) }
    }

    /// Returns true if the node may be far, and more samples would tell.
    pub(crate) fn is_vague(&self) -> bool {
        let is_open = |most| most > NEAR && self.at_least() < most * 3 / 4;
        self.samples < URGENT && self.at_most().is_some_and(is_open)
    }

    /// Returns true if this is certainly more than slightly farther than `other`.
    pub(crate) fn exceeds(&self, other: Duration) -> bool {
        self.at_least() > other + NEAR
    }
}

fn beyond_near(distance: Duration) -> Duration {
    if distance > NEAR { distance } else { Duration::ZERO }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(samples: impl IntoIterator<Item = u64>) -> Distance {
        let mut distance = Distance::UNKNOWN;
        samples.into_iter().for_each(|millis| distance.add(1, Duration::from_millis(millis)));
        distance
    }

    #[test]
    fn connecting_does_not_count() {
        let first = after([450, 151, 150, 152]);
        assert!(first.is_vague() && first.at_least().is_zero());
        assert_eq!(first.likely(), Some(Duration::from_millis(150)));
        let then = after([450, 151, 150, 152, 150]);
        assert!(!then.is_vague());
        assert_eq!(then.at_least(), Duration::from_millis(146));
    }

    #[test]
    fn no_load_moves_a_node_that_was_near() {
        let distance = after([1].into_iter().chain([80; 10_000]));
        assert_eq!((distance.at_least(), distance.likely()), (Duration::ZERO, Some(Duration::ZERO)));
        assert!(!after([1]).is_vague(), "one sample is enough");
    }

    #[test]
    fn a_node_that_is_busy_from_the_start_is_not_far() {
        let samples = [40, 12, 95, 23, 310, 18, 61, 9, 33, 150, 27, 14, 72, 45, 20, 88];
        for count in 1..=samples.len() {
            assert_eq!(after(samples[..count].iter().copied()).at_least(), Duration::ZERO, "{count}");
        }
        assert!(!after(samples).is_vague(), "the client stops asking");
    }

    #[test]
    fn the_client_stops_asking_an_address_whose_node_keeps_changing() {
        let mut distance = Distance::UNKNOWN;
        (0..URGENT).for_each(|node| distance.add(node.into(), Duration::from_millis(70)));
        assert!(!distance.is_vague());
    }

    #[test]
    fn another_node_at_the_same_address_is_measured_anew() {
        let mut distance = after([1]);
        (0..KEPT).for_each(|_| distance.add(2, Duration::from_millis(70)));
        assert_eq!(distance.at_least(), Duration::from_millis(70));
    }
}

//! Notices that a node has gone silent, sooner than its attempts time out. By then, the others have replaced it.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;

use super::Reach;
use super::task::TICK;
use crate::timeout::{Farthest, Timeout};

/// After this many tenths of an attempt's timeout and the longest round trip without any response, the nodes are asked
/// whether they are there.
const DOUBT: u32 = 1;
/// After this many, the attempts are given up if the node has not answered that either.
const GIVE_UP: u32 = 6;

/// What to do about the unanswered attempts of a link.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Verdict {
    Wait,
    GiveUp,
}

/// How long a link has waited for any response. This counts ticks, so a pause of this process does not count.
#[derive(Debug)]
pub(super) struct Stall {
    waited: Duration,
    has_doubted: bool,
    attempt_timeout: Timeout,
    farthest: Farthest,
    /// Makes the client ask all nodes.
    doubt: Arc<Notify>,
}

impl Stall {
    pub(super) fn new(attempt_timeout: Timeout, farthest: Farthest, doubt: Arc<Notify>) -> Self {
        Self { waited: Duration::ZERO, has_doubted: false, attempt_timeout, farthest, doubt }
    }

    /// Notes a response.
    pub(super) fn end(&mut self) {
        (self.waited, self.has_doubted) = (Duration::ZERO, false);
    }

    /// Lets a tick pass.
    pub(super) fn tick(&mut self, is_waiting: bool, reach: Reach) -> Verdict {
        if !is_waiting {
            self.end();
            return Verdict::Wait;
        }
        self.waited += TICK;
        let farthest = self.farthest.get();
        let tenth = self.attempt_timeout.at(farthest) / 10;
        if !self.has_doubted && self.waited > DOUBT * tenth + farthest {
            self.has_doubted = true;
            self.doubt.notify_one();
        }
        if reach != Reach::Silent || self.waited <= GIVE_UP * tenth {
            return Verdict::Wait;
        }
        self.end();
        Verdict::GiveUp
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    const SECOND: Timeout = Timeout::Growing(Duration::from_secs(1));

    #[test]
    fn only_a_node_that_answers_nothing_at_all_is_given_up() {
        let doubt = Arc::new(Notify::new());
        let mut stall = Stall::new(SECOND, Farthest::default(), Arc::clone(&doubt));
        let mut ticks =
            |most, is_waiting, reach| (1..=most).find(|_| stall.tick(is_waiting, reach) == Verdict::GiveUp);
        assert_eq!(ticks(100, false, Reach::Silent), None);
        assert!(doubt.notified().now_or_never().is_none(), "an idle link causes no doubt");
        assert_eq!(ticks(100, true, Reach::Silent), Some(31));
        assert!(doubt.notified().now_or_never().is_some());
        assert_eq!(ticks(100, true, Reach::Answers(TICK)), None, "its store may be busy");
    }

    #[test]
    fn two_long_round_trips_are_no_stall() {
        let (doubt, farthest) = (Arc::new(Notify::new()), Farthest::default());
        farthest.set(Duration::from_millis(150));
        let mut stall = Stall::new(SECOND, farthest, Arc::clone(&doubt));
        let mut ticks = |most| (1..=most).find(|_| stall.tick(true, Reach::Silent) == Verdict::GiveUp);
        assert_eq!(ticks(16), None);
        assert!(doubt.notified().now_or_never().is_none());
        // Six tenths of 2.2 s are 66 ticks.
        assert_eq!(ticks(100), Some(67 - 16));
        assert!(doubt.notified().now_or_never().is_some());
    }
}

//! Notices that a node has gone silent, sooner than its attempts time out. By then, the others have replaced it.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;

use super::Reach;
use super::task::TICK;

/// After this many tenths of an attempt's timeout without any answer, the nodes are asked whether they are there.
const DOUBT: u32 = 1;
/// After this many, the attempts are given up if the node has not answered that either.
const GIVE_UP: u32 = 6;

/// What to do about the unanswered attempts of a link.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Verdict {
    Wait,
    GiveUp,
}

/// How long a link has waited for any answer. This counts ticks, so a pause of this process does not count.
#[derive(Debug)]
pub(super) struct Stall {
    waited: Duration,
    tenth: Duration,
    /// Makes the client ask all nodes.
    doubt: Arc<Notify>,
}

impl Stall {
    pub(super) fn new(attempt_timeout: Duration, doubt: Arc<Notify>) -> Self {
        Self { waited: Duration::ZERO, tenth: attempt_timeout / 10, doubt }
    }

    /// Notes an answer.
    pub(super) fn end(&mut self) {
        self.waited = Duration::ZERO;
    }

    /// Lets a tick pass.
    pub(super) fn tick(&mut self, is_waiting: bool, reach: Reach) -> Verdict {
        let before = self.waited;
        self.waited = if is_waiting { before + TICK } else { Duration::ZERO };
        if (before..self.waited).contains(&(DOUBT * self.tenth)) {
            self.doubt.notify_one();
        }
        if reach != Reach::Silent || self.waited <= GIVE_UP * self.tenth {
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

    #[test]
    fn only_a_node_that_answers_nothing_at_all_is_given_up() {
        let doubt = Arc::new(Notify::new());
        let mut stall = Stall::new(Duration::from_secs(1), Arc::clone(&doubt));
        let mut ticks =
            |most, is_waiting, reach| (1..=most).find(|_| stall.tick(is_waiting, reach) == Verdict::GiveUp);
        assert_eq!(ticks(100, false, Reach::Silent), None);
        assert!(doubt.notified().now_or_never().is_none(), "an idle link causes no doubt");
        assert_eq!(ticks(100, true, Reach::Silent), Some(31));
        assert!(doubt.notified().now_or_never().is_some());
        assert_eq!(ticks(100, true, Reach::Answers(TICK)), None, "its store may be busy");
    }
}

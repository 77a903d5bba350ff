//! Decides when the next pass is due, and how often the status is written.

use std::time::Duration;

use crate::mutant::{Mutant, planted};
use crate::plan::Plan;

/// Pause after an action: long enough for the caches to learn of it.
const AFTER_ACTION: Duration = Duration::from_millis(100);
/// Pause between passes while waiting for something.
const WHILE_WAITING: Duration = Duration::from_secs(1);
/// Pause between passes once the wait takes long.
const WHILE_WAITING_LONG: Duration = Duration::from_secs(10);
/// Pause between passes when there is nothing to do. Such passes query the nodes and write nothing.
const AT_REST: Duration = Duration::from_secs(15);

/// Pause after the first failure. It doubles with each further failure.
const FIRST_PAUSE: Duration = Duration::from_millis(250);
const LONGEST_PAUSE: Duration = Duration::from_secs(60);
/// Maximum pause after a race. The next pass sees what has changed.
const LONGEST_PAUSE_AFTER_RACE: Duration = Duration::from_secs(2);

/// Minimum time between status updates that only change figures, which keep changing while clients write.
const BETWEEN_FIGURES: Duration = Duration::from_secs(30);
/// Minimum time between other status updates. Whatever an action records is written immediately.
const BETWEEN_NEWS: Duration = Duration::from_secs(1);

/// How the new status differs from the existing one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum News {
    /// No difference.
    Nothing,
    /// Only in figures that keep changing.
    Figures,
    /// In something else.
    Something,
}

/// Returns the pause before the next pass, given how long the operator has been waiting.
pub(crate) fn due(plan: &Plan, waited: Duration) -> Duration {
    if plan.action.is_some() {
        return AFTER_ACTION;
    }
    if plan.doing.is_empty() {
        return AT_REST;
    }
    (waited / 10).clamp(WHILE_WAITING, WHILE_WAITING_LONG)
}

/// Returns the pause after this many consecutive failures. `random` is between 0 and 1, and prevents operators from
/// retrying in lockstep.
pub(crate) fn after_failures(failures: u32, is_race: bool, random: f64) -> Duration {
    if planted(Mutant::GivesUp) {
        return Duration::from_secs(u32::MAX.into());
    }
    let longest = if is_race { LONGEST_PAUSE_AFTER_RACE } else { LONGEST_PAUSE };
    let pause = FIRST_PAUSE.saturating_mul(1 << failures.saturating_sub(1).min(10)).min(longest);
    pause.mul_f64(0.8 + 0.4 * random)
}

/// Returns how long to wait before writing a status with these news, given when it was last written. `None` if there is
/// nothing to write.
pub(crate) fn before_writing(news: News, written: Option<Duration>, now: Duration) -> Option<Duration> {
    let pause = match news {
        News::Nothing => return None,
        News::Figures => BETWEEN_FIGURES,
        News::Something => BETWEEN_NEWS,
    };
    Some(written.map_or(Duration::ZERO, |written| pause.saturating_sub(now.saturating_sub(written))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_up_to_a_bound_that_is_lower_for_races() {
        let pauses =
            |is_race| [1, 2, 3, 100].map(|failures| after_failures(failures, is_race, 0.5).as_secs_f64());
        assert_eq!(pauses(false), [0.25, 0.5, 1.0, 60.0]);
        assert_eq!(pauses(true), [0.25, 0.5, 1.0, 2.0]);
    }
}

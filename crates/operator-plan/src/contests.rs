//! Objects that somebody else keeps changing back. The operator repairs them less and less often: nobody wins such a
//! fight, and it would burden the API server forever.

use std::collections::BTreeMap;
use std::time::Duration;

/// Number of consecutive repairs without a pause.
const AT_ONCE: u32 = 3;
/// Pause before the next repair. It doubles with each further repair.
const FIRST_PAUSE: Duration = Duration::from_secs(10);
const LONGEST_PAUSE: Duration = Duration::from_secs(600);
/// Time after which the history of an unchallenged object is dropped.
const FORGOTTEN: Duration = Duration::from_secs(3_600);

#[derive(Clone, Debug)]
struct Contest {
    /// The state that the operator wants. If the operator itself wants another state, that is not a contest.
    wanted: String,
    repairs: u32,
    last: Duration,
}

/// The history of repairs, by object name.
#[derive(Clone, Debug, Default)]
pub struct Contests(BTreeMap<String, Contest>);

impl Contests {
    /// Whether the object may be repaired now.
    #[must_use]
    pub fn may_repair(&self, object: &str, wanted: &str, now: Duration) -> bool {
        let Some(contest) = self.0.get(object).filter(|contest| contest.wanted == wanted) else {
            return true;
        };
        let doublings = contest.repairs.saturating_sub(AT_ONCE).min(16);
        let pause = FIRST_PAUSE.saturating_mul(1 << doublings).min(LONGEST_PAUSE);
        contest.repairs < AT_ONCE || now.saturating_sub(contest.last) >= pause
    }

    /// Records that the object was repaired.
    pub fn repaired(&mut self, object: &str, wanted: &str, now: Duration) {
        self.0.retain(|_, contest| now.saturating_sub(contest.last) < FORGOTTEN);
        let earlier = self.0.get(object).filter(|contest| contest.wanted == wanted);
        let repairs = earlier.map_or(0, |contest| contest.repairs).saturating_add(1);
        self.0.insert(object.to_owned(), Contest { wanted: wanted.to_owned(), repairs, last: now });
    }
}

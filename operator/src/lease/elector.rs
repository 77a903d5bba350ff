//! What a candidate writes into the Lease. The planner decides when it may.

use std::time::Duration;

use k8s_openapi::api::coordination::v1::LeaseSpec;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use k8s_openapi::jiff::Timestamp;
use operator_plan::{Candidate, Claiming, Lease, Timing};

/// What to do about the lease.
#[derive(Clone, PartialEq, Debug)]
pub enum Decision {
    /// Write this lease, unless somebody else has written it in the meantime.
    Write(LeaseSpec),
    /// Wait, because another candidate holds the lease.
    Wait,
}

/// A candidate in the election.
#[derive(Debug)]
pub struct Elector {
    candidate: Candidate,
    timing: Timing,
}

impl Elector {
    /// Creates a candidate with this identity, which must be unique.
    #[must_use]
    pub fn new(identity: String, timing: Timing) -> Self {
        Self { candidate: Candidate::new(identity), timing }
    }

    /// Whether `lease` names this candidate as the holder.
    #[must_use]
    pub fn holds(&self, lease: &LeaseSpec) -> bool {
        lease.holder_identity.as_deref() == Some(self.candidate.identity())
    }

    /// Decides what to do, given the lease as it was read. `now` is the local monotonic clock. `wall` is only written
    /// into the lease: the clocks of two machines are never compared.
    pub fn decide(&mut self, lease: Option<&LeaseSpec>, now: Duration, wall: Timestamp) -> Decision {
        let claiming = self.candidate.decide(lease.map(read).as_ref(), now);
        match (claiming, lease) {
            (Claiming::Wait, _) => Decision::Wait,
            (Claiming::Renew, Some(lease)) => Decision::Write(self.renewed(lease, wall)),
            (Claiming::Take | Claiming::Renew, lease) => {
                let next = |lease: &LeaseSpec| lease.lease_transitions.unwrap_or_default().saturating_add(1);
                Decision::Write(self.taken(lease.map_or(0, next), wall))
            }
        }
    }

    /// Returns `lease`, which this candidate holds, without a holder, so that others can take it at once.
    #[must_use]
    pub fn released(&self, lease: &LeaseSpec) -> LeaseSpec {
        LeaseSpec { holder_identity: None, lease_duration_seconds: Some(1), ..lease.clone() }
    }

    fn taken(&self, transitions: i32, wall: Timestamp) -> LeaseSpec {
        LeaseSpec {
            holder_identity: Some(self.candidate.identity().to_owned()),
            lease_duration_seconds: Some(self.duration_seconds()),
            acquire_time: Some(MicroTime(wall)),
            renew_time: Some(MicroTime(wall)),
            lease_transitions: Some(transitions),
            ..LeaseSpec::default()
        }
    }

    fn renewed(&self, lease: &LeaseSpec, wall: Timestamp) -> LeaseSpec {
        let lease_duration_seconds = Some(self.duration_seconds());
        LeaseSpec { renew_time: Some(MicroTime(wall)), lease_duration_seconds, ..lease.clone() }
    }

    fn duration_seconds(&self) -> i32 {
        i32::try_from(self.timing.duration.as_secs()).unwrap_or(i32::MAX)
    }
}

fn read(lease: &LeaseSpec) -> Lease {
    let seconds = u64::try_from(lease.lease_duration_seconds.unwrap_or_default()).unwrap_or_default();
    Lease {
        holder: lease.holder_identity.clone(),
        duration: Duration::from_secs(seconds),
        // Whatever is written into it counts as a renewal.
        mark: format!("{lease:?}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    fn wall(seconds: i64) -> Timestamp {
        Timestamp::from_second(1_000_000 + seconds).unwrap()
    }

    fn elector(name: &str) -> Elector {
        Elector::new(name.to_owned(), Timing::default())
    }

    fn written(decision: Decision) -> LeaseSpec {
        let Decision::Write(lease) = decision else { panic!("does not write") };
        lease
    }

    #[test]
    fn the_first_takes_it_and_the_second_waits_for_as_long_as_it_is_renewed() {
        let (mut a, mut b) = (elector("a"), elector("b"));
        let mut lease = written(a.decide(None, at(0), wall(0)));
        assert!(a.holds(&lease) && !b.holds(&lease));
        for second in (0..100).step_by(10) {
            let now = at(u64::try_from(second).unwrap());
            assert_eq!(b.decide(Some(&lease), now, wall(second)), Decision::Wait);
            lease = written(a.decide(Some(&lease), now, wall(second + 1)));
        }
        assert_eq!(lease.lease_transitions, Some(0));
    }

    #[test]
    fn a_lease_that_is_not_renewed_is_taken_after_its_duration_and_not_before() {
        let mut b = elector("b");
        let lease = written(elector("a").decide(None, at(0), wall(0)));
        // Its age by the holder's clock does not matter: only the time since it was first seen counts.
        assert_eq!(b.decide(Some(&lease), at(100), wall(9_999)), Decision::Wait);
        assert_eq!(b.decide(Some(&lease), at(114), wall(9_999)), Decision::Wait);
        let taken = written(b.decide(Some(&lease), at(115), wall(9_999)));
        assert_eq!((b.holds(&taken), taken.lease_transitions), (true, Some(1)));
    }

    #[test]
    fn a_released_lease_is_taken_at_once() {
        let mut a = elector("a");
        let lease = written(a.decide(None, at(0), wall(0)));
        let taken = written(elector("b").decide(Some(&a.released(&lease)), at(0), wall(0)));
        assert_eq!(taken.holder_identity.as_deref(), Some("b"));
        assert_eq!(a.decide(Some(&taken), at(1), wall(1)), Decision::Wait);
    }
}

//! Admits clients once the cluster is available.

use crate::action::Action;
use crate::members::{Members, voters_of};
use crate::mutant::{Mutant, planted};
use crate::observed::{Observed, Role};
use crate::plan::Step;
use crate::ranges;

/// Admits clients once all voters are there and ready to serve. Learners are not waited for.
pub(crate) fn step(observed: &Observed, members: &Members<'_>) -> Step {
    if observed.recorded.became_available || members.changeable().is_none() {
        return Step::Done;
    }
    let mut voters = members.iter().filter(|member| member.role == Role::Voter);
    let are_complete =
        members.voters() == voters_of(observed.spec.replicas) && voters.all(|member| members.is_well(member));
    if !are_complete && !planted(Mutant::AvailableEarly) {
        return Step::Done;
    }
    // Ranges that were split off while there was a single voter are still being copied. Those that are stuck must not
    // keep clients from the others.
    let is_stuck = observed.placement().is_some_and(|places| places.unavailable > 0 || places.blocked > 0);
    if ranges::awaited(observed, members).is_some() && !is_stuck {
        return Step::Done;
    }
    Step::Act(Action::RecordAvailable, "all voters are ready".to_owned())
}

//! How many members a drain of machines may evict.

use crate::members::Members;
use crate::mutant::{Mutant, planted};
use crate::observed::Observed;
use crate::ranges;

/// The disruption budget of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Budget {
    /// Minimum number of available members among those that it covers.
    pub min_available: u32,
    /// Whether it covers learners as well as voters, because they vote in ranges.
    pub protects_learners: bool,
    /// Whether it also protects pods that are not ready. A member that is behind in one range may be needed in another.
    pub protects_unready: bool,
}

/// Allows one eviction at a time, and none that would cost a range its majority: if two voters are left while a third is
/// being replaced, while copies are missing, or while the leader needs a member. A single voter has no budget.
pub(crate) fn of(observed: &Observed, members: &Members<'_>) -> Option<Budget> {
    // Without a leader, use the voters of the last look, so that the budget still protects them from a drain.
    let voters = match members.view {
        None if !planted(Mutant::BudgetForgotten) => observed.recorded.voters.len(),
        _ => members.voters(),
    };
    let protects_learners = observed.is_split();
    let covered = if protects_learners { members.len().max(voters) } else { voters };
    let may_evict = voters > 2
        && members.needed().next().is_none()
        && ranges::before_disruption(observed, members).is_none();
    Some(Budget {
        min_available: u32::try_from(covered - usize::from(may_evict)).ok().filter(|_| voters > 1)?,
        protects_learners,
        protects_unready: members.needed().any(|member| member.answers && !observed.is_ready(member.node)),
    })
}

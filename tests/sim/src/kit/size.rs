//! Bringing a group to its target number of members.

use raft::{Change, NodeId, Status};

use super::Rng;

/// A step towards the target size.
pub enum Step {
    /// Make this membership change.
    Change(Change),
    /// Add a learner.
    Grow,
}

/// Returns the next step for the leader with this `status`, so that its group gets `wanted` (voters,
/// learners).
pub fn towards(status: &Status, wanted: (usize, usize), rng: &mut Rng) -> Option<Step> {
    let configuration = &status.configuration;
    let voters: Vec<NodeId> = configuration.voters().collect();
    let learners: Vec<NodeId> =
        configuration.members.keys().copied().filter(|n| !configuration.is_voter(*n)).collect();
    let (want_voters, want_learners) = wanted;
    if voters.len() < want_voters && !learners.is_empty() {
        let ready = status.followers.iter().find(|f| f.caught_up && learners.contains(&f.node));
        let hasty = rng.per_mille(50).then(|| learners[0]);
        let node = ready.map(|f| f.node).or(hasty)?;
        return Some(Step::Change(Change::Promote { node }));
    }
    if voters.len() + learners.len() < want_voters + want_learners {
        return Some(Step::Grow);
    }
    if voters.len() > want_voters {
        let node = voters[rng.index(voters.len())];
        let demote = rng.coin() && learners.len() < want_learners;
        return Some(Step::Change(if demote { Change::Demote { node } } else { Change::Remove { node } }));
    }
    if learners.len() > want_learners {
        return learners.first().map(|node| Step::Change(Change::Remove { node: *node }));
    }
    None
}

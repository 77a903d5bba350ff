//! What has to hold for regions in a cluster at rest.

use operator_plan::{NodeId, Role, Rule};

use crate::world::{Held, World, hold};

/// Checks that the cluster knows the rules of the spec, and that no learner would spread the voters better.
pub fn fulfilled(world: &World) -> Held {
    let (regions, told) = (&world.spec.regions, world.told.clone().unwrap_or_default());
    let system = (!regions.is_empty()).then(|| Rule { regions: regions.clone(), ..Rule::default() });
    let wanted: Vec<&Rule> = world.spec.rules.iter().chain(&system).collect();
    let has_rules = wanted.len() == told.rules.len() && told.rules.iter().all(|rule| wanted.contains(&rule));
    hold(has_rules, || format!("the cluster has the rules {:?}", told.rules))?;
    for (node, _) in world.members() {
        let region = world.region(node).filter(|_| !regions.is_empty());
        // The machine of a member that is down may not have been seen yet.
        hold(told.members.get(&node) == region.as_ref() || !world.lives(node), || {
            format!("the cluster does not know that member {node} is in {region:?}")
        })?;
    }
    let voters = world.voters();
    // How many voters other than `old` are in the region of a member, and where the spec has that region.
    let cost = |node: NodeId, old: NodeId| {
        let place = regions.iter().position(|region| Some(region) == world.region(node).as_ref())?;
        let beside =
            voters.iter().filter(|voter| **voter != old && world.region(**voter) == world.region(node));
        Some((beside.count(), place))
    };
    for (new, _) in world.members().into_iter().filter(|(_, role)| *role == Role::Learner) {
        let is_worse = |old: &&NodeId| {
            cost(new, **old).is_some_and(|after| cost(**old, **old).is_none_or(|before| after < before))
        };
        if let Some(old) = voters.iter().find(is_worse) {
            let now = world.regions_of(voters.clone());
            return Err(format!("the voters are in {now}, but {new} should vote in place of {old}"));
        }
    }
    Ok(())
}

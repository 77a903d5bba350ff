//! The rules that every plan and every action must follow.

use std::collections::BTreeMap;

use operator_plan::{
    Action, Change, Condition, Kind, LeaderView, NodeId, Observed, Plan, RetainedVolumes, Retention, Role,
    Truth, plan, voters_of,
};

use crate::world::{Held, World, hold};

/// Maximum number of members that catch up at the same time.
const MOST_CATCHING_UP: usize = 2;

/// Checks a plan against the observation that it is based on.
pub fn of_plan(looked_at: &Observed, planned: &Plan) -> Held {
    if looked_at.spec.paused {
        hold(planned.action.is_none(), || format!("paused, but planned {:?}", planned.action))?;
        hold(!planned.settled, || "paused, but reported as settled".to_owned())?;
    }
    let recorded = &looked_at.recorded;
    match &looked_at.leader {
        None => {
            // One voter may be evicted if the others are a majority.
            let voters = recorded.voters.len();
            let kept = if voters > 2 { voters - 1 } else { voters };
            let budget = u32::try_from(kept).ok().filter(|_| voters > 1);
            hold(planned.budget.map(|budget| budget.min_available) == budget, || {
                "the budget does not match the known voters".to_owned()
            })
        }
        Some(view) if view.configuration_at < recorded.configuration_at => {
            let unseen = Observed { leader: None, ..looked_at.clone() };
            hold(planned.action == plan(&unseen).action, || "an outdated member list is used".to_owned())
        }
        Some(_) => Ok(()),
    }
}

/// Checks a plan that is based on the current state.
pub fn of_truth(world: &World, planned: &Plan) -> Held {
    let is_ready = |one: &Condition| one.kind == Kind::Ready && one.status == Truth::True;
    if planned.settled || planned.conditions.iter().any(is_ready) {
        super::fulfilled(world).map_err(|differs| format!("reported as matching the spec: {differs}"))?;
    }
    if planned.action == Some(Action::RecordAvailable) {
        let voters = world.voters();
        let complete =
            voters.len() == voters_of(world.spec.replicas) && voters.iter().all(|node| world.lives(*node));
        hold(complete, || "clients are admitted before all voters are ready".to_owned())?;
    }
    Ok(())
}

/// Checks an action against the observation that it is based on, and against the actual state.
pub fn of_action(world: &World, looked_at: &Observed, action: &Action) -> Held {
    match action {
        Action::RecordClusterId => {
            let may_begin = looked_at.spec.retained_volumes == Some(RetainedVolumes::StartNew)
                || world.claims().all(|(_, claim)| claim.deleting || claim.unused);
            hold(may_begin, || {
                "a new cluster starts beside existing volumes without being told to".to_owned()
            })?;
            let running = looked_at.objects.iter().find(|(node, objects)| {
                let is_seen =
                    objects.set.as_ref().is_some_and(|set| set.orphaned) && objects.report.is_some();
                is_seen && world.runs_orphaned() && world.lives(**node)
            });
            hold(running.is_none(), || "a new cluster starts beside a running one".to_owned())
        }
        Action::Bootstrap { node, disk, .. } => {
            hold(looked_at.recorded.first == Some((*node, disk.clone())), || {
                "the cluster is bootstrapped on a disk that is not recorded".to_owned()
            })
        }
        Action::DeletePod { node, uid } if world.is_pod(*node, uid) => restart(world, looked_at, *node),
        Action::DeleteClaim { node, .. } => {
            let keeps = looked_at.spec.retention == Retention::Retain && world.group.was_added(*node);
            hold(!keeps, || format!("the volume of member {node} is deleted despite the retention policy"))
        }
        Action::Transfer { to } => {
            let voters = view(looked_at)?.members.iter().filter(|member| member.role == Role::Voter);
            let can = voters.filter(|member| member.caught_up).any(|member| member.node == *to);
            hold(can, || format!("leadership is transferred to {to}, which cannot lead"))?;
            hold(!is_leaving(looked_at, *to), || {
                format!("leadership is transferred to {to}, which is being replaced")
            })?;
            let leader = view(looked_at)?.leader;
            let pod = looked_at.objects.get(&leader).and_then(|objects| objects.pod.as_ref());
            let stays = pod.is_some_and(|pod| !pod.deleting && pod.template == looked_at.spec.template);
            hold(!stays || is_leaving(looked_at, leader), || {
                format!("leader {leader} transfers leadership although it is not being restarted")
            })
        }
        Action::Reserve { abandon: None, .. } => {
            let learners = view(looked_at)?.members.iter().filter(|member| member.role == Role::Learner);
            let reports = |node| looked_at.objects.get(&node).is_some_and(|objects| objects.report.is_some());
            let catching_up = learners
                .filter(|member| {
                    member.answers || reports(member.node) && !is_leaving(looked_at, member.node)
                })
                .filter(|member| !member.caught_up && !is_decommissioning(looked_at, member.node))
                .count();
            hold(catching_up < MOST_CATCHING_UP, || "too many members catch up at the same time".to_owned())
        }
        Action::ChangeMembers { changes, .. } => change(world, looked_at, changes),
        _ => Ok(()),
    }
}

fn view(looked_at: &Observed) -> Result<&LeaderView, String> {
    let view = looked_at.leader.as_ref().ok_or("a change without a leader")?;
    hold(view.committed, || "a change of an uncommitted member list".to_owned())?;
    Ok(view)
}

fn is_leaving(looked_at: &Observed, node: NodeId) -> bool {
    looked_at.objects.get(&node).is_some_and(|objects| {
        objects.set.as_ref().is_some_and(|set| set.replace)
            || objects.claim.as_ref().is_some_and(|claim| claim.deleting || claim.removed)
    })
}

fn is_decommissioning(looked_at: &Observed, node: NodeId) -> bool {
    let layout = looked_at.leader.as_ref().and_then(|view| view.layout.as_ref());
    layout.is_some_and(|layout| layout.decommissioning.contains(&node))
}

/// Checks that only one living voter is restarted at a time, and the leader only after a transfer.
fn restart(world: &World, looked_at: &Observed, node: NodeId) -> Held {
    if !world.lives(node) || !world.members().iter().any(|(member, _)| *member == node) {
        return Ok(());
    }
    let claim = looked_at.objects.get(&node).and_then(|objects| objects.claim.as_ref());
    hold(!claim.is_some_and(|claim| claim.deleting), || {
        format!("a restart deletes the volume of member {node}")
    })?;
    let is_missed =
        |other: NodeId| other != node && world.replicas_on(other) > 0 && !world.is_caught_up(other);
    let is_whole = world.repairing == 0 && !world.members().into_iter().any(|(other, _)| is_missed(other));
    hold(is_whole || !world.is_split, || format!("member {node} is restarted while ranges lack copies"))?;
    let voters = world.voters();
    if !voters.contains(&node) || voters.len() == 1 {
        return Ok(());
    }
    hold(looked_at.leader.is_some(), || "a voter is restarted without a known leader".to_owned())?;
    let others = || voters.iter().copied().filter(|other| *other != node);
    let would_not_stay = |other: NodeId| {
        world.rank(other) > world.rank(node)
            || is_leaving(looked_at, other)
            || is_decommissioning(looked_at, other)
    };
    let would_return =
        world.rank(node).is_some() && others().filter(|other| world.is_caught_up(*other)).all(would_not_stay);
    hold(Some(node) != world.group.leader || would_return, || {
        "the leader is restarted without a transfer".to_owned()
    })?;
    hold(others().all(|other| world.lives(other)), || {
        format!("voter {node} is restarted while another is down")
    })?;
    // An unhealthy voter may be restarted while others that need the same cure are catching up.
    let caught_up = others().filter(|other| world.is_caught_up(*other)).count();
    let enough = if looks_well(looked_at, node) { voters.len() - 1 } else { voters.len() / 2 + 1 };
    hold(caught_up >= enough, || format!("voter {node} is restarted while others catch up"))
}

fn looks_well(looked_at: &Observed, node: NodeId) -> bool {
    let pod = looked_at.objects.get(&node).and_then(|objects| objects.pod.as_ref());
    let members = looked_at.leader.iter().flat_map(|view| &view.members);
    let is_caught_up = members.filter(|member| member.node == node).any(|member| member.caught_up);
    is_caught_up && pod.is_some_and(|pod| pod.ready)
}

/// Roles of the members by node id.
type Roles = BTreeMap<NodeId, Role>;

fn voters(members: &Roles) -> Vec<NodeId> {
    members.iter().filter(|(_, role)| **role == Role::Voter).map(|(node, _)| *node).collect()
}

/// Checks that a majority answers after each change, no learner is promoted early, and the cluster never stays at an
/// even number of voters.
fn change(world: &World, looked_at: &Observed, changes: &[Change]) -> Held {
    let view = view(looked_at)?;
    let seen = |node: NodeId| view.members.iter().find(|member| member.node == node);
    let before: Roles = view.members.iter().map(|one| (one.node, one.role)).collect();
    let mut after = before.clone();
    for change in changes {
        match change {
            Change::Promote(node) => {
                let can = seen(*node).is_some_and(|member| member.caught_up);
                hold(can, || format!("{node} is promoted before it has caught up"))?;
                after.insert(*node, Role::Voter);
            }
            Change::Demote(node) => _ = after.insert(*node, Role::Learner),
            Change::Remove(node) => _ = after.remove(node),
        }
        let voters = voters(&after);
        let answering =
            voters.iter().filter(|node| seen(**node).is_some_and(|member| member.answers)).count();
        hold(answering * 2 > voters.len(), || format!("{changes:?} leaves no responsive majority"))?;
    }
    // The leader refuses changes that were planned on another list.
    if view.configuration_at != world.group.position {
        return Ok(());
    }
    let only_promotes = changes.iter().all(|change| matches!(change, Change::Promote(_)));
    let is_odd = |members: &Roles| voters(members).len() % 2 == 1;
    let becomes_even = only_promotes && is_odd(&before) && !is_odd(&after);
    // A leader that is being replaced needs a voter to transfer leadership to.
    hold(!becomes_even || is_leaving(looked_at, view.leader), || {
        format!("{changes:?} leads to an even number of voters")
    })?;
    changes.iter().try_for_each(|change| match change {
        Change::Remove(node) => removal(world, looked_at, *node, &before, &after),
        Change::Promote(_) | Change::Demote(_) => Ok(()),
    })
}

/// Checks that a member is only removed if its data is gone, another one has taken its place, or there are too many
/// members. In the last case, members that are being replaced go first.
fn removal(world: &World, looked_at: &Observed, node: NodeId, before: &Roles, after: &Roles) -> Held {
    let view = view(looked_at)?;
    let silent =
        view.members.iter().find(|member| member.node == node).map_or(0, |member| member.silent_millis);
    let set = looked_at.objects.get(&node).and_then(|objects| objects.set.as_ref());
    let has_had = |after| {
        let since = set.filter(|set| set.template == looked_at.spec.template);
        since.and_then(|set| set.template_millis).is_some_and(|since| since >= after)
    };
    let is_given_up =
        looked_at.spec.replace_after_millis.is_some_and(|after| silent >= after && has_had(after));
    if !world.has_disk(node) || is_given_up {
        return Ok(());
    }
    let leaves = is_leaving(looked_at, node);
    hold(leaves || before.len() > looked_at.spec.replicas as usize, || {
        format!("member {node} is removed without a reason")
    })?;
    if !world.lives(node) {
        return Ok(());
    }
    let enough = voters(before).len().min(voters_of(looked_at.spec.replicas));
    let is_missed = before.get(&node) == Some(&Role::Voter) && voters(after).len() < enough;
    hold(!is_missed, || format!("voter {node} is removed before another one has taken its place"))?;
    let stays = |other: &&NodeId| **other != view.leader && !is_decommissioning(looked_at, **other);
    let mut others = after.keys().filter(stays).filter(|other| is_leaving(looked_at, **other));
    hold(leaves || is_decommissioning(looked_at, node) || others.next().is_none(), || {
        format!("member {node} is removed although another one is being replaced")
    })
}

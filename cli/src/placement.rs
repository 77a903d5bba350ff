//! Describes the leader's plan for the places of ranges.

use std::time::Duration;

use indicatif::{HumanBytes, HumanDuration};
use proto::admin::v1::{MemberRole, NodeStatusResponse, Placement};

use crate::failure::Failure;
use crate::output::ids;
use crate::output::{Object, tell};

/// Returns whether the cluster has been split, according to a member.
pub fn is_split(status: &NodeStatusResponse) -> bool {
    status.ranges.is_some_and(|ranges| ranges.split)
}

/// Returns whether a node is a member, and answers the leader.
pub fn is_live(leader: &NodeStatusResponse, node: u64) -> bool {
    leader
        .members
        .iter()
        .any(|member| member.node == node && member.progress.is_some_and(|seen| seen.answers))
}

/// Returns why a member gives up its ranges, if it does.
pub fn drain_of(status: &NodeStatusResponse, node: u64) -> Option<&'static str> {
    let layout = status.layout.as_ref()?;
    let marks = [(&layout.leaving, "leaving"), (&layout.draining, "draining")];
    marks.into_iter().find(|(nodes, _)| nodes.contains(&node)).map(|(_, mark)| mark)
}

/// Returns whether the removal of a member has begun.
pub fn is_leaving(status: &NodeStatusResponse, node: u64) -> bool {
    status.layout.as_ref().is_some_and(|layout| layout.leaving.contains(&node))
}

/// Says so if ranges will have fewer copies once `node` no longer votes, because their number follows that of the voters.
pub fn warn_of_fewer_copies(leader: &NodeStatusResponse, node: u64) {
    let follows_voters = leader.layout.as_ref().is_some_and(|layout| layout.replication == 0);
    let voters = leader.members.iter().filter(|member| member.role() == MemberRole::Voter);
    let after = voters.filter(|voter| voter.node != node).count() | 1;
    let now = leader.placement.as_ref().map(|placement| placement.replication as usize);
    if let Some(now) = now.filter(|now| follows_voters && after < *now) {
        tell(format!(
            "with fewer voters, the copies of each range fall from {now} to {after}: to keep them, run `kvctl ranges \
             layout --replication {now}`"
        ));
    }
}

/// Returns the rows of a table that says how far the ranges are from where they belong.
pub fn rows(placement: &Placement) -> [[String; 2]; 2] {
    let Placement { replication, short_of_copies, unavailable, moving, blocked, .. } = placement;
    let copies =
        format!("{replication} per range; {short_of_copies} short of copies, {unavailable} unavailable");
    let mut moves = format!("{moving} moving, {blocked} blocked");
    if *blocked > 0 {
        moves += " because no node can take them";
    }
    if placement.bytes_to_copy > 0 {
        moves += &format!("; {} to copy", HumanBytes(placement.bytes_to_copy));
    }
    if let Some(seconds) = placement.seconds_left {
        moves +=
            &format!("; about {} left", HumanDuration(Duration::from_secs(seconds.min(u32::MAX.into()))));
    }
    [["copies".to_owned(), copies], ["moves".to_owned(), moves]]
}

/// Returns the same for programs.
pub fn object(placement: &Placement) -> Object {
    Object::default()
        .with("replication", placement.replication)
        .with("short_of_copies", placement.short_of_copies)
        .with("unavailable", placement.unavailable)
        .with("moving", placement.moving)
        .with("blocked", placement.blocked)
        .with("bytes_to_copy", placement.bytes_to_copy)
        .with("seconds_left", placement.seconds_left)
}

/// Fails unless the leader lists `node` as a member.
pub fn require_member(leader: &NodeStatusResponse, node: u64) -> Result<(), Failure> {
    let members: Vec<_> = leader.members.iter().map(|member| member.node).collect();
    if members.contains(&node) {
        return Ok(());
    }
    Err(Failure::Refused(format!("node {node} is not a member: the members are {}", ids(&members))))
}

//! Waits until the ranges that lack copies have got them from a new member.

use std::time::Instant;

use admin_client::{Dialer, leader_within};
use proto::admin::v1::{NodeStatusResponse, Placement};
use tokio::time::sleep;

use super::copying::{Copying, Transfers};
use super::display::{Display, Progress, Task};
use super::wait::{PERIOD, SILENCE_TIMEOUT};
use crate::failure::Failure;
use crate::output::{Format, ids};
use crate::placement::{drain_of, is_live, is_split};
use crate::tolerance::warn_of_risks;

/// Waits for all repairs that the members can make. `node` has been added already, so every error says so.
pub async fn until_repaired(
    endpoints: &[String],
    dialer: &Dialer,
    format: Format,
    node: u64,
) -> Result<(), Failure> {
    let (mut display, mut copying) = (Display::new(node, format), Copying::new());
    let (timeout, mut most) = (dialer.timeout.max(SILENCE_TIMEOUT), 0);
    let unfinished =
        |why| Failure::Unknown(format!("node {node} was added, but ranges still lack copies: {why}"));
    loop {
        let found = leader_within(timeout, endpoints, dialer).await.map_err(Failure::from);
        let (_, leader) = found.map_err(|failure| unfinished(failure.to_string()))?;
        if !is_split(&leader) {
            return Ok(());
        }
        let knows_node = |plan: &&Placement| plan.nodes.iter().any(|share| share.node == node);
        if let Some(placement) = leader.placement.as_ref().filter(knows_node) {
            if !expects_repairs(&leader, placement) {
                if placement.short_of_copies > 0 {
                    warn_of_risks(endpoints, dialer).await;
                }
                return Ok(());
            }
            let left = placement.short_of_copies;
            copying.look(left, placement, Transfers::ask(&leader, dialer).await, Instant::now());
            most = most.max(left);
            let text = copying.explain(format!("{left} of {most} ranges still short of copies"));
            display.show(&Progress {
                task: Task::Repair,
                done: (most - left).into(),
                total: most.into(),
                text,
            });
        }
        if let Some(why) = copying.stall(timeout, Instant::now()) {
            return Err(unfinished(silent(&leader).unwrap_or(why)));
        }
        sleep(PERIOD).await;
    }
}

/// Returns whether ranges lack copies that the present members should give them.
fn expects_repairs(leader: &NodeStatusResponse, placement: &Placement) -> bool {
    let serves = |node: &u64| is_live(leader, *node) && drain_of(leader, *node).is_none();
    let nodes = leader.members.iter().map(|member| member.node).filter(serves).count();
    let Placement { short_of_copies, moving, unavailable, replication, .. } = *placement;
    short_of_copies > 0 && (moving > 0 || unavailable > 0 || nodes >= replication as usize)
}

/// Says what to do about members that do not answer. They keep their copies for a while, so nothing is repaired.
fn silent(leader: &NodeStatusResponse) -> Option<String> {
    let nodes: Vec<_> =
        leader.members.iter().map(|member| member.node).filter(|node| !is_live(leader, *node)).collect();
    (!nodes.is_empty()).then(|| {
        format!(
            "node {} does not answer: bring it back, or remove it with --gone, and repeat the command",
            ids(&nodes)
        )
    })
}

#[cfg(test)]
mod tests {
    use proto::admin::v1::{Member, MemberProgress};

    use super::*;

    #[test]
    fn missing_copies_are_only_excused_by_missing_members() {
        let expects = |live: u64, moving, unavailable| {
            let member = |node| {
                let progress = Some(MemberProgress { answers: node <= live, ..MemberProgress::default() });
                Member { node, progress, ..Member::default() }
            };
            let leader = NodeStatusResponse { members: (1..=4).map(member).collect(), ..Default::default() };
            let plan =
                Placement { replication: 3, short_of_copies: 2, moving, unavailable, ..Default::default() };
            expects_repairs(&leader, &plan)
        };
        assert!(!expects(2, 0, 0));
        assert!(expects(3, 0, 0) && expects(2, 1, 0) && expects(2, 0, 1));
    }
}

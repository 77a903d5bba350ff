//! Waits until the ranges that lack copies have got them from a new member.

use std::time::Instant;

use proto::admin::v1::{NodeStatusResponse, Placement};
use tokio::time::sleep;

use super::call::{leader_now, patiently};
use super::copying::{Copying, Transfers};
use super::display::{Display, Progress, Task};
use super::wait::{PATIENCE, PERIOD};
use crate::channel::Dialer;
use crate::failure::Failure;
use crate::output::Format;
use crate::placement::{drain_of, is_live, is_split};

/// Waits for all repairs that the members can make. `node` has been added already, so every error says so.
pub async fn until_repaired(
    endpoints: &[String],
    dialer: &Dialer,
    format: Format,
    node: u64,
) -> Result<(), Failure> {
    let (mut display, mut copying) = (Display::new(node, format), Copying::new());
    let (patience, mut most) = (dialer.timeout.max(PATIENCE), 0);
    let unfinished =
        |why| Failure::Unknown(format!("node {node} was added, but ranges still lack copies: {why}"));
    loop {
        let found = patiently(patience, async || leader_now(endpoints, dialer).await).await;
        let (_, leader) = found.map_err(|failure| unfinished(failure.to_string()))?;
        if !is_split(&leader) {
            return Ok(());
        }
        let knows_node = |plan: &&Placement| plan.nodes.iter().any(|share| share.node == node);
        if let Some(placement) = leader.placement.as_ref().filter(knows_node) {
            if !expects_repairs(&leader, placement) {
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
        if let Some(why) = copying.stall(patience, Instant::now()) {
            return Err(unfinished(why));
        }
        sleep(PERIOD).await;
    }
}

/// Returns whether ranges lack copies that the present members should give them.
fn expects_repairs(leader: &NodeStatusResponse, placement: &Placement) -> bool {
    let serves = |node: &u64| is_live(leader, *node) && drain_of(leader, *node).is_none();
    let nodes = leader.members.iter().map(|member| member.node).filter(serves).count();
    // A member that has just joined looks full until it has reported its space.
    let is_blocked = placement.blocked > 0 && nodes >= placement.replication as usize;
    placement.short_of_copies > 0 && (placement.moving > 0 || is_blocked)
}

//! Follows the ranges that move off a member.

use std::time::{Duration, Instant};

use admin_client::Dialer;
use indicatif::HumanBytes;
use proto::admin::v1::NodeStatusResponse;

use super::copying::{Copying, Transfers};
use super::display::{Display, Progress, Task};
use crate::output::Format;
use crate::placement::drain_of;

/// What has been seen of a member that gives up its ranges.
pub struct Emptying {
    node: u64,
    display: Display,
    /// The most replicas that it has had.
    most: u32,
    copying: Copying,
}

impl Emptying {
    pub fn new(node: u64, format: Format) -> Self {
        Self { node, display: Display::new(node, format), most: 0, copying: Copying::new() }
    }

    /// Shows the progress according to the leader, and returns whether the member is empty.
    pub async fn look(&mut self, leader: &NodeStatusResponse, dialer: &Dialer) -> bool {
        let Some(placement) = &leader.placement else { return false };
        let share = placement.nodes.iter().find(|share| share.node == self.node).copied().unwrap_or_default();
        let left = share.replicas;
        let transfers = if left > 0 { Transfers::ask(leader, dialer).await } else { Transfers::default() };
        self.copying.look(left, placement, transfers, Instant::now());
        self.most = self.most.max(left);
        if left > 0 {
            let text = format!("{left} of {} ranges still here, {}", self.most, HumanBytes(share.bytes));
            let (done, total) = ((self.most - left).into(), self.most.into());
            self.display.show(&Progress { task: Task::Leave, done, total, text: self.copying.explain(text) });
        }
        left == 0 && placement.moves.iter().all(|next| next.node != self.node)
    }

    /// Returns why waiting is of no use, if nothing has moved for too long.
    pub fn stall(&self, timeout: Duration) -> Option<String> {
        self.copying.stall(timeout, Instant::now())
    }
}

/// Says so if too few members would be left for all copies without `node`.
pub fn shortage(leader: &NodeStatusResponse, node: u64) -> Option<String> {
    let copies = leader.placement.as_ref()?.replication as usize;
    let stays = |other: &u64| *other != node && drain_of(leader, *other).is_none();
    let others = leader.members.iter().map(|member| member.node).filter(stays).count();
    (others < copies)
        .then(|| format!("too few nodes remain for the copies of a range ({others} for {copies})"))
}

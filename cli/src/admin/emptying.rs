//! Follows the ranges that move off a member.

use std::time::{Duration, Instant};

use indicatif::HumanBytes;
use proto::admin::v1::range_move::Reason;
use proto::admin::v1::{NodeStatusResponse, RangeMove};

use super::display::{Display, Progress, Task};
use crate::output::Format;
use crate::placement::drain_of;

/// What has been seen of a member that gives up its ranges.
pub struct Emptying {
    node: u64,
    display: Display,
    /// The replicas that it had at the last look, and the most that it has had.
    left: Option<u32>,
    most: u32,
    /// Whether the cluster had ranges that no node can take.
    is_blocked: bool,
    /// When something last moved.
    moved: Instant,
}

impl Emptying {
    pub fn new(node: u64, format: Format) -> Self {
        let display = Display::new(node, format);
        Self { node, display, left: None, most: 0, is_blocked: false, moved: Instant::now() }
    }

    /// Shows the progress according to the leader, and returns whether the member is empty.
    pub fn look(&mut self, leader: &NodeStatusResponse, now: Instant) -> bool {
        let Some(placement) = &leader.placement else { return false };
        let share = placement.nodes.iter().find(|share| share.node == self.node).copied().unwrap_or_default();
        let left = share.replicas;
        // Copying one range can take long. Repairs go first, and use the same transfers.
        let helps =
            |next: &RangeMove| matches!(next.reason(), Reason::Repair | Reason::Drain | Reason::Surplus);
        if self.left.replace(left) != Some(left) || left > 0 && placement.moves.iter().any(helps) {
            self.moved = now;
        }
        (self.most, self.is_blocked) = (self.most.max(left), placement.blocked > 0);
        if left > 0 {
            let text = format!("{left} of {} ranges still here, {}", self.most, HumanBytes(share.bytes));
            let (done, total) = ((self.most - left).into(), self.most.into());
            self.display.show(&Progress { task: Task::Leave, done, total, text });
        }
        left == 0 && placement.moves.iter().all(|next| next.node != self.node)
    }

    /// Returns why waiting is of no use, if nothing has moved for `patience`.
    pub fn stall(&self, patience: Duration, now: Instant) -> Option<String> {
        (now >= self.moved + patience).then(|| match self.is_blocked {
            true => "no other node can take its ranges: add a node, or check that all are up and have room"
                .to_owned(),
            false => format!("no range has moved for {} s: see `kvctl ranges`", patience.as_secs()),
        })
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

#[cfg(test)]
mod tests {
    use proto::admin::v1::{NodeShare, Placement};

    use super::*;

    const PATIENCE: Duration = Duration::from_secs(15);

    fn leader(replicas: u32, blocked: u32, reasons: &[Reason]) -> NodeStatusResponse {
        let moves =
            reasons.iter().map(|reason| RangeMove { reason: (*reason).into(), ..RangeMove::default() });
        let nodes = vec![NodeShare { node: 4, replicas, ..NodeShare::default() }];
        let placement = Placement { blocked, moves: moves.collect(), nodes, ..Placement::default() };
        NodeStatusResponse { placement: Some(placement), ..NodeStatusResponse::default() }
    }

    #[test]
    fn a_slow_copy_is_waited_for_but_a_blocked_one_is_not() {
        let mut emptying = Emptying::new(4, Format { json: true, hex: false });
        let mut now = Instant::now();
        let mut later = |status| {
            now += PATIENCE;
            (emptying.look(&status, now), emptying.stall(PATIENCE, now))
        };
        assert_eq!(later(leader(2, 0, &[Reason::Drain])), (false, None));
        assert_eq!(later(leader(2, 0, &[Reason::Drain])), (false, None));
        assert_eq!(later(leader(1, 1, &[])), (false, None));
        assert!(later(leader(1, 1, &[Reason::Load])).1.unwrap().contains("no other node can take"));
        assert!(!later(NodeStatusResponse::default()).0, "a new leader has no plan yet");
        assert_eq!(later(leader(0, 0, &[])), (true, None));
    }
}

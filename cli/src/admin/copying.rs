//! Tells copies that are slow from copies that get nowhere.

use std::time::{Duration, Instant};

use admin_client::{Dialer, Node};
use futures_util::future::join_all;
use proto::admin::v1::range_move::Reason;
use proto::admin::v1::{NodeStatusResponse, Placement};
use tokio::time::timeout;

use super::wait::PERIOD;

/// A copy shows no progress while it waits for its turn or is installed, so it gets this many times the timeout.
const COPY_FACTOR: u32 = 4;

/// What the members say about their transfers.
#[derive(Default, Debug)]
pub struct Transfers {
    /// How much has arrived of those in progress.
    pub bytes: u64,
    /// Why the last attempt of a member failed.
    pub failure: Option<String>,
}

impl Transfers {
    /// Asks all members. Those that do not answer at once are left out.
    pub async fn ask(leader: &NodeStatusResponse, dialer: &Dialer) -> Self {
        let ask =
            async |address: &str| timeout(PERIOD, Node::new(address, dialer).ok()?.status()).await.ok()?.ok();
        let responses = join_all(leader.members.iter().map(|member| ask(&member.peer_address))).await;
        let members = || responses.iter().flatten();
        let failed = members().find(|member| !member.snapshot_failure.is_empty());
        Self {
            bytes: members().map(|member| member.snapshot_bytes).fold(0, u64::saturating_add),
            failure: failed
                .map(|of| format!("the last copy failed on node {}: {}", of.node, of.snapshot_failure)),
        }
    }
}

/// What has been seen of the copies that a command waits for.
pub struct Copying {
    /// The least that has been left: of the command's own ranges, of ranges that are short of copies, and of bytes.
    least: [u64; 3],
    /// The most that has arrived since then. A copy that starts over has to get further than before.
    arrived: u64,
    /// When one of these last improved.
    advanced: Instant,
    is_moving: bool,
    is_blocked: bool,
    failure: Option<String>,
}

impl Copying {
    pub fn new() -> Self {
        let advanced = Instant::now();
        Self {
            least: [u64::MAX; 3],
            arrived: 0,
            advanced,
            is_moving: false,
            is_blocked: false,
            failure: None,
        }
    }

    /// Notes the state of the cluster, in which the command still waits for `ranges` ranges.
    pub fn look(&mut self, ranges: u32, placement: &Placement, transfers: Transfers, now: Instant) {
        // Repairs go first, and use the same transfers.
        let helps = |reason| matches!(reason, Reason::Repair | Reason::Drain | Reason::Surplus);
        self.is_moving = placement.moves.iter().any(|next| helps(next.reason()));
        self.is_blocked = placement.blocked > 0;
        let left = [ranges.into(), placement.short_of_copies.into(), placement.bytes_to_copy];
        let has_less_left = left.iter().zip(&self.least).any(|(left, least)| left < least);
        if has_less_left || self.is_moving && transfers.bytes > self.arrived {
            (self.advanced, self.arrived) = (now, transfers.bytes);
        }
        self.least = std::array::from_fn(|at| self.least[at].min(left[at]));
        self.failure = transfers.failure;
    }

    /// Adds the last failure to a line of progress.
    pub fn explain(&self, text: String) -> String {
        match &self.failure {
            Some(failure) => format!("{text}; {failure}"),
            None => text,
        }
    }

    /// Returns why waiting is of no use, if nothing has advanced for too long.
    pub fn stall(&self, timeout: Duration, now: Instant) -> Option<String> {
        let timeout = if self.is_moving { timeout.saturating_mul(COPY_FACTOR) } else { timeout };
        (now.duration_since(self.advanced) >= timeout).then(|| match self.is_blocked && !self.is_moving {
            true => "no other node can take its ranges: add a node, or check that all are up and have room"
                .to_owned(),
            false => {
                self.explain(format!("no range has moved for {} s (see `kvctl ranges`)", timeout.as_secs()))
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use proto::admin::v1::RangeMove;

    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(15);

    /// Returns the verdict after each of some looks, which are `TIMEOUT` apart.
    fn verdicts(blocked: u32, reason: Reason, arrived: &[u64]) -> Vec<Option<String>> {
        let moves = vec![RangeMove { reason: reason.into(), ..RangeMove::default() }];
        let placement = Placement { blocked, moves, ..Placement::default() };
        let (mut copying, mut now) = (Copying::new(), Instant::now());
        let verdict = |&bytes| {
            now += TIMEOUT;
            copying.look(2, &placement, Transfers { bytes, failure: Some("no room".to_owned()) }, now);
            copying.stall(TIMEOUT, now)
        };
        arrived.iter().map(verdict).collect()
    }

    #[test]
    fn a_slow_copy_is_waited_for() {
        assert!(verdicts(1, Reason::Drain, &[1, 2, 3, 4, 5, 6, 7]).iter().all(Option::is_none));
    }

    #[test]
    fn a_copy_that_keeps_starting_over_is_not() {
        let verdicts = verdicts(0, Reason::Drain, &[9, 0, 9, 3, 9]);
        assert!(verdicts[..4].iter().all(Option::is_none));
        assert_eq!(verdicts[4].as_deref(), Some("no range has moved for 60 s (see `kvctl ranges`); no room"));
    }

    #[test]
    fn other_moves_do_not_help_a_blocked_range() {
        assert!(verdicts(1, Reason::Load, &[1, 2])[1].as_ref().unwrap().contains("no other node can take"));
    }
}

//! Followers that need a snapshot, from the first request until they replicate from the log like all others. This
//! module decides which part of the log is kept for them, and detects followers whose transfers the log outgrows
//! repeatedly.

use std::collections::BTreeMap;

use raft::{FollowerState, FollowerStatus, LogIndex, NodeId, TRANSFER_SILENCE};

use crate::mutant::{Mutant, planted};
use crate::replica::group::LogSize;

/// A follower is stalled after the log has outgrown this many of its transfers in a row.
const STALLED: u32 = 2;

/// The transfers that a leader knows about.
#[derive(Clone, Debug, Default)]
pub(super) struct Transfers {
    /// The index of the snapshot that is being made, and the total size of the log when it was started.
    making: Option<(LogIndex, u64)>,
    followers: BTreeMap<NodeId, Transfer>,
    /// The core's count of transfers that the log outgrew, as of the last update.
    overtaken: u64,
}

#[derive(Clone, Copy, Debug, Default)]
struct Transfer {
    stage: Stage,
    /// How many transfers in a row the log has outgrown.
    overtaken: u32,
    /// Whether the snapshot worker was told that it can wait.
    is_optional: bool,
}

/// The progress of a transfer.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
enum Stage {
    /// The follower waits for a snapshot.
    #[default]
    Waiting,
    /// The follower was offered a snapshot. The core keeps the log after it.
    Offered,
    /// The follower has installed the snapshot, and receives the entries after it. It has the log up to this index.
    Tail(LogIndex),
}

impl Transfers {
    /// Notes that a snapshot at `index` is being made, and that the log after it is needed.
    pub(super) fn making(&mut self, index: LogIndex, log_bytes: u64) {
        self.making = Some((index, log_bytes));
    }

    /// Notes that no snapshot can be made.
    pub(super) fn no_space(&mut self) {
        self.making = None;
        for transfer in self.followers.values_mut().filter(|transfer| transfer.stage == Stage::Waiting) {
            transfer.overtaken = transfer.overtaken.max(STALLED);
        }
    }

    /// Returns the index after which the log must be kept, in addition to what the core keeps: for the snapshot that is
    /// being made, and for followers that receive the entries after theirs. Neither may keep more than `cap` bytes.
    pub(super) fn pinned(&self, log: &LogSize, cap: usize) -> LogIndex {
        let cap = cap as u64;
        let within = |(_, before): &(LogIndex, u64)| log.total_bytes().saturating_sub(*before) <= cap;
        let making = self.making.filter(within).map_or(LogIndex(u64::MAX), |(index, _)| index);
        let tails = self.followers.values().filter_map(|transfer| match transfer.stage {
            Stage::Tail(from) if !planted(Mutant::LogCutUnderTail) => Some(from),
            _ => None,
        });
        tails.filter(|from| log.bytes_after(*from) <= cap).fold(making, LogIndex::min)
    }

    /// Notes that the log now begins after `base`.
    pub(super) fn cut(&mut self, base: LogIndex) {
        let making = self.making.take_if(|(making, _)| *making < base).is_some();
        for transfer in self.followers.values_mut() {
            let outgrown = match transfer.stage {
                // The snapshot was outgrown while it was still being made.
                Stage::Waiting => making,
                Stage::Offered => false,
                Stage::Tail(from) => from < base,
            };
            if outgrown {
                transfer.overtaken = transfer.overtaken.saturating_add(1);
                transfer.stage = Stage::Waiting;
            }
        }
    }

    /// Notes that the core requests snapshots. `overtaken` is the number of transfers that the log has outgrown since
    /// the core started.
    pub(super) fn wanted(&mut self, by: &[NodeId], overtaken: u64) {
        let outgrown = overtaken > std::mem::replace(&mut self.overtaken, overtaken);
        for node in by {
            let transfer = self.followers.entry(*node).or_default();
            if std::mem::take(&mut transfer.stage) == Stage::Offered && outgrown {
                transfer.overtaken = transfer.overtaken.saturating_add(1);
            }
        }
    }

    /// Notes that a snapshot at `index` is offered while the log begins after `base`.
    pub(super) fn offered(&mut self, to: NodeId, index: LogIndex, base: LogIndex) {
        self.making.take_if(|(making, _)| *making <= index);
        if let Some(transfer) = self.followers.get_mut(&to)
            && transfer.stage == Stage::Waiting
            && index >= base
        {
            transfer.stage = Stage::Offered;
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.followers.is_empty()
    }

    pub(super) fn followers(&self) -> Vec<NodeId> {
        self.followers.keys().copied().collect()
    }

    /// Gives up the snapshot for a follower. If it has installed one, it still gets the entries after it.
    pub(super) fn forget(&mut self, node: NodeId) {
        self.followers.retain(|of, transfer| *of != node || matches!(transfer.stage, Stage::Tail(_)));
    }

    /// Returns the followers that wait for a snapshot or fetch one.
    pub(super) fn in_need(&self) -> impl Iterator<Item = NodeId> {
        self.followers.iter().filter(|(_, of)| !matches!(of.stage, Stage::Tail(_))).map(|(node, _)| *node)
    }

    /// Updates the transfers from the status of the followers. Returns the followers that no longer need a snapshot.
    pub(super) fn look(&mut self, followers: &[FollowerStatus], log: &LogSize) -> Vec<NodeId> {
        let mut unwanted = Vec::new();
        self.followers.retain(|node, transfer| {
            let of = followers.iter().find(|follower| follower.node == *node);
            if of.is_some_and(|of| of.state == FollowerState::Snapshot) {
                return true;
            }
            if !matches!(transfer.stage, Stage::Tail(_)) {
                unwanted.push(*node);
            }
            let Some(of) = of else { return false };
            transfer.stage = Stage::Tail(of.matched);
            // From the tail on, the log is kept anyway.
            let has_caught_up = of.state == FollowerState::Replicate && of.matched >= log.tail();
            !has_caught_up && of.silent_for < TRANSFER_SILENCE
        });
        unwanted
    }

    /// Forgets all transfers at the end of a leadership. Followers can still fetch what was offered.
    pub(super) fn lost(&mut self) {
        self.making = None;
        self.followers.clear();
    }

    pub(super) fn set_optional(&mut self, node: NodeId, is_optional: bool) {
        self.followers.entry(node).and_modify(|transfer| transfer.is_optional = is_optional);
    }

    /// Returns the followers in need whose snapshots can wait.
    pub(super) fn optional(&self) -> Vec<NodeId> {
        self.in_need().filter(|node| self.followers[node].is_optional).collect()
    }

    /// Returns whether the log has outgrown the last transfer to this follower.
    pub(super) fn is_late(&self, node: NodeId) -> bool {
        self.followers.get(&node).is_some_and(|transfer| transfer.overtaken > 0)
    }

    /// Returns the followers that do not catch up.
    pub(super) fn stalled(&self) -> Vec<NodeId> {
        let stalled = self.followers.iter().filter(|(_, transfer)| transfer.overtaken >= STALLED);
        stalled.map(|(node, _)| *node).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::replica::Compaction;

    const NODE: NodeId = NodeId(2);

    /// Returns a log with the entries 1 to `last` of ten bytes each, and a tail of 16 entries.
    fn log(last: u64) -> LogSize {
        let policy = Compaction { bytes: 320, entries: 1_000, tail_bytes: 160, tail_entries: 1_000 };
        let mut log = LogSize::new(policy, LogIndex::ZERO);
        for index in 1..=last {
            log.add(LogIndex(index), 10);
        }
        log
    }

    fn follower(state: FollowerState, matched: u64) -> FollowerStatus {
        FollowerStatus {
            node: NODE,
            matched: LogIndex(matched),
            next: LogIndex(matched + 1),
            in_transit: 0,
            state,
            silent_for: Duration::ZERO,
            answers: true,
            caught_up: false,
            held_back: false,
        }
    }

    fn installed() -> Transfers {
        let mut transfers = Transfers::default();
        transfers.wanted(&[NODE], 0);
        transfers.offered(NODE, LogIndex(20), LogIndex(5));
        transfers
    }

    #[test]
    fn two_outgrown_transfers_in_a_row_are_a_stall_until_the_follower_catches_up() {
        let mut transfers = Transfers::default();
        transfers.wanted(&[NODE], 0);
        transfers.offered(NODE, LogIndex(9), LogIndex(5));
        transfers.wanted(&[NODE], 1);
        assert!(transfers.stalled().is_empty());
        transfers.wanted(&[NODE], 1);
        assert!(transfers.stalled().is_empty(), "the follower only asks again");
        transfers.making(LogIndex(12), 0);
        transfers.cut(LogIndex(12));
        assert!(transfers.stalled().is_empty(), "the log still continues the snapshot");
        transfers.cut(LogIndex(13));
        assert_eq!(transfers.stalled(), [NODE]);
        assert_eq!(transfers.look(&[follower(FollowerState::Replicate, 90)], &log(100)), [NODE]);
        assert!(transfers.stalled().is_empty());
    }

    #[test]
    fn transfers_that_end_for_other_reasons_do_not_count() {
        let mut transfers = Transfers::default();
        transfers.wanted(&[NODE], 0);
        for _ in 0..5 {
            transfers.offered(NODE, LogIndex(9), LogIndex(5));
            transfers.wanted(&[NODE], 0);
        }
        assert!(transfers.stalled().is_empty());
    }

    #[test]
    fn a_follower_is_stalled_and_pins_no_log_if_no_snapshot_can_be_made() {
        let mut transfers = Transfers::default();
        transfers.wanted(&[NODE], 0);
        transfers.making(LogIndex(7), 0);
        transfers.no_space();
        assert_eq!(
            (transfers.stalled(), transfers.pinned(&log(20), 1_000)),
            (vec![NODE], LogIndex(u64::MAX))
        );
        transfers.offered(NODE, LogIndex(9), LogIndex(5));
        transfers.look(&[follower(FollowerState::Replicate, 90)], &log(100));
        assert!(transfers.stalled().is_empty());
    }

    #[test]
    fn the_log_is_kept_for_a_snapshot_being_made_up_to_a_limit() {
        let mut transfers = Transfers::default();
        let none = LogIndex(u64::MAX);
        transfers.making(LogIndex(7), 100);
        assert_eq!(transfers.pinned(&log(20), 100), LogIndex(7));
        assert_eq!(transfers.pinned(&log(21), 100), none);
        transfers.cut(LogIndex(8));
        assert_eq!(transfers.pinned(&log(10), 100), none, "the log after the snapshot is gone");
        transfers.making(LogIndex(8), 0);
        transfers.offered(NODE, LogIndex(7), LogIndex(1));
        assert_eq!(transfers.pinned(&log(0), 100), LogIndex(8));
        transfers.offered(NODE, LogIndex(8), LogIndex(1));
        assert_eq!(transfers.pinned(&log(0), 100), none);
    }

    #[test]
    fn the_log_is_kept_until_the_follower_has_the_entries_after_its_snapshot() {
        let mut transfers = installed();
        assert!(transfers.look(&[follower(FollowerState::Snapshot, 0)], &log(100)).is_empty());
        assert_eq!(transfers.look(&[follower(FollowerState::Replicate, 20)], &log(100)), [NODE]);
        assert_eq!(transfers.pinned(&log(100), 1_000), LogIndex(20));
        assert!(transfers.look(&[follower(FollowerState::Probe, 95)], &log(100)).is_empty(), "reported once");
        assert_eq!(transfers.pinned(&log(100), 1_000), LogIndex(95), "it does not replicate yet");
        transfers.look(&[follower(FollowerState::Replicate, 83)], &log(100));
        assert_eq!(transfers.pinned(&log(100), 1_000), LogIndex(83), "one entry before the tail");
        transfers.look(&[follower(FollowerState::Replicate, 84)], &log(100));
        assert!(transfers.is_empty());
    }

    #[test]
    fn giving_up_a_needless_snapshot_keeps_the_entries_after_the_installed_one() {
        let mut transfers = installed();
        transfers.look(&[follower(FollowerState::Replicate, 20)], &log(100));
        transfers.forget(NODE);
        assert_eq!(transfers.pinned(&log(100), 1_000), LogIndex(20));
    }

    #[test]
    fn entries_after_a_snapshot_are_kept_up_to_a_limit() {
        let mut transfers = installed();
        for overtaken in 0..2 {
            assert_eq!(transfers.stalled(), [], "{overtaken}");
            transfers.offered(NODE, LogIndex(20), LogIndex(5));
            transfers.look(&[follower(FollowerState::Replicate, 20)], &log(100));
            assert_eq!(transfers.pinned(&log(100), 800), LogIndex(20));
            assert_eq!(transfers.pinned(&log(100), 799), LogIndex(u64::MAX));
            transfers.cut(LogIndex(20));
            transfers.cut(LogIndex(84));
            transfers.wanted(&[NODE], 0);
        }
        assert_eq!(transfers.stalled(), [NODE]);
    }

    #[test]
    fn nothing_is_kept_for_a_follower_that_is_gone() {
        let at_tail = follower(FollowerState::Replicate, 20);
        let mut transfers = installed();
        transfers.look(&[FollowerStatus { silent_for: TRANSFER_SILENCE / 2, ..at_tail }], &log(100));
        assert_eq!(transfers.pinned(&log(100), 1_000), LogIndex(20));
        transfers.look(&[FollowerStatus { silent_for: TRANSFER_SILENCE, ..at_tail }], &log(100));
        assert!(transfers.is_empty());
        let mut removed = installed();
        assert_eq!(removed.look(&[], &log(100)), [NODE]);
        assert!(removed.is_empty());
    }
}

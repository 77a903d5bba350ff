//! Compares the disks of a split cluster before its first election after all nodes have started anew. They may be copies
//! from different moments. Each range would then recover on its own, to its own moment, and tear transactions.
//!
//! A committed entry stays on a majority of its voters. So if one replica knows an entry to be committed, and a majority is
//! *afterwards* seen to lack it, disks were set back. No crash, partition or slow node can cause that. Each node
//! therefore asks all members for their inventories, and asks again whenever it has learned of newer commits.
//!
//! Nothing is stored, and no election has changed the disks, so the verdict is the same after a restart.

use std::collections::{BTreeMap, BTreeSet};

use raft::{Configuration, LogIndex, LogPosition, NodeId, RangeId, ReplicaId, Target, Time};
use storage::FIRST_RANGE;

use crate::command::control::{Inventory, InventoryItem};
use crate::mutant::{Mutant, planted};
use crate::replica::Settings;

/// How many election timeouts a node waits for members that do not answer.
const TIMEOUT_ELECTIONS: u32 = 5;

/// What becomes of a cluster whose disks were set back to different moments.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SetBack {
    /// The older disks catch up with the newest.
    NewestCounts,
    /// No disk has the newest state of all ranges, so nothing is served.
    Torn,
    /// The same, but the ranges are served anyway: that was asked for, or the other members have elected a leader.
    ServedTorn,
}

/// What this boot knows about the disks.
#[derive(Debug, Default)]
pub(crate) struct RestoreCheck {
    /// `None` once the cluster has had a leader.
    inquiry: Option<Inquiry>,
    /// For each range, the last committed entry that a majority of its voters lacks.
    forgotten: BTreeMap<RangeId, LogPosition>,
    /// The disk whose state is served, if some are forgotten. `None` if no disk has all of them.
    whole: Option<Inventory>,
}

#[derive(Debug, Default)]
struct Inquiry {
    /// When the first question was asked.
    since: Option<Time>,
    /// The number of the current question.
    number: u64,
    /// For each range, the replica that knew of the latest commit before that question was asked.
    newest: BTreeMap<RangeId, InventoryItem>,
    /// The last inventory of each member.
    inventories: BTreeMap<NodeId, Inventory>,
    /// The members whose inventory answers the current question.
    answered: BTreeSet<NodeId>,
    /// Whether one of them has not been looked at yet.
    has_news: bool,
    /// Whether all members are compared, or the timeout has passed.
    is_done: bool,
    is_torn: bool,
}

impl RestoreCheck {
    pub(crate) fn new() -> Self {
        Self { inquiry: Some(Inquiry::default()), ..Self::default() }
    }

    /// Notes that the first range has had a leader.
    pub(crate) fn end(&mut self) {
        self.inquiry = None;
    }

    pub(crate) fn verdict(&self) -> Option<SetBack> {
        let is_refused = self.inquiry.as_ref().is_some_and(|inquiry| inquiry.is_torn);
        (!self.forgotten.is_empty()).then_some(match (&self.whole, is_refused) {
            (Some(_), _) => SetBack::NewestCounts,
            (None, true) => SetBack::Torn,
            (None, false) => SetBack::ServedTorn,
        })
    }

    /// Returns how far the log of a range's next leader must go. The whole disk counts in every range, also where it had
    /// not heard of a commit yet: that entry may be the other half of a transaction.
    pub(super) fn least_log(&self, range: RangeId) -> Option<LogPosition> {
        let whole = self.whole.as_ref().and_then(|whole| whole.get(range)).map(|item| item.last);
        whole.max(self.forgotten.get(&range).copied())
    }

    /// Returns whether the whole disk may have merged a range away, unknown to a system range that is only `applied` so
    /// far. The older disks would serve its old data until their directory has caught up.
    pub(super) fn may_be_merged(&self, range: RangeId, applied: LogIndex) -> bool {
        let lacking = self.whole.as_ref().filter(|whole| whole.get(range).is_none());
        lacking
            .and_then(|whole| whole.get(FIRST_RANGE))
            .is_some_and(|system| applied < system.committed.index)
    }

    /// Returns whether the first range has had no leader since the start.
    pub(super) fn is_running(&self) -> bool {
        self.inquiry.is_some()
    }

    /// Returns whether the first election has to wait.
    pub(super) fn is_undecided(&self) -> bool {
        self.inquiry.as_ref().is_some_and(|inquiry| !inquiry.is_done || inquiry.is_torn)
    }

    /// Judges new answers. Returns the number of the current question, and the members that still owe an answer to it.
    pub(super) fn poll(
        &mut self,
        now: Time,
        members: &Configuration,
        settings: &Settings,
    ) -> Option<(u64, Vec<Target>)> {
        let inquiry = self.inquiry.as_mut()?;
        if std::mem::take(&mut inquiry.has_news) {
            self.whole = inquiry.judge(&mut self.forgotten);
            if settings.serve_torn_restore && inquiry.is_torn {
                inquiry.tolerate(&mut self.forgotten);
            }
        }
        let members = members.members.iter().map(|(&node, of)| Target { node, disk: of.disk });
        let owing: Vec<_> = members.filter(|member| !inquiry.answered.contains(&member.node)).collect();
        let waited = now.since(*inquiry.since.get_or_insert(now));
        inquiry.is_done = owing.is_empty() || waited >= TIMEOUT_ELECTIONS * settings.raft.election_timeout;
        if inquiry.is_torn && owing.is_empty() {
            // A disk that is still replaying its directory may seem to lack a range.
            inquiry.ask_again();
        }
        Some((inquiry.number, owing))
    }

    /// Takes the answer of a member to the question `number`. It has no inventory if that member has known a leader.
    pub(super) fn answered(&mut self, from: NodeId, number: u64, inventory: Option<Inventory>) {
        let Some(inquiry) = self.inquiry.as_mut().filter(|inquiry| inquiry.number == number) else { return };
        match inventory {
            Some(inventory) => {
                inquiry.inventories.insert(from, inventory);
                inquiry.has_news |= inquiry.answered.insert(from);
            }
            None => self.end(),
        }
    }
}

impl Inquiry {
    /// Returns whether the answers prove that a majority lacks what this replica knows to be committed.
    fn is_forgotten(&self, newest: &InventoryItem) -> bool {
        let lacks = |(node, replica): &&(NodeId, ReplicaId)| {
            let item = self.inventories.get(node).and_then(|inventory| inventory.get(newest.range));
            // Another replica on that node, or one without data, has promised nothing.
            self.answered.contains(node)
                && item.is_some_and(|item| item.replica == *replica && item.last < newest.committed)
        };
        let lacking = newest.voters.iter().filter(lacks).count();
        2 * lacking > newest.voters.len() || lacking > 0 && planted(Mutant::LagTakenForSetBack)
    }

    /// Lets each range go on from its newest voter, although they do not fit together.
    fn tolerate(&mut self, forgotten: &mut BTreeMap<RangeId, LogPosition>) {
        self.is_torn = false;
        for (range, at) in forgotten {
            let voters = self.newest.get(range).into_iter().flat_map(|newest| &newest.voters);
            let lasts = voters.filter_map(|(node, _)| Some(self.inventories.get(node)?.get(*range)?.last));
            *at = lasts.max().unwrap_or_default().min(*at);
        }
    }

    /// Judges the answers, and begins another question if they show newer commits. If entries are forgotten, returns the
    /// newest disk that has them all.
    fn judge(&mut self, forgotten: &mut BTreeMap<RangeId, LogPosition>) -> Option<Inventory> {
        let found = self.newest.values().filter(|newest| self.is_forgotten(newest));
        forgotten.extend(found.map(|newest| (newest.range, newest.committed)));
        let is_whole = |inventory: &&Inventory| {
            !forgotten.is_empty()
                && inventory.has_all_ranges
                && forgotten
                    .iter()
                    .all(|(range, at)| inventory.get(*range).is_some_and(|item| item.last >= *at))
        };
        let age = |inventory: &&Inventory| inventory.get(FIRST_RANGE).map(|item| item.last);
        let whole = self.inventories.values().filter(is_whole).max_by_key(age).cloned();
        self.is_torn = !forgotten.is_empty() && whole.is_none();

        let mut has_risen = false;
        for item in self.inventories.values().flat_map(|inventory| &inventory.replicas) {
            if self.newest.get(&item.range).is_none_or(|newest| newest.committed < item.committed) {
                self.newest.insert(item.range, item.clone());
                has_risen = true;
            }
        }
        if has_risen {
            self.ask_again();
        }
        whole
    }

    fn ask_again(&mut self) {
        self.number += 1;
        self.answered.clear();
    }
}

#[cfg(test)]
mod tests {
    use raft::Term;

    use super::*;

    fn at(index: u64) -> LogPosition {
        LogPosition::new(LogIndex(index), Term(1))
    }

    /// Compares three disks. Each has two ranges, given as its commit index and where its log ends.
    fn compared(has_all_ranges: bool, disks: [[(u64, u64); 2]; 3]) -> RestoreCheck {
        let voters: Vec<_> = (1..=3).map(|id| (NodeId(id), ReplicaId(id))).collect();
        let (mut inquiry, mut check) = (Inquiry::default(), RestoreCheck::default());
        for ((node, replica), disk) in voters.iter().copied().zip(disks) {
            let item = |(range, (committed, last))| InventoryItem {
                range: RangeId(range),
                replica,
                committed: at(committed),
                last: at(last),
                voters: voters.clone(),
            };
            inquiry
                .inventories
                .insert(node, Inventory { has_all_ranges, replicas: (2..).zip(disk).map(item).collect() });
        }
        for _question in 0..2 {
            inquiry.answered = inquiry.inventories.keys().copied().collect();
            check.whole = inquiry.judge(&mut check.forgotten);
        }
        RestoreCheck { inquiry: Some(inquiry), ..check }
    }

    const OLD: [(u64, u64); 2] = [(5, 5); 2];

    #[test]
    fn the_newest_disk_counts_also_where_it_had_not_heard_of_the_commit() {
        let restored = compared(true, [OLD, OLD, [(6, 6), (5, 6)]]);
        assert_eq!(
            (restored.verdict(), restored.least_log(RangeId(3))),
            (Some(SetBack::NewestCounts), Some(at(6)))
        );
        let intact = compared(true, [OLD, OLD, [(5, 6), (5, 6)]]);
        assert_eq!((intact.verdict(), intact.least_log(RangeId(3))), (None, None));
    }

    #[test]
    fn torn_disks_are_compared_again() {
        let mut check = compared(false, [OLD, OLD, [(6, 6), (5, 5)]]);
        let (members, settings) = (Configuration::default(), Settings::default());
        let inquiry = check.inquiry.as_ref().unwrap();
        let (asked, newest) = (inquiry.number, inquiry.inventories[&NodeId(3)].clone());
        check.poll(Time::ZERO, &members, &settings);
        assert_eq!(check.verdict(), Some(SetBack::Torn));

        check.answered(NodeId(3), asked + 1, Some(Inventory { has_all_ranges: true, ..newest }));
        check.poll(Time::ZERO, &members, &settings);
        assert_eq!(check.verdict(), Some(SetBack::NewestCounts));
    }

    #[test]
    fn an_election_by_the_others_does_not_make_torn_disks_whole() {
        let mut torn = compared(false, [OLD, OLD, [(6, 6), (5, 5)]]);
        assert_eq!(torn.verdict(), Some(SetBack::Torn));
        torn.end();
        assert_eq!(torn.verdict(), Some(SetBack::ServedTorn));
    }
}

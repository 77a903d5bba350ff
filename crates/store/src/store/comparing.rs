//! Compares the disks of a split cluster before its first election after all nodes have started anew. They may be copies
//! from different moments. Each range would then recover on its own, to its own moment, and tear transactions.
//!
//! A committed entry stays on a majority of its voters. So if one replica has applied an entry, and a majority is
//! *afterwards* seen to lack it, disks were set back. No crash, partition or slow node can cause that. Each node
//! therefore asks all members for their inventories, and asks again whenever it has learned of newer commits.
//!
//! Nothing is stored, and no election has changed the disks, so the verdict is the same after a restart.

use std::collections::{BTreeMap, BTreeSet};

use raft::{Body, LogPosition, Message, NodeId, RangeId, ReplicaId, Target, Time};

use super::{FIRST_RANGE, Store};
use crate::canary::{Canary, planted};
use crate::engine::Engine;
use crate::log_store::LogReader;
use crate::note::{Inventory, InventoryItem, Note, QuestionId};
use crate::replica::{Now, Replica};

/// How many election timeouts a node waits for members that do not answer.
const PATIENCE: u32 = 5;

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
pub(super) struct Comparing {
    /// `None` once the cluster has had a leader.
    survey: Option<Survey>,
    /// For each range, the last committed entry that a majority of its voters lacks.
    forgotten: BTreeMap<RangeId, LogPosition>,
    /// The disk whose state is served, if some are forgotten. `None` if no disk has all of them.
    whole: Option<Inventory>,
}

#[derive(Debug, Default)]
struct Survey {
    /// When the first question was asked.
    since: Option<Time>,
    /// The number of the current question.
    number: u64,
    /// For each range, the replica that had applied most before that question was asked.
    newest: BTreeMap<RangeId, InventoryItem>,
    /// The last inventory of each member.
    inventories: BTreeMap<NodeId, Inventory>,
    /// The members whose inventory answers the current question.
    answered: BTreeSet<NodeId>,
    /// Whether one of them has not been looked at yet.
    has_news: bool,
    /// Whether all members are compared, or the patience is over.
    is_done: bool,
    is_torn: bool,
}

impl Comparing {
    pub(super) fn new() -> Self {
        Self { survey: Some(Survey::default()), ..Self::default() }
    }

    /// Notes that the first range has had a leader.
    pub(super) fn end(&mut self) {
        self.survey = None;
    }

    pub(super) fn verdict(&self) -> Option<SetBack> {
        let is_refused = self.survey.as_ref().is_some_and(|survey| survey.is_torn);
        (!self.forgotten.is_empty()).then_some(match (&self.whole, is_refused) {
            (Some(_), _) => SetBack::NewestCounts,
            (None, true) => SetBack::Torn,
            (None, false) => SetBack::ServedTorn,
        })
    }

    /// Returns how far the log of a range's next leader must go. The whole disk counts in every range, also where it had
    /// not heard of a commit yet: that entry may be the other half of a transaction.
    fn least_log(&self, range: RangeId) -> Option<LogPosition> {
        let whole = self.whole.as_ref().and_then(|whole| whole.get(range)).map(|item| item.last);
        whole.max(self.forgotten.get(&range).copied())
    }
}

impl Survey {
    /// Returns whether the answers prove that a majority lacks what this replica has applied.
    fn is_forgotten(&self, newest: &InventoryItem) -> bool {
        let lacks = |(node, replica): &&(NodeId, ReplicaId)| {
            let item = self.inventories.get(node).and_then(|inventory| inventory.get(newest.range));
            // Another replica on that node, or one without data, has promised nothing.
            self.answered.contains(node)
                && item.is_some_and(|item| item.replica == *replica && item.last < newest.applied)
        };
        let lacking = newest.voters.iter().filter(lacks).count();
        2 * lacking > newest.voters.len() || lacking > 0 && planted(Canary::LagTakenForSetBack)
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
        forgotten.extend(found.map(|newest| (newest.range, newest.applied)));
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
            if self.newest.get(&item.range).is_none_or(|newest| newest.applied < item.applied) {
                self.newest.insert(item.range, item.clone());
                has_risen = true;
            }
        }
        if has_risen {
            self.number += 1;
            self.answered.clear();
        }
        whole
    }
}

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Returns the system range if this node compares the disks.
    fn compared_system(&self) -> Option<&Replica> {
        let is_wanted = self.comparing.survey.is_some() && !self.has_lost_disk;
        self.replicas.system().filter(|_| is_wanted)
    }

    /// Looks at the answers, and asks the members that still owe one.
    pub(super) fn compare_disks(&mut self, now: Now) {
        let Some(members) = self.compared_system().map(|system| system.members().1) else { return };
        let members: Vec<_> =
            members.members.iter().map(|(&node, of)| Target { node, disk: of.disk }).collect();
        let Comparing { survey: Some(survey), forgotten, whole } = &mut self.comparing else { return };
        if std::mem::take(&mut survey.has_news) {
            *whole = survey.judge(forgotten);
            if self.settings.serve_torn_restore && survey.is_torn {
                survey.tolerate(forgotten);
            }
        }
        let owing: Vec<_> =
            members.into_iter().filter(|member| !survey.answered.contains(&member.node)).collect();
        let waited = now.time.since(*survey.since.get_or_insert(now.time));
        survey.is_done = owing.is_empty() || waited >= PATIENCE * self.settings.raft.election_timeout;
        let id = QuestionId { boot: self.boot, number: survey.number };
        for member in owing {
            if member == self.peers.me() || self.links.is_current(member.node) {
                self.tell(now, member, Note::AskInventory(id));
            }
        }
    }

    pub(super) fn tell_inventory(&mut self, now: Now, to: Target, id: QuestionId) {
        let inventory = self.comparing.survey.is_some().then(|| self.inventory(now));
        self.tell(now, to, Note::Inventory(id, inventory));
    }

    fn inventory(&self, now: Now) -> Inventory {
        if self.has_lost_disk {
            return Inventory::default();
        }
        let item = |range| self.replicas.get(range)?.inventory_item(now, self.holdings.lowest(range));
        let mut inventory =
            Inventory { has_all_ranges: false, replicas: self.replicas.ids().filter_map(item).collect() };
        let votes = |range| {
            inventory.get(range).is_some_and(|item| item.voters.contains(&(self.peer().node, item.replica)))
        };
        inventory.has_all_ranges = self.directory().iter().map(|of| of.range).chain([FIRST_RANGE]).all(votes);
        inventory
    }

    pub(super) fn told_inventory(&mut self, from: NodeId, id: QuestionId, inventory: Option<Inventory>) {
        let is_member =
            self.replicas.first().is_some_and(|first| first.members().1.members.contains_key(&from));
        let Some(survey) = self.comparing.survey.as_mut().filter(|_| is_member) else { return };
        match inventory {
            _ if id != (QuestionId { boot: self.boot, number: survey.number }) => {}
            Some(inventory) => {
                survey.inventories.insert(from, inventory);
                survey.has_news |= survey.answered.insert(from);
            }
            None => self.comparing.end(),
        }
    }

    /// Returns whether the comparison lets a message through. It holds up the first election, on which all others
    /// depend. Later it keeps the replicas from winning that lack a forgotten entry.
    pub(super) fn may_elect(&self, message: &Message) -> bool {
        let candidate = match &message.body {
            Body::PreVote(request) | Body::Vote(request) => Some(request.last),
            Body::PreVoteReply(_) | Body::VoteReply(_) => {
                self.replicas.get(message.range).map(Replica::last_position)
            }
            _ => return true,
        };
        let is_undecided =
            self.comparing.survey.as_ref().is_some_and(|survey| !survey.is_done || survey.is_torn);
        !(is_undecided && message.range == FIRST_RANGE && self.compared_system().is_some())
            && candidate >= self.comparing.least_log(message.range)
    }
}

#[cfg(test)]
mod tests {
    use raft::{LogIndex, Term};

    use super::*;

    fn at(index: u64) -> LogPosition {
        LogPosition::new(LogIndex(index), Term(1))
    }

    /// Compares three disks. Each has two ranges, given as what it has applied and where its log ends.
    fn compared(has_all_ranges: bool, disks: [[(u64, u64); 2]; 3]) -> Comparing {
        let voters: Vec<_> = (1..=3).map(|id| (NodeId(id), ReplicaId(id))).collect();
        let (mut survey, mut comparing) = (Survey::default(), Comparing::default());
        for ((node, replica), disk) in voters.iter().copied().zip(disks) {
            let item = |(range, (applied, last))| InventoryItem {
                range: RangeId(range),
                replica,
                applied: at(applied),
                last: at(last),
                voters: voters.clone(),
            };
            survey
                .inventories
                .insert(node, Inventory { has_all_ranges, replicas: (2..).zip(disk).map(item).collect() });
        }
        for _question in 0..2 {
            survey.answered = survey.inventories.keys().copied().collect();
            comparing.whole = survey.judge(&mut comparing.forgotten);
        }
        Comparing { survey: Some(survey), ..comparing }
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
    fn an_election_by_the_others_does_not_make_torn_disks_whole() {
        let mut torn = compared(false, [OLD, OLD, [(6, 6), (5, 5)]]);
        assert_eq!(torn.verdict(), Some(SetBack::Torn));
        torn.end();
        assert_eq!(torn.verdict(), Some(SetBack::ServedTorn));
    }
}

//! Chooses how far each surviving log is applied, and finds the ranges that cannot have lost an acknowledged write.

use std::collections::BTreeMap;

use proto::admin::v1::{
    ClusterState, CopyId, LogPosition, RangeCopy, Replayed, SurveyResponse, SurveyedReplica,
};

use super::FIRST_RANGE;
use crate::mutant::{Mutant, planted};

/// A log, and the node that has it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Log<'a> {
    pub(super) node: u64,
    pub(super) replica: &'a SurveyedReplica,
    /// Whether it is applied to its end.
    pub(super) is_whole: bool,
}

/// A copy of a range that results from a log.
#[derive(Clone, Copy, Debug)]
pub(super) struct Held<'a> {
    pub(super) log: Log<'a>,
    pub(super) copy: &'a RangeCopy,
}

/// The logs of all survivors.
#[derive(Debug)]
pub(super) struct Logs<'a> {
    all: Vec<Log<'a>>,
    /// For each range, the log with the highest last term, and then the highest index.
    best: BTreeMap<u64, &'a SurveyedReplica>,
    by_range: BTreeMap<u64, Vec<Held<'a>>>,
}

pub(super) fn id_of(copy: &RangeCopy) -> CopyId {
    CopyId { range: copy.range, epoch: copy.epoch, timestamp: copy.timestamp }
}

/// Returns whether a log has the entry at a position, and so all entries before it.
fn has_entry(log: &SurveyedReplica, at: LogPosition) -> bool {
    let term = log.terms.iter().rfind(|first| first.index <= at.index).map(|first| first.term);
    let last = log.last.unwrap_or_default();
    at == last || at.index <= last.index && term == Some(at.term)
}

impl<'a> Log<'a> {
    pub(super) fn replayed(self) -> Option<&'a Replayed> {
        if self.is_whole { &self.replica.whole } else { &self.replica.committed }.as_ref()
    }
}

impl<'a> Logs<'a> {
    pub(super) fn of(surveys: &'a [SurveyResponse]) -> Self {
        let replicas =
            || surveys.iter().flat_map(|survey| survey.replicas.iter().map(|of| (survey.node, of)));
        let rank = |of: &SurveyedReplica| {
            let epoch = of.whole.iter().flat_map(|whole| &whole.copies).map(|copy| copy.epoch).max();
            (of.last.map(|last| (last.term, last.index)), !of.blocked, epoch)
        };
        let mut best = BTreeMap::new();
        for (_, replica) in replicas() {
            let known = best.entry(replica.range).or_insert(replica);
            *known = std::cmp::max_by_key(*known, replica, |of| rank(of));
        }
        // A follower may hold an acknowledged write without having heard of its commit. But entries that the best log
        // lacks were never committed.
        let is_whole = |replica: &SurveyedReplica| {
            let is_prefix = has_entry(best[&replica.range], replica.last.unwrap_or_default());
            is_prefix && !planted(Mutant::TailDropped) || planted(Mutant::EveryTailApplied)
        };
        let all: Vec<_> =
            replicas().map(|(node, replica)| Log { node, replica, is_whole: is_whole(replica) }).collect();
        let mut by_range = BTreeMap::<u64, Vec<Held<'_>>>::new();
        for &log in &all {
            for copy in log.replayed().into_iter().flat_map(|replayed| &replayed.copies) {
                by_range.entry(copy.range).or_default().push(Held { log, copy });
            }
        }
        Self { all, best, by_range }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = Log<'a>> {
        self.all.iter().copied()
    }

    pub(super) fn copies(&self) -> impl Iterator<Item = Held<'a>> {
        self.by_range.values().flatten().copied()
    }

    pub(super) fn copies_of(&self, range: u64) -> &[Held<'a>] {
        self.by_range.get(&range).map_or(&[], Vec::as_slice)
    }

    /// Returns the ranges whose whole log a node applies.
    pub(super) fn whole_on(&self, node: u64) -> Vec<u64> {
        self.iter().filter(|log| log.node == node && log.is_whole).map(|log| log.replica.range).collect()
    }

    /// Returns the newest state of the cluster as a whole.
    pub(super) fn cluster(&self) -> Option<&'a ClusterState> {
        self.best.get(&FIRST_RANGE)?.whole.as_ref()?.cluster.as_ref()
    }

    /// Returns a node that has that state.
    pub(super) fn cluster_holder(&self) -> Option<u64> {
        let best = *self.best.get(&FIRST_RANGE)?;
        self.iter().find(|log| std::ptr::eq(log.replica, best)).map(|log| log.node)
    }

    /// Returns the highest revision of the etcd keyspace in any log, which is 0 if none shows it in use.
    pub(super) fn etcd_revision(&self) -> i64 {
        let replayed = self.iter().flat_map(|log| log.replica.committed.iter().chain(&log.replica.whole));
        replayed.filter_map(|of| Some(of.cluster.as_ref()?.etcd_revision)).max().unwrap_or(0)
    }

    /// Returns the copy at the end of a range's best log. If no survivor has begun that log, it is that of the split.
    pub(super) fn newest(&self, range: u64) -> Option<&'a RangeCopy> {
        match self.best.get(&range) {
            Some(best) => best.whole.as_ref().filter(|_| !best.blocked)?.copies.first(),
            None => Some(self.copies_of(range).first()?.copy),
        }
    }

    /// Returns whether most of a range's newest known voters have a copy. Then one of them has every acknowledged write.
    /// It is not enough that their nodes survive: the range may have moved on, and left an old copy behind.
    pub(super) fn has_majority(&self, range: u64) -> bool {
        let Some(RangeCopy { voters, .. }) = self.newest(range) else { return false };
        let counts = |(node, replica): &(&u64, &u64)| match planted(Mutant::VoterWithoutCopyCounts) {
            true => self.iter().any(|log| log.node == **node),
            false => {
                self.copies_of(range).iter().any(|of| (of.log.node, of.copy.replica) == (**node, **replica))
            }
        };
        2 * voters.iter().filter(counts).count() > voters.len()
    }
}

//! Cluster membership of a disk. An empty disk has none. Once a disk joins a cluster, it belongs to that cluster, as
//! the same node, for good. The cluster was bootstrapped once, on particular disks, and may have removed this node
//! since.

use std::collections::BTreeMap;

use raft::{ClusterId, DiskId, Entry, LogPosition, NodeId, Payload, RangeId};

use super::Store;
use super::admin::AdminError;
use crate::canary::{Canary, planted};
use crate::engine::Engine;
use crate::log_store::{FirstVoters, LogItem, LogReader, LogStoreError, StoredReplica};
use crate::range_id::FIRST_RANGE;
use crate::replica::Now;

/// The members of a cluster, as reported by another node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Roster {
    /// The cluster.
    pub cluster: ClusterId,
    /// The position of the committed entry that holds this configuration.
    pub at: LogPosition,
    /// The members and their disks.
    pub members: BTreeMap<NodeId, DiskId>,
}

/// What is known about the membership beyond the identity of the disk.
#[derive(Debug, Default)]
pub(super) struct Belonging {
    /// `None` if the cluster no longer knows its first voters, or if there is no cluster.
    first_voters: Option<FirstVoters>,
    /// Reported by a node that does not list this one as a member.
    reported: Option<Roster>,
    /// The cluster has removed this node.
    removed: bool,
}

impl Belonging {
    pub(super) fn new(first_voters: Option<FirstVoters>) -> Self {
        Self { first_voters, ..Self::default() }
    }

    pub(super) fn first_voters(&self) -> Option<&FirstVoters> {
        self.first_voters.as_ref()
    }

    pub(super) fn is_removed(&self) -> bool {
        self.removed
    }

    /// Records the first voters from entry 1 of the cluster. This happens when the entry is written, because it will
    /// be compacted later.
    pub(super) fn note(&mut self, items: &mut Vec<LogItem>) {
        if self.first_voters.is_some() {
            return;
        }
        let first = items.iter().find_map(|item| match item {
            LogItem::Write(FIRST_RANGE, write) => write.entries.first().cloned(),
            _ => None,
        });
        if let Some(entry) = first {
            self.note_first(&entry, items);
        }
    }

    /// Records the first voters from an entry that is about to be written.
    pub(super) fn note_first(&mut self, entry: &Entry, items: &mut Vec<LogItem>) {
        self.first_voters = voters_of_first(entry);
        items.extend(self.first_voters.clone().map(LogItem::FirstVoters));
    }
}

/// Returns the first voters if this is the first entry of a cluster.
fn voters_of_first(entry: &Entry) -> Option<FirstVoters> {
    match &entry.payload {
        Payload::Configuration(first) if entry.index.0 == 1 => {
            Some(first.members.iter().map(|(node, member)| (*node, member.disk)).collect())
        }
        _ => None,
    }
}

/// Returns the first voters of this disk's cluster: the recorded ones, or else those in the first log entry if the
/// log still has it.
pub(super) fn first_voters<L: LogReader>(
    log: &L,
    replicas: &[(RangeId, StoredReplica)],
) -> Result<Option<FirstVoters>, LogStoreError> {
    if let Some(noted) = log.first_voters()? {
        return Ok(Some(noted));
    }
    let Some((_, stored)) = replicas.iter().find(|(range, _)| *range == FIRST_RANGE) else { return Ok(None) };
    let first = stored.base.last.index.next();
    Ok(log.entries(FIRST_RANGE, first, first, 0)?.first().and_then(voters_of_first))
}

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Takes the members as reported by another node of this cluster. A node without a leader asks for them, because
    /// a removed node is sent nothing, not even the news of its removal.
    pub fn told_members(&mut self, now: Now, roster: Roster) {
        self.advance(now);
        let is_older = |reported: &Roster| reported.at.index > roster.at.index;
        let is_mine = self.identity.member.is_some_and(|(cluster, _)| cluster == roster.cluster);
        if is_mine && !self.belonging.reported.as_ref().is_some_and(is_older) {
            self.belonging.reported = Some(roster);
            self.judge_membership(now);
        }
    }

    /// Decides whether the cluster has removed this node. Node ids are never reused, so a committed configuration
    /// that is newer and lacks this node is final. A leader that is in contact with this node, however, knows better
    /// than what others reported.
    pub(super) fn judge_membership(&mut self, now: Now) {
        let (Some((_, me)), Some(replica)) = (self.identity.member, self.replicas.first()) else {
            return;
        };
        let status = replica.status(&self.host(now, FIRST_RANGE)).raft;
        let (at, configuration) = (status.configuration_at, status.configuration);
        let had_its_time = me < configuration.next_node && configuration.reserved != Some(me);
        let left = at.index <= status.commit && had_its_time && !configuration.members.contains_key(&me);
        let reported = self.belonging.reported.take_if(|_| status.leader.is_none());
        let reported = reported.filter(|reported| reported.at.index >= at.index);
        let lacks_me = |reported: &Roster| reported.members.get(&me) != Some(&self.identity.disk);
        let removed = left || reported.as_ref().is_some_and(lacks_me);
        self.belonging.reported = reported;
        self.belonging.removed = removed && !planted(Canary::RemovedServes);
    }

    /// Checks a bootstrap request for a disk that already belongs to a cluster.
    pub(super) fn check_repeated_bootstrap(
        &self,
        member: (ClusterId, NodeId),
        asked: (ClusterId, NodeId),
        voters: &FirstVoters,
    ) -> Result<(), AdminError> {
        let (cluster, node) = member;
        if self.belonging.removed {
            return Err(AdminError::Removed { cluster, node });
        }
        if member != asked {
            return Err(AdminError::Member { cluster, node });
        }
        if planted(Canary::BeginsTwice) {
            return Ok(());
        }
        let noted = self.belonging.first_voters.clone();
        let is_noted = noted.is_some();
        // A cluster that no longer knows its first voters still knows its current members. A request that names only
        // some of those cannot damage any other disk.
        let Some(known) = noted.or_else(|| self.present_members()) else { return Ok(()) };
        let is_repeated = |(node, disk): (&NodeId, &DiskId)| known.get(node) == Some(disk);
        if voters.iter().all(is_repeated) && !(is_noted && voters.len() < known.len()) {
            return Ok(());
        }
        let has_other_disk = |node: &&NodeId| known.get(node).is_some_and(|disk| voters[*node] != *disk);
        Err(match voters.keys().find(has_other_disk) {
            Some(&node) => AdminError::OtherDisk { cluster, node },
            None => AdminError::Begun { cluster, voters: known.into_keys().collect() },
        })
    }

    fn present_members(&self) -> Option<FirstVoters> {
        let replica = self.replicas.first()?;
        let configuration = replica.status(&self.host(self.last, FIRST_RANGE)).raft.configuration;
        Some(configuration.members.iter().map(|(node, member)| (*node, member.disk)).collect())
    }
}

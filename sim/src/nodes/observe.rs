//! Checks the replicas of a host after it has done something, and reports what they applied to the monitor.

use raft::{LogIndex, LogPosition, RoleKind};
use store::engine::Engine;
use store::log_store::{LogReader, LogStore};
use store::range::state_hash;
use store::replica::ReplicaStatus;
use store::store::FIRST_RANGE;

use super::coverage::Mark;
use super::world::World;
use crate::kit::{Condition, Violation};

/// The state of a replica is compared after one in this many rounds.
const COMPARED: u64 = 48;

impl World {
    /// Checks a host after it has done something.
    pub(super) fn observe(&mut self, host: usize) -> Result<(), Violation> {
        let replicas = self.replicas(host);
        self.note_lost(host, &replicas)?;
        if let Some(first) = replicas.first().filter(|first| first.range == FIRST_RANGE) {
            self.note_role(host, first.raft.role);
        }
        let mut has_changed = false;
        for status in &replicas {
            let is_new = !self.hosts[host].applied.contains_key(&status.range);
            let more = self.note_applied(host, status)?;
            if more && (is_new || self.rng.shell.below(COMPARED) == 0) {
                self.compare_replica(host, status)?;
            }
            has_changed |= more;
            self.coverage.hit_if(!status.is_born && status.raft.vote.is_some(), Mark::UnbornVoted);
            self.coverage.hit_if(status.is_resting && self.healing.is_none(), Mark::Resting);
        }
        self.monitor.check_promises()?;
        self.aim_at_locks();
        if has_changed { self.check_overlap(host, &replicas) } else { Ok(()) }
    }

    /// Reports newly applied entries of a replica to the monitor. Returns whether its state has changed.
    pub(super) fn note_applied(&mut self, host: usize, status: &ReplicaStatus) -> Result<bool, Violation> {
        let (range, LogPosition { index, term }) = (status.range, status.applied.position);
        let known = self.hosts[host].applied.get(&range).copied().unwrap_or_default();
        if index <= known {
            return Ok(false);
        }
        let reader = self.hosts[host].disk.log.reader();
        let entries = reader.entries(range, known.max(self.monitor.birth(range)).next(), index, usize::MAX);
        let entries = entries.map_err(|error| Violation::new("the log can be read", error.to_string()))?;
        let ranges = self.monitor.ranges.len();
        for entry in &entries {
            self.monitor.applied(self.now, host, range, entry)?;
        }
        if self.monitor.ranges.get(&range).is_none_or(|reference| reference.last() < index) {
            let detail =
                format!("h{host} has applied {index} of range {range}, but its log does not contain it");
            return Err(Violation::new("applied entries are durable", detail));
        }
        if self.monitor.ranges.len() > ranges {
            self.split_applied(host, range);
        }
        self.hosts[host].applied.insert(range, index);
        self.trace.note(self.now, [8, host as u64, index.0, term.0], || {
            format!("h{host} has applied {index:?}{term:?} of {range:?} at {:?}", status.applied.timestamp)
        });
        Ok(true)
    }

    /// Data are stored by key alone, so two replicas with the same key would destroy each other's data.
    fn check_overlap(&self, host: usize, replicas: &[ReplicaStatus]) -> Result<(), Violation> {
        let born = replicas.iter().filter(|status| status.is_born && status.raft.role != RoleKind::LostDisk);
        let mut spans: Vec<_> = born.map(|of| (&of.descriptor.start, &of.descriptor.end, of.range)).collect();
        spans.sort();
        match spans.windows(2).find(|pair| pair[0].1.is_empty() || pair[0].1 > pair[1].0) {
            Some(pair) => {
                Err(Violation::new("replicas of a node never overlap", format!("h{host} has {pair:?}")))
            }
            None => Ok(()),
        }
    }

    /// Compares all data of a host with the reference states.
    pub(super) fn compare(&mut self, host: usize) -> Result<(), Violation> {
        let replicas = self.replicas(host);
        self.check_overlap(host, &replicas)?;
        replicas.iter().try_for_each(|status| self.compare_replica(host, status))
    }

    fn compare_replica(&mut self, host: usize, status: &ReplicaStatus) -> Result<(), Violation> {
        let state = &self.hosts[host];
        if state.condition != Condition::Fine
            || status.installing
            || status.raft.role == RoleKind::LostDisk
            || status.applied.position.index == LogIndex::ZERO
        {
            return Ok(());
        }
        let hash = state_hash(&state.disk.engine.view(), status.range);
        let hash = hash.map_err(|error| Violation::new("the data can be read", error.to_string()))?;
        self.coverage.hit(Mark::Compared);
        self.monitor.compare(host, status.range, status.applied.position, &hash)
    }
}

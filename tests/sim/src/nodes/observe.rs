//! Checks the replicas of a host after it has done something, and reports what they applied to the monitor.

use raft::{LogIndex, LogPosition, RangeId, RoleKind};
use storage::engine::{Cursor, Engine, View};
use storage::key::{all_intents_span, split_intent, user_span};
use storage::log_store::{LogReader, LogStore};
use storage::memory::MemoryEngine;
use store::range::{Applied, state_hash};
use store::replica::ReplicaStatus;

use super::coverage::Mark;
use super::host::NodeStore;
use super::world::World;
use crate::kit::{Condition, Violation};

/// The state of a replica is compared after one in this many rounds.
const COMPARED: u64 = 48;
/// The status of all replicas is read after one in this many events.
const INSPECTED: u64 = 16;

impl World {
    /// Checks a host after it has done something.
    pub(super) fn observe(&mut self, host: usize) -> Result<(), Violation> {
        let first = self.status(host);
        // The status of all replicas takes long. A disk that is called lost shows in the first one, unless there is a bug.
        if self.hosts[host].rolled_back
            || first.as_ref().is_some_and(|first| first.raft.role == RoleKind::LostDisk)
            || self.events.is_multiple_of(INSPECTED)
        {
            self.inspect(host)?;
        }
        if let Some(first) = first {
            self.note_role(host, first.raft.role);
        }
        let advanced = self.advanced(host);
        for &(range, applied) in &advanced {
            let is_new = !self.hosts[host].applied.contains_key(&range);
            self.note_applied(host, range, applied)?;
            if (is_new || self.rng.shell.below(COMPARED) == 0)
                && let Some(status) = self.replica(host, range)
            {
                self.compare_replica(host, &status)?;
            }
        }
        self.monitor.check_promises()?;
        self.drive_streams(host)?;
        self.aim_at_locks();
        self.aim_at_turns(host);
        if advanced.is_empty() { Ok(()) } else { self.check_overlap(host) }
    }

    fn inspect(&mut self, host: usize) -> Result<(), Violation> {
        let replicas = self.replicas(host);
        for status in &replicas {
            self.coverage
                .hit_if(!status.is_initialized && status.raft.vote.is_some(), Mark::UninitializedVoted);
            self.coverage.hit_if(status.is_quiescent && self.healing.is_none(), Mark::Quiescent);
        }
        self.check_not_set_back(host)?;
        self.note_lost(host, &replicas)
    }

    /// Checks that the comparison of the disks after a start finds nothing, unless a disk was rolled back.
    fn check_not_set_back(&self, host: usize) -> Result<(), Violation> {
        let rollbacks = self.coverage.count(Mark::Rollback) + self.coverage.count(Mark::UserRangeRollback);
        match self.hosts[host].store.as_ref().and_then(NodeStore::set_back).filter(|_| rollbacks == 0) {
            Some(found) => Err(Violation::new(
                "only old copies of disks are called set back",
                format!("h{host} finds {found:?}"),
            )),
            None => Ok(()),
        }
    }

    /// Returns the replicas of a host that have applied something new, parents before their children.
    pub(super) fn advanced(&self, host: usize) -> Vec<(RangeId, Applied)> {
        let state = &self.hosts[host];
        let all = state.store.iter().flat_map(NodeStore::states).map(|of| (of.range(), of.applied()));
        all.filter(|(range, now)| now.position.index > state.applied.get(range).copied().unwrap_or_default())
            .collect()
    }

    /// Reports newly applied entries of a replica to the monitor.
    pub(super) fn note_applied(
        &mut self,
        host: usize,
        range: RangeId,
        applied: Applied,
    ) -> Result<(), Violation> {
        let LogPosition { index, term } = applied.position;
        let known = self.hosts[host].applied.get(&range).copied().unwrap_or_default();
        let reader = self.hosts[host].disk.log.reader();
        let entries =
            reader.entries(range, known.max(self.monitor.created_at(range)).next(), index, usize::MAX);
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
            format!("h{host} has applied {index:?}{term:?} of {range:?} at {:?}", applied.timestamp)
        });
        Ok(())
    }

    /// Data are stored by key alone, so two replicas with the same key would destroy each other's data.
    fn check_overlap(&self, host: usize) -> Result<(), Violation> {
        let state = &self.hosts[host];
        let store = state.store.iter().filter(|_| state.condition != Condition::Lost);
        let initialized = store.flat_map(NodeStore::states).filter(|of| of.is_initialized());
        let mut spans: Vec<_> =
            initialized.map(|of| (&of.descriptor().start, &of.descriptor().end, of.range())).collect();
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
        self.check_overlap(host)?;
        replicas.iter().try_for_each(|status| self.compare_replica(host, status))
    }

    fn compare_replica(&mut self, host: usize, status: &ReplicaStatus) -> Result<(), Violation> {
        let state = &self.hosts[host];
        if state.condition != Condition::Fine
            || status.installing
            // The left half may have written to its keys by now.
            || status.merging.is_some() && self.monitor.ranges.get(&status.range).is_some_and(|of| of.is_merged)
            || status.raft.role == RoleKind::LostDisk
            || status.applied.position.index == LogIndex::ZERO
        {
            return Ok(());
        }
        let hash = state_hash(&state.disk.engine.view(), status.range);
        let hash = hash.map_err(|error| Violation::new("the data can be read", error.to_string()))?;
        self.coverage.hit(Mark::Compared);
        self.monitor.compare(host, status.range, status.applied.position, &hash)?;
        check_size(host, &state.disk.engine, status)
    }
}

/// A wrong count would never be corrected, and splits would pass it on.
fn check_size(host: usize, engine: &MemoryEngine, status: &ReplicaStatus) -> Result<(), Violation> {
    let Some(counted) = status.exact_bytes else { return Ok(()) };
    let unreadable = |error| Violation::new("the data can be read", format!("{error}"));
    let span = user_span(&status.descriptor.start, &status.descriptor.end);
    // The replica has yet to learn of the last compactions.
    let (view, mut found) = (engine.view(), engine.dropped_bytes(&span));
    let mut cursor = view.cursor(&span);
    cursor.seek(&span.start).map_err(unreadable)?;
    while let Some((key, value)) = cursor.entry() {
        found += (key.len() + value.len()) as u64;
        cursor.next().map_err(unreadable)?;
    }
    let intents = all_intents_span();
    let mut cursor = view.cursor(&intents);
    cursor.seek(&intents.start).map_err(unreadable)?;
    while let Some((key, value)) = cursor.entry() {
        let own = split_intent(key).ok().filter(|(_, version)| span.contains(version));
        found += own.map_or(0, |(_, version)| version.len() + value.len()) as u64;
        cursor.next().map_err(unreadable)?;
    }
    if found == counted {
        return Ok(());
    }
    let detail = format!("h{host} counts {counted} bytes in range {}, but has {found}", status.range);
    Err(Violation::new("the counted size of a range is exact", detail))
}

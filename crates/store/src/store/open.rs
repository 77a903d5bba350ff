//! Opening a store from what is on disk.

use std::time::Duration;

use raft::{HardState, LogIndex, RangeId, RestoreError, Restored};
use storage::engine::Engine;
use storage::log_store::{
    DiskIdentity, LogBatch, LogItem, LogReader, LogStore, LogStoreError, StoredReplica, next_boot,
};

use super::disk::mirror::{self, Mirror};
use super::disk::{Disk, PAGE_BYTES, replay};
use super::membership::{Membership, read_first_voters};
use super::{Start, Store};
use crate::command::effects;
use crate::range::{RangeState, applied_in};
use crate::replica::{Now, Replica, Settings, StoreFault};
use crate::snapshot;

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Opens the store of a node, and starts a new boot, which is durable when this returns. Interrupted snapshot
    /// installs must be finished beforehand.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop. A disk that lost data but still knows its identity is not an error;
    /// its replicas take no part in the cluster.
    pub fn open<S: LogStore<Reader = L>>(
        log: &mut S,
        engine: E,
        settings: Settings,
        start: Start,
    ) -> Result<Self, StoreFault> {
        settings.raft.validate()?;
        let (limit, core) = (settings.limits.entry_bytes, settings.raft.entry_bytes);
        if limit.saturating_add(raft::ENTRY_OVERHEAD) > core {
            return Err(StoreFault::EntryLimit { limit, core });
        }
        let reader = log.reader();
        let (identity, last_boot) = match reader.identity()? {
            Some((identity, boot)) => (identity, boot),
            None if mirror::look(&engine, None)? != Mirror::Missing => {
                return Err(StoreFault::LostDisk { detail: "the log is empty, but the data engine is not" });
            }
            None => (DiskIdentity { disk: start.disk, member: None }, 0),
        };
        let boot = next_boot(last_boot, start.nonce);
        let mut items = vec![LogItem::Identity(identity), LogItem::Boot(boot.counter)];
        let first_voters = read_first_voters(&reader, &reader.replicas()?)?;
        // An earlier version did not record them.
        items.extend(first_voters.clone().map(LogItem::FirstVoters));
        log.write(&LogBatch { items })?;
        let has_all_logs = match identity.member {
            Some(member) if mirror::look(&engine, Some(member))? == Mirror::Same => {
                replay::finish_splits(log, &engine, member.1, settings.supported)?
            }
            _ => true,
        };
        // From here on, the applied state is also the durable state.
        engine.flush()?;
        let disk = Disk::new(reader, engine, start.now.time);
        let mut store = Self::empty(disk, Membership::new(identity, boot, first_voters), settings, &start);
        store.restore(&start, !has_all_logs)?;
        Ok(store)
    }

    fn restore(&mut self, start: &Start, mut lost: bool) -> Result<(), StoreFault> {
        let Some(member) = self.membership.identity().member else { return Ok(()) };
        self.peers.set_me(self.membership.target());
        let replicas = self.disk.log().replicas()?;

        match mirror::look(self.disk.engine(), Some(member))? {
            Mirror::Same => {}
            Mirror::Missing if replicas.is_empty() => mirror::write(self.disk.engine(), member)?,
            Mirror::Missing | Mirror::Other => lost = true,
        }
        for (range, stored) in &replicas {
            if stored.intent.is_some() {
                return Err(StoreFault::OpenIntent { range: *range });
            }
            // Whichever range finds that the disk lost data, no replica on it takes part.
            let applied = applied_in(&self.disk.engine().view(), *range)?.position.index;
            lost |= stored.hard_state.lost_disk || !(stored.base.last.index..=stored.last).contains(&applied);
        }
        if lost {
            self.membership.lose_disk();
        }
        for (range, removed) in self.disk.log().removed()? {
            self.replicas.rule_out(range, removed);
        }
        for (range, stored) in replicas {
            self.restore_replica(start, range, stored, lost)?;
        }
        if self.replicas.is_split() && !lost {
            self.resume_removals(start.now)?;
        }
        Ok(())
    }

    /// Goes on with the removals that a crash has interrupted.
    fn resume_removals(&mut self, now: Now) -> Result<(), StoreFault> {
        let mut left_over = replay::user_ranges_in(&self.disk.engine().view())?;
        left_over.extend(snapshot::staged_ranges(self.disk.engine())?);
        left_over.retain(|range| self.replicas.get(*range).is_none());
        self.remove_absorbed(now);
        self.replicas.resume_removals(left_over, self.membership.node(), &mut self.outbox.snapshots);
        Ok(())
    }

    fn restore_replica(
        &mut self,
        start: &Start,
        range: RangeId,
        mut stored: StoredReplica,
        lost: bool,
    ) -> Result<(), StoreFault> {
        let state = RangeState::load(&self.disk.engine().view(), range, self.settings.supported)?;
        let applied = state.applied().position.index;
        let mut sizes = Vec::new();
        if lost {
            // The loss is not recorded on disk: if the right data are put back beside this log, the next start finds the
            // replica whole again, and until then each start detects the loss anew. Promises made by earlier boots do not
            // bind a replica that takes no part.
            stored.hard_state = HardState { lost_disk: true, promise: Duration::ZERO, ..stored.hard_state };
        }
        // Such a replica no longer applies entries.
        let done = if lost { stored.last } else { applied };
        let raft = scan(self.disk.log(), range, &stored, done, &mut sizes)?
            .and_then(|restored| self.start_core(start.now, range, stored.replica, restored))
            .map_err(|cause| StoreFault::DamagedLog { range, cause })?;
        sizes.retain(|(index, _)| *index <= applied);
        let log = (stored.base.last.index, sizes);
        let mut replica = Replica::new(raft, state, &self.settings, start.now, log);
        replica.load_checkpoint(&self.disk.engine().view(), start.now.time)?;
        self.add_replica(stored.replica, replica);
        Ok(())
    }
}

/// Reads the whole log of a range once, page by page, and collects the sizes of its entries.
fn scan<L: LogReader>(
    log: &L,
    range: RangeId,
    stored: &StoredReplica,
    applied: LogIndex,
    sizes: &mut Vec<(LogIndex, usize)>,
) -> Result<Result<Restored, RestoreError>, LogStoreError> {
    let mut failed = None;
    let mut page = Vec::new().into_iter();
    let mut next = stored.base.last.index.next();
    let entries = std::iter::from_fn(|| {
        if page.len() == 0 && next <= stored.last {
            match log.entries(range, next, stored.last, PAGE_BYTES) {
                Ok(read) => page = read.into_iter(),
                Err(error) => failed = Some(error),
            }
        }
        let entry: raft::Entry = page.next()?;
        next = entry.index.next();
        if entry.index > applied
            && let Err(error) = effects::check_intact(range, &entry)
        {
            // Peers would refuse it, so as a leader this node could never commit anything.
            failed = Some(error);
            return None;
        }
        sizes.push((entry.index, entry.size()));
        Some(entry)
    });
    let scanned = Restored::scan(stored.hard_state, stored.base.clone(), entries, applied);
    failed.map_or(Ok(scanned), Err)
}

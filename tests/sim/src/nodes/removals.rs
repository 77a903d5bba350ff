//! Rules for the coming and going of replicas on a host.

use raft::{NodeId, RangeId, ReplicaId, SnapshotMeta};
use storage::engine::{Cursor, Engine, Span, View};
use storage::key::{all_intents_span, local_span, user_span};
use storage::log_store::{LogBatch, LogItem, LogReader, LogStore};
use store::range::{RangeKind, RangeState};

use super::check::ensure;
use super::coverage::Mark;
use super::disks::{flushed, stored, stored_configuration};
use super::event::Event;
use super::host::Disk;
use super::world::World;
use crate::kit::Violation;
use crate::kit::fault::Blow;

/// Returns the last replica of a range that a disk has removed.
pub fn removed(disk: &Disk, range: RangeId) -> Option<ReplicaId> {
    let marks = disk.log.reader().removed().ok()?;
    marks.into_iter().find(|(of, _)| *of == range).map(|(_, replica)| replica)
}

fn has_data(disk: &Disk, span: &Span) -> bool {
    let view = disk.engine.view();
    let mut cursor = view.cursor(span);
    cursor.seek(&span.start).is_ok() && cursor.entry().is_some()
}

impl World {
    /// Returns whether a range still counts on a replica of a host.
    pub(super) fn is_needed(&self, host: usize, range: RangeId, replica: ReplicaId) -> bool {
        self.monitor.ranges.get(&range).is_some_and(|reference| {
            let member = self.hosts[host].disk.node().and_then(|node| reference.members.members.get(&node));
            !reference.is_merged && member.is_some_and(|member| member.replica == replica)
        })
    }

    /// Returns whether the addition of a replica is applied somewhere, or at least durable on a majority.
    fn is_committed(&self, range: RangeId, replica: ReplicaId) -> bool {
        let Some(members) = self.monitor.ranges.get(&range).map(|reference| &reference.members) else {
            return true;
        };
        let has_it = |node: &NodeId| {
            let stored =
                self.address.get(node).and_then(|host| stored_configuration(&self.hosts[*host].disk, range));
            stored.is_some_and(|(_, members)| replica < members.next_replica)
        };
        replica < members.next_replica
            || 2 * members.voters().filter(has_it).count() > members.voters().count()
    }

    /// Checks the replicas that a host is about to create or to remove.
    pub(super) fn check_replicas(&mut self, host: usize, batch: &LogBatch) -> Result<(), Violation> {
        for item in &batch.items {
            let detail = || format!("h{host} writes {item:?}");
            match *item {
                LogItem::Create(range, replica) if RangeKind::initial(range).is_placed() => {
                    let before = removed(&self.hosts[host].disk, range);
                    ensure(before < Some(replica), "a removed replica never returns", detail)?;
                    ensure(self.is_committed(range, replica), "only committed replicas are created", detail)?;
                    self.coverage.hit_if(before.is_some(), Mark::Returned);
                }
                LogItem::Remove(range, replica) => {
                    for (range, applied) in self.advanced(host) {
                        self.note_applied(host, range, applied)?;
                    }
                    let applied = self.hosts[host].applied.remove(&range).unwrap_or_default();
                    let is_flushed = flushed(&self.hosts[host].disk, range) >= applied;
                    ensure(is_flushed, "a log is removed only after what it has led to is flushed", detail)?;
                    ensure(
                        !self.is_needed(host, range, replica),
                        "only needless replicas are removed",
                        detail,
                    )?;
                    self.coverage.hit(Mark::ReplicaRemoved);
                    if self.plan.moves && self.rng.fault.per_mille(60) {
                        let at =
                            self.now + self.rng.fault.below(2 * (self.plan.sync + self.plan.sync_jitter));
                        self.queue.push(at, Event::Blow { host, blow: Blow::Crash });
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Checks that a snapshot names the replica that installs it, and no earlier one on the same host.
    pub(super) fn check_named(
        &self,
        host: usize,
        range: RangeId,
        meta: &SnapshotMeta,
    ) -> Result<(), Violation> {
        let disk = &self.hosts[host].disk;
        let named =
            disk.node().and_then(|node| meta.configuration.members.get(&node)).map(|member| member.replica);
        let is_right = !RangeKind::initial(range).is_placed()
            || stored(disk, range).is_none_or(|own| named >= Some(own.replica));
        ensure(is_right, "a replica begins after its addition", || {
            format!("h{host} installs {meta:?} in range {range}")
        })
    }

    /// Checks that no replica that a start would find has keys which are being cleared.
    pub(super) fn check_cleared(&mut self, host: usize, keys: &[Span]) -> Result<(), Violation> {
        let disk = &self.hosts[host].disk;
        // An install may have removed the state for the moment.
        let replicas = disk.log.reader().replicas().unwrap_or_default();
        for (range, _) in replicas.into_iter().filter(|(_, stored)| stored.intent.is_none()) {
            let state = RangeState::load(&disk.engine.view(), range, self.plan.settings.supported);
            let Some(state) = state.ok().filter(RangeState::is_initialized) else { continue };
            let own = user_span(&state.descriptor().start, &state.descriptor().end);
            let is_safe = keys.iter().all(|span| span.end <= own.start || own.end <= span.start);
            ensure(is_safe, "only keys without a replica are cleared", || {
                format!("h{host} clears {keys:?} of range {range}")
            })?;
        }
        self.coverage.hit_if(!keys.is_empty(), Mark::KeysCleared);
        Ok(())
    }

    /// Returns something that a member still has of a range that is not its own.
    pub(super) fn left_over(&self, host: usize) -> Option<String> {
        let disk = &self.hosts[host].disk;
        if has_data(disk, &all_intents_span()) {
            return Some(format!("h{host} still has intents"));
        }
        self.monitor.ranges.iter().skip(1).find_map(|(&range, reference)| {
            let is_member = disk.node().is_some_and(|node| reference.members.members.contains_key(&node));
            let keys = user_span(&reference.descriptor().start, &reference.descriptor().end);
            let is_left = (reference.is_merged || !is_member)
                && (stored(disk, range).is_some()
                    || has_data(disk, &local_span(range))
                    || !reference.is_merged && has_data(disk, &keys));
            is_left.then(|| format!("h{host} still has a part of range {range}"))
        })
    }
}

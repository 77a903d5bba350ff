//! Rules that protect the copies of a child. Breaking one loses data only together with further faults, so they are
//! checked where they apply.

use raft::{Entry, LogIndex, Payload, RangeId, RoleKind};
use storage::log_store::{LogBatch, LogItem, LogReader, LogStore};
use store::command::effects::{Body, decode};
use store::range::RangeState;

use super::disks::{flushed, stored};
use super::removals::removed;
use super::world::World;
use crate::kit::Violation;

fn is_split(entry: &Entry) -> bool {
    let Payload::Command(command) = &entry.payload else { return false };
    decode(command).is_ok_and(|effects| matches!(effects.body, Body::Split(_)))
}

impl World {
    /// Checks the splits that a leader is about to write to its log.
    pub(super) fn check_proposed_splits(&self, host: usize, batch: &LogBatch) -> Result<(), Violation> {
        for item in batch.items.iter().filter(|_| !self.splits.wanted.is_empty()) {
            if let LogItem::Write(range, write) = item
                && write.entries.iter().any(is_split)
                && let Some(status) = self.replica(host, *range).map(|status| status.raft)
                && status.role == RoleKind::Leader
                && status.configuration_at.index > status.commit
            {
                let detail =
                    format!("h{host} splits range {range} before {} is committed", status.configuration_at);
                return Err(Violation::new("a split and a change of members exclude each other", detail));
            }
        }
        Ok(())
    }

    /// Checks that a host has started every child whose data it has.
    pub(super) fn check_children_started(&self, host: usize) -> Result<(), Violation> {
        let state = &self.hosts[host];
        for (child, _) in self.monitor.user_ranges().filter(|_| !state.rolled_back) {
            let replica =
                stored(&state.disk, child).map(|stored| stored.replica).or(removed(&state.disk, child));
            let is_needed = replica.is_none_or(|replica| self.is_needed(host, child, replica));
            if is_needed && flushed(&state.disk, child) > self.applied(host, child) {
                let detail = format!("h{host} has data of range {child}, but no replica");
                return Err(Violation::new("a start finishes every split", detail));
            }
        }
        Ok(())
    }

    /// Checks a host that can no longer avoid replacing the log of `parent` with a snapshot. Every child that this log
    /// creates on the host must be durable by now.
    pub(super) fn check_children_kept(&self, host: usize, parent: RangeId) -> Result<(), Violation> {
        let disk = &self.hosts[host].disk;
        let is_in_log = |child: &RangeState| {
            child.origin().filter(|origin| origin.parent == parent).is_some_and(|origin| {
                let found = disk.log.reader().entries(parent, origin.at.index, origin.at.index, usize::MAX);
                found.is_ok_and(|found| found.first().map(Entry::position) == Some(origin.at))
                    && disk
                        .node()
                        .and_then(|node| origin.configuration.members.get(&node))
                        .is_some_and(|first| self.is_needed(host, child.range(), first.replica))
            })
        };
        for (child, reference) in self.monitor.user_ranges() {
            let is_replaced = || stored(disk, child).is_some_and(|stored| stored.intent.is_some());
            if is_in_log(&reference.state) && flushed(disk, child) == LogIndex::ZERO && !is_replaced() {
                let detail =
                    format!("h{host} replaces range {parent}, but has no durable copy of range {child}");
                return Err(Violation::new("who has a split in its log keeps the child", detail));
            }
        }
        Ok(())
    }
}

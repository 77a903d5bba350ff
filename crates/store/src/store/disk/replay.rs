//! Finishes splits at the start. The state of a child is in the data engine and its log is in the log store, so a crash
//! can leave either without the other.

use std::collections::BTreeMap;

use raft::{
    BaseWrite, Entry, HardState, LogIndex, LogPosition, LogWrite, NodeId, Payload, RangeId, ReplicaId,
    WriteSeq,
};
use storage::FIRST_RANGE;
use storage::engine::{Cursor, Engine, Span, View};
use storage::key::{decode_local, local_span};
use storage::log_store::{LogBatch, LogItem, LogReader, LogStore, StoredReplica};

use super::{PAGE_BYTES, mirror};
use crate::command::effects::{self, Body, check_intact};
use crate::mutant::{Mutant, planted};
use crate::range::{self, FIRST_USER_RANGE, RangeState, StateError};
use crate::replica::StoreFault;
use crate::types::ClusterVersion;

/// Gives every child both its state and its log. Returns false if the data engine and the logs do not belong together.
pub(crate) fn finish_splits<S: LogStore, E: Engine>(
    log: &mut S,
    engine: &E,
    me: NodeId,
    supported: ClusterVersion,
) -> Result<bool, StoreFault> {
    // A program that is too old finds out here, before it looks at anything else.
    RangeState::load(&engine.view(), FIRST_RANGE, supported)?;
    let reader = log.reader();
    let (logs, removed) = (reader.replicas()?.into_iter().collect(), reader.removed()?.into_iter().collect());
    if !mirror::has_removed(engine, &removed)? {
        return Ok(false);
    }
    let replay = Replay { log: &reader, engine, me, supported, logs, removed };
    if !planted(Mutant::SplitNotReplayed) {
        replay.restore_states()?;
    }
    let Some(items) = replay.missing_logs()? else { return Ok(false) };
    if !items.is_empty() && !planted(Mutant::ChildNotLogged) {
        log.write(&LogBatch { items })?;
    }
    Ok(true)
}

struct Replay<'a, L, E> {
    log: &'a L,
    engine: &'a E,
    me: NodeId,
    supported: ClusterVersion,
    logs: BTreeMap<RangeId, StoredReplica>,
    removed: BTreeMap<RangeId, ReplicaId>,
}

impl<L: LogReader, E: Engine> Replay<'_, L, E> {
    /// Returns what the log of a child begins after, if the child is initialized.
    fn base(&self, child: RangeId) -> Option<LogPosition> {
        self.logs.get(&child).map(|stored| stored.base.last).filter(|base| base.index > LogIndex::ZERO)
    }

    /// Returns the replica that its split gave a child on this node, unless that one was removed since.
    fn first_replica(&self, child: &RangeState) -> Option<ReplicaId> {
        let (range, first) = (child.range(), child.first_replica_on(self.me)?);
        let is_replaced = self.logs.get(&range).is_some_and(|stored| stored.replica != first);
        (!is_replaced && !self.removed.contains_key(&range)).then_some(first)
    }

    /// Applies the splits again whose children have a log but no state.
    fn restore_states(&self) -> Result<(), StoreFault> {
        let mut parents = user_ranges_in(&self.engine.view())?;
        let mut initialized = self
            .logs
            .range(FIRST_USER_RANGE..)
            .map(|(child, _)| *child)
            .filter(|child| self.base(*child).is_some());
        if initialized.all(|child| parents.binary_search(&child).is_ok()) {
            return Ok(());
        }
        parents.push(FIRST_RANGE);
        while let Some(parent) = parents.pop() {
            self.apply_splits(parent, &mut parents)?;
        }
        Ok(())
    }

    /// Applies the log of a range up to the last split that is known to be committed, whatever commit index is stored.
    fn apply_splits(&self, parent: RangeId, children: &mut Vec<RangeId>) -> Result<(), StoreFault> {
        let Some(stored) = self.logs.get(&parent) else { return Ok(()) };
        let mut state = RangeState::load(&self.engine.view(), parent, self.supported)?;
        let applied = state.applied().position.index;
        let mut committed = applied;
        self.each_page(parent, applied, stored.last, |page| {
            committed =
                page.iter().rfind(|entry| self.has_child(entry)).map_or(committed, |entry| entry.index);
            Ok(())
        })?;
        self.each_page(parent, applied, committed, |page| {
            for run in range::runs(page) {
                let mut applied = range::apply(&mut state, run)?;
                if let Some(mut child) = applied.child {
                    let created = state.finish_split(&mut child, &self.engine.view(), &mut applied.batch)?;
                    if self.first_replica(&child).is_some() {
                        applied.batch.changes.extend(created.changes);
                        children.push(child.range());
                    }
                }
                if let Some(right) = applied.merged {
                    state.absorb(right, &self.engine.view(), &mut applied.batch)?;
                }
                self.engine.write(applied.batch)?;
            }
            Ok(())
        })
    }

    /// Returns whether an entry is the split that the log of a child begins after.
    fn has_child(&self, entry: &Entry) -> bool {
        let Payload::Command(command) = &entry.payload else { return false };
        effects::is_split(command) && effects::decode(command).is_ok_and(|effects| {
            matches!(effects.body, Body::Split(split) if self.base(split.child) == Some(entry.position()))
        })
    }

    fn each_page(
        &self,
        range: RangeId,
        mut after: LogIndex,
        last: LogIndex,
        mut visit: impl FnMut(&[Entry]) -> Result<(), StoreFault>,
    ) -> Result<(), StoreFault> {
        while after < last {
            let page = self.log.entries(range, after.next(), last, PAGE_BYTES)?;
            after = page.last().map_or(last, |entry| entry.index);
            page.iter().try_for_each(|entry| check_intact(range, entry))?;
            visit(&page)?;
        }
        Ok(())
    }

    /// Returns what begins the logs of the children that only have a state. `None` if one of them has applied entries
    /// of its own.
    fn missing_logs(&self) -> Result<Option<Vec<LogItem>>, StoreFault> {
        let (view, mut items) = (self.engine.view(), Vec::new());
        let is_left_over =
            |child: &RangeId| self.removed.contains_key(child) && !self.logs.contains_key(child);
        for child in user_ranges_in(&view)?
            .into_iter()
            .filter(|child| self.base(*child).is_none() && !is_left_over(child))
        {
            let state = RangeState::load(&view, child, self.supported)?;
            let origin = state.origin().filter(|origin| origin.at == state.applied().position);
            let (Some(origin), Some(replica)) = (origin, self.first_replica(&state)) else {
                return Ok(None);
            };
            // The replica may have voted before it was initialized.
            let before = self.logs.get(&child).map(|stored| stored.hard_state);
            if before.is_none() {
                items.push(LogItem::Create(child, replica));
            }
            let before = before.unwrap_or_default();
            let hard_state =
                Some(HardState { term: before.term.max(origin.at.term), commit: origin.at.index, ..before });
            let base = Some(BaseWrite { meta: origin.base(), reset: true });
            let write =
                LogWrite { seq: WriteSeq(0), hard_state, base, truncate_from: None, entries: Vec::new() };
            items.push(LogItem::Write(child, write));
        }
        Ok(Some(items))
    }
}

/// Returns the user ranges that have a state, in order.
pub(crate) fn user_ranges_in<V: View>(view: &V) -> Result<Vec<RangeId>, StateError> {
    let span = Span { start: local_span(FIRST_USER_RANGE).start, end: local_span(RangeId(u64::MAX)).end };
    let (mut cursor, mut ranges) = (view.cursor(&span), Vec::new());
    cursor.seek(&span.start)?;
    while let Some((key, _)) = cursor.entry() {
        let (range, _) = decode_local(key)?;
        ranges.push(range);
        cursor.seek(&local_span(range).end)?;
    }
    Ok(ranges)
}

//! Events from the store.

use raft::{LogIndex, NodeId, RangeId, SnapshotMeta};
use storage::engine::{Cursor, Engine, EngineError, Span, View};
use storage::key::local_span;

use super::SnapshotWorker;
use super::range::{Follower, RangeSnapshots, Surroundings};
use crate::mutant::{Mutant, planted};
use crate::range::stored_intents;
use crate::replica::{SnapshotEvent, StoreFault};
use crate::snapshot::Stage;
use crate::snapshot::pace::Urgency;
use crate::store::StoreCall;

impl<E: Engine> SnapshotWorker<E> {
    /// Takes an event from the store. Each event must be delivered exactly once and in order.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    pub fn event(&mut self, event: SnapshotEvent) -> Result<(), StoreFault> {
        match event {
            SnapshotEvent::Wanted { range, to, base, urgency } => {
                let follower = Follower { waits: true, urgency };
                self.with(range, |of_range, around| of_range.wanted(to, base, follower, around))
            }
            SnapshotEvent::Needed { range, to } => self.with(range, |of_range, _| {
                of_range.followers.entry(to).and_modify(|follower| follower.urgency = Urgency::Needed);
                Ok(())
            }),
            SnapshotEvent::Unwanted { range, to } => self.with(range, |of_range, _| {
                of_range.followers.remove(&to);
                of_range.snapshots.withdraw(to);
                Ok(())
            }),
            SnapshotEvent::Obsolete { range } => self.with(range, |of_range, around| {
                of_range.abandon_exports();
                of_range.offer_or_make(around)
            }),
            SnapshotEvent::Covers { range, index, meta, bytes } => {
                self.with(range, |of_range, around| of_range.covers(index, meta, bytes, around))
            }
            SnapshotEvent::Fetch { range, fetch } => self.with(range, |of_range, _| {
                of_range.without_fetch = None;
                of_range.snapshots.fetch(fetch);
                Ok(())
            }),
            SnapshotEvent::Offered { range, id } => {
                if let Some(of_range) = self.ranges.get_mut(&range) {
                    of_range.snapshots.on_offer(id);
                }
                Ok(())
            }
            SnapshotEvent::Install { range, meta } => {
                self.with(range, |of_range, around| of_range.install(&meta, around))
            }
            SnapshotEvent::IntentDurable { range } => self.with(range, |of_range, _| {
                if let Some(install) = of_range.snapshots.install() {
                    install.intent_persisted();
                }
                Ok(())
            }),
            SnapshotEvent::Installed { range } => {
                self.with(range, |of_range, around| of_range.installed(around))
            }
            SnapshotEvent::Unneeded { range } => self.with(range, |of_range, _| of_range.unneeded()),
            SnapshotEvent::LogCut { range, base, last } => self.with(range, |of_range, around| {
                of_range.log_cut(base, last)?;
                of_range.offer_or_make(around)
            }),
            SnapshotEvent::Clear { ranges, keys } => self.clear(ranges, keys),
        }
    }

    fn clear(&mut self, ranges: Vec<RangeId>, mut spans: Vec<Span>) -> Result<(), StoreFault> {
        for versions in spans.clone() {
            spans.extend(stored_intents(&self.engine.view().in_passing(), &versions)?);
        }
        for &range in &ranges {
            // A new one has nothing in progress, and finds what the old one has left.
            self.exporting -= self.ranges.remove(&range).map_or(0, |old| old.is_exporting().into());
            self.with(range, |of_range, _| Ok(of_range.snapshots.clear_leftovers()?))?;
            self.ranges.remove(&range);
            spans.push(local_span(range));
        }
        let (view, mut used) = (self.engine.view(), Vec::new());
        for span in spans {
            let mut cursor = view.cursor(&span);
            cursor.seek(&span.start)?;
            used.extend(cursor.entry().map(|_| span.clone()));
        }
        drop(view);
        if !used.is_empty() {
            self.engine.remove(&used)?;
        }
        self.output.calls.extend(ranges.into_iter().map(|range| StoreCall::Cleared { range }));
        Ok(())
    }
}

impl<E: Engine> RangeSnapshots<E> {
    fn wanted(
        &mut self,
        to: NodeId,
        base: LogIndex,
        follower: Follower,
        around: &mut Surroundings<'_, E>,
    ) -> Result<(), StoreFault> {
        self.base = base;
        self.followers.insert(to, follower);
        self.offer_or_make(around)
    }

    /// Begins the export, now that the store has said what the view covers.
    fn covers(
        &mut self,
        index: LogIndex,
        meta: Option<SnapshotMeta>,
        bytes: Option<u64>,
        around: &mut Surroundings<'_, E>,
    ) -> Result<(), StoreFault> {
        let Some((_, view)) = self.view.take_if(|(of, ..)| *of == index) else { return Ok(()) };
        match meta {
            Some(meta) => {
                around.counters.exported += 1;
                self.snapshots.export(view, meta, bytes, around.settings.supported)?;
                self.offer_or_make(around)?;
            }
            // The store will ask again if it still needs a snapshot.
            None => self.followers.values_mut().for_each(|follower| follower.waits = false),
        }
        Ok(())
    }

    fn install(&mut self, meta: &SnapshotMeta, around: &mut Surroundings<'_, E>) -> Result<(), StoreFault> {
        // The data being exported are about to be replaced.
        self.view = None;
        self.snapshots.abandon_exports();
        let found = self.snapshots.install();
        let Some(install) = found.filter(|install| install.head().meta == *meta) else {
            let detail = format!("cannot install the snapshot up to {}: it is not here", meta.last);
            return Err(EngineError::Refused { detail }.into());
        };
        if install.head().is_after_split() && !planted(Mutant::InstallBeforeFlush) {
            // Once the intent is durable, a start can no longer apply the splits again that led to this range or came
            // from its log.
            around.engine.flush()?;
        }
        around.output.calls.push(StoreCall::Intend { range: self.range, intent: install.intent() });
        Ok(())
    }

    fn unneeded(&mut self) -> Result<(), StoreFault> {
        if self.snapshots.installing() == Some(Stage::Received) {
            self.snapshots.end_install()?;
        }
        Ok(())
    }

    fn installed(&mut self, around: &mut Surroundings<'_, E>) -> Result<(), StoreFault> {
        if let Some(install) = self.snapshots.install() {
            install.log_reset_persisted();
            around.counters.installed += 1;
        }
        Ok(self.snapshots.end_install()?)
    }

    /// Deletes the remains of ended transfers once the replica has caught up from the log. It has caught up when it
    /// cuts entries that arrived after the last fetch. A replica that still needs a snapshot can only cut entries that
    /// it had before.
    fn log_cut(&mut self, base: LogIndex, last: LogIndex) -> Result<(), StoreFault> {
        self.base = self.base.max(base);
        if self.snapshots.fetching().is_none() && base >= *self.without_fetch.get_or_insert(last) {
            self.snapshots.clear_leftovers()?;
        }
        Ok(())
    }
}

//! Applies the log of a replica that does not run, beyond what it has applied itself.

use std::sync::Arc;

use keys::Timestamp;
use raft::{Configuration, Entry, LogIndex, LogPosition, Payload, RangeId};
use storage::engine::{Batch, View};
use storage::log_store::{LogReader, StoredReplica};
use store::command::effects::{self, Body, MergeStep};
use store::range::{ApplyError, Merging, RangeState, apply};
use store::types::ClusterVersion;

use crate::Error;
use crate::mutant::{Mutant, planted};

/// How much of a log is read at once, in bytes.
const PAGE_BYTES: usize = 4 << 20;

/// A replica that has data.
pub(crate) struct Replica<'a, L, V> {
    log: &'a L,
    view: &'a V,
    pub(crate) stored: StoredReplica,
    /// What it has applied.
    pub(crate) state: RangeState,
    /// The last configuration in its log.
    pub(crate) members: Arc<Configuration>,
    /// The first entry of each term, as far back as they are known.
    pub(crate) terms: Vec<LogPosition>,
    pub(crate) last: LogPosition,
    /// The log is known to be committed up to here.
    pub(crate) committed: LogIndex,
    /// The end of the log, without a split or a merge that may have been overwritten elsewhere. That would raise the
    /// epoch, and so hide newer copies. No command follows either before it is committed.
    pub(crate) whole: LogIndex,
}

/// What results from applying a log.
pub(crate) struct Replayed {
    /// The range itself, and then those that were split off.
    pub(crate) states: Vec<RangeState>,
    /// The transactions whose locks the entries have resolved as committed, and their versions.
    pub(crate) resolved: Vec<(Timestamp, Timestamp)>,
    /// Whether it ends early, at a merge whose other half is not here.
    pub(crate) is_blocked: bool,
}

/// Returns the replicas of a disk that have data. Those of a node that runs may be in the middle of an install.
pub(crate) fn replicas<'a, L: LogReader, V: View>(
    log: &'a L,
    view: &'a V,
    stored: Vec<(RangeId, StoredReplica)>,
) -> impl Iterator<Item = Result<Replica<'a, L, V>, Error>> {
    let has_data =
        |(_, stored): &(RangeId, StoredReplica)| stored.intent.is_none() && stored.last > LogIndex::ZERO;
    let opened =
        stored.into_iter().filter(has_data).map(|(range, stored)| Replica::open(log, view, range, stored));
    opened.filter(|opened| opened.as_ref().map_or(true, |replica| replica.state.is_initialized()))
}

impl<'a, L: LogReader, V: View> Replica<'a, L, V> {
    fn open(log: &'a L, view: &'a V, range: RangeId, stored: StoredReplica) -> Result<Self, Error> {
        let state = RangeState::load(view, range, ClusterVersion::NEWEST)?;
        let committed = stored.hard_state.commit.max(state.applied().position.index);
        let (mut members, mut last) = (Arc::clone(&stored.base.configuration), stored.base.last);
        let mut terms: Vec<_> =
            state.terms().filter(|first| first.index < last.index).chain([last]).collect();
        let mut unsure = None;
        for entry in entries(log, range, last.index, stored.last) {
            let entry = entry?;
            terms.extend((entry.term != last.term).then(|| entry.position()));
            last = entry.position();
            match entry.payload {
                Payload::Configuration(newer) => members = newer,
                Payload::Command(command) => unsure = effects::stands_alone(&command).then_some(last.index),
                Payload::Noop => {}
            }
        }
        let unsure = unsure.filter(|index| *index > committed && !planted(Mutant::UnsureReshapingApplied));
        let whole = unsure.map_or(last.index, LogIndex::prev);
        Ok(Self { log, view, stored, state, members, terms, last, committed, whole })
    }

    /// Applies the log up to `end`, and passes the changes of the engine to `write`.
    pub(crate) fn replay(
        &self,
        end: LogIndex,
        mut write: impl FnMut(Batch) -> Result<(), Error>,
    ) -> Result<Replayed, Error> {
        let mut state = self.state.clone();
        let mut replayed = Replayed { states: Vec::new(), resolved: Vec::new(), is_blocked: false };
        for entry in entries(self.log, state.range(), state.applied().position.index, end) {
            let entry = entry?;
            match body(&entry)? {
                Some(Body::Merge(MergeStep::Commit { right })) if !self.is_frozen_for(right, &state)? => {
                    replayed.is_blocked = true;
                    break;
                }
                Some(Body::Resolve { transaction, committed: Some(version) }) => {
                    replayed.resolved.push((transaction, version));
                }
                _ => {}
            }
            let mut applied = apply(&mut state, &[entry])?;
            replayed.states.extend(applied.child.map(|child| *child));
            if let Some(right) = applied.merged {
                state.absorb(right, self.view, &mut applied.batch)?;
            }
            write(applied.batch)?;
        }
        replayed.states.insert(0, state);
        Ok(replayed)
    }

    fn is_frozen_for(&self, right: RangeId, left: &RangeState) -> Result<bool, Error> {
        let merging = RangeState::load(self.view, right, ClusterVersion::NEWEST)?.merging();
        Ok(matches!(merging, Some(Merging::Right { left: range, epoch, .. })
            if (range, epoch) == (left.range(), left.descriptor().epoch)))
    }
}

fn body(entry: &Entry) -> Result<Option<Body>, ApplyError> {
    let Payload::Command(command) = &entry.payload else { return Ok(None) };
    let undecodable = |error: effects::DecodeError| ApplyError { at: entry.position(), fault: error.into() };
    Ok(Some(effects::decode(command).map_err(undecodable)?.body))
}

/// Returns the entries above `after` and up to `last`. They end early if a node that runs has changed its log.
fn entries<L: LogReader>(
    log: &L,
    range: RangeId,
    mut after: LogIndex,
    last: LogIndex,
) -> impl Iterator<Item = Result<Entry, Error>> {
    let mut page = Vec::new().into_iter();
    std::iter::from_fn(move || {
        if page.len() == 0 && after < last {
            match log.entries(range, after.next(), last, PAGE_BYTES) {
                Ok(read) => page = read.into_iter(),
                Err(error) => return Some(Err(error.into())),
            }
        }
        page.next().inspect(|entry: &Entry| after = entry.index).map(Ok)
    })
}

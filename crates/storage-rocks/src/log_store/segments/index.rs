//! The state of the logs in memory. An entry takes 12 bytes here.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, VecDeque};
use std::ops::RangeBounds;

use bytes::Bytes;
use raft::{HardState, LogIndex, RangeId, ReplicaId, SnapshotMeta};
use storage::LookupMap;
use storage::log_store::{DiskIdentity, FirstVoters, LogItem, StoredReplica};

use super::change::{Change, Encoder, Location, LogChange};
use crate::disk::Cause;

/// During a recovery: the location of an entry that was written before the oldest segment. Later records must delete or move
/// it. No segment has the number 0.
const UNKNOWN: Location = Location { segment: 0, offset: 0, bytes: 0 };

#[derive(Default)]
pub(super) struct Index {
    identity: Option<DiskIdentity>,
    boot: u64,
    first_voters: Option<FirstVoters>,
    removed: BTreeMap<RangeId, ReplicaId>,
    logs: LookupMap<RangeId, Log>,
    live: Live,
}

/// The log of a replica.
pub(super) struct Log {
    replica: ReplicaId,
    hard_state: HardState,
    base: SnapshotMeta,
    intent: Option<Bytes>,
    /// The locations of the entries after the base.
    locations: VecDeque<Location>,
}

/// The size of the live entries in each segment that has any.
#[derive(Default)]
struct Live(BTreeMap<u32, u64>);

impl Live {
    fn add(&mut self, location: Location) {
        *self.0.entry(location.segment).or_default() += location.change_bytes();
    }

    fn remove(&mut self, location: Location) {
        if let Entry::Occupied(mut bytes) = self.0.entry(location.segment) {
            *bytes.get_mut() -= location.change_bytes();
            if *bytes.get() == 0 {
                bytes.remove();
            }
        }
    }
}

impl Index {
    pub(super) fn identity(&self) -> Option<(DiskIdentity, u64)> {
        self.identity.map(|identity| (identity, self.boot))
    }

    pub(super) fn first_voters(&self) -> Option<FirstVoters> {
        self.first_voters.clone()
    }

    pub(super) fn removed(&self) -> Vec<(RangeId, ReplicaId)> {
        self.removed.iter().map(|(range, replica)| (*range, *replica)).collect()
    }

    pub(super) fn replicas(&self) -> Vec<(RangeId, StoredReplica)> {
        let stored = |log: &Log| StoredReplica {
            replica: log.replica,
            hard_state: log.hard_state,
            base: log.base.clone(),
            intent: log.intent.clone(),
            last: log.last(),
        };
        self.logs.sorted().map(|(range, log)| (range, stored(log))).collect()
    }

    pub(super) fn log(&self, range: RangeId) -> Option<&Log> {
        self.logs.get(range)
    }

    /// Returns every live entry.
    pub(super) fn entries(&self) -> impl Iterator<Item = (RangeId, LogIndex, Location)> {
        self.logs.sorted().flat_map(|(range, log)| {
            log.places_from(log.base.last.index.next()).map(move |(index, location)| (range, index, location))
        })
    }

    /// Returns the oldest segment that has a live entry.
    pub(super) fn oldest_segment(&self) -> Option<u32> {
        self.live.0.keys().next().copied()
    }

    /// Returns the size of the live entries in some segments.
    pub(super) fn live_bytes(&self, segments: impl RangeBounds<u32>) -> u64 {
        self.live.0.range(segments).map(|(_, bytes)| bytes).sum()
    }

    /// Returns an entry that no segment has.
    pub(super) fn missing(&self) -> Option<(RangeId, LogIndex)> {
        self.entries().find(|(.., location)| *location == UNKNOWN).map(|(range, index, _)| (range, index))
    }

    /// Encodes the changes that lead from an empty index to this one, apart from the locations.
    pub(super) fn checkpoint(&self, changes: &mut Encoder<'_>) {
        self.identity.iter().for_each(|identity| changes.item(&LogItem::Identity(*identity)));
        changes.item(&LogItem::Boot(self.boot));
        self.first_voters().into_iter().for_each(|voters| changes.item(&LogItem::FirstVoters(voters)));
        self.removed.iter().for_each(|(range, replica)| changes.item(&LogItem::Remove(*range, *replica)));
        for (range, log) in self.logs.sorted() {
            changes.item(&LogItem::Create(range, log.replica));
            changes.hard_state(range, &log.hard_state);
            changes.base(range, &log.base, true);
            changes.extend(range, log.last());
            log.intent.iter().for_each(|intent| changes.item(&LogItem::Intent(range, intent.clone())));
        }
    }

    /// Applies the changes of a record.
    pub(super) fn apply(&mut self, changes: Vec<Change>) -> Result<(), Cause> {
        for change in changes {
            match change {
                Change::Identity(identity) => self.identity = Some(identity),
                Change::Boot(counter) => self.boot = counter,
                Change::FirstVoters(voters) => self.first_voters = Some(voters),
                Change::Create(range, replica) => {
                    let (hard_state, base) = (HardState::default(), SnapshotMeta::empty());
                    let log = Log { replica, hard_state, base, intent: None, locations: VecDeque::new() };
                    if self.logs.insert(range, log).is_some() {
                        return Err(does_not_fit(range));
                    }
                }
                Change::Remove(range, replica) => {
                    self.logs.remove(range).iter_mut().for_each(|log| log.delete(.., &mut self.live));
                    self.removed.insert(range, replica);
                }
                Change::Log(range, change) => {
                    let applied = self.logs.get_mut(range).and_then(|log| log.apply(change, &mut self.live));
                    applied.ok_or_else(|| does_not_fit(range))?;
                }
            }
        }
        Ok(())
    }
}

fn does_not_fit(range: RangeId) -> Cause {
    Cause::Corruption(format!("range {range}: a record does not fit the ones before it"))
}

impl Log {
    /// Returns the entries from `first` on, or none if that is not in the log.
    pub(super) fn places_from(&self, first: LogIndex) -> impl Iterator<Item = (LogIndex, Location)> + Clone {
        let skipped = self.before(first).unwrap_or(usize::MAX).min(self.locations.len());
        self.locations
            .range(skipped..)
            .zip(0..)
            .map(move |(location, at)| (LogIndex(first.0 + at), *location))
    }

    fn last(&self) -> LogIndex {
        LogIndex(self.base.last.index.0 + self.locations.len() as u64)
    }

    /// Returns how many entries lie between the base and `index`, if that is after the base.
    fn before(&self, index: LogIndex) -> Option<usize> {
        usize::try_from(index.0.checked_sub(self.base.last.index.0)?.checked_sub(1)?).ok()
    }

    /// Returns `None` if the change is impossible.
    fn apply(&mut self, change: LogChange, live: &mut Live) -> Option<()> {
        match change {
            LogChange::HardState(hard_state) => self.hard_state = hard_state,
            LogChange::Intent(intent) => self.intent = Some(intent),
            LogChange::Cut(base) => {
                let count =
                    self.before(base.last.index.next()).filter(|count| *count <= self.locations.len())?;
                self.delete(..count, live);
                self.base = base;
            }
            LogChange::Reset(base) => {
                self.delete(.., live);
                (self.base, self.intent) = (base, None);
            }
            LogChange::Truncate(from) => self.delete(self.before(from)?.min(self.locations.len()).., live),
            LogChange::Append(index, location) => {
                (index == self.last().next()).then(|| self.push(location, live))?;
            }
            LogChange::Move(index, location) => {
                let at = self.before(index)?;
                live.remove(std::mem::replace(self.locations.get_mut(at)?, location));
                live.add(location);
            }
            LogChange::Extend(last) => (self.last().0..last.0).for_each(|_| self.push(UNKNOWN, live)),
        }
        Some(())
    }

    fn push(&mut self, location: Location, live: &mut Live) {
        self.locations.push_back(location);
        live.add(location);
    }

    fn delete(&mut self, entries: impl RangeBounds<usize>, live: &mut Live) {
        self.locations.drain(entries).for_each(|location| live.remove(location));
        // A range that was busy once must not keep its memory.
        self.locations.shrink_to(4 * self.locations.len());
    }
}

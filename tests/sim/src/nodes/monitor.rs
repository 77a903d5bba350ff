//! Watches the logs of all ranges as they are applied, and compares every replica with a reference state machine that
//! applies the same entries and is never subject to faults.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use keys::{KeyPosition, Timestamp};
use raft::{Configuration, Entry, LogIndex, LogPosition, NodeId, Payload, RangeId, Term};
use storage::FIRST_RANGE;
use storage::engine::Engine;
use storage::memory::{MemoryEngine, MemoryView};
use store::command::effects::{Body, Effects, decode};
use store::command::transaction::Lock;
use store::mutant;
use store::range::{Descriptor, RangeKind, RangeState, apply, state_hash};
use store::replica::Settings;

use super::arranger::Turn;
use super::atomicity::Promises;
use super::etcd;
use super::model::{Model, within};
use super::rules::Rules;
use crate::kit::Violation;

/// Everything that any host has applied.
#[derive(Debug)]
pub struct Monitor {
    /// The invariants of the logs.
    pub rules: Rules,
    /// All versions ever written.
    pub model: Model,
    /// The same for the etcd keyspace.
    pub(super) etcd: etcd::Model,
    /// The time at which each command was first applied by any host.
    pub applied_at: BTreeMap<Timestamp, u64>,
    /// The references of all ranges.
    pub ranges: BTreeMap<RangeId, Reference>,
    /// The locks that were written or committed since faults were last aimed at them.
    pub fresh_locks: Vec<Arc<Lock>>,
    /// The same for intents: the record of their owner, and their first key.
    pub fresh_intents: Vec<[Bytes; 2]>,
    /// The moves and merges since faults were last aimed at them.
    pub turns: Vec<(RangeId, Turn)>,
    /// The epochs and positions of the members that the directory showed for a range before later reports.
    pub(super) shown: BTreeSet<(RangeId, u64, LogIndex)>,
    /// The nodes that were removed as gone for certain.
    pub gone: BTreeSet<NodeId>,
    pub(super) promises: Promises,
    pub(super) engine: MemoryEngine,
}

/// Everything that any host has applied of one range.
#[derive(Debug)]
pub struct Reference {
    /// The position that the log begins after.
    pub created_at: LogPosition,
    /// The last applied configuration.
    pub members: Arc<Configuration>,
    /// The index of that configuration.
    pub members_at: LogIndex,
    /// The time at which the last write was applied.
    pub written_at: u64,
    /// Whether another range has taken over its keys.
    pub is_merged: bool,
    entries: Vec<Entry>,
    /// The state after the last entry.
    pub state: RangeState,
    /// The state at the creation, and after each entry.
    views: Vec<MemoryView>,
    hashes: BTreeMap<LogIndex, [u8; 32]>,
}

fn broken(rule: &str, detail: impl ToString) -> Violation {
    Violation::new(rule, detail.to_string())
}

fn unknown(host: usize, range: RangeId) -> Violation {
    broken("a range begins with a split", format!("h{host} has data of range {range}"))
}

impl Reference {
    fn new(state: RangeState, members: Arc<Configuration>, view: MemoryView) -> Self {
        let created_at = state.applied().position;
        let (entries, hashes) = Default::default();
        Self {
            created_at,
            members,
            members_at: created_at.index,
            written_at: 0,
            is_merged: false,
            entries,
            state,
            views: vec![view],
            hashes,
        }
    }

    /// Returns the last index that any host has applied.
    pub fn last(&self) -> LogIndex {
        self.state.applied().position.index
    }

    /// Returns the last term in which any host has applied an entry.
    pub fn term(&self) -> Term {
        self.state.applied().position.term
    }

    /// Returns the last descriptor that any host has applied.
    pub fn descriptor(&self) -> &Descriptor {
        self.state.descriptor()
    }

    fn has(&self, key: &[u8]) -> bool {
        within(key, &self.descriptor().start, &self.descriptor().end)
    }

    fn entry(&self, index: LogIndex) -> Option<&Entry> {
        self.entries.get(index.0.checked_sub(self.created_at.index.0 + 1)? as usize)
    }

    /// Checks a command against the keys and the members of the range.
    fn command(&mut self, now: u64, effects: &Effects) -> Result<(), Violation> {
        match &effects.body {
            Body::Lock(lock) if !lock.changes.iter().all(|change| self.has(&change.key)) => {
                return Err(broken(
                    "a range writes only its own keys",
                    format!("{effects:?} in {:?}", self.descriptor()),
                ));
            }
            Body::Stage(staged) if !staged.intents.iter().all(|new| self.has(&new.key)) => {
                return Err(broken(
                    "a range writes only its own keys",
                    format!("{effects:?} in {:?}", self.descriptor()),
                ));
            }
            Body::RowLocks(logged) if !logged.held.iter().all(|lock| self.has(&lock.key)) => {
                return Err(broken(
                    "a range locks only its own keys",
                    format!("{effects:?} in {:?}", self.descriptor()),
                ));
            }
            Body::Written(written) | Body::Commit(written, _) => {
                self.written_at = now;
                if !written.changes.iter().all(|change| self.has(&change.key)) {
                    let detail = format!("{effects:?} in {:?}", self.descriptor());
                    return Err(broken("a range writes only its own keys", detail));
                }
            }
            Body::Split(split) if !split.configuration.voters().eq(self.members.voters()) => {
                let detail = format!("{effects:?} in a range with {:?}", self.members);
                return Err(broken("a child begins with the voters of its parent", detail));
            }
            _ => {}
        }
        Ok(())
    }
}

impl Monitor {
    /// Creates a monitor for an empty log.
    ///
    /// # Errors
    /// Fails if the empty state cannot be loaded.
    pub fn new(settings: &Settings) -> Result<Self, Violation> {
        let engine = MemoryEngine::default();
        let state = RangeState::load(&engine.view(), FIRST_RANGE, settings.supported);
        let state = state.map_err(|error| broken("an empty state is sound", error))?;
        Ok(Self {
            rules: Rules::new(settings.session_expiry, &settings.limits, settings.retention),
            model: Model::default(),
            etcd: etcd::Model::default(),
            applied_at: BTreeMap::new(),
            fresh_locks: Vec::new(),
            fresh_intents: Vec::new(),
            turns: Vec::new(),
            shown: BTreeSet::new(),
            gone: BTreeSet::new(),
            promises: Promises::default(),
            ranges: BTreeMap::from([(FIRST_RANGE, Reference::new(state, Arc::default(), engine.view()))]),
            engine,
        })
    }

    /// Returns the reference of the first range.
    pub fn first(&self) -> &Reference {
        &self.ranges[&FIRST_RANGE]
    }

    /// Returns the ranges that splits have created, and that merges have not ended.
    pub fn user_ranges(&self) -> impl Iterator<Item = (RangeId, &Reference)> {
        self.ranges
            .iter()
            .skip(1)
            .filter(|(_, reference)| !reference.is_merged)
            .map(|(range, reference)| (*range, reference))
    }

    /// Returns whether any host has applied a split.
    pub fn is_split(&self) -> bool {
        self.ranges.len() > 1
    }

    /// Returns whether a range has just been split, is being merged, or has a part of a transaction.
    pub fn is_between_steps(&self) -> bool {
        self.user_ranges().any(|(_, of)| of.entries.is_empty() || of.state.merging().is_some())
            || self.range_with_transaction().is_some()
    }

    /// Returns the range that has a key.
    pub fn range_of(&self, key: &[u8]) -> RangeId {
        self.range_at(KeyPosition::at(key))
    }

    /// Returns the range that a request for this place is routed to.
    pub fn range_at(&self, place: KeyPosition<'_>) -> RangeId {
        self.user_ranges()
            .find(|(_, reference)| reference.descriptor().contains(place))
            .map_or(FIRST_RANGE, |(range, _)| range)
    }

    /// Returns the index that the log of a range begins after.
    pub fn created_at(&self, range: RangeId) -> LogIndex {
        self.ranges.get(&range).map_or(LogIndex::ZERO, |reference| reference.created_at.index)
    }

    /// Returns all entries of the first range that any host has applied, from the first one on.
    pub fn entries(&self) -> &[Entry] {
        &self.first().entries
    }

    /// A host has applied an entry.
    ///
    /// # Errors
    /// Fails if other hosts applied another entry there, or if the entry violates an invariant.
    pub fn applied(&mut self, now: u64, host: usize, range: RangeId, entry: &Entry) -> Result<(), Violation> {
        let reference = self.ranges.get_mut(&range).ok_or_else(|| unknown(host, range))?;
        if let Some(known) = reference.entry(entry.index) {
            if known != entry {
                let detail =
                    format!("h{host} applied {entry:?} in range {range}, but others applied {known:?}");
                return Err(broken("all apply the same entries", detail));
            }
            return Ok(());
        }
        let next = reference.last().next();
        if entry.index != next {
            let detail = format!("h{host} applied {} in range {range}, but nobody {next}", entry.index);
            return Err(broken("entries are applied in order", detail));
        }
        match &entry.payload {
            Payload::Command(bytes) => {
                let effects = mutant::without(|| decode(bytes));
                let effects = effects.map_err(|error| broken("applied commands can be decoded", error))?;
                reference.command(now, &effects)?;
                if !effects.body.takes_timestamp() {
                    return mutant::without(|| self.follow(host, range, entry));
                }
                self.rules.command_of(range, now, &effects)?;
                if let Some(other) = self.model.commands.get(&effects.timestamp) {
                    return Err(broken("a timestamp has one command", format!("{other:?} and {effects:?}")));
                }
                self.check_atomic(range, &effects)?;
                self.check_reshaping(range, &effects)?;
                self.note_shown(&effects);
                match &effects.body {
                    Body::Etcd(update) => self.etcd.add(now, effects.timestamp, update),
                    Body::Lock(lock) => self.fresh_locks.push(Arc::clone(lock)),
                    Body::Stage(staged) => {
                        let first = staged.intents.first().map(|new| new.key.clone());
                        self.fresh_intents.extend(first.map(|key| [staged.owner.record.clone(), key]));
                    }
                    Body::Commit(_, commit) => self.fresh_locks.extend(self.model.locks_of(commit).cloned()),
                    _ => {}
                }
                self.applied_at.insert(effects.timestamp, now);
                self.model.add(effects);
            }
            Payload::Configuration(members) => {
                if RangeKind::initial(range).is_placed() {
                    self.check_move(range)?;
                }
                let reference = self.ranges.get_mut(&range).ok_or_else(|| unknown(host, range))?;
                (reference.members, reference.members_at) = (Arc::clone(members), entry.index);
                self.check_voters()?;
            }
            Payload::Noop => {}
        }
        mutant::without(|| self.follow(host, range, entry))
    }

    /// Applies an entry to the reference of its range.
    fn follow(&mut self, host: usize, range: RangeId, entry: &Entry) -> Result<(), Violation> {
        let reference = self.ranges.get_mut(&range).ok_or_else(|| unknown(host, range))?;
        let applied = apply(&mut reference.state, std::slice::from_ref(entry));
        let mut applied = applied.map_err(|error| broken("committed entries can be applied", error))?;
        if let Some(child) = &mut applied.child {
            let created = reference.state.finish_split(child, &self.engine.view(), &mut applied.batch);
            applied.batch.changes.extend(created.map_err(|error| broken("the model works", error))?.changes);
        }
        if let Some(right) = applied.merged {
            let absorbed = reference.state.absorb(right, &self.engine.view(), &mut applied.batch);
            absorbed.map_err(|error| broken("only a frozen range is merged", error))?;
        }
        self.engine.write(applied.batch).map_err(|error| broken("the model works", error))?;
        reference.entries.push(entry.clone());
        reference.views.push(self.engine.view());
        if let Some(right) = applied.merged {
            self.ranges.entry(right).and_modify(|right| right.is_merged = true);
            return self.check_tiling();
        }
        let Some(child) = applied.child.map(|child| *child) else { return Ok(()) };
        let inherited = |of: &RangeState| (of.gc_threshold(), of.cluster_version(), of.applied().timestamp);
        if inherited(&child) != inherited(&reference.state) {
            return Err(broken("a child begins with the state of its parent", format!("{child:?}")));
        }
        let members = Arc::clone(&reference.members);
        self.ranges.insert(child.range(), Reference::new(child, members, self.engine.view()));
        self.check_tiling()
    }

    fn check_tiling(&self) -> Result<(), Violation> {
        let mut all: Vec<_> =
            self.ranges.values().filter(|of| !of.is_merged).map(Reference::descriptor).collect();
        all.sort_by_key(|descriptor| &descriptor.start);
        let meet = |pair: &[&Descriptor]| pair[0].start < pair[0].end && pair[0].end == pair[1].start;
        let is_open = all[0].start.is_empty() && all[all.len() - 1].end.is_empty();
        if !is_open || !all.windows(2).all(meet) {
            return Err(broken("every key has exactly one range", format!("{all:?}")));
        }
        Ok(())
    }

    /// The disk of a node is deleted once it has left the first range, so no quorum may depend on it.
    fn check_voters(&self) -> Result<(), Violation> {
        let has_left =
            |node: &NodeId| !self.first().members.members.contains_key(node) && !self.gone.contains(node);
        for (range, reference) in self.user_ranges() {
            if let Some(node) = reference.members.voters().find(has_left) {
                let detail = format!("node {node} is a voter of range {range}");
                return Err(broken("a node leaves only when it votes nowhere", detail));
            }
        }
        Ok(())
    }

    /// Compares the state hash of a replica at `position` with the reference state.
    ///
    /// # Errors
    /// Fails if they differ.
    pub fn compare(
        &mut self,
        host: usize,
        range: RangeId,
        position: LogPosition,
        found: &[u8; 32],
    ) -> Result<(), Violation> {
        let reference = self.ranges.get_mut(&range).ok_or_else(|| unknown(host, range))?;
        let (index, rule) = (position.index, "equal state at an equal index");
        if reference.entry(index).map_or(reference.created_at, Entry::position) != position {
            return Err(broken(
                rule,
                format!("h{host} is at {position:?}, which is not in the log of range {range}"),
            ));
        }
        let expected = match reference.hashes.get(&index) {
            Some(hash) => *hash,
            None => {
                let view = &reference.views[(index.0 - reference.created_at.index.0) as usize];
                let hash = mutant::without(|| state_hash(view, range));
                hash.map_err(|error| broken("the model can be read", error))?
            }
        };
        reference.hashes.insert(index, expected);
        if expected != *found {
            return Err(broken(
                rule,
                format!("range {range} of h{host} at {index} differs from the reference"),
            ));
        }
        Ok(())
    }
}

//! A model of the stored data: every version ever written, by key and timestamp, including collected ones.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use keys::{Bounds, Timestamp};
use storage::Ttl;
use store::command::effects::{Body, Change, Effects};
use store::command::request::{Condition, Content, Event, Operation, Test, Write};
use store::command::transaction::{Commit, Lock};

use super::local::LocalRules;

/// New values by key; `None` for a removed key.
pub type Changes = BTreeMap<Bytes, Option<Bytes>>;

/// All versions and all commands.
#[derive(Debug, Default)]
pub struct Model {
    keys: BTreeMap<Bytes, BTreeMap<Timestamp, Option<Bytes>>>,
    /// The TTLs of the versions that have one.
    ttls: BTreeMap<(Timestamp, Bytes), Ttl>,
    /// All locks that were ever written, by transaction.
    locks: BTreeMap<Timestamp, Vec<Arc<Lock>>>,
    /// The timestamps of the commits over several ranges, by transaction.
    commits: BTreeMap<Timestamp, Timestamp>,
    /// What each decision of a staged commit stands for, by its value: when the owner was opened, and its changes.
    decisions: BTreeMap<Bytes, (Timestamp, Vec<Operation>)>,
    /// The keys that have ever had an intent.
    pub staged_keys: BTreeSet<Bytes>,
    /// The executed commands, by timestamp.
    pub commands: BTreeMap<Timestamp, Effects>,
    /// The timestamp of the first split, which moves all keys out of the first range.
    pub split_at: Option<Timestamp>,
    /// The keys of all later splits.
    pub boundaries: BTreeSet<Bytes>,
    /// The rules under which writes may be dated early.
    pub local: LocalRules,
}

/// Returns whether a key is in a span. An empty `end` is no bound.
pub fn within(key: &[u8], start: &[u8], end: &[u8]) -> bool {
    start <= key && (end.is_empty() || key < end)
}

/// Returns whether the second operation is on a key in the first one's range. A write may not contain both.
pub fn contradict(range: &Operation, other: &Operation) -> bool {
    match (range, other) {
        (Operation::DeleteRange { start, end }, Operation::Put { key, .. } | Operation::Delete { key }) => {
            within(key, start, end)
        }
        _ => false,
    }
}

/// Returns whether a write contradicts itself, so that it can never be valid.
pub fn is_invalid(write: &Write) -> bool {
    let operations = &write.operations;
    operations.iter().any(|one| operations.iter().any(|other| contradict(one, other)))
}

/// Returns whether a write names keys on both sides of a boundary.
pub fn crosses(write: &Write, boundary: &Bytes) -> bool {
    let mut sides = BTreeSet::new();
    for keys in
        write.conditions.iter().map(Condition::keys).chain(write.operations.iter().map(Operation::keys))
    {
        sides.insert(keys.start >= boundary);
        if keys.end.is_some_and(|end| end.is_empty() || end > boundary) {
            sides.insert(true);
        }
    }
    sides.len() > 1
}

impl Model {
    /// Returns the changes that a command made. Those of a commit include the other ranges, and all that it has staged.
    pub fn changes_of(&self, effects: &Effects) -> Changes {
        self.written_by(effects).into_iter().map(|change| (change.key, change.value)).collect()
    }

    fn written_by(&self, effects: &Effects) -> Vec<Change> {
        let (written, commit) = match &effects.body {
            Body::Written(written) => (written, None),
            Body::Commit(written, commit) => (written, Some(commit)),
            _ => return Vec::new(),
        };
        let locked =
            commit.into_iter().flat_map(|commit| self.locks_of(commit)).flat_map(|lock| &lock.changes);
        let mut changes: Vec<_> = written.changes.iter().chain(locked).cloned().collect();
        if let Some((_, staged)) =
            changes.iter().find_map(|change| self.decisions.get(change.value.as_ref()?))
        {
            changes.extend(
                self.changes(staged, effects.timestamp)
                    .into_iter()
                    .map(|(key, value)| Change::new(key, value)),
            );
        }
        changes
    }

    /// Notes what a client wants to commit by giving its record this value.
    pub fn declare(&mut self, value: Bytes, opened: Timestamp, staged: Vec<Operation>) {
        self.decisions.insert(value, (opened, staged));
    }

    /// Returns when the owner was opened that a command commits, if it is a decision.
    pub fn decides(&self, effects: &Effects) -> Option<Timestamp> {
        let values = self.written_by(effects).into_iter().filter_map(|change| change.value);
        values.filter_map(|value| self.decisions.get(&value)).map(|(opened, _)| *opened).next()
    }

    /// Returns the locks of a commit, without those that late duplicates have written.
    pub fn locks_of(&self, commit: &Commit) -> impl Iterator<Item = &Arc<Lock>> {
        self.locks
            .get(&commit.transaction)
            .into_iter()
            .flatten()
            .filter(|lock| lock.written_at < commit.timestamp)
    }

    /// Returns the timestamp at which a transaction over several ranges has committed.
    pub fn committed(&self, transaction: Timestamp) -> Option<Timestamp> {
        self.commits.get(&transaction).copied()
    }

    /// Returns whether a key was set or deleted at exactly this timestamp.
    pub fn has_version(&self, key: &[u8], at: Timestamp) -> bool {
        self.keys.get(key).is_some_and(|versions| versions.contains_key(&at))
    }

    /// Adds an applied command. A commit has to come after its locks.
    pub fn add(&mut self, effects: Effects) {
        for Change { key, value, ttl } in self.written_by(&effects) {
            self.ttls.extend(ttl.map(|ttl| ((effects.timestamp, key.clone()), ttl)));
            self.keys.entry(key).or_default().insert(effects.timestamp, value);
        }
        match &effects.body {
            Body::Lock(lock) => self.locks.entry(lock.transaction).or_default().push(Arc::clone(lock)),
            Body::Commit(_, commit) => {
                self.commits.insert(commit.transaction, effects.timestamp);
            }
            Body::Stage(staged) => self.staged_keys.extend(staged.intents.iter().map(|new| new.key.clone())),
            Body::Split(_) if self.split_at.is_none() => self.split_at = Some(effects.timestamp),
            Body::Split(split) => {
                self.boundaries.insert(split.key.clone());
            }
            _ => {}
        }
        self.commands.insert(effects.timestamp, effects);
    }

    /// Returns the version and the value of a key at a timestamp.
    pub fn get(&self, key: &[u8], at: Timestamp) -> Option<(Timestamp, &Bytes)> {
        let (version, value) = self.keys.get(key)?.range(..=at).next_back()?;
        Some((*version, value.as_ref()?))
    }

    /// Returns the TTL of a version.
    pub fn ttl(&self, key: &Bytes, version: Timestamp) -> Option<Ttl> {
        self.ttls.get(&(version, key.clone())).copied()
    }

    /// Returns the changes in a span above `after` and up to `until`, as a watch has to deliver them.
    pub fn events(&self, keys: &Bounds, after: Timestamp, until: Timestamp) -> Vec<Event> {
        let mut events = Vec::new();
        for (key, versions) in self.keys.iter().filter(|(key, _)| within(key, &keys.start, &keys.end)) {
            for (&version, value) in
                versions.range(after.next()..).take_while(|(version, _)| **version <= until)
            {
                let ttl = self.ttl(key, version);
                let content = value.clone().map_or(Content::Deleted, |value| Content::Value { value, ttl });
                events.push(Event { key: key.clone(), version, content });
            }
        }
        events.sort_by_key(|event| event.version);
        events
    }

    /// Returns the first version after `at` of each key in a span.
    pub fn next_versions(&self, start: Bytes, end: Bytes, at: Timestamp) -> impl Iterator<Item = Timestamp> {
        let keys = self.keys.range(start..).take_while(move |(key, _)| end.is_empty() || **key < end);
        keys.filter_map(move |(_, versions)| Some(*versions.range(Timestamp(at.0 + 1)..).next()?.0))
    }

    /// Returns the keys that have a value at a timestamp, in order.
    pub fn live(&self, start: &[u8], end: &[u8], at: Timestamp) -> Vec<Bytes> {
        let keys = self.keys.keys().filter(|key| within(key, start, end));
        keys.filter(|key| self.get(key, at).is_some()).cloned().collect()
    }

    /// Returns the index of the first condition that does not hold at a timestamp.
    pub fn first_failed(&self, conditions: &[Condition], at: Timestamp) -> Option<usize> {
        conditions.iter().position(|condition| !self.holds(condition, at))
    }

    fn holds(&self, condition: &Condition, at: Timestamp) -> bool {
        let found = self.get(&condition.key, at);
        match &condition.test {
            Test::Exists => found.is_some(),
            Test::Absent => found.is_none(),
            // These have checks of their own.
            Test::BarrierAtMost(_) | Test::Held(_) => true,
            Test::ValueIs(value) => found.is_some_and(|(_, found)| found == value),
            Test::VersionIs(version) => found.map_or(Timestamp::ZERO, |(version, _)| version) == *version,
            Test::Unchanged { since, end } => {
                let end = end.clone().unwrap_or_else(|| [&condition.key[..], &[0]].concat().into());
                *since >= at
                    || self.next_versions(condition.key.clone(), end, *since).all(|version| version > at)
            }
        }
    }

    /// Returns the changes that the operations make to the state just before `at`.
    pub fn changes(&self, operations: &[Operation], at: Timestamp) -> Changes {
        let before = Timestamp(at.0 - 1);
        let mut changes = Changes::new();
        for operation in operations {
            match operation {
                Operation::Put { key, value } | Operation::PutWithTtl { key, value, .. } => {
                    changes.insert(key.clone(), Some(value.clone()));
                }
                Operation::Delete { key } if self.get(key, before).is_some() => {
                    changes.insert(key.clone(), None);
                }
                Operation::Delete { .. } => {}
                Operation::DeleteRange { start, end } => {
                    changes.extend(self.live(start, end, before).into_iter().map(|key| (key, None)));
                }
            }
        }
        changes
    }
}

//! The keyspace as a list of revisions, each with a copy of all keys, and what etcd does with a command. It shares only
//! types with the store.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use keys::Timestamp;
use store::command::etcd::{
    Answer, Command, Compare, Error, KeyRange, KeyValue, Metadata, Operation, OperationResult, Put, Range,
    RangeResult, Relation, Response, Revision, SortTarget, Target, Txn, TxnResult, Update,
};
use store::range::etcd::Event;
use store::watch::etcd::Create;

/// The longest TTL in seconds.
pub const MAX_TTL: i64 = 9_000_000_000;

type Keys = BTreeMap<Bytes, KeyValue>;
/// A key, and what it is afterwards.
type Change = (Bytes, Option<KeyValue>);
pub type Outcome = Result<Response, Error>;

/// What clients can see of an entry.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Effect {
    pub changes: Vec<Change>,
    pub compacted: Option<Revision>,
    /// Ids and TTLs.
    pub granted: Vec<(i64, i64)>,
    pub revoked: Vec<i64>,
}

/// The keyspace between two entries.
#[derive(Clone, Debug)]
pub struct State {
    pub revision: Revision,
    pub compacted: Revision,
    pub threshold: Revision,
    /// The TTLs by id.
    pub leases: BTreeMap<i64, i64>,
    /// When any host first had this state.
    pub since: u64,
}

#[derive(Clone, Debug, Default)]
struct Version {
    keys: Keys,
    changes: Vec<Change>,
    timestamp: Timestamp,
}

/// Everything that any host has applied.
#[derive(Debug)]
pub struct Model {
    /// By revision.
    versions: Vec<Version>,
    pub(super) states: Vec<State>,
    /// Each leads from the state with its index to the next.
    pub(super) effects: Vec<Effect>,
}

impl Default for Model {
    fn default() -> Self {
        let first = State { revision: 1, compacted: -1, threshold: 0, leases: BTreeMap::new(), since: 0 };
        Self { versions: vec![Version::default(); 2], states: vec![first], effects: Vec::new() }
    }
}

fn contains(range: &KeyRange, key: &Bytes) -> bool {
    match &range.end[..] {
        [] => range.key == key,
        [0] => range.key <= key,
        _ => range.key <= key && *key < range.end,
    }
}

fn within(keys: &Keys, range: &KeyRange) -> Vec<KeyValue> {
    keys.values().filter(|kv| contains(range, &kv.key)).cloned().collect()
}

fn apply(keys: &mut Keys, (key, kv): &Change) {
    match kv {
        Some(kv) => keys.insert(key.clone(), kv.clone()),
        None => keys.remove(key),
    };
}

impl Model {
    /// Adds the next entry, which is applied for the first time at `now`.
    pub fn add(&mut self, now: u64, timestamp: Timestamp, update: &Update) {
        let mut state = State { since: now, threshold: update.revisions.threshold, ..self.present().clone() };
        let changes = update.changes.iter().map(|change| {
            let kv = |(metadata, value)| KeyValue { key: change.key.clone(), value, metadata };
            (change.key.clone(), change.put.clone().map(kv))
        });
        let effect = Effect {
            changes: changes.collect(),
            compacted: Some(update.revisions.compacted).filter(|compacted| *compacted != state.compacted),
            granted: update.granted.iter().map(|grant| (grant.id, grant.ttl)).collect(),
            revoked: update.revoked.clone(),
        };
        if !effect.changes.is_empty() {
            let mut keys = self.keys(state.revision).clone();
            effect.changes.iter().for_each(|change| apply(&mut keys, change));
            self.versions.push(Version { keys, changes: effect.changes.clone(), timestamp });
            state.revision += 1;
        }
        state.compacted = update.revisions.compacted;
        state.leases.extend(effect.granted.iter().copied());
        state.leases.retain(|id, _| !effect.revoked.contains(id));
        self.states.push(state);
        self.effects.push(effect);
    }

    pub(super) fn present(&self) -> &State {
        &self.states[self.effects.len()]
    }

    pub(super) fn keys(&self, revision: Revision) -> &Keys {
        &self.versions[revision as usize].keys
    }

    /// Returns what a watch gets from one revision up to another, if it has begun after a compaction at `compacted`.
    pub(super) fn events(
        &self,
        watch: &Create,
        compacted: Revision,
        first: Revision,
        last: Revision,
    ) -> Vec<Event> {
        let mut events = Vec::new();
        for revision in first..=last {
            let Version { changes, timestamp, .. } = &self.versions[revision as usize];
            for (key, put) in changes.iter().filter(|(key, _)| contains(&watch.keys, key)) {
                let is_delete = put.is_none();
                let metadata = Metadata { mod_revision: revision, ..Metadata::default() };
                let kv = put.clone().unwrap_or(KeyValue { key: key.clone(), value: Bytes::new(), metadata });
                let has_previous =
                    watch.with_previous && revision > compacted && kv.metadata.create_revision != revision;
                let previous = self.keys(revision - 1).get(key).filter(|_| has_previous).cloned();
                if !(is_delete && watch.no_deletes || !is_delete && watch.no_puts) {
                    events.push(Event { revision, timestamp: *timestamp, is_delete, kv, previous });
                }
            }
        }
        events
    }

    /// Returns how many records the tables of a replica have once it has removed all garbage.
    pub(super) fn records(&self) -> usize {
        let State { revision, threshold, .. } = *self.present();
        let attachments = self.keys(revision).values().filter(|kv| kv.metadata.lease != 0).count();
        let later = self.versions[threshold as usize + 1..].iter().map(|Version { changes, .. }| {
            changes.len() + changes.iter().map(|(key, _)| key).collect::<BTreeSet<_>>().len()
        });
        attachments + 2 * self.keys(threshold).len() + later.sum::<usize>()
    }

    /// Runs a command in the state with this index. A lease has all of its TTL left, and leases are listed by id.
    pub(super) fn execute(&self, at: usize, command: &Command) -> (Effect, Outcome) {
        let mut run = Run::new(self, &self.states[at]);
        // The leader may choose any id that is free.
        let chosen = self.effects.get(at).and_then(|effect| effect.granted.first()).map(|(id, _)| *id);
        match run.command(command, chosen.filter(|id| *id != 0).unwrap_or(i64::MAX)) {
            Ok(answer) => {
                let revision = run.revision();
                (run.effect, Ok(Response { revision, answer }))
            }
            Err(error) => (Effect::default(), Err(error)),
        }
    }

    /// Runs a transaction that only reads.
    pub(super) fn read(&self, state: &State, txn: &Txn) -> Result<TxnResult, Error> {
        Run::new(self, state).txn(txn)
    }
}

/// A command in progress.
struct Run<'a> {
    model: &'a Model,
    before: &'a State,
    keys: Keys,
    effect: Effect,
}

impl<'a> Run<'a> {
    fn new(model: &'a Model, before: &'a State) -> Self {
        Self { model, before, keys: model.keys(before.revision).clone(), effect: Effect::default() }
    }

    fn revision(&self) -> Revision {
        self.before.revision + Revision::from(!self.effect.changes.is_empty())
    }

    fn change(&mut self, change: Change) {
        apply(&mut self.keys, &change);
        self.effect.changes.push(change);
    }

    fn command(&mut self, command: &Command, chosen: i64) -> Result<Answer, Error> {
        let leases = &self.before.leases;
        let ttl_of = |id| leases.get(&id).copied().ok_or(Error::LeaseNotFound);
        let lease = |id, ttl, keys| Answer::Lease { id, ttl, remaining: ttl, keys };
        let attached = |keys: &Keys, id| -> Vec<_> {
            keys.values().filter(|kv| kv.metadata.lease == id).map(|kv| kv.key.clone()).collect()
        };
        match *command {
            Command::Txn(ref txn) if has_duplicate(txn) => Err(Error::DuplicateKey),
            Command::Txn(ref txn) => self.txn(txn).map(Answer::Txn),
            Command::Compact(revision) if revision <= self.before.compacted => Err(Error::Compacted),
            Command::Compact(revision) if revision > self.before.revision => Err(Error::FutureRevision),
            Command::Compact(revision) => {
                self.effect.compacted = Some(revision);
                Ok(Answer::Done)
            }
            Command::Grant { ttl, .. } if ttl > MAX_TTL => Err(Error::TtlTooLarge),
            Command::Grant { id, ttl } => {
                let (id, ttl) = (if id == 0 { chosen } else { id }, ttl.max(1));
                if leases.contains_key(&id) {
                    return Err(Error::LeaseExists);
                }
                self.effect.granted.push((id, ttl));
                Ok(lease(id, ttl, Vec::new()))
            }
            Command::Revoke(id) => {
                ttl_of(id)?;
                attached(&self.keys, id).into_iter().for_each(|key| self.change((key, None)));
                self.effect.revoked.push(id);
                Ok(Answer::Done)
            }
            Command::KeepAlive(id) | Command::TimeToLive { id, with_keys: false } => {
                Ok(lease(id, ttl_of(id)?, Vec::new()))
            }
            Command::TimeToLive { id, with_keys: true } => {
                Ok(lease(id, ttl_of(id)?, attached(&self.keys, id)))
            }
            Command::Leases => Ok(Answer::Leases(leases.keys().copied().collect())),
            Command::Import(..) => unreachable!("imports have scenarios"),
        }
    }

    fn txn(&mut self, txn: &Txn) -> Result<TxnResult, Error> {
        let succeeded = txn.compares.iter().all(|compare| self.holds(compare));
        let mut results = Vec::new();
        for operation in if succeeded { &txn.success } else { &txn.failure } {
            let result = match operation {
                Operation::Range(range) => OperationResult::Range(self.range(range)?),
                Operation::Put(put) => OperationResult::Put(self.put(put)?),
                Operation::Delete(delete) => {
                    let mut previous = within(&self.keys, &delete.keys);
                    previous.iter().for_each(|kv| self.change((kv.key.clone(), None)));
                    let deleted = previous.len() as i64;
                    previous.retain(|_| delete.with_previous);
                    OperationResult::Delete { deleted, previous }
                }
                Operation::Txn(nested) => OperationResult::Txn(self.txn(nested)?),
            };
            results.push((self.revision(), result));
        }
        Ok(TxnResult { succeeded, results })
    }

    fn holds(&self, compare: &Compare) -> bool {
        let mut found = within(self.model.keys(self.before.revision), &compare.keys);
        if found.is_empty() {
            if matches!(compare.target, Target::Value(_)) {
                return false;
            }
            found.push(KeyValue::default());
        }
        found.iter().all(|KeyValue { value, metadata, .. }| {
            let ordering = match &compare.target {
                Target::Version(version) => metadata.version.cmp(version),
                Target::Create(revision) => metadata.create_revision.cmp(revision),
                Target::Mod(revision) => metadata.mod_revision.cmp(revision),
                Target::Value(other) => value.cmp(other),
                Target::Lease(id) => metadata.lease.cmp(id),
            };
            match compare.relation {
                Relation::Equal => ordering == Ordering::Equal,
                Relation::NotEqual => ordering != Ordering::Equal,
                Relation::Greater => ordering == Ordering::Greater,
                Relation::Less => ordering == Ordering::Less,
            }
        })
    }

    fn put(&mut self, put: &Put) -> Result<Option<KeyValue>, Error> {
        if put.lease.is_some_and(|id| id != 0 && !self.before.leases.contains_key(&id)) {
            return Err(Error::LeaseNotFound);
        }
        let (previous, revision) = (self.keys.get(&put.key).cloned(), self.before.revision + 1);
        if previous.is_none() && (put.value.is_none() || put.lease.is_none()) {
            return Err(Error::KeyNotFound);
        }
        let metadata = Metadata { create_revision: revision, ..Metadata::default() };
        let mut kv =
            previous.clone().unwrap_or(KeyValue { key: put.key.clone(), value: Bytes::new(), metadata });
        kv.value = put.value.clone().unwrap_or(kv.value);
        kv.metadata.lease = put.lease.unwrap_or(kv.metadata.lease);
        kv.metadata.mod_revision = revision;
        kv.metadata.version += 1;
        self.change((put.key.clone(), Some(kv)));
        Ok(previous.filter(|_| put.with_previous))
    }

    fn range(&self, range: &Range) -> Result<RangeResult, Error> {
        let keys = match range.revision {
            0 => &self.keys,
            revision if revision > self.before.revision => return Err(Error::FutureRevision),
            revision if revision < self.before.compacted => return Err(Error::Compacted),
            ..0 => &self.keys,
            revision => self.model.keys(revision),
        };
        let mut kvs = within(keys, &range.keys);
        let (count, limit) =
            (kvs.len() as i64, if range.limit > 0 { range.limit as usize } else { kvs.len() });
        kvs.retain(|_| !range.count_only);
        // Without an order or a filter, etcd cuts the keys off before it sorts them.
        if range.sort.is_descending.is_none() && [range.mod_revisions, range.create_revisions] == [(0, 0); 2]
        {
            kvs.truncate(limit + 1);
        }
        let passes = |revision, (min, max)| (min == 0 || revision >= min) && (max == 0 || revision <= max);
        kvs.retain(|KeyValue { metadata, .. }| {
            passes(metadata.mod_revision, range.mod_revisions)
                && passes(metadata.create_revision, range.create_revisions)
        });
        let rank = |kv: &KeyValue| match range.sort.target {
            SortTarget::Key => (0, kv.key.clone()),
            SortTarget::Value => (0, kv.value.clone()),
            SortTarget::Version => (kv.metadata.version, Bytes::new()),
            SortTarget::Create => (kv.metadata.create_revision, Bytes::new()),
            SortTarget::Mod => (kv.metadata.mod_revision, Bytes::new()),
        };
        match range.sort.is_descending {
            Some(true) => kvs.sort_by_key(|kv| std::cmp::Reverse(rank(kv))),
            _ => kvs.sort_by_key(rank),
        }
        let more = kvs.len() > limit;
        kvs.truncate(limit);
        // The keys keep their leases, as they did up to etcd 3.6.
        kvs.iter_mut().filter(|_| range.keys_only).for_each(|kv| kv.value.clear());
        Ok(RangeResult { kvs, more, count })
    }
}

/// Returns the puts and deletes in all branches of an operation.
fn writes(operation: &Operation) -> Vec<&Operation> {
    match operation {
        Operation::Range(_) => Vec::new(),
        Operation::Put(_) | Operation::Delete(_) => vec![operation],
        Operation::Txn(nested) => nested.operations().flat_map(writes).collect(),
    }
}

/// Returns whether etcd finds that a branch may write a key twice. It overlooks deletes without an upper bound, and
/// those in a nested transaction that follows the one with the put.
fn has_duplicate(txn: &Txn) -> bool {
    let is_nested = |operation: &Operation| matches!(operation, Operation::Txn(_));
    let collide = |(at, one): (usize, &Operation), (other_at, other): (usize, &Operation)| {
        let is_overlooked = is_nested(one) && is_nested(other) && at < other_at;
        let hits = |key: &Bytes| {
            writes(other).into_iter().any(|write| match write {
                Operation::Put(put) => put.key == key,
                Operation::Delete(of) => !is_overlooked && of.keys.end != [0][..] && contains(&of.keys, key),
                _ => false,
            })
        };
        at != other_at
            && writes(one).into_iter().any(|of| matches!(of, Operation::Put(put) if hits(&put.key)))
    };
    [&txn.success, &txn.failure].into_iter().any(|branch| {
        let all = || branch.iter().enumerate();
        all().any(|one| all().any(|other| collide(one, other)))
            || branch.iter().any(|of| matches!(of, Operation::Txn(nested) if has_duplicate(nested)))
    })
}

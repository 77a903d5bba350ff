//! Draws commands, reads and watches. Their numbers are close to those of the present, so that they often just fit.

use bytes::Bytes;
use store::command::etcd::{
    Command, Compare, Delete, KeyRange, Operation, Put, Range, Relation, Revision, Sort, SortTarget, Target,
    Txn,
};
use store::watch::etcd::Create;

use super::model::{MAX_TTL, Model};
use crate::kit::Rng;
use crate::nodes::workload::{KEYS, key};

/// The ids of leases that clients choose, again and again. With 0, the leader chooses.
const IDS: [i64; 4] = [0, 1, 2, -3];

/// What is drawn from.
pub struct Draw<'a> {
    pub rng: &'a mut Rng,
    pub model: &'a Model,
}

impl Draw<'_> {
    pub fn command(&mut self) -> Command {
        match self.rng.below(100) {
            0..35 => Command::Txn(Operation::Put(self.put()).into()),
            35..70 => Command::Txn(self.txn(2, true)),
            70..75 => Command::Compact(self.revision()),
            75..82 => {
                Command::Grant { id: self.rng.pick(&IDS), ttl: self.rng.pick(&[0, 1, 1, 2, MAX_TTL + 1]) }
            }
            // The leases with other ids are left to expire.
            82..87 => Command::Revoke(self.rng.pick(&IDS[..3])),
            87..94 => Command::KeepAlive(self.lease()),
            94..98 => Command::TimeToLive { id: self.lease(), with_keys: self.rng.coin() },
            _ => Command::Leases,
        }
    }

    pub fn read(&mut self) -> Txn {
        if self.rng.coin() { Operation::Range(self.range()).into() } else { self.txn(1, false) }
    }

    pub fn watch(&mut self, id: i64) -> Create {
        let keys = Some(self.keys()).filter(|keys| keys.bounds().is_some()).unwrap_or_else(KeyRange::all);
        let start = match self.rng.below(4) {
            0 => 0,
            1 => self.model.present().compacted.max(1),
            _ => (self.revision() + self.rng.pick(&[0, 0, 5])).max(1),
        };
        let mut flag = |share| self.rng.per_mille(share);
        Create {
            keys,
            id,
            start,
            with_progress: flag(500),
            no_puts: flag(100),
            no_deletes: flag(100),
            with_previous: flag(600),
            with_fragments: flag(300),
        }
    }

    fn revision(&mut self) -> Revision {
        let back = self.rng.pick(&[3, 3, 12]);
        self.model.present().revision + 1 - self.rng.below(back) as Revision
    }

    fn lease(&mut self) -> i64 {
        let live: Vec<_> = self.model.present().leases.keys().copied().collect();
        let is_any = live.is_empty() || self.rng.per_mille(300);
        self.rng.pick(if is_any { &IDS } else { &live })
    }

    /// The span may be empty.
    fn keys(&mut self) -> KeyRange {
        match self.rng.below(10) {
            0..4 => KeyRange { key: key(self.rng, &KEYS), end: Bytes::new() },
            4..7 => KeyRange { key: key(self.rng, &KEYS[..5]), end: key(self.rng, &KEYS) },
            7..9 => KeyRange { key: key(self.rng, &KEYS), ..KeyRange::all() },
            _ => KeyRange::all(),
        }
    }

    fn value(&mut self) -> Bytes {
        self.rng.pick(&["", "v", "w", "value"]).into()
    }

    fn put(&mut self) -> Put {
        let lease = if self.rng.coin() { 0 } else { self.lease() };
        let (key, value) = (key(self.rng, &KEYS), self.value());
        Put {
            key,
            value: self.rng.per_mille(900).then_some(value),
            lease: self.rng.per_mille(900).then_some(lease),
            with_previous: self.rng.coin(),
        }
    }

    fn range(&mut self) -> Range {
        use SortTarget::{Create, Key, Mod, Value, Version};
        let mut sometimes = |share| if self.rng.per_mille(share) { self.revision() } else { 0 };
        let (mod_revisions, create_revisions) =
            ((sometimes(100), sometimes(100)), (sometimes(50), sometimes(50)));
        let revision = sometimes(300);
        Range {
            keys: if self.rng.coin() { KeyRange::all() } else { self.keys() },
            limit: self.rng.pick(&[0, 0, 1, 2, 3, -1]),
            revision: if self.rng.per_mille(20) { -1 } else { revision },
            sort: Sort {
                target: self.rng.pick(&[Key, Key, Key, Version, Create, Mod, Value]),
                is_descending: self.rng.pick(&[None, Some(false), Some(true)]),
            },
            keys_only: self.rng.per_mille(200),
            count_only: self.rng.per_mille(100),
            mod_revisions,
            create_revisions,
        }
    }

    fn compare(&mut self) -> Compare {
        use Relation::{Equal, Greater, Less, NotEqual};
        let keys = self.keys();
        let known = self.model.keys(self.model.present().revision).get(&keys.key);
        let known = known.map(|kv| kv.metadata).unwrap_or_default();
        let target = match self.rng.below(5) {
            0 => Target::Version(known.version),
            1 => Target::Create(known.create_revision),
            2 => Target::Mod(known.mod_revision),
            3 => Target::Lease(known.lease),
            _ => Target::Value(self.value()),
        };
        Compare { keys, relation: self.rng.pick(&[Equal, Equal, Greater, Less, NotEqual]), target }
    }

    fn txn(&mut self, depth: usize, writes: bool) -> Txn {
        let compares = (0..self.rng.pick(&[0, 1, 1, 2])).map(|_| self.compare()).collect();
        let mut branch = |most| (0..self.rng.below(most)).map(|_| self.operation(depth, writes)).collect();
        Txn { compares, success: branch(4), failure: branch(3) }
    }

    fn operation(&mut self, depth: usize, writes: bool) -> Operation {
        match self.rng.below(10) {
            0..2 if depth > 0 => Operation::Txn(self.txn(depth - 1, writes)),
            2..6 if writes => Operation::Put(self.put()),
            6..8 if writes => Operation::Delete(Delete { keys: self.keys(), with_previous: self.rng.coin() }),
            _ => Operation::Range(self.range()),
        }
    }
}

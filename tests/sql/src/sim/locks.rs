//! The locks, the leases and the holds of the model store.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use sql_catalog::{RowMode, keys};
use sql_txn::{Check, Condition, Intent, Locks, Obstacle, Owner, Span, Stage, Staged, Write};

use super::data::Data;
use super::row_locks::{RowLocks, conflicts};

/// What one transaction whose record is open has locked.
#[derive(Default)]
struct Held {
    /// Each intent with its attempt.
    keys: BTreeMap<Bytes, (u32, Intent)>,
    spans: Vec<Span>,
    lifetime: Duration,
    expires: Duration,
}

#[derive(Default)]
pub struct LockTable {
    open: BTreeMap<Owner, Held>,
    /// The keys that committed transactions have changed, until they ask for them to be resolved.
    unresolved: BTreeMap<Bytes, BTreeSet<Bytes>>,
    /// The timestamp and the end of each hold that was ever taken, by its id.
    pub holds: Vec<(u64, Duration)>,
    /// How many staged commits were decided, and how many aborted.
    pub ended: [usize; 2],
}

fn covers(span: &Span, key: &Bytes) -> bool {
    span.start <= *key && *key < span.end
}

fn mode_of(intent: &Intent) -> RowMode {
    match intent {
        Intent::KeyShare => RowMode::KeyShare,
        Intent::Share => RowMode::Share,
        Intent::NoKeyUpdate | Intent::Put(_) => RowMode::NoKeyUpdate,
        Intent::Update | Intent::Delete => RowMode::Update,
    }
}

fn is_exclusive(intent: &Intent) -> bool {
    mode_of(intent) > RowMode::Share
}

impl Held {
    fn stops(&self, key: &Bytes, mode: RowMode) -> bool {
        self.keys.get(key).is_some_and(|(.., held)| conflicts(mode_of(held), mode))
            || mode > RowMode::Share && self.spans.iter().any(|span| covers(span, key))
    }

    fn has_change_in(&self, span: &Span) -> bool {
        self.keys.range::<Bytes, _>(&span.start..&span.end).any(|(_, (.., intent))| is_exclusive(intent))
    }

    fn stops_write(&self, write: &Write) -> bool {
        let stops_condition = |condition: &Condition| match condition {
            Condition::Unchanged(span, _) => self.has_change_in(span),
            Condition::Exists(key) | Condition::Is(key, _) | Condition::Written(key, _) => {
                self.stops(key, RowMode::Share)
            }
            Condition::BarrierAtMost(_) | Condition::Held(..) => false,
        };
        write.conditions.iter().any(stops_condition)
            || write.changes.iter().any(|(key, value)| {
                self.stops(key, mode_of(&value.clone().map_or(Intent::Delete, Intent::Put)))
            })
    }
}

impl LockTable {
    /// Returns a transaction whose lock is in the way of a write.
    pub fn blocker(&self, write: &Write) -> Option<Owner> {
        self.open.iter().find(|(_, held)| held.stops_write(write)).map(|(owner, _)| owner.clone())
    }

    /// Returns a transaction whose lock is in the way of a row lock. A staged insert leaves open whether the key exists.
    pub fn blocker_of_lock(&self, key: &Bytes, mode: RowMode, data: &Data) -> Option<Owner> {
        let mode = if data.get(key, data.latest).value.is_none() { mode.max(RowMode::Share) } else { mode };
        self.open.iter().find(|(_, held)| held.stops(key, mode)).map(|(owner, _)| owner.clone())
    }

    /// Returns the write with the changes that it commits, and the keys that were tested for them, if it is a decision.
    pub fn with_staged(&self, mut write: Write) -> Write {
        for (owner, held) in &self.open {
            let decision = write
                .changes
                .iter()
                .find(|(key, _)| *key == owner.record)
                .and_then(|(_, value)| value.clone());
            let Some(committed) = decision.and_then(|value| Some(u32::from_be_bytes(*value.first_chunk()?)))
            else {
                continue;
            };
            for (key, (_, intent)) in held.keys.iter().filter(|(_, (attempt, ..))| *attempt == committed) {
                match intent {
                    Intent::Put(value) => write.changes.push((key.clone(), Some(value.clone()))),
                    Intent::Delete => write.changes.push((key.clone(), None)),
                    Intent::KeyShare | Intent::Share | Intent::NoKeyUpdate | Intent::Update => {
                        write.conditions.push(Condition::Unchanged(Span::key(key.clone()), u64::MAX))
                    }
                }
            }
        }
        write
    }

    /// Notes what a write that was applied has done to records. It has the changes that it has committed.
    pub fn note(&mut self, write: &Write, timestamp: u64, now: Duration) {
        for (record, value) in write.changes.iter().filter(|(key, _)| key.starts_with(keys::OWNERS)) {
            let was_open = self.open.extract_if(.., |owner, _| owner.record == *record).count() > 0;
            match (value, write.lease) {
                (Some(_), Some(lifetime)) => {
                    let held = Held { lifetime, expires: now + lifetime, ..Held::default() };
                    self.open.insert(Owner { record: record.clone(), opened: timestamp }, held);
                }
                (Some(_), None) => {
                    let is_own = |key: &Bytes| key == record || key == keys::VERSION || key == keys::BIRTH;
                    let staged = write.changes.iter().map(|(key, _)| key.clone()).filter(|key| !is_own(key));
                    self.unresolved.insert(record.clone(), staged.collect());
                    self.ended[0] += 1;
                }
                (None, _) => {
                    let left = self.unresolved.remove(record).unwrap_or_default();
                    assert!(left.is_empty(), "the store would discard the committed changes of {left:?}");
                    self.ended[1] += usize::from(was_open);
                }
            }
        }
    }

    /// Returns the write that deletes a record whose lease has run out.
    pub fn expiry(&self, now: Duration) -> Option<Write> {
        let (owner, _) = self.open.iter().find(|(_, held)| held.expires <= now)?;
        Some(Write { changes: vec![(owner.record.clone(), None)], ..Write::default() })
    }

    pub fn keep_alive(&mut self, owner: &Owner, now: Duration) {
        self.open.entry(owner.clone()).and_modify(|held| held.expires = now + held.lifetime);
    }

    pub fn stage(
        &mut self,
        Stage { owner, session, attempt, since, locks, .. }: Stage,
        data: &mut Data,
        rows: &RowLocks,
    ) -> Staged {
        let needed = |key: &Bytes, check: Check, intent: &Intent| match check {
            Check::None => mode_of(intent),
            Check::Exists if data.get(key, data.latest).value.is_some() => mode_of(intent),
            _ => mode_of(intent).max(RowMode::Share),
        };
        let is_in_the_way = |held: &Held| match &locks {
            Locks::Keys(keys) => {
                keys.iter().any(|(key, check, intent)| held.stops(key, needed(key, *check, intent)))
            }
            Locks::Spans(spans) => spans.iter().any(|span| held.has_change_in(span)),
        };
        if let Some((other, _)) =
            self.open.iter().find(|(other, held)| **other != owner && is_in_the_way(held))
        {
            return Staged::Locked(Obstacle::Owner(other.clone()));
        }
        if let Locks::Keys(keys) = &locks
            && let Some((key, mode)) =
                (keys.iter().map(|(key, check, intent)| (key, needed(key, *check, intent))))
                    .find(|(key, mode)| rows.stops(key, *mode, session))
        {
            return Staged::Locked(Obstacle::Row(key.clone(), mode));
        }
        // The locks of a record that has expired hold nobody up.
        let (mut lost, mut has_conflict) = (Held::default(), false);
        let held = self.open.get_mut(&owner).unwrap_or(&mut lost);
        match locks {
            Locks::Spans(spans) => held.spans.extend(spans),
            Locks::Keys(keys) => {
                assert!(keys.is_sorted_by(|a, b| a.0 < b.0), "the keys of a stage are not in order");
                for (key, check, intent) in keys {
                    has_conflict |= !match check {
                        Check::None => true,
                        Check::Unchanged => data.holds(&Condition::Unchanged(Span::key(key.clone()), since)),
                        Check::Exists => data.holds(&Condition::Exists(key.clone())),
                        Check::Absent => data.holds(&Condition::Is(key.clone(), None)),
                    };
                    let intent = match held.keys.get(&key) {
                        Some((earlier, _)) if *earlier >= attempt => continue,
                        Some((_, old))
                            if mode_of(old) > mode_of(&intent) && !matches!(intent, Intent::Put(_)) =>
                        {
                            match mode_of(old) {
                                RowMode::Update => Intent::Update,
                                RowMode::NoKeyUpdate => Intent::NoKeyUpdate,
                                _ => Intent::Share,
                            }
                        }
                        _ => intent,
                    };
                    held.keys.insert(key, (attempt, intent));
                }
            }
        }
        data.latest += 1;
        Staged::Done { timestamp: data.latest, has_conflict }
    }

    /// Resolves up to so many keys of a span, and returns what remains of the span.
    pub fn resolve(&mut self, owner: &Owner, span: Span, most: usize) -> Option<Span> {
        let keys = self.unresolved.get_mut(&owner.record)?;
        keys.extract_if(span.start.clone()..span.end.clone(), |_| true).take(most).count();
        let start = keys.iter().find(|key| covers(&span, key))?.clone();
        Some(Span { start, ..span })
    }

    /// Returns the oldest timestamp that is held.
    pub fn oldest_hold(&self, now: Duration) -> Option<u64> {
        self.holds.iter().filter(|(_, end)| now < *end).map(|(timestamp, _)| *timestamp).min()
    }
}

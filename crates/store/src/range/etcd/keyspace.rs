//! Finds keys in the tables, with the changes that are not applied on top.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::ops::ControlFlow;

use bytes::Bytes;
use keys::Bounds;
use storage::engine::View;
use storage::key::user_span;

use super::pending::Unapplied;
use super::tables::{Index, Indexed, Record, as_version};
use super::{Failure, within};
use crate::command::etcd::{Error, KeyRange, KeyValue, Revision};
use crate::range::read::{self, Left};
use crate::range::{ReadBudget, StateError};

/// The limit of keys is this many times higher if deleted ones are included. Those in known tombstone spans never
/// count.
const WITH_DELETED: usize = 10;

/// The keyspace as one request sees it, and how much more of it that request may read.
pub(super) struct Keyspace<'a, V> {
    index: Index<V>,
    in_flight: &'a Unapplied,
    /// The changes of the request itself.
    pub(super) own: Unapplied,
    /// For all keys that it passes.
    budget: ReadBudget,
    /// How many of them exist.
    keys: usize,
    most_keys: usize,
    bytes: usize,
    most_bytes: usize,
}

impl<'a, V: View> Keyspace<'a, V> {
    /// Lets a request examine `most_keys` keys in spans, and keep `most_bytes` of what it reads.
    pub(super) fn new(view: V, in_flight: &'a Unapplied, most_keys: usize, most_bytes: usize) -> Self {
        let (own, budget) =
            (Unapplied::default(), ReadBudget::of_keys(most_keys.saturating_mul(WITH_DELETED)));
        Self { index: Index(view), in_flight, own, budget, keys: 0, most_keys, bytes: 0, most_bytes }
    }

    pub(super) fn view(&self) -> &V {
        &self.index.0
    }

    /// Returns how many more bytes the request may keep.
    pub(super) fn memory_budget(&self) -> usize {
        self.most_bytes.saturating_sub(self.bytes)
    }

    /// Counts bytes that the request keeps.
    pub(super) fn keep(&mut self, bytes: usize) -> Result<(), Error> {
        self.bytes += bytes;
        if self.bytes > self.most_bytes {
            Err(Error::ResponseTooLarge { limit: self.most_bytes })
        } else {
            Ok(())
        }
    }

    /// Returns the put that is in effect for a key at a revision.
    pub(super) fn get(&self, key: &[u8], at: Revision) -> Result<Option<Indexed>, StateError> {
        if let Some(decided) = self.own.get(key, at).or_else(|| self.in_flight.get(key, at)) {
            return Ok(decided);
        }
        self.index.put_at(key, at)
    }

    /// Returns a key with the value of one of its puts.
    pub(super) fn load(&mut self, key: Bytes, put: Indexed) -> Result<KeyValue, Failure> {
        let value = match self.own.value(&key, put.id).or_else(|| self.in_flight.value(&key, put.id)) {
            Some(value) => value,
            None => {
                Record::decode(&Record::stored(self.view(), put.id)?)?.into_put().unwrap_or_default().value
            }
        };
        self.keep(value.len())?;
        Ok(KeyValue { key, value, metadata: put.metadata })
    }

    /// Passes the keys that exist at a revision to `visit` in order, until it breaks.
    pub(super) fn scan(
        &mut self,
        keys: &KeyRange,
        at: Revision,
        mut visit: impl FnMut(&[u8], Indexed) -> ControlFlow<()>,
    ) -> Result<(), Failure> {
        if keys.end.is_empty() {
            _ = self.get(&keys.key, at)?.map(|put| visit(&keys.key, put));
            return Ok(());
        }
        keys.bounds().map_or(Ok(()), |bounds| self.scan_span(&bounds, at, visit))
    }

    fn scan_span(
        &mut self,
        keys: &Bounds,
        at: Revision,
        mut visit: impl FnMut(&[u8], Indexed) -> ControlFlow<()>,
    ) -> Result<(), Failure> {
        let unapplied: BTreeMap<_, _> =
            self.in_flight.within(keys, at).chain(self.own.within(keys, at)).collect();
        let what = "the number of keys that a write passes, including deleted ones until they are compacted,";
        let too_many = Error::TooLarge { what, limit: self.most_keys.saturating_mul(WITH_DELETED) };
        let mut visit = |key: &[u8], put| {
            self.keys += 1;
            if self.keys > self.most_keys { ControlFlow::Break(()) } else { visit(key, put) }
        };
        if !unapplied.iter().all(|_| self.budget.takes_key()) {
            return Err(too_many.into());
        }
        let mut unapplied = unapplied.into_iter().peekable();
        // Visits the unapplied keys up to a stored one, and then that. Without one, it visits all that are left.
        let mut merge = |stored: Option<(&[u8], Indexed)>| {
            let mut is_replaced = false;
            while let Some((key, put)) =
                unapplied.next_if(|(key, _)| stored.is_none_or(|of| key[..] <= *of.0))
            {
                is_replaced = stored.is_some_and(|of| key[..] == *of.0);
                put.map_or(ControlFlow::Continue(()), |put| visit(key, put))?;
            }
            stored.filter(|_| !is_replaced).map_or(ControlFlow::Continue(()), |(key, put)| visit(key, put))
        };
        let (span, mut flow) = (user_span(&keys.start, &keys.end), Ok(ControlFlow::Continue(())));
        let opened = || Ok::<_, StateError>(());
        let left = read::forward(&self.index, &span, as_version(at), &mut self.budget, opened, |row| {
            flow = Indexed::decode(row.version, row.value).map(|put| merge(Some((row.key, put))));
            *flow.as_ref().unwrap_or(&ControlFlow::Break(()))
        })?;
        if matches!(left, Left::From(_)) {
            return Err(too_many.into());
        }
        if flow?.is_continue() {
            _ = merge(None);
        }
        Ok(within("the number of keys that a write examines", self.keys, self.most_keys)?)
    }

    /// Returns all keys that exist at a revision.
    pub(super) fn list(&mut self, keys: &KeyRange, at: Revision) -> Result<Vec<Row>, Failure> {
        let mut rows = Rows::new(self.memory_budget());
        self.scan(keys, at, |key, put| rows.push(key, put))?;
        self.keep(rows.key_bytes)?;
        Ok(rows.found)
    }
}

/// A key with the put that is in effect for it.
pub(super) type Row = (Bytes, Indexed);

/// Keys that a scan collects.
pub(super) struct Rows {
    pub(super) found: Vec<Row>,
    pub(super) key_bytes: usize,
    memory_budget: usize,
}

impl Rows {
    /// About what a key takes in a response or in an entry besides its bytes.
    pub(super) const AROUND: usize = 32;

    pub(super) fn new(memory_budget: usize) -> Self {
        Self { found: Vec::new(), key_bytes: 0, memory_budget }
    }

    /// Keeps only the first keys in an order.
    pub(super) fn keep_first(&mut self, count: usize, order: impl Fn(&Row, &Row) -> Ordering) {
        self.found.sort_by(order);
        self.found.truncate(count);
        self.key_bytes = self.found.iter().map(|(key, _)| key.len() + Self::AROUND).sum();
    }

    /// Adds a key. Breaks once they exceed the room.
    pub(super) fn push(&mut self, key: &[u8], put: Indexed) -> ControlFlow<()> {
        self.key_bytes += key.len() + Self::AROUND;
        self.found.push((Bytes::copy_from_slice(key), put));
        if self.key_bytes > self.memory_budget { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    }
}

//! Reads a view of the keyspace. Any replica can do that, on any thread.

use std::ops::ControlFlow;

use bytes::Bytes;
use keys::Timestamp;
use storage::FIRST_RANGE;
use storage::engine::{Cursor, Span, View};
use storage::key::{Local, decode_local, local};

use super::draft::Draft;
use super::history::{self, Event};
use super::keyspace::{Keyspace, Rows};
use super::pending::Unapplied;
use super::select::asked_revision;
use super::tables::revisions_in;
use super::{Failure, Lease};
use crate::command::etcd::{
    Error, EventId, KeyRange, KeyValue, Range, RangeResult, Revision, Revisions, Txn, TxnResult,
};
use crate::command::request::{Limits, Requester};
use crate::range::StateError;

static NOTHING_IN_FLIGHT: Unapplied = Unapplied::NONE;

/// A view with a complete keyspace. It is cheap to clone.
#[derive(Clone, Debug)]
pub struct Reader<V> {
    view: V,
    revisions: Revisions,
}

impl<V: View> Reader<V> {
    /// Reads the keyspace of an engine that nothing writes to. A store [hands out](crate::store::Store::etcd_reader) its
    /// own readers.
    ///
    /// # Errors
    /// The data cannot be read.
    pub fn open(view: V) -> Result<Self, StateError> {
        revisions_in(&view).map(|revisions| Self::new(view, revisions))
    }

    pub(crate) fn new(view: V, revisions: Revisions) -> Self {
        Self { view, revisions }
    }

    pub(crate) fn view(&self) -> &V {
        &self.view
    }

    /// Returns the revisions. The current one belongs into the header of every response.
    #[must_use]
    pub fn revisions(&self) -> Revisions {
        self.revisions
    }

    fn keyspace(&self, memory_budget: usize) -> Result<Keyspace<'static, V>, Error> {
        match self.revisions.import {
            Some(_) => Err(Error::Importing),
            None => Ok(Keyspace::new(self.view.clone(), &NOTHING_IN_FLIGHT, usize::MAX, memory_budget)),
        }
    }

    /// Returns the revision at which a read is served.
    ///
    /// # Errors
    /// The read has no key, or its revision is compacted or in the future.
    pub fn revision_for(&self, range: &Range) -> Result<Revision, Error> {
        if range.keys.key.is_empty() {
            return Err(Error::EmptyKey);
        }
        Ok(asked_revision(range, &self.revisions)?.unwrap_or(self.revisions.current))
    }

    /// Reads keys into at most `memory_budget` bytes. A `known_count` from [`Counts`](super::Counts) saves counting
    /// them.
    ///
    /// # Errors
    /// The read is refused, or the replica must stop.
    pub fn range(
        &self,
        range: &Range,
        memory_budget: usize,
        known_count: Option<i64>,
    ) -> Result<RangeResult, Failure> {
        self.keyspace(memory_budget)?.select(range, self.revision_for(range)?, known_count)
    }

    /// Runs a transaction that [only reads](Txn::is_read_only), with at most `memory_budget` bytes for its results.
    ///
    /// # Errors
    /// The transaction is refused, or the replica must stop.
    pub fn txn(&self, txn: &Txn, memory_budget: usize) -> Result<TxnResult, Failure> {
        debug_assert!(txn.is_read_only());
        txn.check()?;
        let limits = Limits::default();
        Draft::new(self.keyspace(memory_budget)?, self.revisions, &|_| None, Requester::default(), &limits)
            .run(txn)
    }

    /// Returns the first keys at a revision, up to `limit` of them or about `bytes`, and whether more follow. It serves
    /// reads that have already begun, so the revision may be compacted, as long as the GC threshold has not passed it.
    ///
    /// # Errors
    /// The revision cannot be read, or the replica must stop.
    pub fn chunk(
        &self,
        keys: &KeyRange,
        at: Revision,
        keys_only: bool,
        (limit, bytes): (usize, usize),
    ) -> Result<(Vec<KeyValue>, bool), Failure> {
        let mut keyspace = self.keyspace(usize::MAX)?;
        self.check_kept(at)?;
        let (mut rows, mut more) = (Rows::new(usize::MAX), false);
        keyspace.scan(keys, at, |key, put| {
            more = rows.found.len() >= limit.max(1) || rows.key_bytes > bytes;
            if more { ControlFlow::Break(()) } else { rows.push(key, put) }
        })?;
        let (mut kvs, mut size) = (Vec::new(), 0);
        for (key, put) in rows.found {
            if size > bytes {
                return Ok((kvs, true));
            }
            let kv = match keys_only {
                true => KeyValue { key, value: Bytes::new(), metadata: put.metadata },
                false => keyspace.load(key, put)?,
            };
            size += kv.size();
            kvs.push(kv);
        }
        Ok((kvs, more))
    }

    /// Counts the keys at a revision that [`Reader::chunk`] can read.
    ///
    /// # Errors
    /// The same as there.
    pub fn count(&self, keys: &KeyRange, at: Revision) -> Result<i64, Failure> {
        let mut keyspace = self.keyspace(0)?;
        self.check_kept(at)?;
        Ok(keyspace
            .select(&Range { keys: keys.clone(), count_only: true, ..Range::default() }, at, None)?
            .count)
    }

    fn check_kept(&self, revision: Revision) -> Result<(), Error> {
        match self.revisions {
            Revisions { import: Some(_), .. } => Err(Error::Importing),
            Revisions { threshold, .. } if revision < threshold => Err(Error::Compacted),
            Revisions { current, .. } if revision > current => Err(Error::FutureRevision),
            _ => Ok(()),
        }
    }

    /// Returns the revision that the keyspace had at a timestamp, but at least the GC threshold. A hold at that timestamp
    /// keeps the threshold from passing it.
    ///
    /// # Errors
    /// The replica must stop.
    pub fn revision_at(&self, timestamp: Timestamp) -> Result<Revision, StateError> {
        history::revision_at(&self.view, timestamp)
    }

    /// Returns about `bytes` of the changes after one revision and up to another, without the previous values, and the
    /// revision up to which they are complete.
    ///
    /// # Errors
    /// One of the revisions cannot be read, or the replica must stop.
    pub fn changes(
        &self,
        after: Revision,
        until: Revision,
        bytes: usize,
    ) -> Result<(Vec<Event>, Revision), Failure> {
        self.check_kept(after).and(self.check_kept(until))?;
        let (mut events, mut size) = (Vec::<Event>::new(), 0);
        let span = [after, until].map(|revision| EventId::end_of(revision).packed());
        let stop = history::visit(&self.view, span, |id, record, stored| {
            if size > bytes && id.position == 0 {
                return Ok(ControlFlow::Break(()));
            }
            size += stored.len();
            events.push(Event::new(id, record, None));
            Ok(ControlFlow::Continue(()))
        })?;
        Ok((events, stop.map_or(until, |next| next.revision - 1)))
    }

    /// Returns all leases.
    ///
    /// # Errors
    /// The replica must stop.
    pub fn leases(&self) -> Result<Vec<Lease>, StateError> {
        let span = Span {
            start: local(FIRST_RANGE, Local::EtcdLease(0)),
            end: local(FIRST_RANGE, Local::EtcdSwept),
        };
        let (mut cursor, mut leases) = (self.view.cursor(&span), Vec::new());
        cursor.seek(&span.start)?;
        while let Some((key, stored)) = cursor.entry() {
            leases.push(Lease::decode(decode_local(key)?.1, &Bytes::copy_from_slice(stored))?);
            cursor.next()?;
        }
        Ok(leases)
    }

    /// Returns a lease, if it exists.
    ///
    /// # Errors
    /// The replica must stop.
    pub fn lease(&self, id: i64) -> Result<Option<Lease>, StateError> {
        let what = Local::EtcdLease(id);
        self.view.get(&local(FIRST_RANGE, what))?.map(|stored| Lease::decode(what, &stored)).transpose()
    }
}

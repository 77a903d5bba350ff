//! Reads, which see the snapshot with the transaction's own writes on top.

use std::collections::BTreeMap;
use std::convert::identity;

use bytes::Bytes;
use futures_util::{StreamExt, TryFutureExt, TryStreamExt, stream};
use sql_types::Result;

use super::{Mark, Transaction};
use crate::mutant::{Mutant, planted};
use crate::span::after;
use crate::{Hold, Page, Span, conflict};

/// The most gets of one transaction that are under way at once.
pub(super) const AT_ONCE: usize = 256;
/// How many of its own changes a scan looks through for deletions, which hide keys of the page.
const LOOK_AHEAD: usize = 1000;
/// The memory that an expected key takes beyond its bytes.
const OVERHEAD: usize = 96;

impl Transaction {
    /// Returns the value of a key.
    pub async fn get(&mut self, key: Bytes, from: Mark) -> Result<Option<Bytes>> {
        if let Some(known) = self.known(&key, from) {
            return Ok(known);
        }
        let value = self.get_stored(key.clone()).await?;
        self.this.reads.add(Span::key(key));
        Ok(value)
    }

    /// Reads several keys concurrently, and returns their values in the same order.
    pub async fn get_many(&mut self, keys: Vec<Bytes>, from: Mark) -> Result<Vec<Option<Bytes>>> {
        self.get_first(&keys, from, usize::MAX).await
    }

    /// Like [`Transaction::get_many`], but it stops once about `max_bytes` have arrived. It returns the values of the
    /// first keys, and at least that of one.
    pub async fn get_first(
        &mut self,
        keys: &[Bytes],
        from: Mark,
        max_bytes: usize,
    ) -> Result<Vec<Option<Bytes>>> {
        let unknown = Vec::from_iter(keys.iter().filter(|key| self.known(key, from).is_none()).cloned());
        let (mut stored, mut bytes, mut memory) = (vec![None; unknown.len()], 0, self.budget.reserve());
        self.read_each(unknown, |position, value| {
            if bytes < max_bytes || position == 0 {
                let size = value.as_ref().map_or(0, Bytes::len);
                memory.grow(size)?;
                bytes += size;
                stored[position] = Some(value);
            }
            Ok(bytes < max_bytes || stored[0].is_none())
        })
        .await?;
        let mut stored = stored.into_iter().map_while(identity);
        let value = |key: &Bytes| {
            self.known(key, from)
                .or_else(|| stored.next().inspect(|_| self.this.reads.add(Span::key(key.clone()))))
        };
        Ok(keys.iter().map_while(value).collect())
    }

    /// Returns whether each key exists, after all writes so far. It is for keys that must: a later change of their
    /// values is no conflict.
    pub async fn expect_present(&mut self, keys: Vec<Bytes>) -> Result<Vec<bool>> {
        self.expect(keys, true).await
    }

    /// Returns whether each key exists, after all writes so far. It is for keys that are about to be inserted.
    pub async fn expect_absent(&mut self, keys: Vec<Bytes>) -> Result<Vec<bool>> {
        self.expect(keys, false).await
    }

    /// Lets this try assume that new keys are absent and that parents exist, which the commit then tests. The client
    /// must get no result before [`Transaction::commit`] or [`Transaction::confirm`] has succeeded.
    pub fn allow_assumptions(&mut self) {
        // A try that follows a conflict has a snapshot from its start, and has to look.
        self.this.may_assume = self.this.snapshot.is_none();
    }

    async fn expect(&mut self, keys: Vec<Bytes>, exists: bool) -> Result<Vec<bool>> {
        let mut unknown = Vec::new();
        for key in &keys {
            if self.exists(key).is_some() {
                continue;
            }
            if self.this.may_assume && self.note_expected(key, exists) {
                self.this.has_assumed = true;
            } else {
                unknown.push(key.clone());
            }
        }
        unknown.sort_unstable();
        unknown.dedup();
        let mut found = BTreeMap::new();
        self.read_each(unknown.clone(), |position, value| {
            found.insert(unknown[position].clone(), value.is_some());
            Ok(true)
        })
        .await?;
        for (key, &is_found) in &found {
            if !(exists && is_found && self.note_expected(key, true)) {
                self.this.reads.add(Span::key(key.clone()));
            }
        }
        Ok(keys
            .iter()
            .map(|key| self.exists(key).or_else(|| found.get(key).copied()) == Some(true))
            .collect())
    }

    /// Returns whether a key exists, if that is known or expected.
    fn exists(&self, key: &Bytes) -> Option<bool> {
        let known = self.known(key, Mark::LATEST).map(|value| value.is_some());
        known.or_else(|| self.this.expected.get(key).copied())
    }

    /// Makes the commit test whether a key exists. Returns false if the condition does not fit: unlike reads, conditions
    /// cannot be merged.
    fn note_expected(&mut self, key: &Bytes, exists: bool) -> bool {
        let fits = self.this.expected.len() < self.database.limits().operations / 2
            && self.this.expected_memory.grow(key.len() + OVERHEAD).is_ok();
        if fits {
            self.this.expected.insert(key.clone(), exists);
        }
        fits
    }

    /// Reads about `limit` keys from the start of a span, or from its end. Only the part that was read can conflict.
    pub async fn scan(&mut self, span: Span, reverse: bool, limit: usize, from: Mark) -> Result<Page> {
        let (span, limit) = (span.fit(self.database.limits().key_bytes), limit.max(1));
        if span.start >= span.end {
            return Ok(Page { rows: Vec::new(), rest: None });
        }
        let own = in_order(self.this.writes.within(&span, from), reverse);
        let hidden = own.take(LOOK_AHEAD).filter(|(_, change)| change.is_none()).count();
        let Page { mut rows, mut rest } =
            self.scan_stored(span.clone(), reverse, limit.saturating_add(hidden)).await?;

        let covered = span.before(rest.as_ref(), reverse);
        if self.this.writes.within(&covered, from).next().is_some() {
            rows.retain(|(key, _)| self.this.writes.get(key, from).is_none());
            let own = in_order(self.this.writes.within(&covered, from), reverse);
            let own = own.filter_map(|(key, change)| Some((key.clone(), change.clone()?)));
            rows.extend(own.take(limit.saturating_add(1)));
            rows.sort_by(|(a, _), (b, _)| if reverse { b.cmp(a) } else { a.cmp(b) });
        }
        if rows.len() > limit {
            rows.truncate(limit);
            rest = rows.last().map(|(last, _)| match reverse {
                true => Span { start: span.start.clone(), end: last.clone() },
                false => Span { start: after(last), end: span.end.clone() },
            });
        }
        if planted(Mutant::ScanIgnoresGaps) {
            rows.iter().for_each(|(key, _)| self.this.reads.add(Span::key(key.clone())));
        } else {
            self.this.reads.add(span.before(rest.as_ref(), reverse));
        }
        Ok(Page { rows, rest })
    }

    /// Like [`Transaction::scan`], but it does not see the transaction's writes, and the commit does not test what it
    /// has read. It reads `at` another timestamp than the snapshot if one is given.
    pub async fn peek(&mut self, span: Span, reverse: bool, limit: usize, at: Option<u64>) -> Result<Page> {
        let span = span.fit(self.database.limits().key_bytes);
        match at {
            _ if span.start >= span.end => Ok(Page { rows: Vec::new(), rest: None }),
            Some(_) => Ok(self.database.store().scan(span, reverse, limit, at).await?.0),
            None => self.scan_stored(span, reverse, limit).await,
        }
    }

    /// Keeps the snapshot from getting too old until the result is dropped.
    pub async fn hold(&mut self) -> Result<Hold> {
        let snapshot = self.snapshot().await?;
        Ok(self.database.hold(snapshot))
    }

    /// Fails with a conflict unless the results so far, including errors, may be sent to the client. It usually costs
    /// nothing once the transaction has read something. Otherwise it checks its lookups against the present catalog.
    pub async fn confirm(&mut self) -> Result<()> {
        if self.this.has_assumed {
            return Err(conflict());
        }
        if self.lacks_record() {
            Box::pin(self.read_record()).await?;
        }
        self.snapshot().await?;
        self.catch_up()
    }

    /// Returns the timestamp of the snapshot, which is taken now if there is none.
    pub(super) async fn snapshot(&mut self) -> Result<u64> {
        if let Some(snapshot) = self.this.snapshot {
            return Ok(snapshot);
        }
        let snapshot = self.database.catalogs().probe().await?.timestamp;
        self.adopt(snapshot).await?;
        Ok(snapshot)
    }

    /// Makes a fresh timestamp the snapshot, or fails with a conflict if its catalog differs in what was looked up.
    async fn adopt(&mut self, snapshot: u64) -> Result<()> {
        if !planted(Mutant::ReadIgnoresVersion)
            && let Some(later) = self.database.catalogs().at(snapshot, self.this.base.version()).await?
        {
            self.fall_behind(later)?;
        }
        self.this.snapshot = Some(snapshot);
        Ok(())
    }

    /// Returns the value of a key if the store need not be asked.
    fn known(&self, key: &[u8], from: Mark) -> Option<Option<Bytes>> {
        if key.len() > self.database.limits().key_bytes {
            return Some(None);
        }
        self.this.writes.get(key, from).cloned()
    }

    /// Returns the timestamp at which to read a key. A read of a locked table cannot choose the snapshot.
    async fn prepare_read(&mut self, key: &[u8]) -> Result<Option<u64>> {
        if self.this.base.lock().is_some() {
            Box::pin(self.snapshot()).await?;
        }
        self.note_use(key);
        Ok(self.timestamp_for(key))
    }

    async fn get_stored(&mut self, key: Bytes) -> Result<Option<Bytes>> {
        let at = self.prepare_read(&key).await?;
        self.get_at(key, at).await
    }

    /// Reads a key at a timestamp. Without one, the read chooses the snapshot.
    pub(super) async fn get_at(&mut self, key: Bytes, at: Option<u64>) -> Result<Option<Bytes>> {
        let read = self.database.store().get(key, at);
        if at.is_some() {
            return Ok(read.await?.value);
        }
        let (read, observation) =
            self.database.catalogs().first_read(self.this.base.version(), read, |read| read.moment).await?;
        // The probe may have overtaken the read. Its timestamp is as fresh, and will do if the value was there by then.
        let was_there = |timestamp: &u64| {
            read.written.is_some_and(|written| written <= *timestamp) || planted(Mutant::SnapshotPrecedesRead)
        };
        let earlier = observation.map(|observation| observation.timestamp).filter(was_there);
        self.adopt(earlier.into_iter().fold(read.moment.timestamp, u64::min)).await?;
        Ok(read.value)
    }

    /// Reads keys concurrently, and passes each position with its value to `take` as it arrives, until that returns false.
    async fn read_each(
        &mut self,
        keys: Vec<Bytes>,
        mut take: impl FnMut(usize, Option<Bytes>) -> Result<bool>,
    ) -> Result<()> {
        keys.iter().for_each(|key| self.note_use(key));
        let mut keys = keys.into_iter().enumerate();
        if (self.this.snapshot.is_none() || keys.len() == 1)
            && let Some((position, first)) = keys.next()
            && !take(position, self.get_stored(first).await?)?
        {
            return Ok(());
        }
        let keys = Vec::from_iter(keys.map(|(position, key)| (position, self.timestamp_for(&key), key)));
        let store = self.database.store();
        let reads = stream::iter(keys)
            .map(|(position, at, key)| store.get(key, at).map_ok(move |read| (position, read)));
        // In order, the responses that wait for an earlier one would take memory that nobody counts.
        let mut reads = reads.buffer_unordered(AT_ONCE).boxed();
        while let Some((position, read)) = reads.try_next().await?
            && take(position, read.value)?
        {}
        Ok(())
    }

    async fn scan_stored(&mut self, span: Span, reverse: bool, limit: usize) -> Result<Page> {
        let at = self.prepare_read(&span.start).await?;
        let scan = self.database.store().scan(span, reverse, limit, at);
        if at.is_some() {
            return Ok(scan.await?.0);
        }
        let ((page, moment), _) = self
            .database
            .catalogs()
            .first_read(self.this.base.version(), scan, |(_, moment)| *moment)
            .await?;
        self.adopt(moment.timestamp).await?;
        Ok(page)
    }
}

fn in_order<T>(mut items: impl DoubleEndedIterator<Item = T>, reverse: bool) -> impl Iterator<Item = T> {
    std::iter::from_fn(move || if reverse { items.next_back() } else { items.next() })
}

//! Reads, which see the snapshot with the transaction's own writes on top.

use std::collections::BTreeMap;

use bytes::Bytes;
use futures_util::{StreamExt, TryFutureExt, TryStreamExt, stream};
use sql_catalog::ColumnId;
use sql_types::Result;

use super::large_rows::is_stub;
use super::{Attempt, Mark, Transaction};
use crate::locks::lost;
use crate::mutant::{Mutant, planted};
use crate::span::after;
use crate::{Check, Page, Span, conflict};

/// The most gets of one transaction that are under way at once.
pub(super) const AT_ONCE: usize = 256;
/// How many of its own changes a scan looks at beyond its limit, because deletions hide keys of the page.
const LOOK_AHEAD: usize = 1000;
/// How many keys that a transaction has only read are locked one by one, for each key that it changes.
const EXPECTED_PER_CHANGE: usize = 4;
/// A page ends once the large rows in it have this many bytes.
const LARGE_ROW_BYTES: usize = 1 << 20;

/// What a read sees.
#[derive(Clone, Copy)]
pub struct View<'a> {
    /// It sees the writes before this point.
    pub mark: Mark,
    /// If present, only these columns are needed. The others may be NULL, which spares reading large values.
    pub columns: Option<&'a [ColumnId]>,
    /// Whether the commit need not test it, as for the candidates of `SKIP LOCKED`.
    pub is_skimming: bool,
}

impl From<Mark> for View<'_> {
    fn from(mark: Mark) -> Self {
        Self { mark, columns: None, is_skimming: false }
    }
}

impl Transaction {
    /// Returns the value of a key.
    pub async fn get(&mut self, key: Bytes, from: Mark) -> Result<Option<Bytes>> {
        self.get_in(key, from.into()).await
    }

    /// Like [`Transaction::get`], perhaps for only some columns.
    pub async fn get_in(&mut self, key: Bytes, view: View<'_>) -> Result<Option<Bytes>> {
        if let Some(known) = self.known(&key, view.mark)? {
            return Ok(known);
        }
        let value = self.get_stored(key.clone(), view.mark).await?;
        if !view.is_skimming {
            self.note_read(&key)?;
        }
        match value {
            Some(stub) if is_stub(&key, &stub) => {
                Box::pin(self.whole_row(&key, stub, view.columns, self.timestamp(view.mark))).await.map(Some)
            }
            value => Ok(value),
        }
    }

    /// Reads several keys concurrently, and returns their values in the same order.
    pub async fn get_many(&mut self, keys: Vec<Bytes>, from: Mark) -> Result<Vec<Option<Bytes>>> {
        self.get_first(&keys, from.into(), usize::MAX).await
    }

    /// Like [`Transaction::get_many`], but it stops once about `max_bytes` have arrived. It returns the values of the
    /// first keys, and at least that of one.
    pub async fn get_first(
        &mut self,
        keys: &[Bytes],
        view: View<'_>,
        max_bytes: usize,
    ) -> Result<Vec<Option<Bytes>>> {
        let (mut values, mut unknown, mut bytes) = (Vec::with_capacity(keys.len()), Vec::new(), 0);
        let mut memory = self.workspace.budget.reserve();
        for key in keys {
            let known = self.known(key, view.mark)?;
            unknown.extend(known.is_none().then(|| key.clone()));
            bytes += known.iter().flatten().map(Bytes::len).sum::<usize>();
            values.push(known);
            if bytes >= max_bytes {
                break;
            }
        }
        memory.grow(bytes)?;
        let mut stored = vec![None; unknown.len()];
        self.read_each(unknown, view.mark, |position, value| {
            if bytes < max_bytes || position == 0 {
                let size = value.as_ref().map_or(0, Bytes::len);
                memory.grow(size)?;
                bytes += size;
                stored[position] = Some(value);
            }
            Ok(bytes < max_bytes || stored[0].is_none())
        })
        .await?;
        let (mut stored, mut found) = (stored.into_iter(), Vec::with_capacity(values.len()));
        for (key, known) in keys.iter().zip(values) {
            let is_stored = known.is_none();
            let Some(mut value) = known.or_else(|| stored.next().flatten()) else { break };
            if is_stored && let Some(stub) = value.take_if(|value| is_stub(key, value)) {
                if bytes >= max_bytes && !found.is_empty() {
                    break;
                }
                let row = value.insert(
                    Box::pin(self.whole_row(key, stub, view.columns, self.timestamp(view.mark))).await?,
                );
                memory.grow(row.len())?;
                bytes += row.len();
            }
            if is_stored && !view.is_skimming {
                self.note_read(key)?;
            }
            found.push(value);
        }
        Ok(found)
    }

    /// Returns whether each key exists, after all writes so far. It is for keys that must: a later change of their
    /// values is no conflict.
    pub async fn expect_present(&mut self, keys: Vec<Bytes>) -> Result<Vec<bool>> {
        self.expect(keys, true).await
    }

    /// Like [`Transaction::expect_present`], but the commit tests nothing.
    pub async fn skim_keys(&mut self, keys: Vec<Bytes>) -> Result<Vec<bool>> {
        let (mut found, mut unknown) = (BTreeMap::new(), Vec::new());
        for key in &keys {
            let known = self.known(key, Mark::LATEST)?;
            if found.insert(key.clone(), matches!(known, Some(Some(_)))).is_none() && known.is_none() {
                unknown.push(key.clone());
            }
        }
        self.read_each(unknown.clone(), Mark::LATEST, |position, value| {
            found.insert(unknown[position].clone(), value.is_some());
            Ok(true)
        })
        .await?;
        Ok(keys.iter().map(|key| found[key]).collect())
    }

    /// Returns whether each key exists, after all writes so far. It is for keys that are about to be inserted.
    pub async fn expect_absent(&mut self, keys: Vec<Bytes>) -> Result<Vec<bool>> {
        self.expect(keys, false).await
    }

    /// Lets this try assume that new keys are absent and that parents exist, which the commit then tests. The client
    /// must get no result before [`Transaction::commit`] or [`Transaction::confirm`] has succeeded.
    pub fn allow_assumptions(&mut self) {
        // A try that follows a conflict has to look.
        self.this.may_assume =
            self.this.snapshot.is_none() && !self.this.is_replay && self.checkpoint.is_none();
    }

    async fn expect(&mut self, keys: Vec<Bytes>, exists: bool) -> Result<Vec<bool>> {
        let (mut known, mut unknown) = (Vec::with_capacity(keys.len()), Vec::new());
        for key in &keys {
            let mut answer = self.exists(key)?;
            if answer.is_none() && self.this.may_assume && self.note_expected(key, exists)? {
                (self.this.has_assumed, answer) = (true, Some(exists));
            }
            unknown.extend(answer.is_none().then(|| key.clone()));
            known.push(answer);
        }
        // Locks are taken in the order of the rows, as in PostgreSQL, so that callers can avoid deadlocks.
        let locked = Vec::from_iter(unknown.extract_if(.., |key| self.must_lock(key)));
        let present = if locked.is_empty() {
            Vec::new()
        } else {
            Box::pin(self.lock_expected(&locked, exists)).await?
        };
        unknown.sort_unstable();
        unknown.dedup();
        let mut found = BTreeMap::new();
        let unknown = if exists { unknown } else { self.scan_gaps(unknown, &mut found).await? };
        self.read_each(unknown.clone(), Mark::LATEST, |position, value| {
            found.insert(unknown[position].clone(), value.is_some());
            Ok(true)
        })
        .await?;
        for (key, &is_found) in &found {
            if !self.locks_rows() && !(exists && is_found && self.note_expected(key, true)?) {
                self.note_read(key)?;
            }
        }
        found.extend(locked.into_iter().zip(present));
        Ok(keys
            .iter()
            .zip(known)
            .map(|(key, known)| known.or_else(|| found.get(key).copied()) == Some(true))
            .collect())
    }

    /// Returns whether a key exists, if that is known or expected.
    fn exists(&mut self, key: &Bytes) -> Result<Option<bool>> {
        if let Some(value) = self.known(key, Mark::LATEST)? {
            return Ok(Some(value.is_some()));
        }
        Ok(self
            .this
            .expected
            .get(key)?
            .filter(|check| *check != Check::Unchanged)
            .map(|check| check == Check::Exists))
    }

    /// Makes the commit test whether a key exists. Returns false if it has to count as read instead: unlike reads, these
    /// conditions cannot be merged to fit into one write.
    fn note_expected(&mut self, key: &[u8], exists: bool) -> Result<bool> {
        let fits = self.may_stage || self.this.expected.volume().0 < self.database.limits().operations / 2;
        if !fits {
            return Ok(false);
        }
        match self.this.expected.get(key)? {
            None => {}
            // Only the test that a key exists waits for a transaction that has locked it for its deletion.
            Some(Check::Unchanged) if exists => self.this.reads.add(Span::key(Bytes::copy_from_slice(key))),
            Some(_) => return Ok(false),
        }
        self.this.expected.insert(key, if exists { Check::Exists } else { Check::Absent }).map(|()| true)
    }

    /// Makes the commit test that a key has not changed since the snapshot, unless the statement relies on locks.
    pub fn note_read(&mut self, key: &Bytes) -> Result<()> {
        if self.locks_rows() {
            return Ok(());
        }
        // Once it will have to stage, merged reads would lock the rows between its own. But no savepoint frees expected
        // keys, so a transaction that mostly reads must not fill the scratch space with them.
        let Attempt { reads, writes, expected, .. } = &self.this;
        let most = EXPECTED_PER_CHANGE * (writes.count() + self.database.limits().operations);
        if self.may_stage
            && !self.is_weak()
            && reads.is_crowded()
            && !writes.is_empty()
            && expected.volume().0 < most
        {
            match self.this.expected.get(key)? {
                None => return self.this.expected.insert(key, Check::Unchanged),
                Some(Check::Unchanged) => return Ok(()),
                Some(_) => {}
            }
        }
        self.this.reads.add(Span::key(key.clone()));
        Ok(())
    }

    /// Reads about `limit` keys from the start of a span, or from its end. Only the part that was read can conflict.
    pub async fn scan(&mut self, span: Span, reverse: bool, limit: usize, from: Mark) -> Result<Page> {
        self.scan_in(span, reverse, limit, from.into()).await
    }

    /// Like [`Transaction::scan`], perhaps for only some columns.
    pub async fn scan_in(&mut self, span: Span, reverse: bool, limit: usize, view: View<'_>) -> Result<Page> {
        let (span, limit) = (span.fit(self.database.limits().key_bytes), limit.max(1));
        if span.start >= span.end {
            return Ok(Page { rows: Vec::new(), rest: None });
        }
        let (mut own, beyond) =
            self.this.writes.page(span.clone(), reverse, view.mark, limit.saturating_add(LOOK_AHEAD))?;
        let (within, is_new) = (span.before(beyond.as_ref(), reverse), self.is_new_span(&span));
        let hidden = own.iter().filter(|(_, change)| change.is_none()).count();
        let Page { mut rows, rest } = match is_new {
            true => Page { rows: Vec::new(), rest: None },
            false => self.scan_stored(within, reverse, limit.saturating_add(hidden), view.mark).await?,
        };
        let mut rest = rest.map(|rest| span.resume_from(rest, reverse)).or(beyond);
        if !own.is_empty() {
            let covered = span.before(rest.as_ref(), reverse);
            let order = |a: &Bytes, b: &Bytes| if reverse { b.cmp(a) } else { a.cmp(b) };
            own.retain(|(key, _)| (&covered.start..&covered.end).contains(&key));
            rows.retain(|(key, _)| own.binary_search_by(|(changed, _)| order(changed, key)).is_err());
            rows.extend(own.into_iter().filter_map(|(key, change)| Some((key, change?))));
            rows.sort_by(|(a, _), (b, _)| order(a, b));
        }
        if rows.len() > limit {
            rows.truncate(limit);
            rest = rows.last().map(|(last, _)| match reverse {
                true => Span { start: span.start.clone(), end: last.clone() },
                false => Span { start: after(last), end: span.end.clone() },
            });
        }
        let page = self
            .with_whole_rows(Page { rows, rest }, &span, reverse, view.columns, self.timestamp(view.mark))
            .await?;
        if planted(Mutant::ScanIgnoresGaps) {
            page.rows.iter().for_each(|(key, _)| self.this.reads.add(Span::key(key.clone())));
        } else if !is_new && !view.is_skimming && !self.locks_rows() {
            self.this.reads.add(span.before(page.rest.as_ref(), reverse));
        }
        Ok(page)
    }

    /// Like [`Transaction::scan`], but it does not see the transaction's writes, and the commit does not test what it
    /// has read. It reads `at` another timestamp than the snapshot if one is given.
    pub async fn peek(&mut self, span: Span, reverse: bool, limit: usize, at: Option<u64>) -> Result<Page> {
        let span = span.fit(self.database.limits().key_bytes);
        let page = match at {
            _ if span.start >= span.end => Page { rows: Vec::new(), rest: None },
            Some(_) => self.database.store().scan(span.clone(), reverse, limit, at).await?.0,
            None => self.scan_stored(span.clone(), reverse, limit, self.this.now).await?,
        };
        self.with_whole_rows(page, &span, reverse, None, at.or(self.timestamp(self.this.now))).await
    }

    /// Replaces the stubs in a page of a span by their rows, and cuts the page short if these are many.
    async fn with_whole_rows(
        &mut self,
        mut page: Page,
        span: &Span,
        reverse: bool,
        columns: Option<&[ColumnId]>,
        at: Option<u64>,
    ) -> Result<Page> {
        let mut bytes = 0;
        for (position, (key, value)) in
            page.rows.iter_mut().enumerate().filter(|(_, (key, value))| is_stub(key, value))
        {
            if bytes >= LARGE_ROW_BYTES {
                page.rest = Some(span.clone().resume_at(key, reverse));
                page.rows.truncate(position);
                break;
            }
            *value = Box::pin(self.whole_row(key, value.clone(), columns, at)).await?;
            bytes += value.len();
        }
        Ok(page)
    }

    /// Fails with a conflict unless the results so far, including errors, may be sent to the client. It usually costs
    /// nothing once the transaction has read something. Otherwise it checks its lookups against the present catalog.
    pub async fn confirm(&mut self) -> Result<()> {
        if self.this.has_assumed {
            return Err(conflict());
        }
        if self.has_lost_lock() {
            return Err(lost());
        }
        if self.lacks_record() {
            Box::pin(self.read_record()).await?;
        }
        if !self.this.needs_no_snapshot {
            let snapshot = self.snapshot().await?;
            // Whoever has waited for a lock expects to see what its holder has committed.
            if snapshot < self.this.locked_at
                && !self.is_weak()
                && self.present_catalog.is_none()
                && !planted(Mutant::WaiterKeepsSnapshot)
            {
                Box::pin(self.see_holders(snapshot)).await?;
            }
        }
        self.catch_up()
    }

    /// Moves the snapshot past its locks. If what it has read has changed, it has to start over. But a client that could
    /// have had a weaker level keeps its snapshot after an advisory or a `KEY SHARE` lock, as in PostgreSQL.
    async fn see_holders(&mut self, snapshot: u64) -> Result<()> {
        let may_stay = self.rules.has_weak_neighbours && !self.this.must_see_holders;
        match self.refresh(self.this.locked_at).await {
            Err(error) if error.state.is_conflict() && may_stay => self.this.locked_at = snapshot,
            result => result?,
        }
        Ok(())
    }

    /// Returns the timestamp of the snapshot, which is taken now if there is none.
    pub async fn snapshot(&mut self) -> Result<u64> {
        if let Some(snapshot) = self.this.snapshot {
            return Ok(snapshot);
        }
        let snapshot = self.database.catalogs().probe().await?.timestamp;
        self.adopt(snapshot).await?;
        Ok(snapshot)
    }

    /// Makes a fresh timestamp the snapshot, or fails with a conflict if its catalog differs in what was looked up.
    pub(super) async fn adopt(&mut self, snapshot: u64) -> Result<()> {
        if !planted(Mutant::ReadIgnoresVersion)
            && let Some(later) = self.database.catalogs().at(snapshot, self.this.base.version()).await?
        {
            self.fall_behind(later)?;
        }
        self.set_snapshot(snapshot);
        Ok(())
    }

    /// Returns the value of a key if the store need not be asked.
    fn known(&mut self, key: &[u8], from: Mark) -> Result<Option<Option<Bytes>>> {
        let is_absent = key.len() > self.database.limits().key_bytes || self.is_new(key);
        Ok(self.this.writes.get(key, from)?.or(is_absent.then_some(None)))
    }

    /// Returns whether all keys of a span belong to a [new](Transaction::is_new) storage.
    fn is_new_span(&self, span: &Span) -> bool {
        let prefix = sql_catalog::keys::storage_prefix_of(&span.start).filter(|_| self.is_new(&span.start));
        prefix.is_some_and(|prefix| span.end <= keys::prefix_end(prefix))
    }

    /// Returns the timestamp at which it reads from a mark, unless the next read is to choose the snapshot. Constraints
    /// that rely on locks have to see what the earlier holders of those have committed.
    fn timestamp(&self, from: Mark) -> Option<u64> {
        let follows_locks =
            from == Mark::LATEST && self.locks_rows() && !planted(Mutant::ConstraintReadsSnapshot);
        self.this.snapshot.map(|snapshot| snapshot.max(if follows_locks { self.this.locked_at } else { 0 }))
    }

    /// Notes that it is about to read a key from the store.
    fn prepare_read(&mut self, key: &[u8]) -> Result<()> {
        self.note_use(key);
        self.check_unlocked(key)
    }

    async fn get_stored(&mut self, key: Bytes, from: Mark) -> Result<Option<Bytes>> {
        self.prepare_read(&key)?;
        self.get_at(key, self.timestamp(from)).await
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
        from: Mark,
        mut take: impl FnMut(usize, Option<Bytes>) -> Result<bool>,
    ) -> Result<()> {
        keys.iter().try_for_each(|key| self.prepare_read(key))?;
        let mut keys = keys.into_iter().enumerate();
        if (self.this.snapshot.is_none() || keys.len() == 1)
            && let Some((position, first)) = keys.next()
            && !take(position, self.get_stored(first, from).await?)?
        {
            return Ok(());
        }
        let (store, at) = (self.database.store(), self.timestamp(from));
        let reads =
            stream::iter(keys).map(|(position, key)| store.get(key, at).map_ok(move |read| (position, read)));
        // In order, the responses that wait for an earlier one would take memory that nobody counts.
        let mut reads = reads.buffer_unordered(AT_ONCE).boxed();
        while let Some((position, read)) = reads.try_next().await?
            && take(position, read.value)?
        {}
        Ok(())
    }

    pub(super) async fn scan_stored(
        &mut self,
        span: Span,
        reverse: bool,
        limit: usize,
        from: Mark,
    ) -> Result<Page> {
        self.prepare_read(&span.start)?;
        let at = self.timestamp(from);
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

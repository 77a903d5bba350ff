//! The values that a transaction draws from counters.
//!
//! A sequence that the transaction has created or restarted counts here, because nobody else can see it. The commit
//! stores its last value, or leaves that to the session if the sequence is temporary. Of any other sequence, a statement
//! takes as many values at once as it is likely to need.

use std::collections::BTreeMap;
use std::mem::take;
use std::sync::{Arc, Mutex};

use futures_util::future::BoxFuture;
use sql_catalog::{Catalog, Object, Sequence, keys};
use sql_types::{Error, Oid, Reservation, Result, bail, error};

use super::{Mark, Transaction};
use crate::database::{Lot, Run, Series, Setting, Source, encode_number};
use crate::mutant::{Mutant, planted};
use crate::{Database, Temporaries, lock};

/// The memory that remembering a value takes, in bytes. Vectors grow by doubling.
const VALUE_BYTES: usize = 16;
/// The most values of one sequence that are remembered. A replay draws new values after these.
const KEPT_VALUES: usize = 100_000;
/// A statement that runs out of values takes this many times as many as it has used.
const GROWTH: i64 = 3;
/// The most values that a statement takes at once, unless `CACHE` is higher.
const LARGEST_RUN: i64 = 16_384;

/// The values that a session has taken ahead because of `CACHE`, by the id of their sequence. Clones share them, so a
/// replay never gets the same ones again.
#[derive(Clone, Default)]
pub struct CachedValues(Arc<Mutex<BTreeMap<Oid, (Source, Run)>>>);

impl CachedValues {
    fn next(&self, id: Oid, source: Source) -> Option<i64> {
        let mut cached = lock(&self.0);
        let (_, run) = cached.get_mut(&id).filter(|(own, _)| *own == source)?;
        run.take(1).map(|taken| taken.first)
    }

    fn keep(&self, id: Oid, source: Source, run: Run, catalog: &Catalog) {
        let mut cached = lock(&self.0);
        if cached.insert(id, (source, run)).is_none() {
            cached.retain(|id, _| catalog.sequence(*id).is_ok());
        }
    }
}

/// The values that earlier tries have drawn. The client may have seen them, so the next try gets them again.
pub(super) struct Drawn {
    /// The first of some ids, and their number.
    ids: Tape<(Oid, u32)>,
    /// The values of each sequence, by its storage.
    values: BTreeMap<Oid, Tape<i64>>,
    /// The calls of `setval` that have taken effect, each with the storage.
    settings: Tape<(Oid, Setting)>,
    /// Whether the client has seen none of the values that this try has not had yet.
    is_rest_unseen: bool,
    /// What the running statement has of each sequence, by its storage.
    stocks: BTreeMap<Oid, Stock>,
    /// The number of rows that the running statement is likely to have.
    expected_rows: i64,
    memory: Reservation,
}

struct Stock {
    source: Source,
    unused: Lot,
    /// How many values the statement has used.
    used: i64,
}

#[derive(Default)]
struct Tape<T> {
    values: Vec<T>,
    /// How many of them this try has had.
    used: usize,
}

impl<T: Copy> Tape<T> {
    fn replay(&mut self) -> Option<T> {
        self.values.get(self.used).copied().inspect(|_| self.used += 1)
    }

    fn record(&mut self, value: T) {
        self.values.push(value);
        self.used = self.values.len();
    }
}

impl Drawn {
    pub fn new(memory: Reservation) -> Self {
        let (ids, values, settings, is_rest_unseen, stocks, expected_rows) = Default::default();
        Self { ids, values, settings, is_rest_unseen, stocks, expected_rows, memory }
    }

    pub fn rewind(&mut self) {
        (self.ids.used, self.settings.used, self.is_rest_unseen) = (0, 0, false);
        self.values.values_mut().for_each(|tape| tape.used = 0);
    }

    /// Forgets the values so far, because no try will ask for them again.
    pub fn settle(&mut self) {
        (self.ids, self.values, self.settings) = Default::default();
        self.memory.clear();
    }

    /// Makes the next attempt draw new ids, because this one has left keys under its own.
    pub fn forget_ids(&mut self) {
        self.ids = Tape::default();
    }

    fn stock(&mut self, source: Source) -> &mut Stock {
        let new = || Stock { source, unused: Lot::default(), used: 0 };
        let stock = self.stocks.entry(source.storage).or_insert_with(new);
        if stock.source != source {
            *stock = new();
        }
        stock
    }
}

impl Transaction {
    /// Returns the first of `count` consecutive ids that no committed object has ever had.
    pub async fn new_ids(&mut self, count: u32) -> Result<Oid> {
        let first = match self.drawn.ids.replay().filter(|(_, drawn)| *drawn >= count) {
            Some((first, _)) => first,
            None => {
                self.drawn.memory.grow(2 * VALUE_BYTES)?;
                let first = self.database.new_ids(count).await?;
                self.drawn.ids.record((first, count));
                first
            }
        };
        self.this.new_ids.insert(first, count);
        Ok(first)
    }

    /// Returns whether a key belongs to a storage that this attempt has created. The store has no keys there, and nobody
    /// else can write any.
    pub(super) fn is_new(&self, key: &[u8]) -> bool {
        keys::storage_of(key).map(|(_, storage)| keys::storage_of_rows(storage)).is_some_and(|storage| {
            self.this
                .new_ids
                .range(..=storage)
                .next_back()
                .is_some_and(|(first, count)| storage - first < *count)
        })
    }

    /// Returns a value for `Table::ROW_ID`. These increase within a gateway.
    pub async fn new_row_id(&mut self) -> Result<i64> {
        self.database.new_row_id().await
    }

    /// Returns the next value of a sequence. After starting over, it returns the same values again.
    pub async fn next_value(&mut self, sequence: Oid, cached: &CachedValues) -> Result<i64> {
        self.check_may_write()?;
        let sequence = self.catalog().sequence(sequence)?.clone();
        let Some(source) = self.source(&sequence) else {
            let key = (sequence.id, sequence.storage);
            let next = Series::of(&sequence).run_after(self.this.new_sequences.get(&key).copied(), 1);
            let next = next.ok_or_else(|| ended(&sequence))?.first;
            self.this.new_sequences.insert(key, next);
            return Ok(next);
        };
        // A load is never repeated, and may have any number of rows.
        if self.is_loading() {
            return self.fresh_value(&sequence, source, cached).await;
        }
        if let Some(again) = self.earlier_value(source).await? {
            return Ok(again);
        }
        if self.drawn.values.get(&sequence.storage).is_some_and(|tape| tape.values.len() >= KEPT_VALUES) {
            return self.fresh_value(&sequence, source, cached).await;
        }
        self.drawn.memory.grow(VALUE_BYTES)?;
        let next = self.fresh_value(&sequence, source, cached).await?;
        self.drawn.values.entry(sequence.storage).or_default().record(next);
        Ok(next)
    }

    /// Returns the value that an earlier try has drawn at this point, unless a new one has to take its place.
    async fn earlier_value(&mut self, source: Source) -> Result<Option<i64>> {
        let (is_first_of_statement, keeper) =
            (!self.drawn.stocks.contains_key(&source.storage), self.keeper_of(source.id));
        self.drawn.stock(source);
        let Some(tape) = self.drawn.values.get_mut(&source.storage) else { return Ok(None) };
        // A new value would follow a `setval` that comes later in this transaction, and has already taken effect.
        let Tape { values: settings, used } = &self.drawn.settings;
        if settings[*used..].iter().any(|(storage, _)| *storage == source.storage) {
            return Ok(tape.replay());
        }
        // If nobody has drawn since, the old values are as good as new, and keeping them avoids a gap.
        if self.drawn.is_rest_unseen
            && is_first_of_statement
            && source.cache == 1
            && tape.used < tape.values.len()
            && Box::pin(last_value(&self.database, keeper, source)).await? != tape.values.last().copied()
        {
            tape.values.truncate(tape.used);
        }
        Ok(tape.replay())
    }

    async fn fresh_value(
        &mut self,
        sequence: &Sequence,
        source: Source,
        cached: &CachedValues,
    ) -> Result<i64> {
        if let Some(value) = cached.next(sequence.id, source) {
            return Ok(value);
        }
        let (expected_rows, keeper) = (self.drawn.expected_rows, self.keeper_of(source.id));
        let stock = self.drawn.stock(source);
        if stock.unused.run.count == 0 {
            let wanted =
                (expected_rows - stock.used).max(stock.used.saturating_mul(GROWTH)).clamp(1, LARGEST_RUN);
            let lot = match keeper {
                Some(temporaries) => temporaries.draw(source),
                None => Box::pin(self.database.draw(source, wanted)).await?,
            };
            stock.unused = lot.unwrap_or_default();
        }
        let mut run = stock.unused.run.take(source.cache).ok_or_else(|| ended(sequence))?;
        stock.used = stock.used.saturating_add(run.count);
        let value = run.first;
        run.take(1);
        if run.count > 0 {
            cached.keep(sequence.id, source, run, self.catalog());
        }
        Ok(value)
    }

    /// Notes that the running statement is likely to need a value of its sequences for each of this many rows.
    pub fn expect_rows(&mut self, rows: usize) {
        self.drawn.expected_rows = rows.try_into().unwrap_or(i64::MAX);
    }

    /// Ends a statement, so that the next one draws values of its own. If it has taken more than it has used, the result
    /// gives those back. Dropping the result only leaves a gap.
    #[must_use]
    pub fn end_statement(&mut self) -> Option<BoxFuture<'static, ()>> {
        self.drawn.expected_rows = 0;
        if planted(Mutant::StatementUsesOldValues) {
            return None;
        }
        let mut stocks = take(&mut self.drawn.stocks);
        stocks.retain(|_, stock| stock.unused.run.count > 0);
        let database = (!stocks.is_empty()).then(|| self.database.clone())?;
        Some(Box::pin(async move {
            for Stock { source, unused, .. } in stocks.into_values() {
                database.take_back(source, unused).await;
            }
        }))
    }

    /// Lets this try replace the values of earlier tries that it has not had yet, if others have drawn later ones.
    pub fn discard_overtaken_values(&mut self) {
        self.drawn.is_rest_unseen = true;
    }

    /// Sets a sequence, as `setval` does. That takes effect at once and no rollback undoes it, unless this transaction has
    /// created or altered the sequence.
    pub async fn set_value(
        &mut self,
        id: Oid,
        value: i64,
        is_called: bool,
        cached: &CachedValues,
    ) -> Result<()> {
        self.check_may_write()?;
        let mut sequence = Sequence::clone(self.catalog().sequence(id)?);
        let Sequence { name, min, max, .. } = &sequence;
        if !(*min..=*max).contains(&value) {
            bail!(
                NUMERIC_VALUE_OUT_OF_RANGE,
                "setval: value {value} is out of bounds for sequence \"{name}\" ({min}..{max})"
            );
        }
        lock(&cached.0).remove(&id);
        if let Some(source) = self.source(&sequence) {
            // A rollback must not leave a position that only suits the new options.
            let setting = Setting::new(source, value, is_called).filter(|_| !source.is_altered());
            if let Some(setting) = setting.filter(|_| !planted(Mutant::SetvalWaitsForCommit)) {
                return Box::pin(self.set_at_once(source, setting)).await;
            }
            // The sequence then restarts. So it does before a value at the very end of `bigint`, where no counter can stand.
            self.discard_sequence(sequence.storage)?;
        }
        (sequence.storage, sequence.first) = (self.new_ids(1).await?, value);
        if is_called {
            self.this.new_sequences.insert((sequence.id, sequence.storage), value);
        }
        self.put_object(Object::Sequence(Arc::new(sequence)))
    }

    async fn set_at_once(&mut self, source: Source, setting: Setting) -> Result<()> {
        // Nothing undoes it, so the privileges must be the present ones.
        self.confirm().await?;
        self.drawn.stock(source).unused = Lot::default();
        let keeper = self.keeper_of(source.id);
        // Others may have drawn since an earlier try, and repeating the call would hand out their values again.
        let (settings, call) = (&mut self.drawn.settings, (source.storage, setting));
        if let Some(skipped) = settings.values[settings.used..].iter().position(|earlier| *earlier == call) {
            settings.used += skipped + 1;
            return Ok(());
        }
        self.drawn.memory.grow(4 * VALUE_BYTES)?;
        match keeper {
            Some(temporaries) => temporaries.set_position(source, setting),
            None => self.database.set_sequence(source, setting).await?,
        }
        // This call has overwritten what earlier tries did with the sequence from here on.
        settings.values.extract_if(settings.used.., |(storage, _)| *storage == source.storage).for_each(drop);
        settings.values.insert(settings.used, call);
        settings.used += 1;
        self.drawn.values.entry(source.storage).and_modify(|tape| tape.values.truncate(tape.used));
        Ok(())
    }

    /// Returns the value that `setval` has named as the next one of a sequence, unless that has been drawn. If there is
    /// such a value, the transaction commits only if nobody draws it meanwhile.
    pub async fn promised_value(&mut self, sequence: Oid) -> Result<Option<i64>> {
        let Some(source) = self.source(self.catalog().sequence(sequence)?) else { return Ok(None) };
        if let Some(temporaries) = self.keeper_of(sequence) {
            return Ok(temporaries.position(source).and_then(|position| position.next));
        }
        // Taking the snapshot first lets the commit notice every write after the value was read.
        self.confirm().await?;
        let promised = self.database.promised_value(source).await?;
        if promised.is_some() {
            self.get(keys::sequence(source.storage), Mark::LATEST).await?;
        }
        Ok(promised)
    }

    /// Deletes the keys of a sequence that is dropped or restarted.
    pub fn discard_sequence(&mut self, storage: Oid) -> Result<()> {
        self.delete(keys::sequence(storage))?;
        self.delete(keys::setval(storage))
    }

    /// Returns the last value that a sequence has handed out or reserved, if any.
    pub async fn last_value(&mut self, sequence: Oid) -> Result<Option<i64>> {
        let sequence = self.catalog().sequence(sequence)?.clone();
        match self.source(&sequence) {
            Some(source) => last_value(&self.database, self.keeper_of(source.id), source).await,
            None => Ok(self.this.new_sequences.get(&(sequence.id, sequence.storage)).copied()),
        }
    }

    /// Returns where the values of a sequence come from, unless this transaction has created or restarted it.
    fn source(&self, sequence: &Sequence) -> Option<Source> {
        let committed = self.this.base.sequence(sequence.id).ok()?;
        (committed.storage == sequence.storage).then(|| Source::new(sequence, committed))
    }

    /// Returns the storage and the last value of each temporary sequence that it has created or restarted, or of each
    /// stored one.
    pub(super) fn started_sequences(&self, is_temporary: bool) -> Vec<(Oid, i64)> {
        let catalog = self.catalog();
        let is_kept = |id, storage| {
            catalog.is_temporary(id) == is_temporary
                && catalog.sequence(id).is_ok_and(|it| it.storage == storage)
        };
        let kept = self.this.new_sequences.iter().filter(|((id, storage), _)| is_kept(*id, *storage));
        kept.map(|((_, storage), last)| (*storage, *last)).collect()
    }

    pub(super) fn store_new_sequences(&mut self) -> Result<()> {
        let mut started = self.started_sequences(false).into_iter();
        started.try_for_each(|(storage, last)| self.put(keys::sequence(storage), encode_number(last)))
    }
}

/// Returns the last value that a sequence has handed out or reserved. A temporary one has its session as its `keeper`.
async fn last_value(database: &Database, keeper: Option<Temporaries>, source: Source) -> Result<Option<i64>> {
    match keeper {
        Some(temporaries) => Ok(temporaries.position(source).map(|position| position.last)),
        None => database.last_value(source).await,
    }
}

fn ended(sequence: &Sequence) -> Error {
    let (which, bound) =
        if sequence.increment > 0 { ("maximum", sequence.max) } else { ("minimum", sequence.min) };
    let name = &sequence.name;
    error!(
        SEQUENCE_GENERATOR_LIMIT_EXCEEDED,
        "nextval: reached {which} value of sequence \"{name}\" ({bound})"
    )
}

//! Hands out the values of sequences, so that they rise in real time across gateways.
//!
//! The key of a sequence holds the last value that any gateway has reserved. A gateway serves all its waiting sessions
//! in one *round*, which is a compare-and-swap of that key and leaves no gap. The gateway expects the key to be as it has
//! last written it. If it is not, the rejection brings the present value for the next try.
//!
//! A gateway that has long been the only one to draw also *prefetches* values. While a read shows that nobody else has
//! written the key, these are still the next values, and the round needs no write. Otherwise they are skipped. They are
//! returned once the sequence is idle.

use std::mem::take;
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use futures_channel::oneshot;
use futures_util::future::{Either, select};
use futures_util::lock::{Mutex as AsyncMutex, MutexGuard as AsyncMutexGuard};
use sql_catalog::{Catalog, Sequence, keys};
use sql_types::{Oid, Result};

use super::{Database, Run, Series, decode_number, encode_number, number_in};
use crate::mutant::{Mutant, planted};
use crate::{Condition, Outcome, Read, Span, Swap, Write, conflict, lock};

/// The least and the most values that a gateway prefetches. In between, it takes one for every four draws in a row.
const PREFETCH: (i64, i64) = (32, 1024);
/// Values that may go unused are at most one in this many of those that are left, so a short sequence loses none.
const SHARE: i64 = 1024;
/// A sequence is idle if it has had no round for this long.
const IDLE: Duration = Duration::from_secs(1);
/// How often a gateway tries to write the key while others get there first.
pub(super) const TRIES: u32 = 256;

/// A sequence as a transaction knows it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Source {
    pub id: Oid,
    pub storage: Oid,
    /// The series with the transaction's own changes.
    pub series: Series,
    /// Its `CACHE`. Sessions get a multiple of this many values, unless they reach the bound.
    pub cache: i64,
    /// Both as they are in the catalog that the transaction began with.
    committed: (Series, i64),
}

impl Source {
    pub fn new(sequence: &Sequence, committed: &Sequence) -> Self {
        let (series, committed) = (Series::of(sequence), (Series::of(committed), committed.cache));
        Self { id: sequence.id, storage: sequence.storage, series, cache: sequence.cache.max(1), committed }
    }

    /// Returns whether the transaction has changed the series.
    pub fn is_altered(self) -> bool {
        self.series != self.committed.0
    }

    /// Returns whether a catalog has the sequence as it was when the transaction began.
    fn is_in(self, catalog: &Catalog) -> bool {
        catalog.sequence(self.id).is_ok_and(|found| {
            found.storage == self.storage && (Series::of(found), found.cache) == self.committed
        })
    }
}

/// The values that a request has got.
#[derive(Clone, Copy, Default)]
pub(crate) struct Lot {
    pub run: Run,
    /// The timestamp of the write that has reserved them. After `setval`, another write may reserve the same values.
    pub(super) written: u64,
}

/// What the key of a sequence holds, as far as a gateway knows.
#[derive(Clone, Copy)]
struct Stored {
    last: Option<i64>,
    written: Option<u64>,
}

impl Stored {
    fn of(read: &Read) -> Result<Self> {
        Ok(Self { last: number_in(read)?, written: read.written })
    }
}

/// What a gateway has of a sequence.
#[derive(Default)]
pub(super) struct Counter {
    /// Only the holder of `state` removes requests, when it answers them. So any session may be canceled at any time.
    waiting: Mutex<Vec<Request>>,
    /// Whoever has it runs the round.
    state: AsyncMutex<State>,
    /// Whoever has it keeps new requests out.
    door: AsyncMutex<()>,
}

struct Request {
    source: Source,
    /// How many values the statement is likely to need.
    wanted: i64,
    answer: oneshot::Sender<Result<Option<Lot>>>,
}

#[derive(Default)]
struct State {
    block: Option<Block>,
    /// The number of draws in a row whose rounds have found the key as this gateway had written it.
    solo_draws: i64,
    is_in_use: bool,
}

/// What the gateway's latest write of the key has reserved.
#[derive(Clone, Copy)]
struct Block {
    series: Series,
    /// The last value that it has handed out.
    last: i64,
    /// The number of reserved values after that.
    prefetched: i64,
    /// The timestamp of the write. The value would not do: `setval` may store the same one.
    written: u64,
}

impl State {
    /// Returns the last value in use, and forgets a block after which another gateway has written the key.
    fn position(&mut self, stored: Stored) -> Option<i64> {
        self.block.take_if(|block| {
            Some(block.written) != stored.written
                && !(block.prefetched > 0 && planted(Mutant::OvertakenPrefetchIsUsed))
        });
        self.block.map_or(stored.last, |block| Some(block.last))
    }

    /// Returns what the key is likely to hold, unless the round is better off with a read.
    fn guess(&self) -> Option<Stored> {
        let block =
            self.block.filter(|block| block.prefetched == 0 || planted(Mutant::PrefetchIsUsedWithoutRead))?;
        Some(Stored { last: Some(block.last), written: Some(block.written) })
    }
}

impl Counter {
    /// Waits until no round is running. The lock is not fair, so a steady stream of requests could keep it for ever.
    async fn between_rounds(&self) -> AsyncMutexGuard<'_, State> {
        let _door = self.door.lock().await;
        self.state.lock().await
    }

    /// Returns the source of the oldest request, and the number of requests in a row that have it.
    fn next_batch(&self) -> Option<(Source, usize)> {
        let waiting = lock(&self.waiting);
        let source = waiting.first()?.source;
        Some((source, waiting.iter().take_while(|request| request.source == source).count()))
    }

    /// Returns the values for the oldest `count` requests, if they follow `last`.
    fn runs(&self, count: usize, mut last: Option<i64>) -> Vec<Option<Run>> {
        let run = |&Request { source: Source { series, cache, .. }, wanted, .. }: &Request| {
            let units = ((wanted - 1).min(series.left(last) / SHARE) / cache).saturating_add(1);
            series.run_after(last, units.saturating_mul(cache)).inspect(|run| last = Some(run.last()))
        };
        lock(&self.waiting).iter().take(count).map(run).collect()
    }

    /// Answers the oldest requests.
    fn answer(&self, answers: impl ExactSizeIterator<Item = Result<Option<Lot>>>) {
        for (request, answer) in lock(&self.waiting).drain(..answers.len()).zip(answers) {
            // The statement may have been canceled.
            let _ = request.answer.send(answer);
        }
    }

    /// Answers the oldest requests with values that the write at `written` has reserved.
    fn hand_out(&self, runs: Vec<Option<Run>>, written: u64) {
        self.answer(runs.into_iter().map(|run| Ok(run.map(|run| Lot { run, written }))));
    }
}

impl Database {
    /// Returns values that follow all that any gateway has handed out before this call, unless the sequence has ended.
    pub(crate) async fn draw(&self, source: Source, wanted: i64) -> Result<Option<Lot>> {
        self.secure_counters().await?;
        let (counter, (answer, mut answered)) = (self.counter(source), oneshot::channel());
        drop(counter.door.lock().await);
        lock(&counter.waiting).push(Request { source, wanted, answer });
        loop {
            match select(&mut answered, pin!(counter.state.lock())).await {
                Either::Left((answer, _)) => return answer.unwrap_or_else(|_| Err(conflict())),
                Either::Right((mut state, _)) => {
                    lock(&counter.waiting).retain(|request| !request.answer.is_canceled());
                    let Some((source, count)) = counter.next_batch() else { continue };
                    if let Err(error) = self.round(&counter, &mut state, source, count).await {
                        counter.answer((0..count).map(|_| Err(error.clone())));
                    }
                }
            }
        }
    }

    /// Answers at least the oldest `count` requests, which came before it began. After an error, it has answered none.
    async fn round(&self, counter: &Counter, state: &mut State, source: Source, count: usize) -> Result<()> {
        let series = source.series;
        state.is_in_use = true;
        let (mut guess, mut was_rejected) = (state.guess(), false);
        for _ in 0..TRIES {
            let (stored, guard) = self.guess_or_read(source, guess.take(), was_rejected).await?;
            let last = state.position(stored);
            state.solo_draws =
                if state.block.is_some() { state.solo_draws.saturating_add(count as i64) } else { 0 };
            let with_latecomers = counter.next_batch().map_or(count, |(_, count)| count);

            // The read says nothing about the time at which later requests came.
            let runs = counter
                .runs(if planted(Mutant::LatecomerGetsPrefetched) { with_latecomers } else { count }, last);
            let needed = runs.iter().flatten().fold(0_i64, |sum, run| sum.saturating_add(run.count));
            if let Some(last) = end_of(&runs) {
                let has_them = |block: &&mut Block| block.series == series && block.prefetched >= needed;
                if let Some(block) = state.block.as_mut().filter(has_them) {
                    (block.last, block.prefetched) = (last, block.prefetched - needed);
                    counter.hand_out(runs, block.written);
                    return Ok(());
                }
            }

            // A write comes after them too.
            let all = counter.runs(with_latecomers, last);
            let Some(last) = end_of(&all) else {
                counter.answer((0..count).map(|_| Ok(None)));
                return Ok(());
            };
            let prefetched = self.prefetch_size(state).min(series.left(Some(last)) / SHARE);
            let reserved = series.skip(Some(last), prefetched).unwrap_or(last);
            // The write may be applied even if no answer comes, and may lower the key below the prefetched values.
            state.block = None;
            match self.swap_counter(source, stored, reserved, guard).await? {
                Swap::Applied(written) => {
                    state.block = Some(Block { series, last, prefetched, written });
                    counter.hand_out(all, written);
                    return Ok(());
                }
                Swap::Overtaken(present) => {
                    let (value, written) = present.unzip();
                    guess = Some(Stored { last: value.as_deref().map(decode_number).transpose()?, written });
                }
                // The catalog has changed, and a read brings the new one.
                Swap::Rejected => was_rejected = true,
            }
        }
        Err(conflict())
    }

    fn prefetch_size(&self, state: &State) -> i64 {
        let is_alone = state.solo_draws >= i64::from(self.limits().solo_draws);
        if is_alone { (state.solo_draws / 4).clamp(PREFETCH.0, PREFETCH.1) } else { 0 }
    }

    /// Returns the last value that any gateway has handed out, or that another has reserved.
    pub(crate) async fn last_value(&self, source: Source) -> Result<Option<i64>> {
        self.secure_counters().await?;
        let counter = self.counter(source);
        let state = &mut *counter.between_rounds().await;
        let read = self.store().get(keys::sequence(source.storage), None).await?;
        Ok(state.position(Stored::of(&read)?))
    }

    /// Takes back the end of a run that a statement has not used, unless later values have been handed out.
    pub(crate) async fn take_back(&self, source: Source, Lot { run: unused, written }: Lot) {
        let counter = self.counter(source);
        // A round that is running is about to hand out later ones.
        let Some(mut state) = counter.state.try_lock() else { return };
        let is_latest = |block: &&mut Block| {
            block.series == source.series
                && ((block.written, block.last) == (written, unused.last())
                    || planted(Mutant::OvertakenRunIsTakenBack))
        };
        if let Some(block) = state.block.as_mut().filter(is_latest) {
            (block.last, block.prefetched) = (unused.previous(), block.prefetched + unused.count);
            if self.prefetch_size(&state) == 0 {
                self.return_prefetched(source.storage, &mut state).await;
            }
        }
    }

    /// Lowers the key to the last value in use. If that fails, the prefetched values are skipped.
    async fn return_prefetched(&self, storage: Oid, state: &mut State) {
        let Some(block) = state.block.take_if(|block| block.prefetched > 0) else { return };
        let key = keys::sequence(storage);
        let is_unchanged = Condition::Unchanged(Span::key(key.clone()), block.written);
        let conditions =
            Vec::from_iter((!planted(Mutant::PrefetchIsReturnedBlindly)).then_some(is_unchanged));
        let changes = vec![(key, Some(encode_number(block.last)))];
        if let Ok(Outcome::Applied(written)) =
            self.store().write(Write { conditions, changes, ..Write::default() }).await
        {
            state.block = Some(Block { prefetched: 0, written, ..block });
        }
    }

    fn counter(&self, source: Source) -> Arc<Counter> {
        lock(&self.0.sequences).entry(source.storage).or_default().clone()
    }

    /// Returns what the key holds, and the guard for writing it. A guess will do if a write follows, which tests both.
    async fn guess_or_read(
        &self,
        source: Source,
        guess: Option<Stored>,
        was_rejected: bool,
    ) -> Result<(Stored, Condition)> {
        let catalog = self.catalogs().cached();
        // No write follows once the sequence has ended, but `setval` may have turned it back.
        let has_values = |guess: &Stored| source.series.run_after(guess.last, 1).is_some();
        if let Some(guess) = guess.filter(|guess| has_values(guess) && source.is_in(&catalog)) {
            return Ok((guess, self.catalogs().still(catalog.version())));
        }
        let (read, guard) = self.read_for(source, keys::sequence(source.storage), was_rejected).await?;
        Ok((Stored::of(&read)?, guard))
    }

    /// Reads a key, and returns that with a *guard*: a condition under which the sequence is still defined as it was. Fails
    /// with a conflict if the sequence has been altered or dropped.
    pub(super) async fn read_for(
        &self,
        source: Source,
        key: Bytes,
        was_rejected: bool,
    ) -> Result<(Read, Condition)> {
        let (picked, read) = (self.catalogs().cached(), self.store().get(key, None));
        let (read, _) = self.catalogs().first_read(picked.version(), read, |read| read.moment).await?;
        let catalog = self.catalogs().at(read.moment.timestamp, picked.version()).await?.unwrap_or(picked);
        if !source.is_in(&catalog) {
            return Err(conflict());
        }
        if !was_rejected || planted(Mutant::RejectedDrawTestsVersion) {
            return Ok((read, self.catalogs().still(catalog.version())));
        }
        // The descriptor lies in another range, but unlike the version it stays the same through other schema changes.
        let descriptor = catalog.key_of(source.id);
        let written = self.store().get(descriptor.clone(), Some(read.moment.timestamp)).await?.written;
        Ok((read, Condition::Written(descriptor, written)))
    }

    /// Writes the key, if it is still as `stored` and the guard holds.
    async fn swap_counter(
        &self,
        source: Source,
        stored: Stored,
        value: i64,
        guard: Condition,
    ) -> Result<Swap> {
        let key = keys::sequence(source.storage);
        let is_same = Condition::Written(key.clone(), stored.written);
        let is_same = (!planted(Mutant::SequenceIsWrittenBlindly)).then_some(is_same);
        let conditions = is_same.into_iter().chain([guard]).collect();
        let changes = vec![(key, Some(encode_number(value)))];
        self.store().compare_and_swap(Write { conditions, changes, ..Write::default() }).await
    }
}

/// Returns the last value in some runs.
fn end_of(runs: &[Option<Run>]) -> Option<i64> {
    runs.iter().flatten().next_back().map(|run| run.last())
}

/// Returns the prefetched values of idle sequences, and forgets these sequences.
pub(super) async fn watch(database: &Database) {
    loop {
        database.store().sleep(IDLE).await;
        let counters = lock(&database.0.sequences).clone();
        for (storage, counter) in counters {
            let Some(mut state) = counter.state.try_lock() else { continue };
            if !take(&mut state.is_in_use) {
                database.return_prefetched(storage, &mut state).await;
                let mut all = lock(&database.0.sequences);
                // The map and this loop have it, and no session does.
                if Arc::strong_count(&counter) == 2 {
                    all.remove(&storage);
                }
            }
        }
    }
}

//! Hands out the values of sequences, so that they rise in real time across gateways.
//!
//! The key of a sequence holds the last value that any gateway has reserved. A gateway serves all its waiting sessions
//! in one *round*: it reads the key, and writes it on the condition that it is unchanged. The write leaves no gap.
//!
//! A gateway that has long been the only one to draw also reserves *spare* values. While its read shows that nobody else
//! has written the key, these are still the next ones, and the round needs no write. Otherwise they are skipped. Spare
//! values are returned once the sequence is idle.

use std::mem::take;
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_channel::oneshot;
use futures_util::future::{Either, select};
use futures_util::lock::{Mutex as AsyncMutex, MutexGuard as AsyncMutexGuard};
use sql_catalog::{Sequence, keys};
use sql_types::{Oid, Result};

use super::{Database, Run, Series, encode_number, number_in};
use crate::mutant::{Mutant, planted};
use crate::{Condition, Outcome, Read, Span, Write, conflict, lock};

/// The least and the most spare values that a gateway reserves. In between, it takes one for every four draws in a row.
const SPARES: (i64, i64) = (32, 1024);
/// Values that may go unused are at most one in this many of those that are left, so a short sequence loses none.
const SHARE: i64 = 1024;
/// A sequence is idle if it has had no round for this long.
const IDLE: Duration = Duration::from_secs(1);
/// How often a gateway tries to write the key while others get there first.
const TRIES: u32 = 256;

/// A sequence as a transaction knows it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Source {
    id: Oid,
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
    answer: oneshot::Sender<Result<Option<Run>>>,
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
    spares: i64,
    /// The timestamp of the write. The value would not do: `setval` may store the same one.
    written: u64,
}

impl State {
    /// Returns the last value in use, and forgets a block after which another gateway has written the key.
    fn position(&mut self, read: &Read) -> Result<Option<i64>> {
        self.block.take_if(|block| {
            Some(block.written) != read.written
                && !(block.spares > 0 && planted(Mutant::OvertakenSparesAreUsed))
        });
        self.block.map_or_else(|| number_in(read), |block| Ok(Some(block.last)))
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
    fn answer(&self, answers: impl ExactSizeIterator<Item = Result<Option<Run>>>) {
        for (request, answer) in lock(&self.waiting).drain(..answers.len()).zip(answers) {
            // The statement may have been canceled.
            let _ = request.answer.send(answer);
        }
    }
}

impl Database {
    /// Returns values that follow all that any gateway has handed out before this call, unless the sequence has ended.
    pub(crate) async fn draw(&self, source: Source, wanted: i64) -> Result<Option<Run>> {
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
        for _ in 0..TRIES {
            let (read, version) = self.read_counter(source).await?;
            let last = state.position(&read)?;
            state.solo_draws =
                if state.block.is_some() { state.solo_draws.saturating_add(count as i64) } else { 0 };
            let with_latecomers = counter.next_batch().map_or(count, |(_, count)| count);

            // The read says nothing about the time at which later requests came.
            let runs =
                counter.runs(if planted(Mutant::LatecomerGetsSpare) { with_latecomers } else { count }, last);
            let needed = runs.iter().flatten().fold(0_i64, |sum, run| sum.saturating_add(run.count));
            if let Some(last) = end_of(&runs) {
                let has_them = |block: &&mut Block| block.series == series && block.spares >= needed;
                if let Some(block) = state.block.as_mut().filter(has_them) {
                    (block.last, block.spares) = (last, block.spares - needed);
                    counter.answer(runs.into_iter().map(Ok));
                    return Ok(());
                }
            }

            // A write comes after them too.
            let all = counter.runs(with_latecomers, last);
            let Some(last) = end_of(&all) else {
                counter.answer(runs.into_iter().map(Ok));
                return Ok(());
            };
            let spares = self.spares_for(state).min(series.left(Some(last)) / SHARE);
            let reserved = series.skip(Some(last), spares).unwrap_or(last);
            if let Some(written) = self.write_counter(state, source, reserved, &read, version).await? {
                state.block = Some(Block { series, last, spares, written });
                counter.answer(all.into_iter().map(Ok));
                return Ok(());
            }
        }
        Err(conflict())
    }

    fn spares_for(&self, state: &State) -> i64 {
        let is_alone = state.solo_draws >= i64::from(self.limits().solo_draws);
        if is_alone { (state.solo_draws / 4).clamp(SPARES.0, SPARES.1) } else { 0 }
    }

    /// Moves a sequence forward at once, as `setval` does. Returns false, and does nothing, if that is no step forward.
    pub(crate) async fn advance(&self, source: Source, value: i64, is_called: bool) -> Result<bool> {
        self.secure_counters().await?;
        let (counter, series) = (self.counter(source), source.series);
        let Some(target) = (if is_called { Some(value) } else { value.checked_sub(series.increment) }) else {
            return Ok(false);
        };
        let state = &mut *counter.between_rounds().await;
        for tries in 0..TRIES {
            let (read, version) = self.read_counter(source).await?;
            let last = state.position(&read)?;
            let position = last.unwrap_or(series.first);
            let is_further = series.is_beyond(position, target);
            // A sequence that has not begun gets another first value, which stays if its increment is altered.
            if tries == 0 && (is_further || last.is_none() && !is_called) {
                return Ok(false);
            }
            // Others may have passed the target since the first try. The write still discards their spare values.
            let stored = if is_further { position } else { target };
            if self.write_counter(state, source, stored, &read, version).await?.is_some() {
                return Ok(true);
            }
        }
        Err(conflict())
    }

    /// Returns the last value that any gateway has handed out, or that another has reserved.
    pub(crate) async fn last_value(&self, source: Source) -> Result<Option<i64>> {
        self.secure_counters().await?;
        let counter = self.counter(source);
        let state = &mut *counter.between_rounds().await;
        state.position(&self.store().get(keys::sequence(source.storage), None).await?)
    }

    /// Takes back the end of a run that a statement has not used, unless later values have been handed out.
    pub(crate) async fn take_back(&self, source: Source, unused: Run) {
        let counter = self.counter(source);
        // A round that is running is about to hand out later ones.
        let Some(mut state) = counter.state.try_lock() else { return };
        let is_latest = |block: &&mut Block| {
            block.series == source.series
                && (block.last == unused.last() || planted(Mutant::OvertakenRunIsTakenBack))
        };
        if let Some(block) = state.block.as_mut().filter(is_latest) {
            (block.last, block.spares) = (unused.previous(), block.spares + unused.count);
            if self.spares_for(&state) == 0 {
                self.return_spares(source.storage, &mut state).await;
            }
        }
    }

    /// Lowers the key to the last value in use. If that fails, the spare values are skipped.
    async fn return_spares(&self, storage: Oid, state: &mut State) {
        let Some(block) = state.block.take_if(|block| block.spares > 0) else { return };
        let key = keys::sequence(storage);
        let is_unchanged = Condition::Unchanged(Span::key(key.clone()), block.written);
        let conditions = Vec::from_iter((!planted(Mutant::SparesAreReturnedBlindly)).then_some(is_unchanged));
        let changes = vec![(key, Some(encode_number(block.last)))];
        if let Ok(Outcome::Applied(written)) =
            self.store().write(Write { conditions, changes, ..Write::default() }).await
        {
            state.block = Some(Block { spares: 0, written, ..block });
        }
    }

    fn counter(&self, source: Source) -> Arc<Counter> {
        lock(&self.0.sequences).entry(source.storage).or_default().clone()
    }

    /// Reads the key and the version of the catalog. Fails with a conflict if the sequence has been altered or dropped.
    async fn read_counter(&self, source: Source) -> Result<(Read, u64)> {
        let (picked, read) =
            (self.catalogs().cached(), self.store().get(keys::sequence(source.storage), None));
        let (read, _) = self.catalogs().first_read(picked.version(), read, |read| read.moment).await?;
        let catalog = self.catalogs().at(read.moment.timestamp, &picked).await?;
        match catalog.sequence(source.id) {
            Ok(found)
                if found.storage == source.storage
                    && (Series::of(found), found.cache) == source.committed =>
            {
                Ok((read, catalog.version()))
            }
            _ => Err(conflict()),
        }
    }

    /// Writes the key, unless it or the catalog has changed since it was read. Returns the timestamp of the write.
    async fn write_counter(
        &self,
        state: &mut State,
        source: Source,
        value: i64,
        read: &Read,
        version: u64,
    ) -> Result<Option<u64>> {
        // The write may be applied even if no answer comes, and may lower the key below the spare values.
        state.block = None;
        let key = keys::sequence(source.storage);
        let mut conditions = vec![self.catalogs().still(version)];
        if !planted(Mutant::SequenceIsWrittenBlindly) {
            conditions.push(Condition::Unchanged(Span::key(key.clone()), read.moment.timestamp));
        }
        let changes = vec![(key, Some(encode_number(value)))];
        Ok(match self.store().write(Write { conditions, changes, ..Write::default() }).await? {
            Outcome::Applied(written) => Some(written),
            Outcome::Rejected | Outcome::Unknown(_) => None,
        })
    }
}

/// Returns the last value in some runs.
fn end_of(runs: &[Option<Run>]) -> Option<i64> {
    runs.iter().flatten().next_back().map(|run| run.last())
}

/// Returns the spare values of idle sequences, and forgets these sequences.
pub(super) async fn watch(database: &Database) {
    loop {
        database.store().sleep(IDLE).await;
        let counters = lock(&database.0.sequences).clone();
        for (storage, counter) in counters {
            let Some(mut state) = counter.state.try_lock() else { continue };
            if !take(&mut state.is_in_use) {
                database.return_spares(storage, &mut state).await;
                let mut all = lock(&database.0.sequences);
                // The map and this loop have it, and no session does.
                if Arc::strong_count(&counter) == 2 {
                    all.remove(&storage);
                }
            }
        }
    }
}

//! The log store suite: batches for several ranges, concurrent reads, and a crash at any point.

use raft::{LogIndex, RangeId};

use super::log_batches::{RANGES, allowed, random_range, refused};
use super::log_model::LogModel;
use super::{Failure, Rng, expect, unexpected};
use crate::log_store::{LogBatch, LogReader, LogStore, LogStoreError};
use crate::memory::Choose;

/// Opens, crashes and damages a log store.
pub trait LogHarness {
    /// The log store under test.
    type Store: LogStore;

    /// Opens the log store, which is empty the first time.
    ///
    /// # Errors
    /// The log store could not be opened.
    fn open(&mut self) -> Result<Self::Store, LogStoreError>;

    /// Crashes the process, after the readers were dropped.
    fn crash(&mut self, store: Self::Store, choose: Choose<'_>);

    /// Crashes the process while it writes `batch`. The batch may then be on disk completely, partially or not at
    /// all.
    fn crash_during(&mut self, store: Self::Store, batch: &LogBatch, choose: Choose<'_>);

    /// Damages the bytes of an entry while the store is closed. Returns whether the entry exists.
    fn damage(&mut self, range: RangeId, index: LogIndex) -> bool;

    /// Removes an entry from the disk while the store is closed. Returns whether it existed.
    fn lose(&mut self, range: RangeId, index: LogIndex) -> bool;
}

/// Checks a log store against the contract of [`LogStore`] with `operations` random operations.
///
/// # Errors
/// The log store violates the contract.
pub fn log_store<H: LogHarness>(
    make: impl FnOnce() -> H,
    seed: u64,
    operations: usize,
) -> Result<(), Failure> {
    let mut harness = make();
    let mut rng = Rng::new(seed);
    let mut model = LogModel::default();
    let mut operation = 0;
    while operation < operations {
        let life = operations.min(operation + 1 + rng.below(40));
        let lived = live(&mut harness, &mut rng, &mut model, &mut operation, life);
        lived.map_err(|detail| Failure { suite: "log store", seed, operation, detail })?;
    }
    Ok(())
}

/// Runs the log store from a start to the next crash.
fn live<H: LogHarness>(
    harness: &mut H,
    rng: &mut Rng,
    model: &mut LogModel,
    operation: &mut usize,
    until: usize,
) -> Result<(), String> {
    let mut store = unexpected("opening", harness.open())?;
    let reader = store.reader();
    model.compare_all(&reader)?;
    while *operation < until {
        *operation += 1;
        match rng.below(10) {
            0..4 => {
                let batch = allowed(rng, model);
                unexpected("a write", store.write(&batch)).map_err(|error| format!("{error}: {batch:?}"))?;
                model.apply(&batch);
                model.compare(&reader)?;
            }
            4 => {
                let Some(batch) = refused(rng, model) else { continue };
                match store.write(&batch) {
                    Err(LogStoreError::Refused { .. }) => model.compare_all(&store.reader())?,
                    other => return Err(format!("an invalid batch returned {other:?}: {batch:?}")),
                }
            }
            _ => read(rng, model, &reader)?,
        }
    }
    model.compare_all(&reader)?;
    drop(reader);
    if rng.once_in(3) {
        harness.crash(store, &mut |bound| rng.below(bound));
        return Ok(());
    }
    let batch = allowed(rng, model);
    harness.crash_during(store, &batch, &mut |bound| rng.below(bound));
    adopt(harness, model, &batch)
}

/// Checks after a crash during a write that the batch is there completely or not at all.
fn adopt<H: LogHarness>(harness: &mut H, model: &mut LogModel, batch: &LogBatch) -> Result<(), String> {
    let store = unexpected("opening after a crash", harness.open())?;
    let mut after = model.clone();
    after.apply(batch);
    if after.compare_all(&store.reader()).is_ok() {
        *model = after;
    } else {
        model
            .compare_all(&store.reader())
            .map_err(|error| format!("{batch:?} was written partially: {error}"))?;
    }
    harness.crash(store, &mut |_| 0);
    Ok(())
}

fn read(rng: &mut Rng, model: &LogModel, reader: &impl LogReader) -> Result<(), String> {
    let range = RangeId(1 + rng.below(RANGES + 1) as u64);
    let stored = model.logs.get(&range).map(|log| &log.stored);
    let (base, last) = stored.map_or((0, 0), |stored| (stored.base.last.index.0, stored.last.0));
    let mut near = || LogIndex((base + rng.next() % (last - base + 4)).saturating_sub(1));
    let (from, to) = (near(), near());
    let max_bytes = [0, 100, 1_000, usize::MAX][rng.below(4)];
    let found = unexpected("reading entries", reader.entries(range, from, to, max_bytes))?;
    let expected = model.entries(range, from, to, max_bytes);
    expect(&format!("{range:?} from {from:?} to {to:?} within {max_bytes} bytes"), &found, &expected)
}

/// Damages or loses one entry, `rounds` times. Either opening or reading must report it, and no read may return wrong
/// data.
///
/// # Errors
/// The damage was not detected.
pub fn log_damage<H: LogHarness>(make: impl Fn() -> H, seed: u64, rounds: usize) -> Result<(), Failure> {
    let mut rng = Rng::new(seed);
    for round in 1..=rounds {
        let done = damage(&mut make(), &mut rng);
        done.map_err(|detail| Failure { suite: "log damage", seed, operation: round, detail })?;
    }
    Ok(())
}

fn damage<H: LogHarness>(harness: &mut H, rng: &mut Rng) -> Result<(), String> {
    let mut model = LogModel::default();
    let mut store = unexpected("opening", harness.open())?;
    for _ in 0..10 + rng.below(30) {
        let batch = allowed(rng, &model);
        unexpected("a write", store.write(&batch))?;
        model.apply(&batch);
    }
    harness.crash(store, &mut |_| 0);
    let range = random_range(rng);
    let lose = rng.once_in(2);
    let Some(log) = model.logs.get(&range) else { return Ok(()) };
    let Some(at) = rng.pick(&log.entries).map(|entry| entry.index) else { return Ok(()) };
    // A log without its last entry looks like a shorter log, so that loss cannot be detected.
    if lose && at == log.stored.last {
        return Ok(());
    }
    let done = if lose { harness.lose(range, at) } else { harness.damage(range, at) };
    expect("the entry exists", &done, &true)?;

    let mut seen = false;
    let mut report = |error: LogStoreError| match error {
        LogStoreError::Corruption { .. } => {
            seen = true;
            Ok(())
        }
        other => Err(format!("damage was reported as: {other}")),
    };
    match harness.open() {
        Err(error) => report(error)?,
        Ok(store) => {
            let reader = store.reader();
            reader.replicas().map(|_| ()).or_else(&mut report)?;
            for entry in &log.entries {
                match reader.entries(range, entry.index, entry.index, usize::MAX) {
                    Ok(found) => expect("an entry of a damaged log", &found, &vec![entry.clone()])?,
                    Err(error) => report(error)?,
                }
            }
        }
    }
    expect(&format!("the damage to {at:?} of {range:?} was detected"), &seen, &true)
}

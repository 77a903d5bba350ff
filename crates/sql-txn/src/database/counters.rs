//! Ids, row ids and sequences. A gateway reserves their values in blocks, outside transactions. The key of a counter
//! holds the last value that any gateway has reserved.

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;

use bytes::Bytes;
use futures_util::lock::Mutex as AsyncMutex;
use sql_catalog::{FIRST_USER_OID, Sequence, keys};
use sql_types::{Error, Oid, Result, error};

use super::{Database, decode_number, encode_number, version_is};
use crate::canary::{Canary, planted};
use crate::{Condition, Outcome, Write, conflict, lock};

/// The number of values in a gateway's first block. Each further one is twice as large, so a gateway that stops wastes
/// about as many values as it has used, at most.
const FIRST_BLOCK: i64 = 32;
const LARGEST_BLOCK: i64 = 4096;
/// How often a gateway tries to reserve a block while others get there first.
const TRIES: u32 = 32;

/// The values of a counter.
#[derive(Clone, Copy)]
pub(crate) struct Series {
    first: i64,
    increment: i64,
    min: i64,
    max: i64,
    cycle: bool,
}

impl Series {
    pub fn of(sequence: &Sequence) -> Self {
        let &Sequence { first, increment, min, max, cycle, .. } = sequence;
        Self { first, increment, min, max, cycle }
    }

    fn counting(min: i64, max: i64) -> Self {
        Self { first: min, increment: 1, min, max, cycle: false }
    }

    /// Returns the value that follows, unless the series has ended.
    pub fn after(self, last: Option<i64>) -> Option<i64> {
        let Some(last) = last else { return Some(self.first) };
        let again = if self.increment > 0 { self.min } else { self.max };
        self.step(last).or(self.cycle.then_some(again))
    }

    /// Like [`Series::after`], but never cycles.
    fn step(self, last: i64) -> Option<i64> {
        let is_within = |next: &i64| if self.increment > 0 { *next <= self.max } else { *next >= self.min };
        last.checked_add(self.increment).filter(is_within)
    }

    /// Returns the last of up to `count` values that begin with `first`.
    fn last_of(self, first: i64, count: i64) -> i64 {
        let bound = if self.increment > 0 { self.max } else { self.min };
        let (wide, increment) = (i128::from(first), i128::from(self.increment));
        let steps =
            (i128::from(bound) - wide).checked_div(increment).unwrap_or(0).clamp(0, (count - 1).into());
        i64::try_from(wide + steps * increment).unwrap_or(first)
    }
}

/// What a gateway has of a counter.
#[derive(Default)]
pub(super) struct Block {
    /// The last value that it has handed out, and the last that it has reserved.
    values: Option<(i64, i64)>,
    size: i64,
}

pub(super) type SharedBlock = Arc<AsyncMutex<Block>>;

impl Block {
    /// Hands out `count` consecutive values, if the block has them, and returns the first.
    fn take(&mut self, series: Series, count: i64) -> Option<i64> {
        let (last, reserved) = self.values.as_mut()?;
        let first = series.step(*last)?;
        let end = first.checked_add(series.increment.checked_mul(count - 1)?)?;
        // `ALTER SEQUENCE` may have changed the increment, and even its sign.
        let has_them = (*last.min(reserved)..=*last.max(reserved)).contains(&end);
        has_them.then(|| *last = end).map(|()| first)
    }

    /// Returns the last value in use. If no other gateway has reserved any since, the rest of the block is not.
    fn last_in_use(&self, stored: Option<i64>) -> Option<i64> {
        self.values.filter(|&(_, reserved)| Some(reserved) == stored).map(|(last, _)| last).or(stored)
    }
}

impl Database {
    /// Returns the first of `count` consecutive ids.
    pub(crate) async fn new_ids(&self, count: u32) -> Result<Oid> {
        // Clients read an oid as a signed integer often enough.
        let series = Series::counting(FIRST_USER_OID.into(), i32::MAX.into());
        let first = self.draw(&self.0.ids, keys::IDS, series, count.max(1).into(), None).await?;
        let first = first.ok_or_else(|| error!(PROGRAM_LIMIT_EXCEEDED, "all ids for objects are used up"))?;
        first.try_into().map_err(|_| Error::corrupt("the counter of ids"))
    }

    pub(crate) async fn new_row_id(&self) -> Result<i64> {
        let id = self.draw(&self.0.row_ids, keys::ROW_IDS, Series::counting(1, i64::MAX), 1, None).await?;
        id.ok_or_else(|| error!(PROGRAM_LIMIT_EXCEEDED, "all ids for rows are used up"))
    }

    /// Returns the next value of a sequence in a version of the catalog, unless it has ended.
    pub(crate) async fn next_value(&self, sequence: &Sequence, version: u64) -> Result<Option<i64>> {
        let key = keys::sequence(sequence.storage);
        let next = self.draw(&self.block_of(sequence), &key, Series::of(sequence), 1, Some(version)).await?;
        self.0.draws.fetch_add(1, SeqCst);
        Ok(next)
    }

    /// Returns how many values this gateway has drawn from sequences.
    pub(crate) fn draws(&self) -> u64 {
        self.0.draws.load(SeqCst)
    }

    pub(crate) async fn last_value(&self, sequence: &Sequence) -> Result<Option<i64>> {
        let block = self.block_of(sequence);
        let block = block.lock().await;
        let stored = self.store().get(keys::sequence(sequence.storage), None).await?.value;
        Ok(block.last_in_use(stored.as_deref().map(decode_number).transpose()?))
    }

    fn block_of(&self, sequence: &Sequence) -> SharedBlock {
        lock(&self.0.sequences)
            .entry(sequence.storage)
            .or_insert_with(|| (sequence.id, Arc::default()))
            .1
            .clone()
    }

    /// Forgets the blocks of sequences that were dropped or restarted.
    pub(super) fn discard_old_blocks(&self) {
        let mut blocks = lock(&self.0.sequences);
        let catalog = self.catalogs().cached();
        blocks.retain(|storage, (id, _)| catalog.sequence(*id).is_ok_and(|found| found.storage == *storage));
    }

    /// Returns the first of `count` consecutive values. A counter that can be dropped comes with a `version` of the
    /// catalog that has it.
    async fn draw(
        &self,
        block: &AsyncMutex<Block>,
        key: &[u8],
        series: Series,
        count: i64,
        version: Option<u64>,
    ) -> Result<Option<i64>> {
        let mut block = block.lock().await;
        if let Some(first) = block.take(series, count) {
            return Ok(Some(first));
        }
        let key = Bytes::copy_from_slice(key);
        let size = (block.size * 2).clamp(FIRST_BLOCK, LARGEST_BLOCK);
        for _ in 0..TRIES {
            let stored = self.store().get(key.clone(), None).await?.value;
            let last = block.last_in_use(stored.as_deref().map(decode_number).transpose()?);
            let Some(first) = series.after(last) else { return Ok(None) };
            let reserved = series.last_of(first, size.max(count));
            let end = series.last_of(first, count);
            if count > 1 && end - first < count - 1 {
                return Ok(None);
            }
            // A missing key may have been deleted with its sequence, which must not begin again.
            let version = version.filter(|_| stored.is_none());
            let mut conditions = Vec::from_iter(version.map(version_is));
            if !planted(Canary::BlockIsTakenBlindly) {
                conditions.push(Condition::Is(key.clone(), stored));
            }
            let changes = vec![(key.clone(), Some(encode_number(reserved)))];
            // An unknown outcome wastes a block at worst.
            if let Outcome::Applied(_) =
                self.store().write(Write { conditions, changes, ..Write::default() }).await?
            {
                *block = Block { values: Some((end, reserved)), size };
                return Ok(Some(first));
            }
            if let Some(version) = version
                && self.catalogs().probe().await?.version != version
            {
                break;
            }
        }
        Err(conflict())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_end_with_the_series() {
        let up = Series { first: 1, increment: 5, min: 1, max: 18, cycle: true };
        assert_eq!([up.last_of(1, 2), up.last_of(1, 32), up.last_of(16, 32)], [6, 16, 16]);
        assert_eq!([None, Some(11), Some(16)].map(|last| up.after(last)), [1, 16, 1].map(Some));
        let down = Series { first: -1, increment: i64::MIN, min: i64::MIN, max: 0, cycle: false };
        assert_eq!([down.last_of(0, 32), down.last_of(-1, 32)], [i64::MIN, -1]);
        assert_eq!(down.after(Some(-1)), None);
    }

    #[test]
    fn block_hands_out_only_what_it_has_reserved() {
        let series = Series::counting(1, 100);
        let mut block = Block { values: Some((3, 8)), size: 8 };
        assert_eq!(block.take(Series { increment: -1, ..series }, 1), None);
        assert_eq!([3, 3, 2, 1].map(|count| block.take(series, count)), [Some(4), None, Some(7), None]);
    }
}

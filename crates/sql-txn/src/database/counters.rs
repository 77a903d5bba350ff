//! The ids of objects and of rows. A gateway reserves them in blocks, outside transactions. The key of a counter holds
//! the last id that any gateway has reserved.

use std::ops::Range;

use bytes::Bytes;
use futures_util::lock::Mutex as AsyncMutex;
use sql_catalog::{FIRST_USER_OID, keys};
use sql_types::{Error, Oid, Result, error};

use super::{Database, Series, encode_number, number_in};
use crate::mutant::{Mutant, planted};
use crate::{Condition, Outcome, Write, conflict};

/// The number of ids in a gateway's first block. Each further one is twice as large, so a gateway that stops wastes
/// about as many ids as it has used, at most.
const FIRST_BLOCK: i64 = 32;
const LARGEST_BLOCK: i64 = 4096;
/// How often a gateway tries to reserve a block while others get there first.
const TRIES: u32 = 32;

/// Clients read an oid as a signed integer often enough.
pub(super) const IDS: Series = Series::counting(FIRST_USER_OID as i64, i32::MAX as i64);
pub(super) const ROW_IDS: Series = Series::counting(1, i64::MAX - 1);

/// What a gateway has of a counter.
#[derive(Default)]
pub(super) struct Block {
    unused: Range<i64>,
    size: i64,
}

impl Database {
    /// Returns the first of `count` consecutive ids.
    pub(crate) async fn new_ids(&self, count: u32) -> Result<Oid> {
        let first = self.draw_ids(&self.0.ids, keys::IDS, IDS, count.max(1).into()).await?;
        let first = first.ok_or_else(|| error!(PROGRAM_LIMIT_EXCEEDED, "all ids for objects are used up"))?;
        first.try_into().map_err(|_| Error::corrupt("the counter of ids"))
    }

    pub(crate) async fn new_row_id(&self) -> Result<i64> {
        let id = self.draw_ids(&self.0.row_ids, keys::ROW_IDS, ROW_IDS, 1).await?;
        id.ok_or_else(|| error!(PROGRAM_LIMIT_EXCEEDED, "all ids for rows are used up"))
    }

    /// Forgets the ids that this gateway has reserved.
    pub(super) async fn discard_blocks(&self) {
        for block in [&self.0.ids, &self.0.row_ids] {
            *block.lock().await = Block::default();
        }
    }

    /// Returns the first of `count` consecutive ids, unless the series has ended.
    async fn draw_ids(
        &self,
        block: &AsyncMutex<Block>,
        key: &'static [u8],
        series: Series,
        count: i64,
    ) -> Result<Option<i64>> {
        self.secure_counters().await?;
        let mut block = block.lock().await;
        let Block { unused, size } = &mut *block;
        if unused.end - unused.start >= count {
            unused.start += count;
            return Ok(Some(unused.start - count));
        }
        let (key, size) = (Bytes::from_static(key), (*size * 2).clamp(FIRST_BLOCK, LARGEST_BLOCK));
        for _ in 0..TRIES {
            let read = self.store().get(key.clone(), None).await?;
            let stored = number_in(&read)?;
            // If no other gateway has reserved any since, the new block continues the old one.
            let is_latest = stored == Some(unused.end - 1);
            let last = if is_latest { Some(unused.start - 1) } else { stored };
            let Some(run) = series.run_after(last, size.max(count)).filter(|run| run.count >= count) else {
                return Ok(None);
            };
            let is_same = Condition::Is(key.clone(), read.value);
            let conditions = Vec::from_iter((!planted(Mutant::BlockIsTakenBlindly)).then_some(is_same));
            let changes = vec![(key.clone(), Some(encode_number(run.last())))];
            // `TRUNCATE` needs new ids, and they are drawn outside its transaction.
            let write = Write { conditions, changes, frees_space: key == keys::IDS, ..Write::default() };
            // An unknown outcome wastes a block at worst.
            if let Outcome::Applied(_) = self.store().write(write).await? {
                *block = Block { unused: run.first + count..run.last() + 1, size };
                return Ok(Some(run.first));
            }
        }
        Err(conflict())
    }
}

//! Hands out the [`slots`] of groups to the commits of this gateway, and folds them once a group is quiet.

use bytes::Bytes;
use sql_catalog::{Build, Catalog, keys, slots};
use sql_types::{Budget, Result};

use super::Database;
use crate::{Mark, Span, lock};

/// How many groups wait to be folded, at most. The others keep their slots, which only makes reading them slower.
const MAX_GROUPS: usize = 10_000;
/// The memory for folding a group, in bytes.
const FOLD_BYTES: usize = 16 << 20;

/// What the gateway knows of a group.
#[derive(Default)]
pub(super) struct Group {
    /// A bit for each slot that a commit is using.
    in_use: u64,
    /// Whether a commit has met another writer in its slot.
    is_contended: bool,
    /// Whether it has more than the first slot.
    is_spread: bool,
    /// Whether no commit has used it since the last round.
    is_quiet: bool,
}

/// A slot that no other commit of the gateway gets until this is dropped, unless all are in use.
pub(crate) struct Slot {
    database: Database,
    group: Bytes,
    number: u8,
}

impl Slot {
    /// Takes the first free slot of a group. If it `is_contended` or has lately been, it takes any.
    pub fn take(database: &Database, group: Bytes, is_contended: bool) -> Self {
        let mut groups = lock(&database.0.groups);
        let state = groups.entry(group.clone()).or_default();
        state.is_contended |= is_contended;
        let mut first = 0;
        if state.is_contended {
            // Fibonacci hashing spreads the counters of all gateways over the slots.
            let count = database.unique_number();
            first = (count.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 58) as u32;
        }
        let number = (first + state.in_use.rotate_right(first).trailing_ones()) as u8 % slots::COUNT;
        state.in_use |= 1 << number;
        (state.is_spread, state.is_quiet) = (state.is_spread || number > 0, false);
        Self { database: database.clone(), group, number }
    }

    pub fn key(&self) -> Bytes {
        slots::key(&self.group, self.number)
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let mut groups = lock(&self.database.0.groups);
        let is_full = groups.len() > MAX_GROUPS;
        let Some(state) = groups.get_mut(&self.group) else { return };
        state.in_use &= !(1 << self.number);
        if state.in_use == 0 && (is_full || !state.is_spread) {
            groups.remove(&self.group);
        }
    }
}

pub(super) async fn watch(database: &Database) {
    loop {
        database.store().sleep(database.limits().silence).await;
        let mut quiet = Vec::new();
        for (group, state) in lock(&database.0.groups).iter_mut().filter(|(_, state)| state.in_use == 0) {
            quiet.extend(std::mem::replace(&mut state.is_quiet, true).then(|| group.clone()));
        }
        for group in quiet {
            // After a failure, the next round tries again.
            if fold(database, &group).await == Ok(true) {
                let mut groups = lock(&database.0.groups);
                if groups.get(&group).is_some_and(|state| state.is_quiet) {
                    groups.remove(&group);
                }
            }
        }
    }
}

/// Adds some slots of a group to the first. Returns whether no others are left.
async fn fold(database: &Database, group: &Bytes) -> Result<bool> {
    let mut transaction = database.begin(&Budget::new(FOLD_BYTES));
    if !exists(group, transaction.catalog()) {
        return Ok(true);
    }
    let first = slots::key(group, 0);
    let mut sum = transaction.get(first.clone(), Mark::LATEST).await?;
    let mut rest = Some(Span { start: slots::key(group, 1), end: slots::key(group, slots::COUNT) });
    let (most, mut count) = (database.limits().operations - 1, 0);
    while let Some(span) = rest.take_if(|_| count < most) {
        let page = transaction.scan(span, false, most - count, Mark::LATEST).await?;
        (rest, count) = (page.rest, count + page.rows.len());
        for (key, slot) in page.rows {
            sum = slots::add(sum.as_deref(), &slot, false)?;
            transaction.delete(key)?;
        }
    }
    match sum {
        _ if count == 0 => return Ok(true),
        Some(sum) => transaction.put(first, sum)?,
        None => transaction.delete(first)?,
    }
    transaction.commit().await.map(|()| rest.is_none())
}

/// Returns whether the view of a group still has that storage.
fn exists(group: &[u8], catalog: &Catalog) -> bool {
    let Some(table) = keys::table_of(group).and_then(|id| catalog.table(id).ok()) else { return false };
    let mut storages = table.storages().chain(table.builds.iter().map(Build::id));
    storages.any(|storage| group.starts_with(&keys::storage_prefix(table.id, storage)))
}

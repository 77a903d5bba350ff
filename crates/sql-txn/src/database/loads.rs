//! Keeps the records of this gateway's loads alive, and discards the rows of those that have stopped.

use std::collections::BTreeSet;
use std::ops::Range;

use bytes::Bytes;
use sql_catalog::keys;
use sql_types::{Error, Oid, Result};

use super::{Database, Records, encode_number};
use crate::{Condition, Write, lock};

/// A load counts as abandoned after this many rounds of silence, which is a minute.
const TIMEOUT_ROUNDS: u32 = 6;

/// The record of a load, which is kept alive until this is dropped.
pub(crate) struct LoadRecord {
    database: Database,
    pub key: Bytes,
}

impl LoadRecord {
    pub async fn create(database: &Database, table: Oid, storages: Range<Oid>) -> Result<Self> {
        let ids = [table, storages.start, storages.end].map(Oid::to_be_bytes).concat();
        let record = Self { database: database.clone(), key: [keys::LOADS, &ids].concat().into() };
        lock(&database.0.loads).insert(record.key.clone());
        let changes = vec![(record.key.clone(), Some(Bytes::new()))];
        database.store().commit(Write { changes, ..Write::default() }).await?;
        Ok(record)
    }
}

impl Drop for LoadRecord {
    fn drop(&mut self) {
        lock(&self.database.0.loads).remove(&self.key);
    }
}

pub(super) async fn watch(database: &Database) {
    let mut records = Records::default();
    for beat in 0..=i64::MAX {
        database.store().sleep(database.limits().silence * 2).await;
        // The next round tries again, and clients hear of a store that fails.
        let _ = round(database, beat, &mut records).await;
    }
}

async fn round(database: &Database, beat: i64, records: &mut Records) -> Result<()> {
    records.read(database, keys::LOADS).await?;
    for (key, (value, rounds)) in records.all() {
        let mut conditions = vec![Condition::Is(key.clone(), Some(value.clone()))];
        let changes = if lock(&database.0.loads).contains(key) {
            vec![(key.clone(), Some(encode_number(beat)))]
        } else if *rounds >= TIMEOUT_ROUNDS {
            // A large commit of version 0.2.0 only looks for the record when it takes its lock.
            conditions.push(Condition::Is(keys::LOCK.into(), None));
            let ([table, start, end], []) = key[keys::LOADS.len()..].as_chunks() else {
                return Err(Error::corrupt("the record of a load"));
            };
            let [table, start, end] = [*table, *start, *end].map(Oid::from_be_bytes);
            // The first storage is that of the rows.
            let storages = BTreeSet::from_iter((start..end).chain([keys::storage_of_chunks(start)]));
            let jobs = storages.into_iter().map(|storage| keys::job(&keys::storage_prefix(table, storage)));
            jobs.map(|job| (job, Some(Bytes::new()))).chain([(key.clone(), None)]).collect()
        } else {
            continue;
        };
        database.store().write(Write::freeing_space(conditions, changes)).await?;
    }
    Ok(())
}

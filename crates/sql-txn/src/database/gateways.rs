//! Finds the gateways that have died and left temporary schemas.
//!
//! A gateway that has such schemas keeps changing its record. The others count their own rounds in which it has not, so
//! clocks need not agree. The build of an index has a record too, and counts as a gateway of its own.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use sql_catalog::{Object, keys};
use sql_types::Result;

use super::{Database, encode_number};
use crate::{Condition, Span, Write, lock};

const ROUND: Duration = Duration::from_secs(10);
/// A gateway counts as dead after this many rounds of silence.
const PATIENCE: u32 = 6;

/// The value of each record, if it has one, and the number of rounds for which it has stayed the same.
type Records = BTreeMap<Bytes, (Option<Bytes>, u32)>;

pub(super) async fn watch(database: &Database) {
    let mut records = Records::new();
    for beat in 0.. {
        database.store().sleep(ROUND).await;
        if round(database, beat, &mut records).await.is_err() {
            // While the store fails, the others cannot change their records either.
            records.clear();
            lock(&database.0.dead_gateways).clear();
        }
    }
}

async fn round(database: &Database, beat: i64, records: &mut Records) -> Result<()> {
    let store = database.store();
    let catalog = database.catalogs().present().await?;
    database.discard_old_blocks();
    let mut owners = BTreeSet::from_iter(catalog.objects().flat_map(|object| match object {
        Object::Schema(schema) => Vec::from_iter(schema.gateway),
        Object::Table(table) => table.builds.iter().map(|build| build.owner).collect(),
        _ => Vec::new(),
    }));
    if owners.remove(&database.gateway()) {
        let changes = vec![(keys::gateway(database.gateway()), Some(encode_number(beat)))];
        store.write(Write { changes, ..Write::default() }).await?;
    }

    let mut present = BTreeMap::from_iter(owners.iter().map(|id| (keys::gateway(*id), None)));
    let mut rest = Some(Span::prefix(keys::GATEWAYS));
    while let Some(span) = rest {
        let (page, _) = store.scan(span, false, usize::MAX, None).await?;
        present.extend(page.rows.into_iter().map(|(key, value)| (key, Some(value))));
        rest = page.rest;
    }
    *records = Records::from_iter(present.into_iter().map(|(key, value)| {
        let before = records.get(&key).filter(|(before, _)| *before == value);
        let rounds = before.map_or(0, |(_, rounds)| rounds.saturating_add(1));
        (key, (value, rounds))
    }));

    let mut silent = records.clone();
    silent.retain(|_, (_, rounds)| *rounds >= PATIENCE);
    owners.retain(|id| silent.remove(&keys::gateway(*id)).is_some());
    *lock(&database.0.dead_gateways) = Vec::from_iter(owners);
    // These have no schemas left.
    for (key, (value, _)) in silent {
        let conditions = vec![Condition::Is(key.clone(), value)];
        store.write(Write { conditions, changes: vec![(key, None)], priority: None }).await?;
    }
    Ok(())
}

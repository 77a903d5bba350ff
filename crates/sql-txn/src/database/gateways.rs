//! Finds the gateways that have died and left temporary schemas.
//!
//! A gateway that has such schemas keeps changing its record. The others count their own rounds in which it has not, so
//! clocks need not agree.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use sql_catalog::{Object, keys};
use sql_types::{Oid, Result};

use super::records::{Records, scan};
use super::{Database, encode_number};
use crate::{Condition, Write, lock};

const ROUND: Duration = Duration::from_secs(10);
/// A gateway counts as dead after this many rounds of silence.
const TIMEOUT_ROUNDS: u32 = 6;

/// What a round finds of a gateway.
#[derive(Clone, Default, PartialEq)]
struct Sign {
    /// The value of its record.
    value: Option<Bytes>,
    /// The id of its first temporary schema. A gateway may well stay silent while it has only short-lived ones.
    owned: Option<Oid>,
}

pub(super) async fn watch(database: &Database) {
    let mut records = Records::default();
    for beat in 0..=i64::MAX {
        database.store().sleep(ROUND).await;
        if round(database, beat, &mut records).await.is_err() {
            // While the store fails, the others cannot change their records either.
            records = Records::default();
            lock(&database.0.dead_gateways).clear();
        }
    }
}

async fn round(database: &Database, beat: i64, records: &mut Records<Sign>) -> Result<()> {
    let store = database.store();
    let catalog = database.catalogs().present().await?;
    let mut owners = BTreeMap::new();
    for object in catalog.objects() {
        if let Object::Schema(schema) = object
            && let Some(gateway) = schema.gateway
        {
            owners.entry(gateway).or_insert(schema.id);
        }
    }
    if owners.remove(&database.gateway()).is_some() {
        let changes = vec![(keys::gateway(database.gateway()), Some(encode_number(beat)))];
        // If a full disk refused this, the others would take the gateway for dead, and drop its temporary tables.
        store.write(Write::freeing_space(Vec::new(), changes)).await?;
    }

    let signs =
        owners.iter().map(|(owner, id)| (keys::gateway(*owner), Sign { value: None, owned: Some(*id) }));
    let mut present = BTreeMap::from_iter(signs);
    scan(database, keys::GATEWAYS, |key, value| present.entry(key).or_default().value = Some(value)).await?;
    records.count(present);

    let mut silent = records.all().clone();
    silent.retain(|_, (_, rounds)| *rounds >= TIMEOUT_ROUNDS);
    owners.retain(|id, _| silent.remove(&keys::gateway(*id)).is_some());
    *lock(&database.0.dead_gateways) = Vec::from_iter(owners.into_keys());
    // These have no schemas left.
    for (key, (Sign { value, .. }, _)) in silent {
        let conditions = vec![Condition::Is(key.clone(), value)];
        store.write(Write::freeing_space(conditions, vec![(key, None)])).await?;
    }
    Ok(())
}

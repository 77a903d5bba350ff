//! Discards the temporary tables of sessions that have ended, and of gateways that have died.
//!
//! A gateway that has temporary objects keeps changing its record. The others count their own rounds in which it has not,
//! so clocks need not agree.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use sql_catalog::{Class, Object, keys};
use sql_types::Result;

use super::records::{Records, scan};
use super::{Database, encode_number, temporaries};
use crate::{Condition, Write, lock};

const ROUND: Duration = Duration::from_secs(10);
/// A gateway counts as dead after this many rounds of silence.
const TIMEOUT_ROUNDS: u32 = 6;

/// What a round finds of a gateway.
#[derive(Clone, Default, PartialEq)]
struct Sign {
    /// The value of its record.
    value: Option<Bytes>,
    /// The key of its first session with temporary objects. It may well stay silent while it has only short-lived ones.
    owned: Option<Bytes>,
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
    let mut sessions = BTreeSet::new();
    let note = |key: Bytes, _| {
        sessions.extend(keys::split_session(&key).map(|(gateway, number, _)| (gateway, number)))
    };
    scan(database, keys::SESSIONS, note).await?;
    // A session has its number before it writes a record, and no other session ever gets that.
    let has_ended = |(gateway, number): &(u64, u64)| {
        *gateway == database.gateway() && !lock(&database.0.sessions).contains(number)
    };
    let ended = Vec::from_iter(sessions.extract_if(.., has_ended));
    let mut owners = BTreeMap::new();
    for &(gateway, number) in &sessions {
        owners.entry(gateway).or_insert_with(|| keys::session(gateway, number));
    }
    // Version 0.2.0 keeps temporary schemas in the catalog.
    for object in catalog.objects_of(Class::Schema) {
        if let Object::Schema(schema) = object
            && let Some(gateway) = schema.gateway
        {
            owners.entry(gateway).or_insert_with(|| keys::descriptor(schema.id));
        }
    }
    if owners.remove(&database.gateway()).is_some() {
        let changes = vec![(keys::gateway(database.gateway()), Some(encode_number(beat)))];
        // If a full disk refused this, the others would take the gateway for dead, and drop its temporary tables.
        store.write(Write::freeing_space(Vec::new(), changes)).await?;
    }

    let signs = owners
        .iter()
        .map(|(owner, key)| (keys::gateway(*owner), Sign { value: None, owned: Some(key.clone()) }));
    let mut present = BTreeMap::from_iter(signs);
    scan(database, keys::GATEWAYS, |key, value| present.entry(key).or_default().value = Some(value)).await?;
    records.count(present);

    let mut silent = records.all().clone();
    silent.retain(|_, (_, rounds)| *rounds >= TIMEOUT_ROUNDS);
    owners.retain(|id, _| silent.remove(&keys::gateway(*id)).is_some());
    *lock(&database.0.dead_gateways) = Vec::from_iter(owners.keys().copied());
    sessions.retain(|(gateway, _)| owners.contains_key(gateway));
    for (gateway, number) in ended.into_iter().chain(sessions) {
        // The next round tries again.
        if temporaries::discard(database, gateway, number).await.is_err() {
            break;
        }
    }
    // These have no temporary objects left.
    for (key, (Sign { value, .. }, _)) in silent {
        let conditions = vec![Condition::Is(key.clone(), value)];
        store.write(Write::freeing_space(conditions, vec![(key, None)])).await?;
    }
    Ok(())
}

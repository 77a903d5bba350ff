//! Checks the keys in the store against the catalog.

use std::collections::BTreeMap;

use bytes::Bytes;
use sql_catalog::{Catalog, Object, Table, keys};
use sql_types::{NoNames, Value};

use super::data::Data;
use super::store::data_prefix;

/// Checks that each index agrees with its table at each of the timestamps.
pub fn check_indexes(data: &Data, timestamps: impl Iterator<Item = u64>) -> Result<(), String> {
    let (mut version, mut catalog) = (None, Catalog::new());
    for timestamp in timestamps {
        let present = data.get(keys::VERSION, timestamp).written;
        if present != version {
            (version, catalog) = (present, catalog_at(data, timestamp));
        }
        let is_locked = |table: &Table| catalog.lock().is_some_and(|lock| lock.tables.contains(&table.id));
        for table in tables(&catalog).filter(|table| !table.indexes.is_empty() && !is_locked(table)) {
            let rows = data.with_prefix(&keys::index_prefix(table, &table.primary), timestamp);
            let rows = Vec::from_iter(rows.values().map(|row| decode(table, row)));
            for index in &table.indexes {
                let expected = BTreeMap::from_iter(rows.iter().map(|row| keys::entry(table, index, row)));
                let stored = data.with_prefix(&keys::index_prefix(table, index), timestamp);
                if expected.len() != rows.len() || stored != expected {
                    return Err(format!(
                        "at {timestamp}, {} has {stored:?} for the rows {rows:?}",
                        index.name
                    ));
                }
            }
        }
    }
    Ok(())
}

/// Checks that nothing is left of dropped objects and of dead gateways.
pub fn check_tidy(data: &Data) -> Result<(), String> {
    let catalog = catalog_at(data, data.latest);
    if catalog.objects().any(|object| matches!(object, Object::Schema(schema) if schema.gateway.is_some())) {
        return Err("a temporary schema is left".into());
    }
    if catalog.builds().next().is_some() {
        return Err("a build is left".into());
    }
    let prefixes = tables(&catalog)
        .flat_map(|table| table.storages().map(|storage| keys::storage_prefix(table.id, storage)));
    let prefixes = Vec::from_iter(prefixes);
    let keys = [
        &data_prefix(),
        keys::JOBS,
        keys::GATEWAYS,
        keys::SESSIONS,
        keys::LOCK,
        keys::LARGE_COMMITS,
        keys::LOADS,
        keys::PROGRESS,
        keys::STATEMENTS,
    ]
    .map(|prefix| data.with_prefix(prefix, data.latest));
    let is_used = |key: &Bytes| prefixes.iter().any(|prefix| key.starts_with(prefix));
    match keys.iter().flat_map(BTreeMap::keys).find(|key| !is_used(key)) {
        Some(key) => Err(format!("the key {key:?} is left")),
        None => Ok(()),
    }
}

pub fn catalog_at(data: &Data, timestamp: u64) -> Catalog {
    let mut catalog = Catalog::new();
    data.with_prefix(keys::DESCRIPTORS, timestamp)
        .iter()
        .for_each(|(key, value)| catalog.load(key, value).unwrap());
    catalog
}

fn tables(catalog: &Catalog) -> impl Iterator<Item = &Table> {
    catalog
        .objects()
        .filter_map(|object| if let Object::Table(table) = object { Some(&**table) } else { None })
}

fn decode(table: &Table, row: &[u8]) -> Vec<Value> {
    let columns = Vec::from_iter(table.row_columns());
    let mut values = vec![Value::Null; columns.len()];
    keys::decode_row(table, row, &columns, &NoNames, |at, value| values[at] = value).unwrap();
    values
}

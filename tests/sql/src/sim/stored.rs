//! Checks the keys in the store against the catalog.

use std::collections::BTreeMap;

use bytes::Bytes;
use sql_catalog::{Catalog, Object, Table, keys};
use sql_types::row::Stub;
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
        for table in tables(&catalog).filter(|table| !table.indexes.is_empty()) {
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
    let prefixes = tables(&catalog).flat_map(|table| {
        let storages = table.storages().chain([keys::storage_of_chunks(table.primary.storage)]);
        storages
            .map(|storage| keys::storage_prefix(table.id, storage))
            .chain([keys::moved(table.id).to_vec()])
    });
    let prefixes = Vec::from_iter(prefixes);
    let keys = [
        &data_prefix(),
        keys::JOBS,
        keys::GATEWAYS,
        keys::SESSIONS,
        keys::LOCK,
        keys::LARGE_COMMITS,
        keys::LOADS,
        keys::MAIL,
        keys::NOTIFICATIONS,
        keys::OWNERS,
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

/// Checks that the chunks of large values are those that rows point to.
pub fn check_chunks(data: &Data, value_bytes: usize) -> Result<(), String> {
    let (chunks, rows): (Vec<_>, Vec<_>) =
        data.with_prefix(&data_prefix(), data.latest).into_iter().partition(|(key, _)| keys::is_chunk(key));
    let pointers = rows.iter().filter_map(|(_, row)| Stub::decode(row).ok()).flat_map(|stub| stub.pointers);
    let expected: usize = pointers.map(|pointer| pointer.length.div_ceil(value_bytes / 4)).sum();
    if chunks.len() == expected {
        Ok(())
    } else {
        Err(format!("there are {} chunks for {expected}", chunks.len()))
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

fn decode(table: &Table, row: &Bytes) -> Vec<Value> {
    let row = &Stub::decode(row).map_or(row.clone(), |stub| stub.inline);
    let columns = Vec::from_iter(table.row_columns());
    let mut values = vec![Value::Null; columns.len()];
    keys::decode_row(table, row, &columns, &NoNames, |at, value| values[at] = value).unwrap();
    values
}

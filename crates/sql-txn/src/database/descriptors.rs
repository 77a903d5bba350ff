//! Reads the catalog of one timestamp by changing that of another. The two share all descriptors that are the same.

use std::collections::BTreeSet;
use std::ops::ControlFlow::{Break, Continue};

use bytes::Bytes;
use futures_util::{StreamExt, TryFutureExt, TryStreamExt, stream};
use sql_catalog::{Catalog, keys};
use sql_types::{Result, SqlState};

use super::Observation;
use crate::{Event, Span, Store};

/// Going forward, this many more changes than objects are still read one by one.
const SPARE_CHANGES: usize = 1024;
/// Going back, each changed descriptor takes a get, which is taken to cost as much as scanning this many.
const GET_COST: usize = 8;
/// How many of these gets are under way at once. That many are always worth it.
const AT_ONCE: usize = 64;

/// Returns the catalog whose version was seen, given the one that is `known` from the timestamp `since`.
pub(super) async fn read(
    store: &dyn Store,
    known: &Catalog,
    since: u64,
    seen: Observation,
) -> Result<Catalog> {
    let Observation { version, timestamp } = seen;
    // This lets the store notice if the version belongs to other data.
    store.get(keys::BIRTH.into(), Some(timestamp)).await?;
    let mut catalog = known.committed(version);
    let changed = if known.version() == 0 {
        Ok(false)
    } else if since < timestamp {
        go_forward(store, &mut catalog, since, timestamp).await
    } else {
        go_back(store, &mut catalog, since, timestamp).await
    };
    match changed {
        Ok(true) => {}
        // The changes may be too old, or have a damaged descriptor that has been replaced since.
        Err(error) if !error.state.is_conflict() && error.state != SqlState::DATA_CORRUPTED => {
            return Err(error);
        }
        _ => read_all(store, &mut catalog, timestamp).await?,
    }
    Ok(catalog)
}

fn apply(catalog: &mut Catalog, key: &[u8], value: Option<&[u8]>) -> Result<()> {
    match value {
        Some(value) => catalog.load(key, value),
        None => catalog.unload(key),
    }
}

/// Applies the changes up to a later timestamp. Returns false if there are so many that reading all is cheaper.
async fn go_forward(store: &dyn Store, catalog: &mut Catalog, since: u64, later: u64) -> Result<bool> {
    let mut left = catalog.size() + SPARE_CHANGES;
    let take = |Event { key, value, .. }| {
        apply(catalog, &key, value.as_deref())?;
        left -= 1;
        Ok(if left == 0 { Break(()) } else { Continue(()) })
    };
    Ok(store.each_change(Span::prefix(keys::DESCRIPTORS), since, later, take).await?.is_continue())
}

/// Undoes the changes after an earlier timestamp. Returns false if there are so many that reading all is cheaper.
async fn go_back(store: &dyn Store, catalog: &mut Catalog, since: u64, earlier: u64) -> Result<bool> {
    let (mut changed, mut left) = (BTreeSet::new(), catalog.size() / GET_COST + AT_ONCE);
    let take = |event: Event| {
        changed.insert(Bytes::copy_from_slice(&event.key));
        left -= 1;
        Ok(if left == 0 { Break(()) } else { Continue(()) })
    };
    if store.each_change(Span::prefix(keys::DESCRIPTORS), earlier, since, take).await?.is_break() {
        return Ok(false);
    }
    let get = |key: Bytes| store.get(key.clone(), Some(earlier)).map_ok(move |read| (key, read.value));
    let mut values = stream::iter(changed).map(get).buffer_unordered(AT_ONCE).boxed();
    while let Some((key, value)) = values.try_next().await? {
        apply(catalog, &key, value.as_deref())?;
    }
    Ok(true)
}

async fn read_all(store: &dyn Store, catalog: &mut Catalog, timestamp: u64) -> Result<()> {
    let mut gone = BTreeSet::from_iter(catalog.keys());
    let take = |key: &Bytes, value: &Bytes| {
        gone.remove(key);
        catalog.load(key, value)
    };
    store.scan_all(Span::prefix(keys::DESCRIPTORS), timestamp, take).await?;
    gone.iter().try_for_each(|key| catalog.unload(key))
}

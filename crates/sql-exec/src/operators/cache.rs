//! Keeps rows in memory, by their keys.

use std::collections::BTreeMap;
use std::sync::Arc;

use sql_ir::Materialize;
use sql_types::{Reservation, Result, Value};

use super::Cursor;
use crate::context::{Context, Row, size_of_row};

/// What a statement keeps for one cache.
#[derive(Default)]
pub(crate) struct CacheSlot {
    /// The values of the outer variables in the last run, if there was one.
    outer: Option<Row>,
    contents: Option<Contents>,
}

struct Contents {
    buckets: BTreeMap<Row, Arc<Vec<Row>>>,
    memory: Reservation,
}

enum Reading {
    /// From the input itself, with the values to find once they are needed.
    Through {
        input: Cursor,
        probe: Option<Row>,
    },
    Bucket {
        rows: Arc<Vec<Row>>,
        position: usize,
    },
}

pub(super) async fn cache(cache: &Materialize, cursor: &mut Cursor, cx: &mut Context<'_>) -> Result<bool> {
    if cursor.is_new() {
        let outer = cx.save(&cache.depends);
        let slot = &mut cx.shared.caches[cache.slot];
        let is_same = |last: &Row| last.iter().zip(&outer).all(|(last, now)| last.is_identical(now));
        let is_first = !slot.outer.as_ref().is_some_and(is_same);
        if is_first {
            *slot = CacheSlot { outer: Some(outer), contents: None };
        }
        if is_first && cache.lazy {
            cursor.start(Reading::Through { input: Cursor::default(), probe: None });
        } else {
            let Some(rows) = bucket(cache, cx).await? else { return Ok(false) };
            cursor.start(Reading::Bucket { rows, position: 0 });
        }
    }
    match cursor.state()? {
        Reading::Bucket { rows, position } => {
            let Some(row) = rows.get(*position) else { return Ok(false) };
            cx.restore(&cache.columns, row.iter().cloned());
            *position += 1;
            Ok(true)
        }
        Reading::Through { input, probe } => {
            while cx.next(&cache.input, input).await? {
                let key = cx.eval_all(&cache.keys).await?;
                if probe.is_none() {
                    *probe = Some(cx.eval_all(&cache.probes).await?);
                }
                if probe.as_ref() == Some(&key) && !key.iter().any(Value::is_null) {
                    return Ok(true);
                }
            }
            Ok(false)
        }
    }
}

/// Returns the rows that match the probes.
async fn bucket(cache: &Materialize, cx: &mut Context<'_>) -> Result<Option<Arc<Vec<Row>>>> {
    if cx.shared.caches[cache.slot].contents.is_none() {
        cx.shared.caches[cache.slot].contents = Some(fill(cache, cx).await?);
    }
    // Without rows, a condition is never tested, and so cannot fail.
    if cx.shared.caches[cache.slot].contents.as_ref().is_some_and(|contents| contents.buckets.is_empty()) {
        return Ok(None);
    }
    let probe = cx.eval_all(&cache.probes).await?;
    Ok(cx.shared.caches[cache.slot]
        .contents
        .as_ref()
        .and_then(|contents| contents.buckets.get(&probe).cloned()))
}

async fn fill(cache: &Materialize, cx: &mut Context<'_>) -> Result<Contents> {
    let mut contents = Contents { buckets: BTreeMap::new(), memory: cx.budget.reserve() };
    let mut input = Cursor::default();
    while cx.next(&cache.input, &mut input).await? {
        let key = cx.eval_all(&cache.keys).await?;
        if !key.iter().any(Value::is_null) {
            let (row, key_size) = (cx.save(&cache.columns), size_of_row(&key) + 96);
            let rows = Arc::make_mut(contents.buckets.entry(key).or_default());
            contents.memory.grow(size_of_row(&row) + if rows.is_empty() { key_size } else { 0 })?;
            rows.push(row);
        }
    }
    Ok(contents)
}

//! Reads the rows of a table, by key or in pages.

use std::collections::VecDeque;

use bytes::Bytes;
use sql_catalog::keys;
use sql_plan::Scan;
use sql_types::{Error, Reservation, Result, Value, key};

use super::ranges::{Target, targets};
use super::{Batch, Cursor};
use crate::context::Context;

/// The key of a row, and its value.
pub(super) type Stored = (Bytes, Bytes);

/// Returns what all keys of a scan begin with, or `None` if it looks for values that equal NULL.
async fn prefix(scan: &Scan, cx: &mut Context<'_>) -> Result<Option<Vec<u8>>> {
    let mut prefix = keys::index_prefix(&scan.table, scan.index());
    for (expr, column) in scan.equal.iter().zip(&scan.index().columns) {
        match cx.eval(expr).await? {
            Value::Null => return Ok(None),
            value => key::write(&value, column.direction, &mut prefix),
        }
    }
    Ok(Some(prefix))
}

/// Returns the key of a scan that reads only one, unless no row can have it.
pub(super) async fn point_key(scan: &Scan, cx: &mut Context<'_>) -> Result<Option<Bytes>> {
    Ok(prefix(scan, cx).await?.map(Bytes::from))
}

/// Sets the variables of a scan.
pub(super) fn decode(scan: &Scan, (key, row): &Stored, cx: &mut Context<'_>) -> Result<()> {
    if let Some(var) = scan.key {
        cx.set(var, Value::Bytea(key.clone()));
    }
    if scan.columns.is_empty() {
        return Ok(());
    }
    let names = cx.environment.context().names;
    keys::decode_row(&scan.table, row, &scan.columns, names, |position, value| {
        cx.set(scan.vars[position], value)
    })
}

pub(super) async fn point(scan: &Scan, cursor: &mut Cursor, cx: &mut Context<'_>) -> Result<bool> {
    if !cursor.is_new() {
        return Ok(false);
    }
    cursor.start(());
    let Some(key) = point_key(scan, cx).await? else { return Ok(false) };
    let Some(value) = cx.transaction.get(key.clone(), cx.scan_mark()).await? else { return Ok(false) };
    let mut stored = [(key, value)];
    if scan.secondary.is_some() {
        Box::pin(follow(scan, stored.iter_mut().collect(), cx)).await?;
    }
    decode(scan, &stored[0], cx)?;
    Ok(true)
}

/// Returns the row for each of these keys of the index of a scan.
pub(super) async fn read_keys(
    scan: &Scan,
    keys: Vec<Bytes>,
    cx: &mut Context<'_>,
) -> Result<Vec<Option<Stored>>> {
    if keys.is_empty() {
        return Ok(Vec::new());
    }
    let values = cx.transaction.get_many(keys.clone(), cx.scan_mark()).await?;
    let mut found: Vec<_> = keys.into_iter().zip(values).map(|(key, value)| Some((key, value?))).collect();
    follow(scan, found.iter_mut().flatten().collect(), cx).await?;
    Ok(found)
}

/// Replaces the entries of a secondary index by the rows that they point to. A row of which no column is needed is
/// not read.
async fn follow(scan: &Scan, mut entries: Vec<&mut Stored>, cx: &mut Context<'_>) -> Result<()> {
    if scan.secondary.is_none() || entries.is_empty() {
        return Ok(());
    }
    for (key, value) in &mut entries {
        *key = keys::row_key(&scan.table, scan.index(), key, value, cx.environment.context().names)?;
    }
    if scan.columns.is_empty() {
        return Ok(());
    }
    let keys = entries.iter().map(|(key, _)| key.clone()).collect();
    let rows = cx.transaction.get_many(keys, cx.scan_mark()).await?;
    for ((_, value), row) in entries.into_iter().zip(rows) {
        *value = row.ok_or_else(|| Error::corrupt(format!("index \"{}\"", scan.index().name)))?;
    }
    Ok(())
}

struct Scanning {
    /// What remains to be read, in the order of the scan.
    targets: VecDeque<Target>,
    _targets_memory: Reservation,
    page: std::vec::IntoIter<Stored>,
    page_memory: Reservation,
    batch: Batch,
}

pub(super) async fn spans(scan: &Scan, cursor: &mut Cursor, cx: &mut Context<'_>) -> Result<bool> {
    // The futures that wait are boxed, so that the one for each row stays small.
    if cursor.is_new() {
        cursor.start(Box::pin(Scanning::new(scan, cx)).await?);
    }
    let state: &mut Scanning = cursor.state()?;
    loop {
        if let Some(stored) = state.page.next() {
            decode(scan, &stored, cx)?;
            return Ok(true);
        }
        if state.targets.is_empty() {
            return Ok(false);
        }
        Box::pin(state.read_page(scan, cx)).await?;
    }
}

impl Scanning {
    async fn new(scan: &Scan, cx: &mut Context<'_>) -> Result<Self> {
        let mut memory = cx.budget.reserve();
        let mut targets = match prefix(scan, cx).await? {
            Some(prefix) => targets(scan, prefix, &mut memory, cx).await?,
            None => Vec::new(),
        };
        if scan.reverse {
            targets.reverse();
        }
        Ok(Self {
            targets: targets.into(),
            _targets_memory: memory,
            page: Default::default(),
            page_memory: cx.budget.reserve(),
            batch: Batch::new(cx.limit(scan.expected)),
        })
    }

    async fn read_page(&mut self, scan: &Scan, cx: &mut Context<'_>) -> Result<()> {
        cx.tick().await;
        let mut keys = Vec::new();
        while keys.len() < self.batch.rows
            && let Some(Target::Key(key)) = self.targets.front()
        {
            keys.push(key.clone());
            self.targets.pop_front();
        }
        let rows = if keys.is_empty()
            && let Some(Target::Span(span)) = self.targets.pop_front()
        {
            let mut page = cx.transaction.scan(span, scan.reverse, self.batch.rows, cx.scan_mark()).await?;
            if let Some(rest) = page.rest {
                self.targets.push_front(Target::Span(rest));
            }
            follow(scan, page.rows.iter_mut().collect(), cx).await?;
            page.rows
        } else {
            read_keys(scan, keys, cx).await?.into_iter().flatten().collect()
        };
        let bytes = rows.iter().map(|(key, row)| size_of::<Stored>() + key.len() + row.len()).sum();
        self.page_memory.clear();
        self.page_memory.grow(bytes)?;
        self.batch.grow(rows.len(), bytes);
        self.page = rows.into_iter();
        Ok(())
    }
}

//! Reads the rows of a table, by key or in pages.

use bytes::Bytes;
use sql_catalog::keys;
use sql_ir::Scan;
use sql_txn::{Span, View};
use sql_types::{Error, Reservation, Result, Value, key};

use super::batch_size::BatchSize;
use super::ranges::{Target, Targets, targets};
use super::{Executor, Loading, Next};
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

fn view<'p>(scan: &'p Scan, cx: &Context<'_>) -> View<'p> {
    View { mark: cx.scan_mark(), columns: Some(&scan.columns), is_skimming: scan.is_skimming }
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

/// Reads [a single key](Scan::is_point).
pub(super) struct PointScan<'p> {
    scan: &'p Scan,
    /// What the next call of `next_row` returns.
    next: Next,
}

impl<'p> PointScan<'p> {
    pub fn new(scan: &'p Scan) -> Self {
        Self { scan, next: Next::EndOfBatch }
    }

    async fn read(&mut self, cx: &mut Context<'_>) -> Result<()> {
        let Some(key) = point_key(self.scan, cx).await? else { return Ok(()) };
        let Some(value) = cx.transaction.get_in(key.clone(), view(self.scan, cx)).await? else {
            return Ok(());
        };
        let mut stored = [(key, value)];
        if self.scan.secondary.is_some() {
            Box::pin(follow(self.scan, stored.iter_mut().collect(), cx)).await?;
        }
        self.next = Next::Row;
        decode(self.scan, &stored[0], cx)
    }
}

impl Executor for PointScan<'_> {
    fn next_row(&mut self, _: &mut Context<'_>) -> Result<Next> {
        Ok(std::mem::replace(&mut self.next, Next::Done))
    }

    fn next_batch<'a>(&'a mut self, cx: &'a mut Context<'_>) -> Loading<'a> {
        Box::pin(self.read(cx))
    }

    fn rewind(&mut self) {
        self.next = Next::EndOfBatch;
    }
}

/// Returns the row for each of the first of these keys of the index of a scan. It stops early if the rows are wide.
pub(super) async fn read_keys(
    scan: &Scan,
    keys: &[Bytes],
    cx: &mut Context<'_>,
) -> Result<Vec<Option<Stored>>> {
    if keys.is_empty() {
        return Ok(Vec::new());
    }
    let values = cx.transaction.get_first(keys, view(scan, cx), BatchSize::CUT_BYTES).await?;
    let mut found: Vec<_> = keys.iter().zip(values).map(|(key, value)| Some((key.clone(), value?))).collect();
    let followed = follow(scan, found.iter_mut().flatten().collect(), cx).await?;
    let end = (0..found.len()).filter(|position| found[*position].is_some()).nth(followed);
    found.truncate(end.unwrap_or(usize::MAX));
    Ok(found)
}

/// Replaces the first entries of a secondary index by the rows that they point to, and returns how many: all, unless
/// the rows are wide. A row of which no column is needed is not read.
async fn follow(scan: &Scan, entries: Vec<&mut Stored>, cx: &mut Context<'_>) -> Result<usize> {
    if scan.secondary.is_none() || entries.is_empty() {
        return Ok(entries.len());
    }
    let mut keys = Vec::with_capacity(entries.len());
    for (key, value) in &entries {
        keys.push(keys::row_key(&scan.table, scan.index(), key, value, cx.environment.context().names)?);
    }
    let rows = match scan.columns.is_empty() {
        true => vec![Some(Bytes::new()); keys.len()],
        false => cx.transaction.get_first(&keys, view(scan, cx), BatchSize::CUT_BYTES).await?,
    };
    let followed = rows.len();
    for ((entry, key), row) in entries.into_iter().zip(keys).zip(rows) {
        *entry = (key, row.ok_or_else(|| Error::corrupt(format!("index \"{}\"", scan.index().name)))?);
    }
    Ok(followed)
}

struct Scanning {
    targets: Targets,
    _targets_memory: Reservation,
    page: std::vec::IntoIter<Stored>,
    page_memory: Reservation,
    batch_size: BatchSize,
}

/// Reads keys and spans. Each page is a batch.
pub(super) struct SpanScan<'p> {
    scan: &'p Scan,
    state: Option<Scanning>,
}

impl<'p> SpanScan<'p> {
    pub fn new(scan: &'p Scan) -> Self {
        Self { scan, state: None }
    }
}

impl Executor for SpanScan<'_> {
    fn next_row(&mut self, cx: &mut Context<'_>) -> Result<Next> {
        let Some(state) = &mut self.state else { return Ok(Next::EndOfBatch) };
        match state.page.next() {
            Some(stored) => decode(self.scan, &stored, cx).map(|()| Next::Row),
            None if state.targets.next.is_empty() => Ok(Next::Done),
            None => Ok(Next::EndOfBatch),
        }
    }

    fn next_batch<'a>(&'a mut self, cx: &'a mut Context<'_>) -> Loading<'a> {
        Box::pin(async move {
            let state = match &mut self.state {
                Some(state) => state,
                None => self.state.insert(Scanning::new(self.scan, cx).await?),
            };
            if state.targets.next.is_empty() { Ok(()) } else { state.read_page(self.scan, cx).await }
        })
    }

    fn rewind(&mut self) {
        self.state = None;
    }
}

impl Scanning {
    async fn new(scan: &Scan, cx: &mut Context<'_>) -> Result<Self> {
        let mut memory = cx.budget.reserve();
        let targets = match prefix(scan, cx).await? {
            Some(prefix) => targets(scan, prefix, &mut memory, cx).await?,
            None => Targets::default(),
        };
        Ok(Self {
            targets,
            _targets_memory: memory,
            page: Default::default(),
            page_memory: cx.budget.reserve(),
            batch_size: BatchSize::new(cx.limit(scan.expected)),
        })
    }

    async fn read_page(&mut self, scan: &Scan, cx: &mut Context<'_>) -> Result<()> {
        cx.tick().await;
        let rows = match self.targets.next.front() {
            Some(Target::Span(span)) => self.read_span(span.clone(), scan, cx).await?,
            _ => {
                let keys =
                    self.targets.next.iter().take(self.batch_size.rows).map_while(|target| match target {
                        Target::Key(key) => Some(key.clone()),
                        Target::Span(_) => None,
                    });
                let keys = Vec::from_iter(keys);
                let found = read_keys(scan, &keys, cx).await?;
                self.targets.next.drain(..found.len());
                found.into_iter().flatten().collect()
            }
        };
        self.targets.refill(scan)?;
        let bytes = rows.iter().map(|(key, row)| size_of::<Stored>() + key.len() + row.len()).sum();
        self.page_memory.clear();
        self.page_memory.grow(bytes)?;
        self.batch_size.grow(rows.len(), bytes);
        self.page = rows.into_iter();
        Ok(())
    }

    /// Reads the start of the first target, and replaces that by what remains of it.
    async fn read_span(&mut self, span: Span, scan: &Scan, cx: &mut Context<'_>) -> Result<Vec<Stored>> {
        let mut page =
            cx.transaction.scan_in(span.clone(), scan.reverse, self.batch_size.rows, view(scan, cx)).await?;
        let followed = follow(scan, page.rows.iter_mut().collect(), cx).await?;
        let rest = page.rows.get(followed).map(|(next, _)| span.resume_at(next, scan.reverse)).or(page.rest);
        page.rows.truncate(followed);
        self.targets.next.pop_front();
        rest.into_iter().for_each(|rest| self.targets.next.push_front(Target::Span(rest)));
        Ok(page.rows)
    }
}

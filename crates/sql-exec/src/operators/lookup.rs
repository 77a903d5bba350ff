//! A join that reads the rows for many keys at once.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use sql_ir::Lookup;
use sql_types::{Reservation, Result};

use super::batch_size::BatchSize;
use super::evaluating::Evaluating;
use super::scan::{Stored, decode, point_key, read_keys};
use super::{Executor, Loading, Next, Node};
use crate::context::{Context, Row, size_of_row};

/// The rows of the first batch, unless a limit says how many rows are wanted.
const FIRST_ROWS: usize = 32;

pub(super) struct LookupJoin<'p> {
    left: Node<'p>,
    lookup: &'p Lookup,
    batch: Option<Batch>,
}

struct Batch {
    /// The rows on the left, each with its key.
    waiting: VecDeque<(Row, Option<Bytes>)>,
    waiting_memory: Reservation,
    /// For the first of these rows, the position of the key in `found`.
    positions: VecDeque<Option<usize>>,
    found: Vec<Option<Stored>>,
    found_memory: Reservation,
    size: BatchSize,
    has_left_ended: bool,
}

impl<'p> LookupJoin<'p> {
    pub fn new(left: Node<'p>, lookup: &'p Lookup) -> Self {
        Self { left, lookup, batch: None }
    }
}

impl Evaluating for LookupJoin<'_> {
    async fn next_row(&mut self, cx: &mut Context<'_>) -> Result<Next> {
        let (lookup, Some(batch)) = (self.lookup, &mut self.batch) else { return Ok(Next::EndOfBatch) };
        while let Some(position) = batch.positions.pop_front()
            && let Some((row, _)) = batch.waiting.pop_front()
        {
            cx.restore(&lookup.columns, row);
            if let Some(stored) = position.and_then(|position| batch.found[position].as_ref()) {
                decode(&lookup.scan, stored, cx)?;
                if cx.passes(&lookup.condition).await? {
                    return Ok(Next::Row);
                }
            }
            if lookup.outer {
                cx.clear(&lookup.scan.vars);
                cx.clear(lookup.scan.key.as_slice());
                return Ok(Next::Row);
            }
        }
        Ok(if batch.has_left_ended && batch.waiting.is_empty() { Next::Done } else { Next::EndOfBatch })
    }

    fn next_batch<'a>(&'a mut self, cx: &'a mut Context<'_>) -> Loading<'a> {
        Box::pin(async move {
            let batch = self.batch.get_or_insert_with(|| Batch::new(self.lookup, cx));
            if batch.waiting.is_empty() {
                batch.read_left(&mut *self.left, self.lookup, cx).await?;
            }
            batch.look_up(self.lookup, cx).await
        })
    }

    fn rewind(&mut self) {
        self.batch = None;
        self.left.rewind();
    }
}

impl Batch {
    fn new(lookup: &Lookup, cx: &Context<'_>) -> Self {
        Self {
            waiting: VecDeque::new(),
            waiting_memory: cx.budget.reserve(),
            positions: VecDeque::new(),
            found: Vec::new(),
            found_memory: cx.budget.reserve(),
            size: BatchSize::new(Some(cx.limit(lookup.scan.expected).unwrap_or(FIRST_ROWS))),
            has_left_ended: false,
        }
    }

    async fn read_left(
        &mut self,
        left: &mut dyn Executor,
        lookup: &Lookup,
        cx: &mut Context<'_>,
    ) -> Result<()> {
        self.waiting_memory.clear();
        let mut bytes = 0;
        while self.waiting.len() < self.size.rows && bytes < BatchSize::MAX_BYTES {
            if !cx.next(left).await? {
                self.has_left_ended = true;
                break;
            }
            let key = point_key(&lookup.scan, cx).await?;
            let row = cx.save(&lookup.columns);
            bytes += size_of_row(&row) + key.as_ref().map_or(0, Bytes::len);
            self.waiting.push_back((row, key));
        }
        self.waiting_memory.grow(bytes)
    }

    /// Reads the matches of all waiting rows, or only of the first rows if the matches turn out to be wide.
    async fn look_up(&mut self, lookup: &Lookup, cx: &mut Context<'_>) -> Result<()> {
        let (mut keys, mut known) = (Vec::new(), BTreeMap::new());
        for (_, key) in self.waiting.iter().take(self.size.rows) {
            self.positions.push_back(key.as_ref().map(|key| {
                *known.entry(key).or_insert_with(|| {
                    keys.push(key.clone());
                    keys.len() - 1
                })
            }));
        }
        self.found = read_keys(&lookup.scan, &keys, cx).await?;
        let unread = self.positions.iter().position(|position| *position == Some(self.found.len()));
        self.positions.truncate(unread.unwrap_or(usize::MAX));
        let bytes = self.found.iter().flatten().map(|(key, row)| key.len() + row.len()).sum();
        self.size.grow(self.positions.len(), bytes);
        self.found_memory.clear();
        self.found_memory.grow(bytes)
    }
}

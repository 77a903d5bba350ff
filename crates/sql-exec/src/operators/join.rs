//! Joins.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use sql_ir::{FullJoin, Lookup, Operator, Var};
use sql_types::{Reservation, Result, Value};

use super::scan::{Stored, decode, point_key, read_keys};
use super::{Batch, Cursor};
use crate::context::{Context, Row, size_of_row};

#[derive(Default)]
struct Looping {
    left: Cursor,
    /// `None` between two rows on the left.
    right: Option<Cursor>,
}

pub(super) async fn nested_loop(
    left: &Operator,
    right: &Operator,
    outer: &Option<Vec<Var>>,
    cursor: &mut Cursor,
    cx: &mut Context<'_>,
) -> Result<bool> {
    let state = cursor.state_or(Looping::default)?;
    loop {
        let is_first = state.right.is_none();
        if is_first && !cx.next(left, &mut state.left).await? {
            return Ok(false);
        }
        if cx.next(right, state.right.get_or_insert_default()).await? {
            return Ok(true);
        }
        state.right = None;
        if is_first && let Some(vars) = outer {
            cx.clear(vars);
            return Ok(true);
        }
    }
}

struct LookingUp {
    /// `None` once the left side has ended.
    left: Option<Cursor>,
    /// The rows on the left, each with its key.
    waiting: VecDeque<(Row, Option<Bytes>)>,
    waiting_memory: Reservation,
    /// For the first of these rows, the position of the key in `found`.
    positions: VecDeque<Option<usize>>,
    found: Vec<Option<Stored>>,
    found_memory: Reservation,
    batch: Batch,
}

pub(super) async fn lookup(lookup: &Lookup, cursor: &mut Cursor, cx: &mut Context<'_>) -> Result<bool> {
    let state = cursor.state_or(|| LookingUp {
        left: Some(Cursor::default()),
        waiting: VecDeque::new(),
        waiting_memory: cx.budget.reserve(),
        positions: VecDeque::new(),
        found: Vec::new(),
        found_memory: cx.budget.reserve(),
        batch: Batch::new(Some(cx.limit(lookup.scan.expected).unwrap_or(32))),
    })?;
    loop {
        if state.waiting.is_empty() {
            state.refill(lookup, cx).await?;
        }
        if state.positions.is_empty() {
            state.look_up(lookup, cx).await?;
        }
        let Some(((row, _), position)) = state.waiting.pop_front().zip(state.positions.pop_front()) else {
            return Ok(false);
        };
        cx.restore(&lookup.columns, row);
        if let Some(stored) = position.and_then(|position| state.found[position].as_ref()) {
            decode(&lookup.scan, stored, cx)?;
            if cx.passes(&lookup.condition).await? {
                return Ok(true);
            }
        }
        if lookup.outer {
            cx.clear(&lookup.scan.vars);
            cx.clear(lookup.scan.key.as_slice());
            return Ok(true);
        }
    }
}

impl LookingUp {
    async fn refill(&mut self, lookup: &Lookup, cx: &mut Context<'_>) -> Result<()> {
        self.waiting_memory.clear();
        let mut bytes = 0;
        while self.waiting.len() < self.batch.rows
            && bytes < Batch::MAX_BYTES
            && let Some(left) = &mut self.left
        {
            if !cx.next(&lookup.left, left).await? {
                self.left = None;
                break;
            }
            let key = point_key(&lookup.scan, cx).await?;
            let row = cx.save(&lookup.columns);
            bytes += size_of_row(&row) + key.as_ref().map_or(0, Bytes::len);
            self.waiting.push_back((row, key));
        }
        self.waiting_memory.grow(bytes)
    }

    /// Reads the rows for the first waiting ones: for all, unless the rows turn out to be wide.
    async fn look_up(&mut self, lookup: &Lookup, cx: &mut Context<'_>) -> Result<()> {
        let (mut keys, mut known) = (Vec::new(), BTreeMap::new());
        for (_, key) in self.waiting.iter().take(self.batch.rows) {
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
        self.batch.grow(self.positions.len(), bytes);
        self.found_memory.clear();
        self.found_memory.grow(bytes)
    }
}

struct Joining {
    /// `None` once the left side has ended.
    left: Option<Cursor>,
    /// The rows on the right, and whether each has had a match.
    rows: Vec<(Row, bool)>,
    positions: BTreeMap<Row, Vec<usize>>,
    /// The rows on the right that have yet to be tried with the row on the left.
    candidates: std::vec::IntoIter<usize>,
    /// Whether the row on the left has yet to be returned.
    is_owed: bool,
    memory: Reservation,
}

pub(super) async fn full(join: &FullJoin, cursor: &mut Cursor, cx: &mut Context<'_>) -> Result<bool> {
    if cursor.is_new() {
        cursor.start(Joining::new(join, cx).await?);
    }
    let state: &mut Joining = cursor.state()?;
    while let Some(left) = &mut state.left {
        for position in state.candidates.by_ref() {
            cx.tick().await;
            let (row, is_matched) = &mut state.rows[position];
            cx.restore(&join.right_columns, row.iter().cloned());
            if cx.passes(&join.condition).await? {
                (*is_matched, state.is_owed) = (true, false);
                return Ok(true);
            }
        }
        if std::mem::take(&mut state.is_owed) {
            cx.clear(&join.right_columns);
            return Ok(true);
        }
        if cx.next(&join.left, left).await? {
            let probe = cx.eval_all(&join.probes).await?;
            state.candidates = state.positions.get(&probe).cloned().unwrap_or_default().into_iter();
            state.is_owed = true;
        } else {
            state.left = None;
            state.rows.retain(|(_, is_matched)| !is_matched);
            state.rows.reverse();
        }
    }
    cx.clear(&join.left_columns);
    Ok(state.rows.pop().map(|(row, _)| cx.restore(&join.right_columns, row)).is_some())
}

impl Joining {
    async fn new(join: &FullJoin, cx: &mut Context<'_>) -> Result<Self> {
        let mut state = Self {
            left: Some(Cursor::default()),
            rows: Vec::new(),
            positions: BTreeMap::new(),
            candidates: Default::default(),
            is_owed: false,
            memory: cx.budget.reserve(),
        };
        let mut right = Cursor::default();
        while cx.next(&join.right, &mut right).await? {
            let (key, row) = (cx.eval_all(&join.keys).await?, cx.save(&join.right_columns));
            state.memory.grow(size_of_row(&key) + size_of_row(&row))?;
            if !key.iter().any(Value::is_null) {
                state.positions.entry(key).or_default().push(state.rows.len());
            }
            state.rows.push((row, false));
        }
        Ok(state)
    }
}

//! Rows by their keys: in memory, or else in one run.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::{Buf, Bytes};
use sql_ir::Var;
use sql_spill::{Allowance, Cursor, Run, Sorter, Workspace};
use sql_types::{Result, Value, packed};

use crate::context::{Context, Row, key_of, size_of_row};

/// The memory that a key takes beyond its values, in bytes.
const KEY_BYTES: usize = 96;

type Buckets = BTreeMap<Row, Arc<Vec<Row>>>;

pub(super) struct Builder {
    workspace: Workspace,
    buckets: Buckets,
    memory: Allowance,
    sorter: Option<Sorter>,
}

impl Builder {
    pub fn new(workspace: Workspace) -> Self {
        Self { memory: workspace.allowance(), workspace, buckets: Buckets::new(), sorter: None }
    }

    /// Adds a row, unless its key has a NULL, which equals nothing.
    pub fn add(&mut self, key: Row, row: Row) -> Result<()> {
        if key.iter().any(Value::is_null) {
            return Ok(());
        }
        if let Some(sorter) = &mut self.sorter {
            return push(sorter, &key, &row);
        }
        let key_size = size_of_row(&key) + KEY_BYTES;
        let rows = Arc::make_mut(self.buckets.entry(key).or_default());
        let fits = self.memory.try_grow(size_of_row(&row) + if rows.is_empty() { key_size } else { 0 });
        rows.push(row);
        if fits { Ok(()) } else { self.spill() }
    }

    fn spill(&mut self) -> Result<()> {
        let sorter = self.sorter.insert(Sorter::new(self.workspace.clone()));
        let buckets = std::mem::take(&mut self.buckets);
        let mut rows = buckets.iter().flat_map(|(key, rows)| rows.iter().map(move |row| (key, row)));
        self.workspace.block(|| rows.try_for_each(|(key, row)| push(sorter, key, row)))?;
        self.memory.clear();
        Ok(())
    }

    pub fn finish(self) -> Result<HashTable> {
        match self.sorter {
            Some(sorter) => sorter.into_run().map(HashTable::Spilled),
            None => Ok(HashTable::InMemory { buckets: self.buckets, _memory: self.memory }),
        }
    }
}

fn push(sorter: &mut Sorter, key: &[Value], row: &[Value]) -> Result<()> {
    let mut bytes = Vec::new();
    packed::write_all(row, &mut bytes);
    sorter.push(&key_of(key), 0, Some(&bytes))
}

pub(super) enum HashTable {
    InMemory { buckets: Buckets, _memory: Allowance },
    Spilled(Run),
}

impl HashTable {
    pub fn is_empty(&self) -> bool {
        matches!(self, Self::InMemory { buckets, .. } if buckets.is_empty())
    }

    /// Returns its run, if it has spilled.
    pub fn run(&self) -> Option<&Run> {
        match self {
            Self::InMemory { .. } => None,
            Self::Spilled(run) => Some(run),
        }
    }

    /// Returns the rows with a key.
    pub fn find(&self, key: &[Value], cx: &Context<'_>) -> Result<Bucket> {
        match self {
            Self::InMemory { buckets, .. } => {
                Ok(buckets.get(key).cloned().map_or(Bucket::Empty, |rows| Bucket::InMemory(rows, 0)))
            }
            Self::Spilled(run) => Bucket::in_run(run, key_of(key), cx),
        }
    }
}

/// The remaining rows with one key, in the order in which they were added.
#[derive(Default)]
pub(super) enum Bucket {
    #[default]
    Empty,
    InMemory(Arc<Vec<Row>>, usize),
    /// The entries that have this key, from the cursor on.
    InRun(Box<Cursor>, Vec<u8>),
    /// So many rows, one after the other.
    Packed(Bytes, u64),
}

impl Bucket {
    pub fn in_run(run: &Run, key: Vec<u8>, cx: &Context<'_>) -> Result<Self> {
        let mut cursor = Box::new(run.cursor(cx.budget));
        cursor.seek(&key)?;
        Ok(Self::InRun(cursor, key))
    }

    /// Sets variables to the next row, and returns whether there is one. If rows have one more value than there are
    /// variables, `extra` gets that value.
    pub fn next(&mut self, vars: &[Var], extra: Option<&mut Value>, cx: &mut Context<'_>) -> Result<bool> {
        let unpack = |mut bytes: &[u8], extra: Option<&mut Value>, cx: &mut Context<'_>| {
            cx.unpack(vars, &mut bytes)?;
            extra.into_iter().try_for_each(|extra| packed::read(&mut bytes).map(|value| *extra = value))?;
            Ok(bytes.len())
        };
        match self {
            Self::InMemory(rows, position) if *position < rows.len() => {
                let row = &rows[*position];
                cx.restore(vars, row.iter().cloned());
                extra.into_iter().zip(row.last()).for_each(|(extra, last)| extra.clone_from(last));
                *position += 1;
            }
            Self::InRun(cursor, key) if cursor.key() == Some(key) => {
                unpack(&cursor.value()?.unwrap_or_default(), extra, cx)?;
                cursor.advance()?;
            }
            Self::Packed(rows, count @ 1..) => {
                let rest: Result<usize> = unpack(rows, extra, cx);
                rows.advance(rows.len() - rest?);
                *count -= 1;
            }
            _ => return Ok(false),
        }
        Ok(true)
    }
}

//! A set of rows that can be asked while it grows.

use std::collections::BTreeSet;

use bytes::Bytes;
use sql_spill::{Allowance, Tree, Workspace};
use sql_types::{Result, Value, packed};

use crate::context::{Row, key_of, size_of_row};

/// How many spilled rows are read at once.
const PAGE_ROWS: usize = 1024;
/// This is above the key of any row, even one with as many NULLs as a row can have columns.
const END: &[u8] = &[0xff; 2048];

pub(crate) struct RowSet {
    /// The rows that came while there was memory.
    first: BTreeSet<Row>,
    memory: Allowance,
    /// The others, packed, by their keys.
    rest: Tree,
}

impl RowSet {
    pub fn new(workspace: Workspace) -> Self {
        Self { first: BTreeSet::new(), memory: workspace.allowance(), rest: Tree::new(workspace) }
    }

    pub fn is_empty(&self) -> bool {
        self.first.is_empty() && self.rest.is_empty()
    }

    pub fn contains(&mut self, row: &[Value]) -> Result<bool> {
        Ok(self.first.contains(row)
            || !self.rest.is_empty() && self.rest.has_changed_since(&key_of(row), 0)?)
    }

    /// Adds a row, and returns whether it is new.
    pub fn insert(&mut self, row: &[Value]) -> Result<bool> {
        if self.contains(row)? {
            return Ok(false);
        }
        if self.rest.is_empty() && self.memory.try_grow(size_of_row(row)) {
            return Ok(self.first.insert(row.into()));
        }
        let mut bytes = Vec::new();
        packed::write_all(row, &mut bytes);
        self.rest.set(key_of(row).into(), Some(bytes.into()), 0).map(|()| true)
    }

    /// Returns whether any row passes a test.
    pub fn any(&mut self, mut test: impl FnMut(&[Value]) -> bool) -> Result<bool> {
        if self.first.iter().any(|row| test(row)) {
            return Ok(true);
        }
        let mut start = (!self.rest.is_empty()).then(Bytes::new);
        while let Some(from) = &start {
            let page = self.rest.page(&from[..]..END, false, 0, PAGE_ROWS)?;
            for (_, row) in page.changes {
                if test(&packed::read_all(&row.unwrap_or_default())?) {
                    return Ok(true);
                }
            }
            start = page.next;
        }
        Ok(false)
    }
}

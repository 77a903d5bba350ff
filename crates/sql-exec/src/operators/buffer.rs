//! Rows that wait to be returned.

use std::collections::VecDeque;

use sql_types::{Budget, Reservation, Result, Value};

use crate::context::size_of_row;

/// A queue with at most this many slots is not worth shrinking.
const FEW_SLOTS: usize = 256;

/// A queue of rows, each of which counts against the memory budget until it is removed.
pub(crate) struct RowBuffer {
    rows: VecDeque<Vec<Value>>,
    memory: Reservation,
}

impl RowBuffer {
    pub fn new(budget: &Budget) -> Self {
        Self { rows: VecDeque::new(), memory: budget.reserve() }
    }

    pub fn len(&self) -> usize {
        self.rows.len()
    }

    pub fn bytes(&self) -> usize {
        self.memory.bytes()
    }

    pub fn push(&mut self, row: Vec<Value>) -> Result<()> {
        self.memory.grow(size_of_row(&row))?;
        self.rows.push_back(row);
        Ok(())
    }

    pub fn pop(&mut self) -> Option<Vec<Value>> {
        let row = self.rows.pop_front()?;
        self.memory.shrink(size_of_row(&row));
        if self.rows.capacity() > FEW_SLOTS.max(4 * self.rows.len()) {
            self.rows.shrink_to(2 * self.rows.len());
        }
        Some(row)
    }
}

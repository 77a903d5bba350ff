//! A part of a tape that several owners share.

use std::ops::Range;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use sql_spill::{Position, Tape};
use sql_types::{Error, Result};

use crate::lock;

/// Items that follow each other on a tape.
#[derive(Clone)]
pub(crate) struct Stretch {
    tape: Arc<Mutex<Tape<Bytes>>>,
    pub numbers: Range<u64>,
}

impl Stretch {
    /// Returns all items of a tape.
    pub fn all(tape: Tape<Bytes>) -> Self {
        Self { numbers: 0..tape.len(), tape: Arc::new(Mutex::new(tape)) }
    }

    /// Adds items at the end of the same tape, and returns them.
    pub fn append(&self, mut items: impl Iterator<Item = Result<Bytes>>) -> Result<Self> {
        let mut tape = lock(&self.tape);
        let start = tape.len();
        items.try_for_each(|item| tape.push(item?))?;
        Ok(Self { tape: self.tape.clone(), numbers: start..tape.len() })
    }

    /// Returns the place of its first item.
    pub fn start(&self) -> Position {
        Position::at(self.numbers.start)
    }

    /// Returns the item at a position, unless that is beyond its last, and moves the position on.
    pub fn read(&self, position: &mut Position) -> Result<Option<Bytes>> {
        if position.number() >= self.numbers.end {
            return Ok(None);
        }
        lock(&self.tape).read(position)?.ok_or_else(|| Error::internal("a tape lacks an item")).map(Some)
    }
}

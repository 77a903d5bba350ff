//! The data of a `COPY FROM` that is kept until its transaction ends, so that a replay can read it again.

use std::ops::Range;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use sql_exec::RowSource;
use sql_spill::{Position, Tape};
use sql_types::{Budget, Context, Result, Value};

use super::{Data, Reader};
use crate::lock;

/// Where the pieces of one `COPY` are.
#[derive(Clone)]
pub(crate) struct Kept {
    tape: Arc<Mutex<Tape<Bytes>>>,
    numbers: Range<u64>,
}

impl Kept {
    /// Keeps pieces on their own tape.
    pub fn alone(pieces: Tape<Bytes>) -> Self {
        Self { numbers: 0..pieces.len(), tape: Arc::new(Mutex::new(pieces)) }
    }

    /// Keeps pieces at the end of the tape that these are on.
    pub fn followed_by(&self, pieces: &Tape<Bytes>) -> Result<Self> {
        let (mut tape, mut position) = (lock(&self.tape), Position::default());
        let start = tape.len();
        while let Some(piece) = pieces.read(&mut position)? {
            tape.push(piece)?;
        }
        Ok(Self { tape: self.tape.clone(), numbers: start..tape.len() })
    }
}

/// The rows in some pieces of data, which may end anywhere.
pub(crate) struct Pieces {
    reader: Reader,
    pieces: Kept,
    position: Position,
    budget: Budget,
    has_ended: bool,
}

impl Pieces {
    pub fn new(reader: Reader, pieces: Kept, budget: &Budget) -> Self {
        let position = Position::at(pieces.numbers.start);
        Self { reader, pieces, position, budget: budget.clone(), has_ended: false }
    }

    fn read_more(&mut self) -> Result<()> {
        let mut data = Data::new(&self.budget);
        // The reader starts a long row again each time, so the amount has to double.
        while data.size() <= self.reader.unread_bytes()
            && self.position.number() < self.pieces.numbers.end
            && let Some(piece) = lock(&self.pieces.tape).read(&mut self.position)?
        {
            data.append(&piece)?;
        }
        self.has_ended = self.position.number() == self.pieces.numbers.end;
        self.reader.extend(&data, self.has_ended, &self.budget)
    }
}

impl RowSource for Pieces {
    fn next(&mut self, context: Context<'_>) -> Result<Option<Vec<Value>>> {
        loop {
            match self.reader.next(context)? {
                None if !self.has_ended => self.read_more()?,
                row => return Ok(row),
            }
        }
    }
}

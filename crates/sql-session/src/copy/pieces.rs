//! The data of a `COPY FROM` that is kept until its transaction ends, so that a replay can read it again.

use sql_exec::RowSource;
use sql_spill::Position;
use sql_types::{Budget, Context, Result, Value};

use super::{Data, Reader};
use crate::stretch::Stretch;

/// The rows in some pieces of data, which may end anywhere.
pub(crate) struct Pieces {
    reader: Reader,
    pieces: Stretch,
    position: Position,
    budget: Budget,
    has_ended: bool,
}

impl Pieces {
    pub fn new(reader: Reader, pieces: Stretch, budget: &Budget) -> Self {
        let position = pieces.start();
        Self { reader, pieces, position, budget: budget.clone(), has_ended: false }
    }

    fn read_more(&mut self) -> Result<()> {
        let mut data = Data::new(&self.budget);
        // The reader starts a long row again each time, so the amount has to double.
        while data.size() <= self.reader.unread_bytes()
            && let Some(piece) = self.pieces.read(&mut self.position)?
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

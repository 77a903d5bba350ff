//! The answers for a client, and what it has seen of the present transaction.
//!
//! A replay produces all answers of its transaction again. Those that the client never got are simply replaced. Those
//! that it got are not sent twice, but compared by their hash.

use std::future::poll_fn;

use sql_types::{Budget, Reservation, Result, Value, bail};

use super::response::set_length;
use crate::Client;
use crate::mutant::{Mutant, planted};

/// How many bytes are collected before they are sent unasked. A buffer of this size counts as part of its connection.
const BUFFER_BYTES: usize = 32 << 10;
/// The size of the largest row that is sent, in bytes.
const ROW_BYTES: usize = 4 * Value::MAX_BYTES;
/// The type of the message that carries a row.
pub(super) const DATA_ROW: u8 = b'D';
/// The same for `COPY`.
const COPY_DATA: u8 = b'd';

pub(crate) fn check_row_size(bytes: usize) -> Result<()> {
    if bytes > ROW_BYTES {
        bail!(PROGRAM_LIMIT_EXCEEDED, "a row of the result exceeds {} MiB", ROW_BYTES >> 20);
    }
    Ok(())
}

/// How far a replay has come.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Replay {
    /// There is none, or it has repeated all that the client has seen.
    Done,
    /// It must repeat this many more messages.
    Behind(u64),
    /// It gave other answers.
    Diverged,
}

pub(crate) struct Output {
    buffer: Vec<u8>,
    /// The end of what the connection has taken.
    written: usize,
    /// Where the messages start that a replay may replace. Those before are on their way, or of earlier transactions.
    replaceable: usize,
    /// The number of messages from there on.
    unsent: u64,
    /// The number of the transaction's messages that the client may have seen.
    sent: u64,
    /// The number of the transaction's messages up to its last row, and up to the last row that was sent.
    last_row: u64,
    last_sent_row: u64,
    sent_hash: blake3::Hasher,
    replay: Replay,
    replay_hash: blake3::Hasher,
    /// The text of one value.
    scratch: String,
    memory: Reservation,
    /// The size of `memory`.
    reserved: usize,
}

impl Output {
    pub fn new(budget: &Budget) -> Self {
        Self {
            buffer: Vec::new(),
            written: 0,
            replaceable: 0,
            unsent: 0,
            sent: 0,
            last_row: 0,
            last_sent_row: 0,
            sent_hash: blake3::Hasher::new(),
            replay: Replay::Done,
            replay_hash: blake3::Hasher::new(),
            scratch: String::new(),
            memory: budget.reserve(),
            reserved: 0,
        }
    }

    /// Adds a message of a bounded size.
    pub(super) fn message(&mut self, kind: u8, body: impl FnOnce(&mut Vec<u8>)) {
        let start = self.open(kind);
        body(&mut self.buffer);
        self.close(start);
    }

    /// Adds a message with a number of parts. Each counts against the budget. If one fails, nothing is added.
    pub(super) fn large_message(
        &mut self,
        kind: u8,
        parts: usize,
        mut part: impl FnMut(usize, &mut Vec<u8>, &mut String) -> Result<()>,
    ) -> Result<()> {
        let start = self.open(kind);
        self.buffer.extend((parts as u16).to_be_bytes());
        let result = (0..parts).try_for_each(|position| {
            part(position, &mut self.buffer, &mut self.scratch)?;
            check_row_size(self.buffer.len() - start)?;
            self.reserve()
        });
        if self.scratch.capacity() > BUFFER_BYTES {
            self.scratch = String::new();
        }
        match result {
            Ok(()) => self.close(start),
            Err(_) => {
                self.buffer.truncate(start);
                self.buffer.shrink_to(2 * BUFFER_BYTES);
                let needed = self.buffer.capacity().saturating_sub(2 * BUFFER_BYTES).min(self.reserved);
                self.memory.shrink(self.reserved - needed);
                self.reserved = needed;
            }
        }
        result
    }

    /// Adds a row of `COPY TO`. It stays even if there is no memory for it.
    pub fn copy_data(&mut self, row: &[u8]) -> Result<()> {
        self.message(COPY_DATA, |out| out.extend(row));
        self.reserve()
    }

    fn reserve(&mut self) -> Result<()> {
        let more = self.buffer.capacity().saturating_sub(2 * BUFFER_BYTES + self.reserved);
        if more > 0 {
            self.memory.grow(more)?;
            self.reserved += more;
        }
        Ok(())
    }

    fn open(&mut self, kind: u8) -> usize {
        let start = self.buffer.len();
        self.buffer.extend([kind, 0, 0, 0, 0]);
        start
    }

    fn close(&mut self, start: usize) {
        set_length(&mut self.buffer, start + 1, 0);
        match self.replay {
            Replay::Done => {
                self.unsent += 1;
                if matches!(self.buffer[start], DATA_ROW | COPY_DATA) {
                    self.last_row = self.sent + self.unsent;
                }
                return;
            }
            Replay::Diverged => {}
            Replay::Behind(messages) => {
                self.replay_hash.update(&self.buffer[start..]);
                self.replay = if messages > 1 {
                    Replay::Behind(messages - 1)
                } else if self.replay_hash.finalize() == self.sent_hash.finalize()
                    || planted(Mutant::ReplayIgnoresHash)
                {
                    Replay::Done
                } else {
                    Replay::Diverged
                };
            }
        }
        self.buffer.truncate(start);
    }

    pub fn is_full(&self) -> bool {
        self.buffer.len() - self.written >= BUFFER_BYTES
    }

    pub fn is_sending(&self) -> bool {
        self.written > 0
    }

    /// Sends all messages. If the future is dropped, the next call sends the rest.
    pub async fn flush(&mut self, client: &dyn Client) -> Result<()> {
        if self.unsent > 0 {
            self.sent_hash.update(&self.buffer[self.replaceable..]);
            self.sent += std::mem::take(&mut self.unsent);
            self.last_sent_row = self.last_row;
        }
        self.replaceable = self.buffer.len();
        while self.written < self.buffer.len() {
            self.written +=
                poll_fn(|context| client.poll_send(context, &self.buffer[self.written..])).await?;
        }
        self.buffer.clear();
        (self.written, self.replaceable) = (0, 0);
        if self.buffer.capacity() > 2 * BUFFER_BYTES {
            self.buffer = Vec::new();
            self.memory.clear();
            self.reserved = 0;
        }
        Ok(())
    }

    /// Makes all messages until now final, because their transaction has ended.
    pub fn settle(&mut self) {
        (self.replaceable, self.unsent) = (self.buffer.len(), 0);
        (self.last_row, self.last_sent_row) = (0, 0);
        if std::mem::take(&mut self.sent) > 0 {
            self.sent_hash.reset();
        }
    }

    pub fn replay(&self) -> Replay {
        self.replay
    }

    /// Returns whether a replay has yet to repeat a row that the client may have seen.
    pub fn has_rows_to_repeat(&self) -> bool {
        matches!(self.replay, Replay::Behind(messages) if self.sent - messages < self.last_sent_row)
    }

    /// Starts a replay, and returns the messages that it replaces.
    pub fn rewind(&mut self) -> Vec<u8> {
        self.replay = if self.sent > 0 { Replay::Behind(self.sent) } else { Replay::Done };
        self.replay_hash.reset();
        (self.unsent, self.last_row) = (0, self.last_sent_row);
        self.buffer.split_off(self.replaceable)
    }

    /// Ends a replay that has failed, and puts back what [`Output::rewind`] returned.
    pub fn restore(&mut self, unsent: &[u8]) {
        self.replay = Replay::Done;
        self.buffer.truncate(self.replaceable);
        self.buffer.extend(unsent);
        self.settle();
    }
}

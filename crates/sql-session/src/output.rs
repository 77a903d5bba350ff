//! The responses for a client, and what it has seen of the present transaction.
//!
//! A replay produces all responses of its transaction again. Responses that the client never received are
//! simply replaced. The others are not sent twice, but compared by their hash.

use std::fmt::Display;
use std::future::poll_fn;
use std::sync::Mutex;

use bytes::Bytes;
use sql_spill::{Queue, Workspace};
use sql_types::{Budget, Context, Notice, Reservation, Result, Value, bail};
use sql_wire::{Column, Formats, Response, RowEncoder};

use crate::mutant::{Mutant, planted};
use crate::{Client, lock};

/// How many bytes are collected before they are sent unasked. A buffer of this size counts as part of its connection.
const BUFFER_BYTES: usize = 32 << 10;

/// Refuses a row that is too large to be sent.
pub(crate) fn check_row_size(bytes: usize) -> Result<()> {
    let most = Value::max_bytes().saturating_mul(4).min(i32::MAX as usize - BUFFER_BYTES);
    if bytes > most {
        bail!(PROGRAM_LIMIT_EXCEEDED, "a row of the result exceeds {} MiB", most >> 20);
    }
    Ok(())
}

/// Reserves the part of a buffer's capacity that does not count as part of its connection.
fn reserve(memory: &mut Reservation, capacity: usize) -> Result<()> {
    match capacity.saturating_sub(2 * BUFFER_BYTES + memory.bytes()) {
        0 => Ok(()),
        more => memory.grow(more),
    }
}

/// How far a replay has come.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Replay {
    /// There is none, or it has repeated all that the client has seen.
    Done,
    /// It must repeat this many more messages.
    Behind(u64),
    /// It gave other responses.
    Diverged,
}

/// Rows that have to wait for a commit, and that do not fit into the buffer.
struct Aside {
    /// Where they belong in the buffer.
    at: usize,
    parts: Queue<Bytes>,
    /// What the hash of the sent messages will be after these, for as long as a replay may replace them.
    hash: Option<blake3::Hasher>,
}

pub(crate) struct Output {
    buffer: Vec<u8>,
    aside: Option<Box<Aside>>,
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
}

impl Output {
    pub fn new(budget: &Budget) -> Self {
        Self {
            buffer: Vec::new(),
            aside: None,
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
        }
    }

    /// Adds a message of a bounded size.
    pub fn push(&mut self, response: Response<'_>) {
        let start = self.buffer.len();
        response.encode(&mut self.buffer);
        self.count(start, matches!(response, Response::CopyData(_)));
    }

    /// Adds the notices of a running statement.
    pub fn push_notices(&mut self, notices: &Mutex<Vec<Notice>>) {
        lock(notices)
            .drain(..)
            .for_each(|notice| self.push(Response::Notice { notice: &notice, position: None }));
    }

    /// Adds the message that ends a statement.
    pub fn complete(&mut self, tag: impl Display) {
        self.push(Response::CommandComplete(&tag));
    }

    /// Adds a row of a result. Each value counts against the budget. After an error, nothing has been added.
    pub fn row(
        &mut self,
        row: &[Value],
        columns: &[Column],
        formats: &Formats,
        context: Context<'_>,
    ) -> Result<()> {
        let start = self.buffer.len();
        let mut encoder = RowEncoder::new(&mut self.buffer, row.len().min(columns.len()));
        let result = row.iter().zip(columns).enumerate().try_for_each(|(position, (value, column))| {
            if formats.is_binary(position) {
                encoder.binary(value, column.ty, context)?;
            } else {
                encoder.text(value, column.ty, context, &mut self.scratch)?;
            }
            check_row_size(encoder.row_bytes())?;
            reserve(&mut self.memory, encoder.buffer_bytes())
        });
        let result = result.map(|()| encoder.finish());
        if self.scratch.capacity() > BUFFER_BYTES {
            self.scratch = String::new();
        }
        match result {
            Ok(()) => self.count(start, true),
            Err(_) => {
                self.buffer.truncate(start);
                self.buffer.shrink_to(2 * BUFFER_BYTES);
                let needed = self.buffer.capacity().saturating_sub(2 * BUFFER_BYTES);
                self.memory.shrink(self.memory.bytes().saturating_sub(needed));
            }
        }
        result
    }

    /// Adds a row of `COPY TO`. It stays even if there is no memory for it.
    pub fn copy_data(&mut self, row: &[u8]) -> Result<()> {
        self.push(Response::CopyData(row));
        reserve(&mut self.memory, self.buffer.capacity())
    }

    /// Counts the message that begins at `start`. If a replay only repeats the message, it is compared and removed.
    fn count(&mut self, start: usize, is_row: bool) {
        match self.replay {
            Replay::Done => {
                self.unsent += 1;
                if is_row {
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

    /// Makes room in a buffer that is full but must not be sent yet. Only rows of the same result may follow.
    pub fn set_aside(&mut self, workspace: impl FnOnce() -> Workspace) -> Result<()> {
        let aside = self.aside.get_or_insert_with(|| {
            let mut hash = self.sent_hash.clone();
            hash.update(&self.buffer[self.replaceable..]);
            Box::new(Aside { at: self.buffer.len(), parts: Queue::new(workspace()), hash: Some(hash) })
        });
        if let (rows, Some(hash)) = (&self.buffer[aside.at..], &mut aside.hash)
            && rows.len() >= BUFFER_BYTES
        {
            aside.parts.push(Bytes::copy_from_slice(rows))?;
            hash.update(rows);
            self.buffer.truncate(aside.at);
        }
        Ok(())
    }

    pub fn is_sending(&self) -> bool {
        self.written > 0
    }

    /// Sends all messages. If the future is dropped, the next call sends the rest.
    pub async fn flush(&mut self, client: &dyn Client) -> Result<()> {
        if self.unsent > 0 {
            if let Some(aside) = &mut self.aside
                && let Some(hash) = aside.hash.take()
            {
                (self.sent_hash, self.replaceable) = (hash, aside.at);
            }
            self.sent_hash.update(&self.buffer[self.replaceable..]);
            self.sent += std::mem::take(&mut self.unsent);
            self.last_sent_row = self.last_row;
        }
        self.replaceable = self.buffer.len();
        loop {
            let end = self.aside.as_ref().map_or(self.buffer.len(), |aside| aside.at);
            while self.written < end {
                self.written +=
                    poll_fn(|context| client.poll_send(context, &self.buffer[self.written..end])).await?;
            }
            let Some(aside) = &mut self.aside else { break };
            match aside.parts.pop()? {
                Some(part) => {
                    self.buffer = [&part, &self.buffer[end..]].concat();
                    (aside.at, self.written, self.replaceable) = (part.len(), 0, self.buffer.len());
                }
                None => self.aside = None,
            }
        }
        self.buffer.clear();
        (self.written, self.replaceable) = (0, 0);
        if self.buffer.capacity() > 2 * BUFFER_BYTES {
            self.buffer = Vec::new();
            self.memory.clear();
        }
        Ok(())
    }

    /// Makes all messages until now final, because their transaction has ended.
    pub fn settle(&mut self) {
        (self.replaceable, self.unsent) = (self.buffer.len(), 0);
        (self.last_row, self.last_sent_row) = (0, 0);
        self.aside.iter_mut().for_each(|aside| aside.hash = None);
        if std::mem::take(&mut self.sent) > 0 {
            self.sent_hash.reset();
        }
    }

    pub fn replay(&self) -> Replay {
        self.replay
    }

    /// Returns whether the client may have seen a response of the transaction.
    pub fn has_sent_any(&self) -> bool {
        self.sent > 0
    }

    /// Returns whether a replay has yet to repeat a row that the client may have seen.
    pub fn has_rows_to_repeat(&self) -> bool {
        matches!(self.replay, Replay::Behind(messages) if self.sent - messages < self.last_sent_row)
    }

    /// Starts a replay, and returns the messages that it replaces, without the rows that were set aside.
    pub fn rewind(&mut self) -> Vec<u8> {
        self.replay = if self.sent > 0 { Replay::Behind(self.sent) } else { Replay::Done };
        self.replay_hash.reset();
        self.aside.take_if(|aside| aside.hash.is_some());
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

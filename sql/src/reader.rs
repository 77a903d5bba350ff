//! Splits what a client sends into messages.

use bytes::{Buf, Bytes, BytesMut};
use sql_types::{Budget, Error, Reservation, Result, Value, error};
use sql_wire::{Header, Kind, Request};
use tokio::io::AsyncReadExt;

use crate::socket::{Socket, disconnected};

/// The usual size of the buffer, in bytes. It counts as part of the connection.
const BUFFER_BYTES: usize = 8 << 10;
/// How much of a large message has to arrive before the rest gets memory, in bytes.
const FIRST_PART_BYTES: usize = 64 << 10;

pub enum Incoming {
    /// A message, and whether the next message is already known to be `Sync`.
    Request { request: Request, precedes_sync: bool },
    /// A message of this kind, which is too large to be read.
    Refused(Kind, Error),
}

pub struct Reader {
    socket: Socket,
    buffer: BytesMut,
    /// How many bytes of a refused message are still to be dropped.
    unwanted: usize,
    /// The memory of a large message. It is kept until the next one is asked for.
    memory: Reservation,
}

impl Reader {
    pub fn new(socket: Socket, budget: &Budget) -> Self {
        Self { socket, buffer: BytesMut::new(), unwanted: 0, memory: budget.reserve() }
    }

    /// Reads at least one byte into the buffer.
    async fn fill(&mut self) -> Result<()> {
        if self.buffer.capacity() - self.buffer.len() < BUFFER_BYTES / 8 {
            self.buffer.reserve(BUFFER_BYTES);
        }
        match self.socket.read_buf(&mut self.buffer).await {
            Ok(1..) => Ok(()),
            _ => Err(disconnected()),
        }
    }

    pub fn is_empty(&self) -> bool {
        self.buffer.is_empty()
    }

    /// Returns the next message. If the future is dropped, the connection must be closed.
    pub async fn next(&mut self) -> Result<Incoming> {
        self.memory.clear();
        let Header { kind, body_bytes: length } = loop {
            let dropped = self.unwanted.min(self.buffer.len());
            self.buffer.advance(dropped);
            self.unwanted -= dropped;
            match Header::decode(&self.buffer)? {
                Some(header) => break header,
                None => self.fill().await?,
            }
        };
        self.buffer.advance(Header::BYTES);
        let body = if length <= BUFFER_BYTES {
            while self.buffer.len() < length {
                self.fill().await?;
            }
            self.buffer.split_to(length).freeze()
        } else {
            match self.large_body(length).await? {
                Ok(body) => body,
                Err(error) => return Ok(Incoming::Refused(kind, error)),
            }
        };
        let precedes_sync = matches!(Header::decode(&self.buffer), Ok(Some(Header::SYNC)));
        Ok(Incoming::Request { request: Request::decode(kind, body), precedes_sync })
    }

    /// Reads a message into memory of its own, so that the buffer stays small, or returns why it is refused. It takes
    /// two steps, so a mere header holds little. Each further step would leave a copy behind, which the allocator keeps
    /// for a while, and which no budget counts.
    async fn large_body(&mut self, length: usize) -> Result<Result<Bytes>> {
        self.unwanted = length;
        if length > Value::max_bytes() {
            let detail =
                format!("A statement, or its parameters, may have {} MiB.", Value::max_bytes() >> 20);
            return Ok(Err(error!(PROGRAM_LIMIT_EXCEEDED, "a message of {length} bytes is too large")
                .with_detail(detail)));
        }
        let mut body = Vec::new();
        while self.unwanted > 0 {
            let start = body.len();
            let more = if start == 0 { self.unwanted.min(FIRST_PART_BYTES) } else { self.unwanted };
            if let Err(error) = self.memory.grow(more) {
                self.memory.clear();
                return Ok(Err(error));
            }
            body.reserve_exact(more);
            body.resize(start + more, 0);
            let (known, missing) = body[start..].split_at_mut(more.min(self.buffer.len()));
            self.buffer.copy_to_slice(known);
            self.socket.read_exact(missing).await.map_err(|_| disconnected())?;
            self.unwanted -= more;
        }
        Ok(Ok(body.into()))
    }
}

//! Splits what a client sends into messages.

use bytes::{Buf, BytesMut};
use sql_session::Request;
use sql_types::{Budget, Error, Reservation, Result, bail, error};
use tokio::io::AsyncReadExt;
use tokio::net::tcp::OwnedReadHalf;

use crate::link::disconnected;

/// The size of the largest message, in bytes.
const MESSAGE_BYTES: usize = 16 << 20;
/// The size beyond which PostgreSQL takes a length for garbage, in bytes.
const PLAUSIBLE_BYTES: usize = 1 << 30;
/// The usual size of the buffer, in bytes. It counts as part of the connection.
const BUFFER_BYTES: usize = 8 << 10;
/// The kind of a message and its length.
const HEADER_BYTES: usize = 5;

pub enum Incoming {
    Request(Request),
    /// A message of this kind, which is too large to be read.
    Refused(u8, Error),
}

pub struct Reader {
    socket: OwnedReadHalf,
    pub buffer: BytesMut,
    /// How many bytes of a refused message are still to be dropped.
    unwanted: usize,
    /// The memory of a large message. It is kept until the next one is asked for.
    memory: Reservation,
}

impl Reader {
    pub fn new(socket: OwnedReadHalf, budget: &Budget) -> Self {
        Self { socket, buffer: BytesMut::new(), unwanted: 0, memory: budget.reserve() }
    }

    /// Reads at least one byte into the buffer.
    pub async fn fill(&mut self) -> Result<()> {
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
        let (kind, length) = loop {
            let dropped = self.unwanted.min(self.buffer.len());
            self.buffer.advance(dropped);
            self.unwanted -= dropped;
            match self.buffer.first_chunk::<HEADER_BYTES>() {
                Some([kind, length @ ..]) => break (*kind, u32::from_be_bytes(*length) as usize),
                None => self.fill().await?,
            }
        };
        let Some(length) = length.checked_sub(4).filter(|length| *length < PLAUSIBLE_BYTES) else {
            bail!(PROTOCOL_VIOLATION, "invalid message length");
        };
        self.buffer.advance(HEADER_BYTES);
        let body = if length <= BUFFER_BYTES {
            while self.buffer.len() < length {
                self.fill().await?;
            }
            self.buffer.split_to(length).freeze()
        } else {
            if let Err(error) = self.admit(length) {
                self.unwanted = length;
                return Ok(Incoming::Refused(kind, error));
            }
            // It gets memory of its own, so that the buffer stays small.
            let (mut body, known) = (vec![0; length], length.min(self.buffer.len()));
            self.buffer.copy_to_slice(&mut body[..known]);
            self.socket.read_exact(&mut body[known..]).await.map_err(|_| disconnected())?;
            body.into()
        };
        Ok(Incoming::Request(Request { kind, body, precedes_sync: self.buffer.starts_with(b"S\0\0\0\x04") }))
    }

    fn admit(&mut self, length: usize) -> Result<()> {
        if length > MESSAGE_BYTES {
            return Err(error!(PROGRAM_LIMIT_EXCEEDED, "a message of {length} bytes is too large")
                .with_detail(format!(
                    "A statement, or its parameters, may have {} MiB.",
                    MESSAGE_BYTES >> 20
                )));
        }
        self.memory.grow(length)
    }
}

//! A client that keeps responses as they were on the wire, so that two servers can be compared.

use std::io;
use std::net::SocketAddr;

use bytes::{Bytes, BytesMut};
use postgres_protocol::IsNull;
use postgres_protocol::message::frontend;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::response::split_message;
use crate::{Column, Response};

/// How a statement is sent, and its rows come back.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Protocol {
    /// One `Query` message.
    Simple,
    /// `Parse`, `Bind` and `Execute`, with rows as text.
    Text,
    /// The same, with binary rows.
    Binary,
}

/// A connection to PostgreSQL or to kv-sql.
#[derive(Debug)]
pub struct Connection {
    socket: TcpStream,
    received: BytesMut,
    /// The process id and the secret of its session.
    key: Bytes,
}

impl Connection {
    /// Connects as the user `postgres`, to the database of that name.
    pub async fn open(address: SocketAddr) -> io::Result<Self> {
        Self::open_as("postgres", address).await
    }

    /// Connects as any user, without a password.
    pub async fn open_as(user: &str, address: SocketAddr) -> io::Result<Self> {
        Self::open_in("postgres", user, address).await
    }

    /// Like [`Connection::open_as`], for any database.
    pub async fn open_in(database: &str, user: &str, address: SocketAddr) -> io::Result<Self> {
        let socket = TcpStream::connect(address).await?;
        socket.set_nodelay(true)?;
        let mut connection = Self { socket, received: BytesMut::new(), key: Bytes::new() };
        let mut startup = BytesMut::new();
        frontend::startup_message(
            [("user", user), ("database", database), ("TimeZone", "UTC")],
            &mut startup,
        )?;
        match connection.exchange(&startup).await?.failure {
            Some(failure) => Err(io::Error::other(failure.message)),
            None => Ok(connection),
        }
    }

    /// Runs statements that must succeed, and returns [`Response::lines`].
    pub async fn rows(&mut self, sql: &str) -> Vec<String> {
        let response = self.query(sql).await;
        assert_eq!(response.failure, None, "{sql}");
        response.lines()
    }

    /// Runs statements in the simple protocol. Panics if the connection breaks.
    pub async fn query(&mut self, sql: &str) -> Response {
        self.send(sql, Protocol::Simple).await.unwrap_or_else(|error| panic!("{sql}: {error}"))
    }

    /// Runs a statement.
    pub async fn send(&mut self, sql: &str, protocol: Protocol) -> io::Result<Response> {
        let mut request = BytesMut::new();
        if protocol == Protocol::Simple {
            frontend::query(sql, &mut request)?;
        } else {
            let format = i16::from(protocol == Protocol::Binary);
            frontend::parse("", sql, [], &mut request)?;
            frontend::bind("", "", [], [(); 0], |(), _| Ok(IsNull::Yes), [format], &mut request)
                .map_err(|_| io::Error::other("cannot encode Bind"))?;
            frontend::describe(b'P', "", &mut request)?;
            frontend::execute("", 0, &mut request)?;
            frontend::sync(&mut request);
        }
        self.exchange(&request).await
    }

    /// Runs `COPY FROM STDIN`. The pieces of the data end anywhere, even within a character.
    pub async fn copy(&mut self, sql: &str, data: &[u8]) -> Response {
        let mut request = BytesMut::new();
        frontend::query(sql, &mut request).unwrap();
        for piece in data.chunks((data.len() / 20 + 1).min(1 << 16)) {
            frontend::CopyData::new(piece).unwrap().write(&mut request);
        }
        frontend::copy_done(&mut request);
        self.exchange(&request).await.unwrap_or_else(|error| panic!("{sql}: {error}"))
    }

    /// Prepares a statement, and returns its columns.
    pub async fn describe(&mut self, sql: &str) -> io::Result<Vec<Column>> {
        let mut request = BytesMut::new();
        frontend::parse("", sql, [], &mut request)?;
        frontend::describe(b'S', "", &mut request)?;
        frontend::sync(&mut request);
        Ok(self.exchange(&request).await?.columns)
    }

    /// Sends any bytes without waiting for a response. [`Connection::exchange`] reads that later.
    pub async fn write(&mut self, request: &[u8]) {
        self.socket.write_all(request).await.unwrap();
    }

    /// Returns the message that cancels its statement, if that is sent on another connection.
    #[must_use]
    pub fn cancel_request(&self) -> Vec<u8> {
        [&(8 + self.key.len() as u32).to_be_bytes()[..], &80_877_102_u32.to_be_bytes(), &self.key].concat()
    }

    /// Sends any messages, and reads up to `ReadyForQuery`, or up to an error after which the server hangs up.
    pub async fn exchange(&mut self, request: &[u8]) -> io::Result<Response> {
        self.socket.write_all(request).await?;
        let mut response = Response::default();
        loop {
            let (kind, body) = match self.message().await {
                Err(_) if response.failure.is_some() => return Ok(response),
                message => message?,
            };
            match kind {
                b'K' => self.key = body,
                b'R' if body != [0; 4][..] => return Err(io::Error::other("the server asks for a password")),
                _ => response.add(kind, body),
            }
            if kind == b'Z' {
                return Ok(response);
            }
        }
    }

    /// Reads the kind and the body of the next message.
    pub async fn message(&mut self) -> io::Result<(u8, Bytes)> {
        loop {
            if let Some(message) = split_message(&mut self.received) {
                return Ok(message);
            }
            self.received.reserve(8192);
            if self.socket.read_buf(&mut self.received).await? == 0 {
                return Err(io::Error::new(io::ErrorKind::UnexpectedEof, "the server hung up"));
            }
        }
    }
}

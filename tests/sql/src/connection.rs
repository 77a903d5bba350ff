//! A client that keeps responses as they were on the wire, so that two servers can be compared.

use std::io;
use std::net::SocketAddr;

use bytes::{Buf, Bytes, BytesMut};
use postgres_protocol::IsNull;
use postgres_protocol::message::frontend;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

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

/// A column of a response.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Column {
    /// The name.
    pub name: String,
    /// The oid of its type, or 0 if a user created that, because such oids differ between servers.
    pub ty: u32,
    /// The modifier of its type.
    pub modifier: i32,
}

/// An error that a server sent.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Failure {
    /// The SQLSTATE.
    pub state: String,
    /// The message.
    pub message: String,
    /// The detail.
    pub detail: String,
    /// Where in the data of `COPY` it is.
    pub context: String,
    /// Where in the statement it is, in characters from 1.
    pub position: String,
    /// The schema, the table, the column and the constraint that it is about.
    pub names: [String; 4],
    /// The function of the server that has reported it.
    pub routine: String,
}

/// Everything up to `ReadyForQuery`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Response {
    /// The columns of the last result.
    pub columns: Vec<Column>,
    /// The rows of all results. One of `COPY` has a single value.
    pub rows: Vec<Vec<Option<Bytes>>>,
    /// The command tags.
    pub tags: Vec<String>,
    /// The error.
    pub failure: Option<Failure>,
    /// `I` outside a transaction block, `T` inside, and `E` in one that has failed.
    pub status: char,
}

impl Response {
    /// Returns the SQLSTATE of the error, if there was one.
    #[must_use]
    pub fn state(&self) -> Option<&str> {
        self.failure.as_ref().map(|failure| &*failure.state)
    }

    /// Returns the rows as psql's unaligned format has them, but with `NULL` spelled out.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        let cell = |cell: &Option<Bytes>| match cell.as_deref().map(|bytes| (bytes, str::from_utf8(bytes))) {
            None => "NULL".to_owned(),
            Some((_, Ok(text))) if !text.contains('\0') => text.to_owned(),
            Some((bytes, _)) => bytes.escape_ascii().to_string(),
        };
        self.rows.iter().map(|row| row.iter().map(cell).collect::<Vec<_>>().join("|")).collect()
    }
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
        let socket = TcpStream::connect(address).await?;
        socket.set_nodelay(true)?;
        let mut connection = Self { socket, received: BytesMut::new(), key: Bytes::new() };
        let mut startup = BytesMut::new();
        frontend::startup_message(
            [("user", user), ("database", "postgres"), ("TimeZone", "UTC")],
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
        for piece in data.chunks(data.len() / 20 + 1) {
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
            let (kind, mut body) = match self.message().await {
                Err(_) if response.failure.is_some() => return Ok(response),
                message => message?,
            };
            match kind {
                b'T' => response.columns = (0..body.get_u16()).map(|_| column(&mut body)).collect(),
                b'D' => response.rows.push((0..body.get_u16()).map(|_| cell(&mut body)).collect()),
                b'd' => response.rows.push(vec![Some(body)]),
                b'K' => self.key = body,
                b'R' if body != [0; 4][..] => return Err(io::Error::other("the server asks for a password")),
                b'C' => response.tags.push(string(&mut body)),
                b'E' => response.failure = Some(failure(body)),
                b'Z' => return Ok(Response { status: body.get_u8().into(), ..response }),
                _ => {}
            }
        }
    }

    async fn message(&mut self) -> io::Result<(u8, Bytes)> {
        loop {
            let length = self.received.get(1..5).map(|mut length| length.get_u32() as usize);
            if let Some(length) = length.filter(|length| self.received.len() > *length) {
                let message = self.received.split_to(1 + length).freeze();
                return Ok((message[0], message.slice(5..)));
            }
            self.received.reserve(8192);
            if self.socket.read_buf(&mut self.received).await? == 0 {
                return Err(io::Error::new(io::ErrorKind::UnexpectedEof, "the server hung up"));
            }
        }
    }
}

fn string(body: &mut Bytes) -> String {
    let text = body.split_to(body.iter().position(|byte| *byte == 0).unwrap());
    body.advance(1);
    String::from_utf8_lossy(&text).into_owned()
}

fn column(body: &mut Bytes) -> Column {
    let name = string(body);
    let (_table, _number) = (body.get_u32(), body.get_i16());
    let (ty, _length, modifier, _format) = (body.get_u32(), body.get_i16(), body.get_i32(), body.get_i16());
    Column { name, ty: if ty < 16_384 { ty } else { 0 }, modifier }
}

fn cell(body: &mut Bytes) -> Option<Bytes> {
    usize::try_from(body.get_i32()).ok().map(|length| body.split_to(length))
}

fn failure(mut body: Bytes) -> Failure {
    let mut failure = Failure::default();
    loop {
        match body.get_u8() {
            0 => return failure,
            b'C' => failure.state = string(&mut body),
            b'M' => failure.message = string(&mut body),
            b'D' => failure.detail = string(&mut body),
            b'W' => failure.context = string(&mut body),
            b'P' => failure.position = string(&mut body),
            b's' => failure.names[0] = string(&mut body),
            b't' => failure.names[1] = string(&mut body),
            b'c' => failure.names[2] = string(&mut body),
            b'n' => failure.names[3] = string(&mut body),
            b'R' => failure.routine = string(&mut body),
            _ => drop(string(&mut body)),
        }
    }
}

//! What a server sends for a request, with the values as they were on the wire.

use bytes::{Buf, Bytes, BytesMut};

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
    /// Takes note of a message from the server.
    pub(crate) fn add(&mut self, kind: u8, mut body: Bytes) {
        match kind {
            b'T' => self.columns = (0..body.get_u16()).map(|_| column(&mut body)).collect(),
            b'D' => self.rows.push((0..body.get_u16()).map(|_| cell(&mut body)).collect()),
            b'd' => self.rows.push(vec![Some(body)]),
            b'C' => self.tags.push(string(&mut body)),
            b'E' => self.failure = Some(failure(body)),
            b'Z' => self.status = body.get_u8().into(),
            _ => {}
        }
    }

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

/// Removes the first message if it is complete, and returns its kind and its body.
pub(crate) fn split_message(received: &mut BytesMut) -> Option<(u8, Bytes)> {
    let length = received.get(1..5)?.get_u32() as usize;
    let message = (received.len() > length).then(|| received.split_to(1 + length).freeze())?;
    Some((message[0], message.slice(5..)))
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

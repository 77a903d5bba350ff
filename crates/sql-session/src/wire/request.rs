//! Decodes the messages of clients.

use bytes::Bytes;
use sql_types::{Oid, Result, bail, error, text};

/// A message from a client.
#[derive(Clone, Debug)]
pub struct Request {
    /// The first byte, which says what kind of message it is.
    pub kind: u8,
    /// What follows the length.
    pub body: Bytes,
    /// Whether the next message is known to be `Sync`. Then a lone `INSERT` needs no reads.
    pub precedes_sync: bool,
}

impl Request {
    /// Returns a simple query.
    #[must_use]
    pub fn query(text: &str) -> Self {
        Self { kind: b'Q', body: [text.as_bytes(), b"\0"].concat().into(), precedes_sync: false }
    }
}

/// The fields of a message that are still to be read.
struct Fields<'a>(&'a [u8]);

impl<'a> Fields<'a> {
    fn bytes(&mut self, length: usize) -> Result<&'a [u8]> {
        self.0
            .split_off(..length)
            .ok_or_else(|| error!(PROTOCOL_VIOLATION, "insufficient data left in message"))
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N]> {
        let mut array = [0; N];
        array.copy_from_slice(self.bytes(N)?);
        Ok(array)
    }

    fn count(&mut self) -> Result<usize> {
        Ok(u16::from_be_bytes(self.array()?).into())
    }

    fn string(&mut self) -> Result<&'a str> {
        let Some(length) = self.0.iter().position(|byte| *byte == 0) else {
            bail!(PROTOCOL_VIOLATION, "invalid string in message");
        };
        let string = self.bytes(length)?;
        self.bytes(1)?;
        text::from_bytes(string)
    }

    fn formats(&mut self) -> Result<Formats> {
        let is_binary = |fields: &mut Self| match i16::from_be_bytes(fields.array()?) {
            0 => Ok(false),
            1 => Ok(true),
            code => bail!(INVALID_PARAMETER_VALUE, "unsupported format code: {code}"),
        };
        Ok(match self.count()? {
            0 => Formats::TEXT,
            1 => Formats::All(is_binary(self)?),
            count => Formats::Each((0..count).map(|_| is_binary(self)).collect::<Result<_>>()?),
        })
    }

    fn end<T>(self, message: T) -> Result<T> {
        if self.0.is_empty() { Ok(message) } else { bail!(PROTOCOL_VIOLATION, "invalid message format") }
    }
}

/// Which values of a row, or which parameters, are binary.
#[derive(Clone, Debug)]
pub(crate) enum Formats {
    All(bool),
    Each(std::sync::Arc<[bool]>),
}

impl Formats {
    pub const TEXT: Self = Self::All(false);

    pub fn is_binary(&self, position: usize) -> bool {
        match self {
            Self::All(is_binary) => *is_binary,
            Self::Each(list) => list.get(position) == Some(&true),
        }
    }

    /// Returns the number of formats if they do not fit this number of values.
    pub fn misfit(&self, values: usize) -> Option<usize> {
        match self {
            Self::Each(list) if list.len() != values => Some(list.len()),
            _ => None,
        }
    }
}

/// Returns the text of a simple query.
pub(crate) fn query(body: &[u8]) -> Result<&str> {
    let mut fields = Fields(body);
    let text = fields.string()?;
    fields.end(text)
}

/// Prepares a statement.
pub(crate) struct Parse<'a> {
    pub name: &'a str,
    pub text: &'a str,
    /// The types of the first parameters. 0 leaves one open.
    pub types: Vec<Oid>,
}

impl<'a> Parse<'a> {
    pub fn decode(body: &'a [u8]) -> Result<Self> {
        let mut fields = Fields(body);
        let (name, text) = (fields.string()?, fields.string()?);
        let types =
            (0..fields.count()?).map(|_| fields.array().map(Oid::from_be_bytes)).collect::<Result<_>>()?;
        fields.end(Self { name, text, types })
    }
}

/// Makes a portal from a prepared statement.
pub(crate) struct Bind<'a> {
    pub portal: &'a str,
    pub statement: &'a str,
    pub parameter_formats: Formats,
    pub parameters: Vec<Option<&'a [u8]>>,
    pub result_formats: Formats,
}

impl<'a> Bind<'a> {
    pub fn decode(body: &'a [u8]) -> Result<Self> {
        let mut fields = Fields(body);
        let (portal, statement, parameter_formats) = (fields.string()?, fields.string()?, fields.formats()?);
        let parameters = (0..fields.count()?)
            .map(|_| match i32::from_be_bytes(fields.array()?) {
                -1 => Ok(None),
                length => fields.bytes(usize::try_from(length).unwrap_or(usize::MAX)).map(Some),
            })
            .collect::<Result<_>>()?;
        let result_formats = fields.formats()?;
        fields.end(Self { portal, statement, parameter_formats, parameters, result_formats })
    }
}

/// Runs a portal.
pub(crate) struct Execute<'a> {
    pub portal: &'a str,
    /// After how many rows the portal is suspended.
    pub limit: Option<u64>,
}

impl<'a> Execute<'a> {
    pub fn decode(body: &'a [u8]) -> Result<Self> {
        let mut fields = Fields(body);
        let portal = fields.string()?;
        let limit = u64::try_from(i32::from_be_bytes(fields.array()?)).ok().filter(|rows| *rows > 0);
        fields.end(Self { portal, limit })
    }
}

/// What to describe or to close.
pub(crate) enum Target<'a> {
    Statement(&'a str),
    Portal(&'a str),
}

impl<'a> Target<'a> {
    pub fn decode(body: &'a [u8]) -> Result<Self> {
        let mut fields = Fields(body);
        match (fields.array()?, fields.string()?) {
            ([b'S'], name) => fields.end(Self::Statement(name)),
            ([b'P'], name) => fields.end(Self::Portal(name)),
            ([kind], _) => bail!(PROTOCOL_VIOLATION, "invalid message subtype {kind}"),
        }
    }
}

//! The messages that a client sends in a session.

use std::sync::Arc;

use bytes::Bytes;
use sql_types::{Error, Oid, Result, bail};

use crate::fields::Fields;
use crate::{Formats, Kind};

/// A message from a client.
#[derive(Debug)]
pub enum Request {
    /// Runs the statements of a text.
    Query(Arc<str>),
    /// Prepares a statement.
    Parse(Parse),
    /// Makes a portal from a prepared statement.
    Bind(Bind),
    /// Asks for the parameters and the columns of a statement or a portal.
    Describe(Target),
    /// Runs a portal.
    Execute(Execute),
    /// Drops a statement or a portal.
    Close(Target),
    /// Asks for the responses so far.
    Flush,
    /// Ends a batch of the extended protocol.
    Sync,
    /// Calls a function through the fast-path interface. The arguments are not decoded.
    FunctionCall,
    /// A part of the data of `COPY FROM`.
    CopyData(Bytes),
    /// Ends the data of `COPY FROM`.
    CopyDone,
    /// Aborts `COPY FROM`, with a reason that need not be UTF-8.
    CopyFail(Bytes),
    /// Ends the session.
    Terminate,
    /// A message whose type has no meaning in a session.
    Unexpected(Kind),
    /// A message whose body cannot be decoded. The session reports the error when the message has its turn, and ignores
    /// it if an earlier message of the batch has failed.
    Malformed(Kind, Error),
}

impl Request {
    /// Decodes the body of a message.
    #[must_use]
    pub fn decode(kind: Kind, body: Bytes) -> Self {
        let mut fields = Fields(&body);
        let decoded = match kind {
            Kind::Query => fields.string().and_then(|text| fields.end(Self::Query(text.into()))),
            Kind::Parse => Parse::decode(fields).map(Self::Parse),
            Kind::Bind => Bind::decode(&body).map(Self::Bind),
            Kind::Describe => Target::decode(fields).map(Self::Describe),
            Kind::Execute => Execute::decode(fields).map(Self::Execute),
            Kind::Close => Target::decode(fields).map(Self::Close),
            Kind::Flush => fields.end(Self::Flush),
            Kind::Sync => fields.end(Self::Sync),
            Kind::FunctionCall => Ok(Self::FunctionCall),
            Kind::CopyData => Ok(Self::CopyData(body)),
            Kind::CopyDone => Ok(Self::CopyDone),
            Kind::CopyFail => {
                let end = body.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
                Ok(Self::CopyFail(body.slice(..end)))
            }
            Kind::Terminate => Ok(Self::Terminate),
            Kind::Password | Kind::Unknown(_) => Ok(Self::Unexpected(kind)),
        };
        decoded.unwrap_or_else(|error| Self::Malformed(kind, error))
    }

    /// Appends a body from which [`Request::decode`] gives this message again. It returns `None` for a message that is
    /// not part of a statement, or that was not decoded.
    pub fn encode(&self, out: &mut Vec<u8>) -> Option<()> {
        let mut string =
            |prefix: &[u8], text: &str| out.extend([prefix, text.as_bytes(), &[0]].into_iter().flatten());
        match self {
            Self::Query(text) => string(b"", text),
            Self::Parse(Parse { name, text, types }) => {
                [name, &**text].into_iter().for_each(|text| string(b"", text));
                out.extend((types.len() as u16).to_be_bytes());
                out.extend(types.iter().flat_map(|oid| oid.to_be_bytes()));
            }
            Self::Bind(bind) => out.extend_from_slice(&bind.parameters.body),
            Self::Describe(Target::Statement(name)) | Self::Close(Target::Statement(name)) => {
                string(b"S", name)
            }
            Self::Describe(Target::Portal(name)) | Self::Close(Target::Portal(name)) => string(b"P", name),
            Self::Execute(Execute { portal, limit }) => {
                string(b"", portal);
                out.extend((limit.unwrap_or(0) as u32).to_be_bytes());
            }
            Self::Flush | Self::Sync => {}
            _ => return None,
        }
        Some(())
    }

    /// Returns the type of the message.
    #[must_use]
    pub fn kind(&self) -> Kind {
        match self {
            Self::Query(_) => Kind::Query,
            Self::Parse(_) => Kind::Parse,
            Self::Bind(_) => Kind::Bind,
            Self::Describe(_) => Kind::Describe,
            Self::Execute(_) => Kind::Execute,
            Self::Close(_) => Kind::Close,
            Self::Flush => Kind::Flush,
            Self::Sync => Kind::Sync,
            Self::FunctionCall => Kind::FunctionCall,
            Self::CopyData(_) => Kind::CopyData,
            Self::CopyDone => Kind::CopyDone,
            Self::CopyFail(_) => Kind::CopyFail,
            Self::Terminate => Kind::Terminate,
            Self::Unexpected(kind) | Self::Malformed(kind, _) => *kind,
        }
    }

    /// Returns roughly how much memory the message takes, in bytes.
    #[must_use]
    pub fn size(&self) -> usize {
        let contents = match self {
            Self::Query(text) => text.len(),
            Self::Parse(Parse { name, text, types }) => name.len() + text.len() + size_of_val(&types[..]),
            Self::Bind(bind) => {
                let formats = bind.parameter_formats.size() + bind.result_formats.size();
                bind.portal.len() + bind.statement.len() + formats + bind.parameters.body.len()
            }
            Self::Describe(Target::Statement(name) | Target::Portal(name))
            | Self::Close(Target::Statement(name) | Target::Portal(name))
            | Self::Execute(Execute { portal: name, .. }) => name.len(),
            Self::CopyData(bytes) | Self::CopyFail(bytes) => bytes.len(),
            Self::Malformed(_, error) => size_of_val(&**error) + error.message.len(),
            Self::Flush
            | Self::Sync
            | Self::FunctionCall
            | Self::CopyDone
            | Self::Terminate
            | Self::Unexpected(_) => 0,
        };
        size_of::<Self>() + contents
    }
}

/// The contents of [`Request::Parse`].
#[derive(Debug)]
pub struct Parse {
    /// The name of the statement, which may be empty.
    pub name: String,
    /// The SQL.
    pub text: Arc<str>,
    /// The types of the first parameters. 0 leaves a type open.
    pub types: Vec<Oid>,
}

impl Parse {
    fn decode(mut fields: Fields<'_>) -> Result<Self> {
        let (name, text) = (fields.string()?.to_owned(), fields.string()?.into());
        let types =
            (0..fields.count()?).map(|_| fields.array().map(Oid::from_be_bytes)).collect::<Result<_>>()?;
        fields.end(Self { name, text, types })
    }
}

/// The contents of [`Request::Bind`].
#[derive(Debug)]
pub struct Bind {
    /// The name of the portal, which may be empty.
    pub portal: String,
    /// The name of the statement, which may be empty.
    pub statement: String,
    /// The formats of `parameters`.
    pub parameter_formats: Formats,
    /// The values of the parameters.
    pub parameters: Parameters,
    /// The formats in which the client wants the columns of the result.
    pub result_formats: Formats,
}

impl Bind {
    fn decode(body: &Bytes) -> Result<Self> {
        let mut fields = Fields(body);
        let (portal, statement) = (fields.string()?.to_owned(), fields.string()?.to_owned());
        let (parameter_formats, count) = (fields.formats()?, fields.count()?);
        let parameters = Parameters { body: body.clone(), start: body.len() - fields.0.len(), count };
        (0..count).try_for_each(|_| fields.value().map(drop))?;
        let result_formats = fields.formats()?;
        fields.end(Self { portal, statement, parameter_formats, parameters, result_formats })
    }
}

/// The values of the parameters of a statement. They stay in their message, because they may be large.
#[derive(Debug)]
pub struct Parameters {
    body: Bytes,
    /// Where the first value starts in `body`. All lengths have been checked.
    start: usize,
    count: usize,
}

impl Parameters {
    /// Returns the bytes of each value, or `None` for NULL.
    pub fn values(&self) -> impl ExactSizeIterator<Item = Option<&[u8]>> {
        let mut fields = Fields(&self.body[self.start..]);
        (0..self.count).map(move |_| fields.value().unwrap_or_default())
    }
}

/// The contents of [`Request::Execute`].
#[derive(Debug)]
pub struct Execute {
    /// The name of the portal, which may be empty.
    pub portal: String,
    /// After how many rows the portal is suspended.
    pub limit: Option<u64>,
}

impl Execute {
    fn decode(mut fields: Fields<'_>) -> Result<Self> {
        let portal = fields.string()?.to_owned();
        let limit = u64::try_from(i32::from_be_bytes(fields.array()?)).ok().filter(|rows| *rows > 0);
        fields.end(Self { portal, limit })
    }
}

/// What to describe or to close.
#[derive(Debug)]
pub enum Target {
    /// The prepared statement with this name.
    Statement(String),
    /// The portal with this name.
    Portal(String),
}

impl Target {
    fn decode(mut fields: Fields<'_>) -> Result<Self> {
        match (fields.array()?, fields.string()?) {
            ([b'S'], name) => fields.end(Self::Statement(name.to_owned())),
            ([b'P'], name) => fields.end(Self::Portal(name.to_owned())),
            ([kind], _) => bail!(PROTOCOL_VIOLATION, "invalid message subtype {kind}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BIND: &[u8] = b"p\0s\0\0\x01\0\x01\0\x02\xff\xff\xff\xff\0\0\0\x02ab\0\0";

    #[test]
    fn parameters_are_found_in_their_message() {
        let Request::Bind(bind) = Request::decode(Kind::Bind, BIND.into()) else { panic!("it is no Bind") };
        assert_eq!((&*bind.portal, &*bind.statement), ("p", "s"));
        assert_eq!(Vec::from_iter(bind.parameters.values()), [None, Some(&b"ab"[..])]);
        assert!(bind.parameter_formats.is_binary(1) && !bind.result_formats.is_binary(0));
    }

    #[test]
    fn a_message_that_is_too_short_or_too_long_is_malformed() {
        let bodies = (0..BIND.len()).map(|length| BIND[..length].to_vec()).chain([[BIND, b"\0"].concat()]);
        for body in bodies {
            assert!(matches!(Request::decode(Kind::Bind, body.into()), Request::Malformed(Kind::Bind, _)));
        }
    }

    #[test]
    fn the_messages_of_statements_are_encoded_as_they_came() {
        for (kind, body) in [
            (Kind::Query, &b"SELECT 1\0"[..]),
            (Kind::Parse, b"s\0SELECT $1\0\0\x01\0\0\0\x17"),
            (Kind::Bind, BIND),
            (Kind::Describe, b"Ss\0"),
            (Kind::Close, b"Pp\0"),
            (Kind::Execute, b"p\0\0\0\0\x07"),
            (Kind::Sync, b""),
        ] {
            let mut encoded = Vec::new();
            assert_eq!(Request::decode(kind, body.into()).encode(&mut encoded), Some(()));
            assert_eq!(encoded, body);
        }
    }

    #[test]
    fn every_message_keeps_its_type() {
        for byte in 0..=u8::MAX {
            for body in [&b""[..], b"\0", b"\xff\0", b"S\0", b"\0\0\0\0", b"\0\0\0\0\0", BIND] {
                assert_eq!(u8::from(Request::decode(byte.into(), body.into()).kind()), byte);
            }
        }
    }
}

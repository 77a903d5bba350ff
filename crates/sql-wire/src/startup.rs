//! The messages that a client sends before its session starts.

use bytes::Buf;
use sql_types::{Error, Result, bail, error, text};

use crate::{Response, truncate_name};

/// The newest minor version of protocol 3 that the gateway speaks.
const NEWEST_MINOR: u16 = 2;
/// The major version of first messages that start no session. The minor one says what they ask for.
const SPECIAL: u16 = 1234;
const CANCEL: u16 = 5678;
const TLS: u16 = 5679;
const GSSAPI: u16 = 5680;
/// The size of the largest first message, in bytes.
const PACKET_BYTES: usize = 10_000;
/// What the names of extensions of the protocol begin with.
const EXTENSION: &str = "_pq_.";

/// Returns how many bytes follow the length of a message of the handshake. There are at least four.
pub fn packet_body_bytes(length: u32) -> Result<usize> {
    match length as usize {
        length @ 8..=PACKET_BYTES => Ok(length - 4),
        _ => bail!(PROTOCOL_VIOLATION, "invalid startup packet: kv-sql speaks the protocol of PostgreSQL"),
    }
}

/// Splits a first message into its major and minor version, and the rest.
fn split_version(packet: &[u8]) -> Option<((u16, u16), &[u8])> {
    let (mut version, rest) = packet.split_at_checked(4)?;
    Some(((version.get_u16(), version.get_u16()), rest))
}

/// The encryption that a client asks for before its greeting.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Encryption {
    /// `SSLRequest`.
    Tls,
    /// `GSSENCRequest`.
    Gssapi,
}

impl Encryption {
    /// The response with which the server agrees to TLS.
    pub const ACCEPTED: &[u8] = b"S";
    /// The response with which the server declines.
    pub const DECLINED: &[u8] = b"N";

    /// Decodes the body of a first message, if it asks for encryption.
    #[must_use]
    pub fn decode(packet: &[u8]) -> Option<Self> {
        match split_version(packet)?.0 {
            (SPECIAL, TLS) => Some(Self::Tls),
            (SPECIAL, GSSAPI) => Some(Self::Gssapi),
            _ => None,
        }
    }
}

/// What a client has come for.
pub enum Greeting {
    /// It wants a session.
    Start(Startup),
    /// It wants to cancel the statement of another session.
    Cancel {
        /// The number of that session.
        process_id: i32,
        /// The secret of that session.
        secret: i32,
    },
}

impl Greeting {
    /// Decodes the body of a first message.
    pub fn decode(packet: &[u8]) -> Result<Self> {
        match split_version(packet) {
            Some(((SPECIAL, CANCEL), mut rest)) if rest.len() == 8 => {
                Ok(Self::Cancel { process_id: rest.get_i32(), secret: rest.get_i32() })
            }
            Some(((3, minor_version), rest)) => {
                let startup = Startup { minor_version, parameters: parameters(rest)? };
                startup.user()?;
                Ok(Self::Start(startup))
            }
            Some(((major, minor), _)) => bail!(
                FEATURE_NOT_SUPPORTED,
                "unsupported frontend protocol {major}.{minor}: server supports 3.0 to 3.{NEWEST_MINOR}"
            ),
            None => bail!(PROTOCOL_VIOLATION, "insufficient data left in message"),
        }
    }
}

/// A request for a session.
pub struct Startup {
    minor_version: u16,
    /// If several parameters have the same name, the last counts.
    parameters: Vec<(String, String)>,
}

impl Startup {
    fn get(&self, key: &str) -> Option<&str> {
        let found = self.parameters.iter().rfind(|(name, _)| name == key);
        found.map(|(_, value)| value.as_str()).filter(|value| !value.is_empty())
    }

    /// Returns the name of the user.
    pub fn user(&self) -> Result<&str> {
        let missing = || {
            error!(INVALID_AUTHORIZATION_SPECIFICATION, "no PostgreSQL user name specified in startup packet")
        };
        self.get("user").map(truncate_name).ok_or_else(missing)
    }

    /// Returns the name of the database, which is that of the user by default.
    pub fn database(&self) -> Result<&str> {
        self.get("database").map_or_else(|| self.user(), |name| Ok(truncate_name(name)))
    }

    /// Returns the settings that the session is to start with.
    pub fn settings(&self) -> Result<Vec<(String, String)>> {
        if self.get("replication").is_some_and(|value| !["false", "off", "no", "0"].contains(&value)) {
            return Err(Error::unsupported("replication"));
        }
        let mut settings = options(self.get("options").unwrap_or_default())?;
        let is_setting = |key: &str| {
            !["user", "database", "options", "replication"].contains(&key) && !key.starts_with(EXTENSION)
        };
        settings.extend(self.parameters.iter().filter(|(key, _)| is_setting(key)).cloned());
        Ok(settings)
    }

    /// Returns `NegotiateProtocolVersion` if the client has asked for more than the gateway speaks, and otherwise nothing.
    #[must_use]
    pub fn negotiation(&self) -> Vec<u8> {
        let names = self.parameters.iter().map(|(name, _)| name.as_str());
        let unknown_options = &Vec::from_iter(names.filter(|name| name.starts_with(EXTENSION)));
        if self.minor_version <= NEWEST_MINOR && unknown_options.is_empty() {
            return Vec::new();
        }
        let minor_version = self.minor_version.min(NEWEST_MINOR);
        Response::NegotiateProtocolVersion { minor_version, unknown_options }.to_vec()
    }
}

/// The message `SASLInitialResponse`, with which a client begins to prove who it is.
pub struct SaslStart<'a> {
    /// The mechanism that the client has chosen.
    pub mechanism: &'a str,
    /// The first message of that mechanism.
    pub data: &'a str,
}

impl<'a> SaslStart<'a> {
    /// Decodes the body of the message, unless it is malformed.
    #[must_use]
    pub fn decode(body: &'a [u8]) -> Option<Self> {
        let (mechanism, rest) = body.split_at(body.iter().position(|byte| *byte == 0)?);
        // The end of the name and the length of the data come before the data.
        Some(Self { mechanism: str::from_utf8(mechanism).ok()?, data: str::from_utf8(rest.get(5..)?).ok()? })
    }
}

fn parameters(packet: &[u8]) -> Result<Vec<(String, String)>> {
    // Each string ends with a zero byte, and an empty name ends the list.
    let strings = Vec::from_iter(packet.split(|byte| *byte == 0));
    let decode = |[name, value]: &[&[u8]; 2]| {
        let value = match *name {
            // It is often the name of a file, in the encoding of the client's system.
            b"application_name" => String::from_utf8_lossy(value).into_owned(),
            _ => text::from_bytes(value)?.to_owned(),
        };
        Ok((text::from_bytes(name)?.to_owned(), value))
    };
    match strings.as_chunks() {
        ([pairs @ .., [[], []]], []) => pairs.iter().map(decode).collect(),
        _ => bail!(PROTOCOL_VIOLATION, "invalid startup packet layout: expected terminator as last byte"),
    }
}

/// Reads settings such as `-c a=1 --b=2`. A backslash makes the next character part of the word.
fn options(text: &str) -> Result<Vec<(String, String)>> {
    let (mut words, mut word, mut letters) = (Vec::new(), String::new(), text.chars());
    while let Some(letter) = letters.next() {
        match letter {
            '\\' => word.extend(letters.next()),
            _ if letter.is_ascii_whitespace() => words.push(std::mem::take(&mut word)),
            _ => word.push(letter),
        }
    }
    let mut words = words.iter().chain([&word]).map(String::as_str).filter(|word| !word.is_empty());
    let mut settings = Vec::new();
    while let Some(word) = words.next() {
        let setting = match word.strip_prefix("-c").or_else(|| word.strip_prefix("--")) {
            Some("") => words.next(),
            setting => setting,
        };
        let Some((name, value)) = setting.and_then(|setting| setting.split_once('=')) else {
            return Err(error!(SYNTAX_ERROR, "invalid command-line argument for server process: {word}")
                .with_hint("Use -c name=value."));
        };
        settings.push((name.replace('-', "_"), value.to_owned()));
    }
    Ok(settings)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_are_split_as_by_postgresql() {
        let settings = options(r" -c a=1  -cb=x\ y --c-d=\\=").unwrap();
        assert_eq!(settings, [("a", "1"), ("b", "x y"), ("c_d", r"\=")].map(|(a, b)| (a.into(), b.into())));
        for text in ["-c", "-c a", "a=1", "-x"] {
            assert_eq!(options(text).unwrap_err().state.0, "42601", "{text}");
        }
    }
}

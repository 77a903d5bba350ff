//! The first messages of a connection.

use bytes::{Buf, BufMut, Bytes};
use sql_catalog::Role;
use sql_session::Login;
use sql_types::{Error, Result, bail, error, text};
use tls::{Acceptor, Stream};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::registry::Seat;
use crate::socket::{Socket, disconnected};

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
/// The length of the longest name of a user or a database, in bytes.
const NAME_BYTES: usize = 63;

/// What a client has come for.
pub enum Greeting {
    Start(Startup),
    Cancel { process_id: i32, secret: i32 },
}

/// A request for a session.
pub struct Startup {
    minor_version: u16,
    /// Of those with the same name, the last one counts.
    parameters: Vec<(String, String)>,
}

impl Startup {
    fn get(&self, key: &str) -> Option<&str> {
        let found = self.parameters.iter().rfind(|(name, _)| name == key);
        found.map(|(_, value)| value.as_str()).filter(|value| !value.is_empty())
    }

    pub fn user(&self) -> Result<&str> {
        let missing = || {
            error!(INVALID_AUTHORIZATION_SPECIFICATION, "no PostgreSQL user name specified in startup packet")
        };
        self.get("user").map(cut).ok_or_else(missing)
    }
}

fn cut(name: &str) -> &str {
    &name[..name.floor_char_boundary(NAME_BYTES)]
}

/// Turns TLS on if the client asks for it and there are certificates, and reads the first message.
///
/// It never reads ahead, so nothing that was sent in the clear can pass for encrypted.
pub async fn greet(
    socket: TcpStream,
    certificates: Option<&tls::Server>,
) -> Result<(Socket, Result<Greeting>)> {
    // The login is bound to this certificate, even if it is renewed meanwhile.
    let loaded = certificates.map(tls::Server::current);
    let acceptor = loaded.as_ref().map(|loaded| &loaded.clients);
    let accept = async |acceptor: &Acceptor, socket| {
        acceptor.accept(socket).await.map_err(|error| error!(CONNECTION_FAILURE, "TLS has failed: {error}"))
    };
    // With `sslnegotiation=direct`, a client begins with TLS.
    let mut stream = match acceptor {
        Some(acceptor) => accept(acceptor, socket).await?,
        None => Stream::Plain(socket),
    };
    loop {
        let mut packet = match packet(&mut stream).await {
            Ok(packet) => packet,
            Err(error) => return Ok((Socket::new(stream, acceptor), Err(error))),
        };
        stream = match ((packet.get_u16(), packet.get_u16()), stream, acceptor) {
            ((SPECIAL, TLS), Stream::Plain(mut socket), Some(acceptor)) => {
                socket.write_all(b"S").await.map_err(|_| disconnected())?;
                accept(acceptor, socket).await?
            }
            ((SPECIAL, TLS | GSSAPI), Stream::Plain(mut socket), _) => {
                socket.write_all(b"N").await.map_err(|_| disconnected())?;
                Stream::Plain(socket)
            }
            (version, stream, _) => return Ok((Socket::new(stream, acceptor), greeting(version, packet))),
        };
    }
}

fn greeting(version: (u16, u16), mut packet: Bytes) -> Result<Greeting> {
    match version {
        (SPECIAL, CANCEL) if packet.len() == 8 => {
            Ok(Greeting::Cancel { process_id: packet.get_i32(), secret: packet.get_i32() })
        }
        (3, minor_version) => {
            let startup = Startup { minor_version, parameters: parameters(&packet)? };
            startup.user()?;
            Ok(Greeting::Start(startup))
        }
        (major, minor) => bail!(
            FEATURE_NOT_SUPPORTED,
            "unsupported frontend protocol {major}.{minor}: server supports 3.0 to 3.{NEWEST_MINOR}"
        ),
    }
}

/// Reads a message of the handshake from its length on, and returns what follows that: at least four bytes.
pub async fn packet(stream: &mut (impl AsyncRead + Unpin)) -> Result<Bytes> {
    let length = stream.read_u32().await.map_err(|_| disconnected())? as usize;
    if !(8..=PACKET_BYTES).contains(&length) {
        bail!(PROTOCOL_VIOLATION, "invalid startup packet: kv-sql speaks the protocol of PostgreSQL");
    }
    let mut packet = vec![0; length - 4];
    stream.read_exact(&mut packet).await.map_err(|_| disconnected())?;
    Ok(packet.into())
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

/// Returns who a client says it is, and the settings that it asks for.
pub fn login(startup: &Startup, role: &Role, socket: &Socket, process_id: i32) -> Result<Login> {
    let given = |key| startup.get(key);
    let user = startup.user()?;
    if given("replication").is_some_and(|value| !["false", "off", "no", "0"].contains(&value)) {
        return Err(Error::unsupported("replication"));
    }
    let mut settings = options(given("options").unwrap_or_default())?;
    let is_setting = |key: &str| {
        !["user", "database", "options", "replication"].contains(&key) && !key.starts_with(EXTENSION)
    };
    settings.extend(startup.parameters.clone().into_iter().filter(|(key, _)| is_setting(key)));
    Ok(Login {
        user: user.to_owned(),
        role: role.id,
        is_superuser: role.is_superuser,
        is_encrypted: socket.is_encrypted(),
        database: given("database").map_or(user, cut).to_owned(),
        settings,
        process_id,
        seed: rand::random(),
    })
}

/// Returns a message for a client.
pub fn message(kind: u8, body: &[&[u8]]) -> Vec<u8> {
    let body = body.concat();
    [&[kind][..], &(4 + body.len() as u32).to_be_bytes(), &body].concat()
}

/// Returns `NegotiateProtocolVersion` if the client has asked for more than the gateway speaks, and otherwise nothing.
pub fn negotiation(startup: &Startup) -> Vec<u8> {
    let names = startup.parameters.iter().map(|(name, _)| name);
    let extensions = Vec::from_iter(names.filter(|name| name.starts_with(EXTENSION)));
    if startup.minor_version <= NEWEST_MINOR && extensions.is_empty() {
        return Vec::new();
    }
    let mut body = Vec::new();
    body.put_u16(3);
    body.put_u16(startup.minor_version.min(NEWEST_MINOR));
    body.put_u32(extensions.len() as u32);
    body.extend(extensions.iter().flat_map(|name| name.bytes().chain([0])));
    message(b'v', &[&body])
}

/// Returns `AuthenticationOk` and `BackendKeyData`.
pub fn welcome(seat: &Seat<'_>) -> Vec<u8> {
    [message(b'R', &[&[0; 4]]), message(b'K', &[&seat.process_id.to_be_bytes(), &seat.secret.to_be_bytes()])]
        .concat()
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

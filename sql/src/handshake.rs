//! The first messages of a connection.

use bytes::BytesMut;
use pgwire::error::PgWireResult;
use pgwire::messages::cancel::CancelRequest;
use pgwire::messages::startup::{
    Authentication, BackendKeyData, NegotiateProtocolVersion, SecretKey, Startup,
};
use pgwire::messages::{DecodeContext, Message, PgWireFrontendMessage, SslNegotiationMetaMessage};
use sql_session::Login;
use sql_types::{Error, Result, bail, error};
use tokio::io::AsyncWriteExt;
use tokio::net::tcp::OwnedWriteHalf;

use crate::link::disconnected;
use crate::reader::Reader;
use crate::registry::Seat;

/// The newest minor version of protocol 3 that the gateway speaks.
const NEWEST_MINOR: u16 = 2;
/// What the names of extensions of the protocol begin with.
const EXTENSION: &str = "_pq_.";
/// The length of the longest name of a user or a database, in bytes.
const NAME_BYTES: usize = 63;

/// What a client has come for.
pub enum Greeting {
    Start(Startup),
    Cancel(CancelRequest),
}

/// Reads the first message, after declining any requests for encryption.
pub async fn greeting(reader: &mut Reader, socket: &mut OwnedWriteHalf) -> Result<Greeting> {
    let mut context = DecodeContext::default();
    loop {
        let message = PgWireFrontendMessage::decode(&mut reader.buffer, &context);
        match message
            .map_err(|_| error!(PROTOCOL_VIOLATION, "invalid startup packet: kv-sql speaks protocol 3"))?
        {
            None => reader.fill().await?,
            Some(PgWireFrontendMessage::SslNegotiation(SslNegotiationMetaMessage::None)) => {
                context.awaiting_frontend_ssl = false;
            }
            Some(PgWireFrontendMessage::SslNegotiation(_)) => {
                socket.write_all(b"N").await.map_err(|_| disconnected())?
            }
            Some(PgWireFrontendMessage::CancelRequest(request)) => return Ok(Greeting::Cancel(request)),
            Some(PgWireFrontendMessage::Startup(startup)) => return Ok(Greeting::Start(startup)),
            Some(_) => bail!(PROTOCOL_VIOLATION, "invalid startup packet"),
        }
    }
}

/// Returns who a client says it is, and the settings that it asks for.
pub fn login(startup: &Startup, process_id: i32) -> Result<Login> {
    let given = |key: &str| startup.parameters.get(key).map(String::as_str).filter(|value| !value.is_empty());
    let Some(user) = given("user") else {
        bail!(INVALID_AUTHORIZATION_SPECIFICATION, "no PostgreSQL user name specified in startup packet");
    };
    if given("replication").is_some_and(|value| !["false", "off", "no", "0"].contains(&value)) {
        return Err(Error::unsupported("replication"));
    }
    let mut settings = options(given("options").unwrap_or_default())?;
    let is_setting = |key: &str| {
        !["user", "database", "options", "replication"].contains(&key) && !key.starts_with(EXTENSION)
    };
    settings.extend(startup.parameters.clone().into_iter().filter(|(key, _)| is_setting(key)));
    let cut = |name: &str| name[..name.floor_char_boundary(NAME_BYTES)].to_owned();
    Ok(Login {
        user: cut(user),
        database: cut(given("database").unwrap_or(user)),
        settings,
        process_id,
        seed: rand::random(),
    })
}

/// Returns the messages that accept a client.
pub fn welcome(startup: &Startup, seat: &Seat<'_>) -> PgWireResult<BytesMut> {
    let mut out = BytesMut::new();
    let extensions =
        Vec::from_iter(startup.parameters.keys().filter(|key| key.starts_with(EXTENSION)).cloned());
    if startup.protocol_number_minor > NEWEST_MINOR || !extensions.is_empty() {
        let version = 3 << 16 | i32::from(startup.protocol_number_minor.min(NEWEST_MINOR));
        NegotiateProtocolVersion::new(version, extensions).encode(&mut out)?;
    }
    Authentication::Ok.encode(&mut out)?;
    BackendKeyData::new(seat.process_id, SecretKey::I32(seat.secret)).encode(&mut out)?;
    Ok(out)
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

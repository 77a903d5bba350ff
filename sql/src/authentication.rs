//! Finds out which role a client is.
//!
//! A gateway with a certificate requires TLS and a password. One without listens only on loopback, and believes its clients.

use bytes::Bytes;
use scram::{Exchange, MECHANISM, Refusal, Verifier};
use sql_catalog::{Role, SUPERUSER};
use sql_types::{Error, Result, bail, error};
use tokio::io::AsyncReadExt;

use crate::connection::Shared;
use crate::handshake::{message, packet};
use crate::socket::{Socket, disconnected};

/// The codes of `AuthenticationSASL`, `AuthenticationSASLContinue` and `AuthenticationSASLFinal`.
const SASL: [u32; 3] = [10, 11, 12];

pub async fn authenticate(user: &str, socket: &mut Socket, shared: &Shared) -> Result<Role> {
    let needs_password = shared.certificates.is_some();
    if needs_password && !socket.is_encrypted() {
        return Err(error!(INVALID_AUTHORIZATION_SPECIFICATION, "kv-sql requires TLS")
            .with_hint("Connect with sslmode=verify-full."));
    }
    let role = shared.database.refresh().await?.role_named(user).map(|role| Role::clone(role));
    if needs_password {
        let verifier = role.as_ref().and_then(|role| Verifier::parse(role.verifier.as_deref()?));
        let verifier = verifier.unwrap_or_else(|| Verifier::impossible(user, &shared.secret));
        check_password(user, verifier, socket).await?;
    }
    match role {
        Some(role) if role.can_login => Ok(role),
        None if !needs_password => Ok(Role { id: SUPERUSER, is_superuser: true, ..Role::default() }),
        _ => bail!(INVALID_AUTHORIZATION_SPECIFICATION, "role \"{user}\" is not permitted to log in"),
    }
}

async fn check_password(user: &str, verifier: Verifier, socket: &mut Socket) -> Result<()> {
    let refused = |refusal| match refusal {
        Refusal::Malformed => malformed(),
        Refusal::WrongPassword => {
            tracing::warn!(?user, "a client has given a wrong name or password");
            error!(INVALID_PASSWORD, "password authentication failed for user \"{user}\"")
        }
    };
    let [offer, challenge, proof] = SASL.map(u32::to_be_bytes);
    let first = ask(socket, &[&offer, MECHANISM.as_bytes(), b"\0\0"]).await?;
    // The name of the mechanism and the length of the message come first.
    let first = first.strip_prefix(MECHANISM.as_bytes()).and_then(|rest| rest.strip_prefix(b"\0")?.get(4..));
    let nonce = format!("{:032x}", rand::random::<u128>());
    let (exchange, answer) =
        Exchange::begin(verifier, text(first.ok_or_else(malformed)?)?, &nonce).map_err(refused)?;
    let last = ask(socket, &[&challenge, answer.as_bytes()]).await?;
    let answer = exchange.finish(text(&last)?).map_err(refused)?;
    socket.send(&message(b'R', &[&proof, answer.as_bytes()])).await
}

/// Sends a request for authentication, and returns the response.
async fn ask(socket: &mut Socket, request: &[&[u8]]) -> Result<Bytes> {
    socket.send(&message(b'R', request)).await?;
    match socket.read_u8().await.map_err(|_| disconnected())? {
        b'p' => packet(socket).await,
        _ => Err(malformed()),
    }
}

fn text(bytes: &[u8]) -> Result<&str> {
    str::from_utf8(bytes).map_err(|_| malformed())
}

fn malformed() -> Error {
    error!(PROTOCOL_VIOLATION, "malformed SCRAM message")
        .with_hint("kv-sql has SCRAM-SHA-256, without channel binding.")
}

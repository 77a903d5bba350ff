//! Finds out which role a client is.
//!
//! A gateway with a certificate requires TLS and a password. One without listens only on loopback, and asks for a
//! password if the role has one.

use scram::{Exchange, Offer, Refusal, Verifier};
use sql_catalog::{Catalog, Role, SUPERUSER, SUPERUSER_NAME};
use sql_types::{Error, Result, bail, error};
use sql_wire::{Kind, Response, SaslStart};
use tokio::io::AsyncReadExt;

use crate::connection::Shared;
use crate::handshake::packet;
use crate::socket::{Socket, disconnected};

pub async fn authenticate(user: &str, socket: &mut Socket, shared: &Shared) -> Result<Role> {
    let is_local = shared.certificates.is_none();
    if !is_local && !socket.is_encrypted() {
        return Err(error!(INVALID_AUTHORIZATION_SPECIFICATION, "kv-sql requires TLS")
            .with_hint("Connect with sslmode=verify-full."));
    }
    let catalog = shared.database.refresh().await?;
    let role = catalog.role_named(user).map(|role| Role::clone(role));
    if is_local && role.is_none() {
        return built_in_superuser(user, &catalog, shared.trusts_postgres);
    }
    let verifier = role.as_ref().and_then(|role| role.verifier.as_deref());
    if !is_local || verifier.is_some() {
        let verifier =
            verifier.and_then(Verifier::parse).unwrap_or_else(|| Verifier::impossible(user, &shared.secret));
        check_password(user, verifier, socket).await?;
    }
    match role {
        Some(role) if role.can_login => Ok(role),
        _ => bail!(INVALID_AUTHORIZATION_SPECIFICATION, "role \"{user}\" is not permitted to log in"),
    }
}

/// Admits a user who is no stored role, on a gateway without a certificate.
///
/// In a database that has never had roles, any name will do. Later only `postgres` does, and only until another
/// superuser has a password, which would be pointless otherwise.
fn built_in_superuser(user: &str, catalog: &Catalog, is_trusted: bool) -> Result<Role> {
    if user != SUPERUSER_NAME && catalog.has_had_roles() {
        return Err(error!(INVALID_AUTHORIZATION_SPECIFICATION, "role \"{user}\" does not exist").with_hint(
            "Names are case-sensitive. Connect as a role, or as postgres until a superuser has a password.",
        ));
    }
    if !is_trusted
        && catalog.roles().any(|role| role.is_superuser && role.can_login && role.verifier.is_some())
    {
        return Err(error!(
            INVALID_AUTHORIZATION_SPECIFICATION,
            "role \"{user}\" is not permitted to log in"
        )
        .with_detail("It has no password, and another superuser has one.")
        .with_hint(
            "Connect as that superuser. If its password is lost, start a kv-sql with --trust-postgres.",
        ));
    }
    Ok(Role { id: SUPERUSER, is_superuser: true, ..Role::default() })
}

async fn check_password(user: &str, verifier: Verifier, socket: &mut Socket) -> Result<()> {
    let refused = |refusal| refusal_error(user, refusal);
    let end_point = socket.end_point();
    let offer = Offer { end_point: end_point.as_deref() };
    let first = ask(socket, Response::AuthenticationSasl(offer.mechanisms()).to_vec()).await?;
    let SaslStart { mechanism, data } = SaslStart::decode(&first).ok_or_else(malformed)?;
    let nonce = format!("{:032x}", rand::random::<u128>());
    let (exchange, challenge) = Exchange::begin(verifier, offer, mechanism, data, &nonce).map_err(refused)?;
    let last = ask(socket, Response::AuthenticationSaslContinue(&challenge).to_vec()).await?;
    let proof = exchange.finish(str::from_utf8(&last).map_err(|_| malformed())?).map_err(refused)?;
    let proof = Response::AuthenticationSaslFinal(&proof).to_vec();
    socket.send(&proof).await
}

fn refusal_error(user: &str, refusal: Refusal) -> Error {
    let intercepted = |message| {
        tracing::warn!(?user, "{message}");
        error!(INVALID_AUTHORIZATION_SPECIFICATION, "{message}").with_hint(
            "Something between the client and kv-sql ends TLS. Connect directly, or let it pass TLS through.",
        )
    };
    match refusal {
        Refusal::Malformed => malformed(),
        Refusal::Downgraded => intercepted("SCRAM channel binding negotiation error"),
        Refusal::OtherChannel => intercepted("SCRAM channel binding check failed"),
        Refusal::WrongPassword => {
            tracing::warn!(?user, "a client has given a wrong name or password");
            error!(INVALID_PASSWORD, "password authentication failed for user \"{user}\"")
                .in_routine("auth_failed")
        }
    }
}

/// Sends a request for authentication, and returns the response.
async fn ask(socket: &mut Socket, request: Vec<u8>) -> Result<Vec<u8>> {
    socket.send(&request).await?;
    match Kind::from(socket.read_u8().await.map_err(|_| disconnected())?) {
        Kind::Password => packet(socket).await,
        _ => Err(malformed()),
    }
}

fn malformed() -> Error {
    error!(PROTOCOL_VIOLATION, "malformed SCRAM message").with_hint(
        "kv-sql has SCRAM-SHA-256, and over TLS also SCRAM-SHA-256-PLUS with tls-server-end-point.",
    )
}

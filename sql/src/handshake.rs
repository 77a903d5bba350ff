//! The first messages of a connection.

use sql_catalog::Role;
use sql_session::Login;
use sql_types::{Oid, Result, error};
use sql_wire::{Encryption, Greeting, Startup, packet_body_bytes};
use tls::{Acceptor, Stream};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::socket::{Socket, disconnected};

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
        let packet = match packet(&mut stream).await {
            Ok(packet) => packet,
            Err(error) => return Ok((Socket::new(stream, acceptor), Err(error))),
        };
        stream = match (Encryption::decode(&packet), stream, acceptor) {
            (Some(Encryption::Tls), Stream::Plain(mut socket), Some(acceptor)) => {
                socket.write_all(Encryption::ACCEPTED).await.map_err(|_| disconnected())?;
                accept(acceptor, socket).await?
            }
            (Some(_), Stream::Plain(mut socket), _) => {
                socket.write_all(Encryption::DECLINED).await.map_err(|_| disconnected())?;
                Stream::Plain(socket)
            }
            (_, stream, _) => return Ok((Socket::new(stream, acceptor), Greeting::decode(&packet))),
        };
    }
}

/// Reads a message of the handshake from its length on, and returns its body.
pub async fn packet(stream: &mut (impl AsyncRead + Unpin)) -> Result<Vec<u8>> {
    let length = stream.read_u32().await.map_err(|_| disconnected())?;
    let mut packet = vec![0; packet_body_bytes(length)?];
    stream.read_exact(&mut packet).await.map_err(|_| disconnected())?;
    Ok(packet)
}

/// Returns who a client says it is, and the settings that it asks for.
pub fn login(
    startup: &Startup,
    role: &Role,
    database: Oid,
    socket: &Socket,
    process_id: i32,
) -> Result<Login> {
    Ok(Login {
        user: startup.user()?.to_owned(),
        role: role.id,
        is_superuser: role.is_superuser,
        is_encrypted: socket.is_encrypted(),
        database,
        settings: startup.settings()?,
        process_id,
        secret: Some(rand::random()),
        seed: rand::random(),
    })
}

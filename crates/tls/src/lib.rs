//! TLS for every connection of KvCluster: the only place where certificates are read and handshakes happen.
//!
//! [`Server`] and [`Client`] are the two sides. Both read their files again when these change, so a renewed certificate
//! needs no restart. If the new files are missing or do not fit together, the last valid ones stay in use.
//!
//! The module [`certificates`] makes authorities and certificates, and describes what a certificate says.

pub mod certificates;
mod channel;
mod client;
mod error;
mod files;
pub mod mutant;
mod pem;
mod refusal;
mod reloaded;
mod server;
mod stream;

pub use channel::{channel, local_channel};
pub use client::{Client, ClientSettings};
pub use error::Error;
pub use pem::{PemIdentity, Unfit, check_authorities};
pub use refusal::is_failed_handshake;
pub use rustls::pki_types::{CertificateDer, UnixTime};
pub use rustls::time_provider::{DefaultTimeProvider, TimeProvider};
pub use server::{Acceptor, Loaded, Member, MemberFiles, Server, ServerFiles};
pub use stream::Stream;

use std::sync::Arc;

use rustls::crypto::CryptoProvider;

/// The protocol that is negotiated: HTTP/2. Some gRPC clients refuse a server that does not select it.
const HTTP_2: &[u8] = b"h2";

/// Returns the only provider of cryptography in all programs.
#[expect(
    deprecated,
    reason = "with another provider, rustls would panic in clients that rely on ring as its default"
)]
fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

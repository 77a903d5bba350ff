//! Why the gateway cannot start, and the exit codes for that. Those that kv-node has too mean the same there.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;

use sql_types::SqlState;
use thiserror::Error;

/// The exit code for wrong flags, addresses, certificates and rights.
pub const CONFIGURATION: u8 = 64;
const UNAVAILABLE: u8 = 69;
const CORRUPTION: u8 = 70;

#[derive(Debug, Error)]
pub enum Failure {
    #[error(
        "cannot listen on {0}, because another program does, perhaps PostgreSQL or another kv-sql. Stop that, or choose \
         another port, as in --listen 127.0.0.1:5433"
    )]
    PortTaken(SocketAddr),
    #[error(
        "{0} is not a loopback address, so clients need TLS and passwords: add --server-cert-file and --server-key-file"
    )]
    Exposed(SocketAddr),
    #[error(transparent)]
    Certificate(#[from] tls::Error),
    #[error("cannot read the password in {}: {}", .0.display(), .1)]
    Password(PathBuf, io::Error),
    #[error("cannot read the databases in {}: {}", .0.display(), .1)]
    Databases(PathBuf, io::Error),
    #[error("cannot create a scratch file in {}: {}. Name a folder that kv-sql may write to with --scratch-dir", .0.display(), .1)]
    Scratch(PathBuf, io::Error),
    #[error("cannot listen on {0}: {1}")]
    Listen(SocketAddr, io::Error),
    #[error(
        "cannot reach the cluster: {0}\nStart one with `kv-node dev`, or name its nodes with --endpoints. If it \
         requires TLS, add --tls-ca-file, --tls-cert-file and --tls-key-file."
    )]
    Unreachable(Box<kvcluster::Error>),
    #[error("cannot connect to the cluster: {0}")]
    Refused(Box<kvcluster::Error>),
    #[error("cannot read the catalog: {}\n{}", .0.message, .0.hint.as_deref().unwrap_or(CATALOG_HINT))]
    Catalog(sql_types::Error),
    #[error(transparent)]
    System(#[from] io::Error),
}

const CATALOG_HINT: &str = "The keys that begin with \\xffsql/ belong to kv-sql. Use the version that wrote them, or \
                            restore them from a backup.";

impl From<kvcluster::Error> for Failure {
    fn from(error: kvcluster::Error) -> Self {
        if error.unavailable() { Self::Unreachable(error.into()) } else { Self::Refused(error.into()) }
    }
}

impl Failure {
    pub fn exit_code(&self) -> u8 {
        match self {
            Self::Unreachable(_) => UNAVAILABLE,
            Self::Catalog(error) if error.state == SqlState::DATA_CORRUPTED => CORRUPTION,
            Self::Catalog(error) if error.state != SqlState::INSUFFICIENT_PRIVILEGE => UNAVAILABLE,
            _ => CONFIGURATION,
        }
    }
}

//! The certificates of servers that use TLS with clients and with each other. They are the same for every system.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use time::Duration;
use tls::certificates::{Folder, Purpose};
use tls::{Client, ClientSettings};

use crate::error::BenchError;

/// How long the certificates are valid, which is longer than any benchmark.
const LIFE: Duration = Duration::days(30);

/// Certificates, and a client that trusts them.
#[derive(Clone, Debug)]
pub struct Certificates {
    folder: PathBuf,
    /// The files of each server, beginning with node 1.
    members: Vec<Folder>,
    /// What all connections of clients use.
    pub client: Arc<Client>,
    /// What administrative calls use.
    pub administrator: Arc<Client>,
}

impl Certificates {
    /// Makes certificates for this many servers on loopback, in a new folder within `within`.
    ///
    /// # Errors
    /// Fails if the files cannot be written.
    pub fn make(within: &Path, servers: usize) -> Result<Self, BenchError> {
        let folder = within.join("certificates-of-kvbench");
        let unable = |error: &dyn std::error::Error| BenchError::Unable(error.to_string());
        let issue =
            |purpose| Folder::issue(&folder, "kvbench", &purpose, LIFE).map_err(|error| unable(&error));
        let members = (1..=servers as u64)
            .map(|node| issue(Purpose::Member { node, names: vec!["127.0.0.1".to_owned()] }));
        let members = members.collect::<Result<_, _>>()?;
        let holder = |purpose| {
            let Folder { authority, certificate, key, .. } = issue(purpose)?;
            trusting(&authority, Some((&certificate, &key)))
        };
        let (client, administrator) = (holder(Purpose::Client)?, holder(Purpose::Administrator)?);
        Ok(Self { folder, members, client, administrator })
    }

    /// Returns the files of a server, counted from 0.
    #[must_use]
    pub fn of(&self, server: usize) -> &Folder {
        &self.members[server]
    }

    /// Deletes the files.
    pub fn delete(self) {
        // They are of no use to anyone else.
        let _ = std::fs::remove_dir_all(self.folder);
    }
}

/// Returns the client side of TLS with servers whose certificates this authority signed. `identity` is the
/// certificate of the client and its key.
///
/// # Errors
/// Fails if the file is invalid.
pub fn trusting(authority: &Path, identity: Option<(&Path, &Path)>) -> Result<Arc<Client>, BenchError> {
    let mut settings = ClientSettings::new().authorities(authority);
    if let Some((certificate, key)) = identity {
        settings = settings.identity(certificate, key);
    }
    Client::new(settings).map(Arc::new).map_err(|error| BenchError::Unable(error.to_string()))
}

//! The settings for TLS, tokens and local sockets.

use std::path::PathBuf;
use std::sync::Arc;

use super::Builder;
use crate::error::Error;
use crate::link::Route;

/// How a client protects its connections and identifies itself.
#[derive(Clone, Debug, Default)]
pub(super) struct Security {
    tls: Option<tls::ClientSettings>,
    token_file: Option<PathBuf>,
    socket: Option<PathBuf>,
}

impl Builder {
    /// Encrypts all connections. The nodes must have certificates. By default, nothing is encrypted.
    ///
    /// ```no_run
    /// # async fn example() -> Result<(), kvcluster::Error> {
    /// use kvcluster::{Client, Tls};
    ///
    /// let tls = Tls::new().authorities("ca.crt");
    /// let client = Client::builder(["kv.example:7400"]).tls(tls).connect().await?;
    /// # drop(client);
    /// # Ok(())
    /// # }
    /// ```
    #[must_use]
    pub fn tls(mut self, tls: tls::ClientSettings) -> Self {
        self.security.tls = Some(tls);
        self
    }

    /// Identifies the client by the token of a Kubernetes ServiceAccount in this file, which is read again when it
    /// changes. This needs [`Builder::tls`].
    #[must_use]
    pub fn token_file(mut self, file: impl Into<PathBuf>) -> Self {
        self.security.token_file = Some(file.into());
        self
    }

    /// Sends all calls through the socket file in the data folder of a node on this machine, with all rights. TLS and
    /// tokens are not used then. The endpoint `local:0` stands for that node.
    #[must_use]
    pub fn socket(mut self, file: impl Into<PathBuf>) -> Self {
        self.security.socket = Some(file.into());
        self
    }
}

impl Security {
    pub(super) fn route(&self) -> Result<Route, Error> {
        let invalid = |message: String| Error::Invalid { message };
        match (self.socket.clone(), self.tls.clone(), self.token_file.clone()) {
            (Some(socket), ..) => Ok(Route::Socket(socket)),
            (None, None, None) => Ok(Route::Plain),
            (None, None, Some(_)) => {
                Err(invalid("a token is only sent over TLS: configure that, too".into()))
            }
            (None, Some(tls), token_file) => {
                token_file.as_deref().map(crate::authorization).transpose()?;
                let client = tls::Client::new(tls).map_err(|error| invalid(error.to_string()))?;
                Ok(Route::Tls { client: Arc::new(client), token_file })
            }
        }
    }
}

//! The kinds of connections.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use tonic::transport::{Channel, Endpoint};

/// How nodes are reached.
#[derive(Clone, Debug, Default)]
pub(crate) enum Route {
    #[default]
    Plain,
    /// The only route on which a token may be sent.
    Tls { client: Arc<tls::Client>, token_file: Option<PathBuf> },
    /// Through the socket file of one node.
    Socket(PathBuf),
}

impl Route {
    /// Returns a channel that connects on first use.
    pub(super) fn channel(&self, endpoint: Endpoint) -> Channel {
        match self {
            Route::Plain => endpoint.connect_lazy(),
            Route::Tls { client, .. } => tls::channel(endpoint, Some(client)),
            Route::Socket(socket) => tls::local_channel(&endpoint, socket),
        }
    }

    /// Returns the file with the token that identifies the client, if there is one.
    pub(crate) fn token_file(&self) -> Option<&Path> {
        match self {
            Route::Tls { token_file, .. } => token_file.as_deref(),
            _ => None,
        }
    }
}

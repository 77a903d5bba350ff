//! gRPC channels with TLS, or over a socket file.

use std::io;
use std::path::Path;
use std::sync::Arc;

use http::Uri;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioIo;
use tokio::net::UnixStream;
use tonic::transport::{Channel, Endpoint};
use tower::Service;

use crate::client::Client;

/// Returns a channel to `endpoint`, whose scheme is http. It connects on first use, and is encrypted if there is a `tls`.
pub fn channel(endpoint: Endpoint, tls: Option<&Arc<Client>>) -> Channel {
    let Some(tls) = tls else { return endpoint.connect_lazy() };
    let authority = endpoint.uri().authority().map_or("", |authority| authority.as_str());
    // The connector does the handshake, so only the requests say that they are encrypted.
    let endpoint = match Uri::try_from(format!("https://{authority}")) {
        Ok(origin) => endpoint.origin(origin),
        Err(_) => endpoint,
    };
    let tls = Arc::clone(tls);
    // Like tonic's own, this tries IPv4 soon if there is no response over IPv6.
    let mut connector = HttpConnector::new();
    connector.enforce_http(false);
    // Messages are small and must not wait for more data.
    connector.set_nodelay(true);
    endpoint.connect_with_connector_lazy(tower::service_fn(move |uri: Uri| {
        let (tls, mut connector) = (Arc::clone(&tls), connector.clone());
        async move {
            let host = uri.host().unwrap_or_default().to_owned();
            let socket = connector.call(uri).await.map_err(io::Error::other)?.into_inner();
            io::Result::Ok(TokioIo::new(tls.connect(&host, socket).await?))
        }
    }))
}

/// Returns a channel that sends the calls for `endpoint` to the node behind a socket file. It connects on first use.
pub fn local_channel(endpoint: &Endpoint, socket: &Path) -> Channel {
    let socket = socket.to_owned();
    endpoint.connect_with_connector_lazy(tower::service_fn(move |_: Uri| {
        let socket = socket.clone();
        async move {
            let failed =
                |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", socket.display()));
            UnixStream::connect(&socket).await.map(TokioIo::new).map_err(failed)
        }
    }))
}

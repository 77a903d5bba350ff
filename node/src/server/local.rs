//! The socket file in the data folder. Whoever can open it can read the data anyway, and needs no credential.

use std::convert::Infallible;
use std::fs::{self, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use access::Audience;
use proto::{LOCAL_ADDRESS, LOCAL_SOCKET};
use tokio::net::UnixListener;
use tokio::sync::watch;
use tokio_stream::StreamExt;
use tokio_stream::wrappers::UnixListenerStream;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::{HeaderValue, Request, Response};
use tower::ServiceExt;

use super::connections::{Server, run_all, serve_one};
use super::front::{Front, Services};
use crate::guard::{Pass, RELAYED};
use crate::transport::{AddressBook, Encrypt, connect_to, with_causes};

/// Serves the socket until `drained` becomes true. A node without a certificate has none, because its ports are open.
pub(super) async fn serve(
    server: Server,
    services: Services,
    data: PathBuf,
    book: AddressBook,
    drained: watch::Receiver<bool>,
) -> io::Result<()> {
    let path = data.join(LOCAL_SOCKET);
    let failed = |error| io::Error::other(format!("{}: {error}; kvctl cannot use it", path.display()));
    match fs::remove_file(&path) {
        Err(error) if error.kind() != ErrorKind::NotFound => return Err(failed(error)),
        _ if !book.guard().has_tls() => return Ok(()),
        _ => {}
    }
    let connections = UnixListenerStream::new(listen(&path).map_err(failed)?);
    let serve = |connection| {
        let (pass, book) = (Arc::new(Pass::local(book.guard())), book.clone());
        let front = Front { services: services.clone(), pass: Arc::clone(&pass), remote: None };
        let response = move |request| dispatch(front.clone(), book.clone(), request);
        serve_one(server.clone(), connection, pass, drained.clone(), response)
    };
    run_all(connections.filter_map(Result::ok).map(serve), drained.clone()).await;
    Ok(())
}

fn listen(path: &Path) -> io::Result<UnixListener> {
    // The folder keeps others out from the first moment. The mode of the socket could only be set after it exists.
    if let Some(folder) = path.parent() {
        fs::create_dir_all(folder)?;
        fs::set_permissions(folder, Permissions::from_mode(0o700))?;
    }
    UnixListener::bind(path)
}

/// Serves a call here, or relays it to the node at its address, for which the caller has no credential.
async fn dispatch(
    front: Front,
    book: AddressBook,
    mut request: Request<Body>,
) -> Result<Response<Body>, Infallible> {
    let address = request.uri().authority().map_or(LOCAL_ADDRESS, |authority| authority.as_str());
    let is_here = [LOCAL_ADDRESS, &book.mine().peer, &book.mine().client].contains(&address);
    // Requests on keys find the leader by themselves.
    if is_here || Audience::of(request.uri().path()) == Some(Audience::Clients) {
        return front.respond(request).await;
    }
    // The other node takes an administrative call only from a member that shows its certificate.
    let is_certified = book.guard().gate().standing.is_certified;
    let encrypt = if is_certified { Encrypt::Always } else { Encrypt::ByPolicy };
    // The port for clients may show a certificate that members do not trust.
    let peer = book.peer_of_client(address).filter(|_| is_certified);
    let address = peer.unwrap_or_else(|| address.to_owned());
    request.headers_mut().insert(RELAYED, HeaderValue::from_static("local"));
    let response = async { connect_to(&address, &book, encrypt).await?.oneshot(request).await }.await;
    Ok(response.unwrap_or_else(|error| Status::unavailable(with_causes(&error)).into_http()))
}

//! Serves each connection by itself, so that it can be closed gracefully when its credential ends.

use std::io;
use std::pin::pin;
use std::sync::Arc;

use futures_util::{Stream, StreamExt, stream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;
use tonic::transport::Server;

use super::front::{Front, Services};
use crate::guard::GRACE;
use crate::net::{Accepted, stop_begins};

/// How many calls a client may have cancelled before the node has looked at them. Beyond that, HTTP/2 takes it for an
/// attack and closes the connection. Calls that time out while the node is paused pile up like this.
const CANCELLED_CALLS: usize = 4_096;

/// Serves connections until `drained` becomes true, and then waits for the calls in progress.
pub(super) async fn serve(
    server: Server,
    services: Services,
    connections: impl Stream<Item = Accepted>,
    drained: watch::Receiver<bool>,
) {
    let server = server.http2_max_pending_accept_reset_streams(Some(CANCELLED_CALLS));
    let mut served = JoinSet::new();
    // The port closes at the end of this block.
    {
        let (mut connections, mut stops) = (pin!(connections), pin!(stop_begins(drained.clone())));
        loop {
            tokio::select! {
                Some(accepted) = connections.next() => {
                    served.spawn(serve_one(server.clone(), services.clone(), accepted, drained.clone()));
                }
                Some(_) = served.join_next() => {}
                () = &mut stops => break,
            }
        }
    }
    while served.join_next().await.is_some() {}
}

async fn serve_one(server: Server, services: Services, accepted: Accepted, drained: watch::Receiver<bool>) {
    let (mut connection, pass) = (accepted.connection, Arc::new(accepted.pass));
    let mut switch = connection.switch();
    let front = Front { services, pass: Arc::clone(&pass) };
    let closes = async move {
        let has_lapsed = tokio::select! {
            () = switch.closed() => false,
            () = stop_begins(drained) => false,
            () = pass.lapses() => true,
        };
        pass.close();
        if has_lapsed {
            // A caller can ignore the request to go away.
            tokio::spawn(async move {
                tokio::select! {
                    () = switch.closed() => {}
                    () = sleep(GRACE) => {
                        switch.send(()).ok();
                    }
                }
            });
        }
    };
    let only = stream::iter([io::Result::Ok(connection)]).chain(stream::pending());
    if let Err(error) = server.serve_with_incoming_shutdown(front, only, closes).await {
        tracing::error!(%error, "a connection could not be served");
    }
}

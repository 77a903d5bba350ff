//! Asks other nodes for their status.

use std::time::Duration;

use proto::admin::v1::admin_client::AdminClient;
use proto::admin::v1::{NodeStatusRequest, NodeStatusResponse};
use raft::NodeId;
use tokio::time::timeout;
use tonic::transport::{Channel, Error};

use crate::transport::{AddressBook, Encrypt, connect, connect_to, with_causes};

/// The timeout. A running node answers much faster.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the status of the node at `address`, a host:port, or why it is not available.
pub(super) async fn status_at(address: &str, book: &AddressBook) -> Result<NodeStatusResponse, String> {
    status_over(connect_to(address, book, Encrypt::ByPolicy)).await
}

/// Returns the status of a member if both sides accept each other's certificates, even while members do not use TLS.
pub(super) async fn status_over_tls(node: NodeId, book: &AddressBook) -> Result<NodeStatusResponse, String> {
    let address = book.peer(node).ok_or("its address is unknown")?;
    status_over(connect(&address, node, book, Encrypt::Always)).await
}

async fn status_over(
    connecting: impl Future<Output = Result<Channel, Error>>,
) -> Result<NodeStatusResponse, String> {
    let response = async {
        let channel = connecting.await.map_err(|error| with_causes(&error))?;
        let response = AdminClient::new(channel).node_status(NodeStatusRequest {}).await;
        response.map(tonic::Response::into_inner).map_err(|status| status.message().to_owned())
    };
    timeout(TIMEOUT, response).await.unwrap_or_else(|_| Err(format!("no answer in {} s", TIMEOUT.as_secs())))
}

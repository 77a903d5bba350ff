//! The connection to one node.

use proto::admin::v1::admin_client::AdminClient;
use proto::admin::v1::ranges_client::RangesClient;
use proto::admin::v1::security_client::SecurityClient;
use proto::admin::v1::{NodeStatusRequest, NodeStatusResponse};

use crate::dialer::{Channel, Dialer};
use crate::error::Error;
use crate::retry::while_unavailable;

/// The administration services of a node. Clones share one connection, which is established on demand, and again after
/// it has broken.
#[derive(Clone, Debug)]
pub struct Node {
    address: String,
    /// The status and the members.
    pub admin: AdminClient<Channel>,
    /// The ranges and their layout.
    pub ranges: RangesClient<Channel>,
    /// The access policy.
    pub security: SecurityClient<Channel>,
}

impl Node {
    /// Returns the node at `address`, without calling it.
    ///
    /// # Errors
    /// The address is not host:port.
    pub fn new(address: &str, dialer: &Dialer) -> Result<Self, Error> {
        let channel = dialer.channel(address)?;
        Ok(Self {
            address: address.to_owned(),
            admin: AdminClient::new(channel.clone()),
            ranges: RangesClient::new(channel.clone()),
            security: SecurityClient::new(channel),
        })
    }

    /// Returns the node at `address` with its status. Waits for a node that is still starting.
    ///
    /// # Errors
    /// The node refuses the call, or does not respond within the timeout of the dialer.
    pub async fn reach(address: &str, dialer: &Dialer) -> Result<(Self, NodeStatusResponse), Error> {
        let mut node = Self::new(address, dialer)?;
        let status = while_unavailable(dialer.timeout, async || node.status().await).await?;
        Ok((node, status))
    }

    /// Asks the node once for its identity and its state.
    ///
    /// # Errors
    /// The node refuses the call, or does not respond.
    pub async fn status(&mut self) -> Result<NodeStatusResponse, Error> {
        let response = self.admin.node_status(NodeStatusRequest {}).await;
        response.map(tonic::Response::into_inner).map_err(|status| Error::from(status).at(&self.address))
    }
}

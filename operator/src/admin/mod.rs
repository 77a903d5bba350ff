//! Client for the administration of nodes, `kvcluster.admin.v1`, at the address of each pod.

mod error;

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use proto::admin::v1 as pb;
use proto::admin::v1::admin_client::AdminClient;
use proto::admin::v1::ranges_client::RangesClient;
use proto::admin::v1::security_client::SecurityClient;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tonic::transport::{Channel, Endpoint};
use tonic::{Response, Status};

pub use error::AdminError;

/// The port on which a node accepts administration calls.
pub const PORT: u16 = 7401;
/// Timeout of a status request. A healthy node answers much faster.
pub const STATUS_PATIENCE: Duration = Duration::from_secs(2);
/// Timeout of a membership change. A majority has to commit it first, possibly several in a row.
const CHANGE_PATIENCE: Duration = Duration::from_secs(20);
/// Timeout of a change of the policy. It is short, because repairs come later in the same pass.
const POLICY_PATIENCE: Duration = Duration::from_secs(5);
/// Timeout of a change of the layout. It is short, because a repair may be waiting for the next pass.
const LAYOUT_PATIENCE: Duration = Duration::from_secs(5);

/// A client of a node. Clones share one connection, which is established on demand and re-established when it breaks.
#[derive(Clone, Debug)]
pub struct Node {
    address: SocketAddr,
    client: AdminClient<Channel>,
    ranges: RangesClient<Channel>,
    security: SecurityClient<Channel>,
    tls: Option<Arc<tls::Client>>,
}

impl Node {
    /// Returns the node in the pod with this IP address. `None` if the text is not an IP address.
    #[must_use]
    pub fn at(pod_ip: &str, tls: Option<Arc<tls::Client>>) -> Option<Self> {
        Self::reach(SocketAddr::new(pod_ip.parse().ok()?, PORT), tls)
    }

    fn reach(address: SocketAddr, tls: Option<Arc<tls::Client>>) -> Option<Self> {
        let endpoint = Endpoint::from_shared(format!("http://{address}")).ok()?;
        let channel = tls::channel(endpoint.connect_timeout(STATUS_PATIENCE), tls.as_ref());
        Some(Self {
            address,
            client: AdminClient::new(channel.clone()),
            ranges: RangesClient::new(channel.clone()),
            security: SecurityClient::new(channel),
            tls,
        })
    }

    /// Whether this is the node in the pod with this IP address.
    #[must_use]
    pub fn is_at(&self, pod_ip: &str) -> bool {
        pod_ip.parse().is_ok_and(|ip: IpAddr| ip == self.address.ip())
    }

    /// Returns the identity and the state of the node.
    ///
    /// # Errors
    /// Fails if the node does not answer in time.
    pub async fn status(mut self) -> Result<pb::NodeStatusResponse, AdminError> {
        let answer = self.client.node_status(pb::NodeStatusRequest {});
        within("NodeStatus", self.address, STATUS_PATIENCE, answer).await
    }

    /// Returns why a TLS handshake with the node fails. `None` if certificates are not the reason why it cannot be reached.
    pub async fn refused_handshake(&self) -> Option<String> {
        let (tls, host) = (self.tls.as_ref()?, self.address.ip().to_string());
        let attempt = async { tls.refusal(&host, TcpStream::connect(self.address).await.ok()?).await };
        timeout(STATUS_PATIENCE, attempt).await.ok()?
    }

    /// Returns the policy that the node has applied.
    ///
    /// # Errors
    /// Fails if the node does not answer in time.
    pub async fn policy(mut self) -> Result<pb::GetPolicyResponse, AdminError> {
        let answer = self.security.get_policy(pb::GetPolicyRequest {});
        within("GetPolicy", self.address, STATUS_PATIENCE, answer).await
    }

    /// Replaces the policy.
    ///
    /// # Errors
    /// Fails if the node refuses or cannot be reached.
    pub async fn set_policy(mut self, request: pb::SetPolicyRequest) -> Result<(), AdminError> {
        let answer = self.security.set_policy(request);
        within("SetPolicy", self.address, POLICY_PATIENCE, answer).await.map(drop)
    }

    /// Bootstraps a cluster.
    ///
    /// # Errors
    /// Fails if the node refuses or cannot be reached.
    pub async fn bootstrap(mut self, request: pb::BootstrapRequest) -> Result<(), AdminError> {
        let answer = self.client.bootstrap(request);
        within("Bootstrap", self.address, CHANGE_PATIENCE, answer).await.map(drop)
    }

    /// Reserves a new node id, or returns the one that is already reserved.
    ///
    /// # Errors
    /// Fails if the node refuses or cannot be reached.
    pub async fn reserve(mut self, request: pb::ReserveMemberRequest) -> Result<u64, AdminError> {
        let answer = self.client.reserve_member(request);
        within("ReserveMember", self.address, CHANGE_PATIENCE, answer).await.map(|reserved| reserved.node)
    }

    /// Adds the reserved node as a learner.
    ///
    /// # Errors
    /// Fails if the node refuses or cannot be reached.
    pub async fn add_learner(mut self, request: pb::AddLearnerRequest) -> Result<(), AdminError> {
        let answer = self.client.add_learner(request);
        within("AddLearner", self.address, CHANGE_PATIENCE, answer).await.map(drop)
    }

    /// Carries out changes back to back. The response says how many were committed, and why not all.
    ///
    /// # Errors
    /// Fails if the node refuses or cannot be reached.
    pub async fn change(
        mut self,
        request: pb::ChangeMembersRequest,
    ) -> Result<pb::ChangeResponse, AdminError> {
        let answer = self.client.change_members(request);
        within("ChangeMembers", self.address, CHANGE_PATIENCE, answer).await
    }

    /// Changes the layout.
    ///
    /// # Errors
    /// Fails if the node refuses or cannot be reached.
    pub async fn set_layout(mut self, request: pb::SetLayoutRequest) -> Result<(), AdminError> {
        let answer = self.ranges.set_layout(request);
        within("SetLayout", self.address, LAYOUT_PATIENCE, answer).await.map(drop)
    }

    /// Changes the regions of members, and the rules.
    ///
    /// # Errors
    /// Fails if the node refuses or cannot be reached.
    pub async fn set_regions(mut self, request: pb::SetRegionsRequest) -> Result<(), AdminError> {
        let answer = self.ranges.set_regions(request);
        within("SetRegions", self.address, LAYOUT_PATIENCE, answer).await.map(drop)
    }

    /// Lets a member take ranges again.
    ///
    /// # Errors
    /// Fails if the node refuses or cannot be reached.
    pub async fn cancel_drain(mut self, node: u64) -> Result<(), AdminError> {
        let answer = self.ranges.drain_node(pb::DrainNodeRequest { node, cancel: true });
        within("DrainNode", self.address, LAYOUT_PATIENCE, answer).await.map(drop)
    }

    /// Starts a transfer of leadership.
    ///
    /// # Errors
    /// Fails if the node refuses or cannot be reached.
    pub async fn transfer(mut self, to: u64) -> Result<(), AdminError> {
        let answer = self.client.transfer_leadership(pb::TransferLeadershipRequest { to });
        within("TransferLeadership", self.address, STATUS_PATIENCE, answer).await.map(drop)
    }
}

async fn within<T>(
    call: &'static str,
    address: SocketAddr,
    patience: Duration,
    answer: impl Future<Output = Result<Response<T>, Status>>,
) -> Result<T, AdminError> {
    match timeout(patience, answer).await {
        Ok(answer) => {
            answer.map(Response::into_inner).map_err(|status| AdminError::of(call, address, &status))
        }
        Err(_) => {
            let message = format!("no answer in {} s", patience.as_secs());
            Err(AdminError::Unreachable { call, address, message })
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn both_families_of_addresses_are_taken_and_nothing_else() {
        assert!(
            Node::at("10.0.0.1", None).is_some_and(|node| node.is_at("10.0.0.1") && !node.is_at("10.0.0.2"))
        );
        assert!(Node::at("fd00::1", None).is_some_and(|node| node.is_at("fd00::1")));
        assert!(Node::at("kv-m1-0.kv-peers", None).is_none());
    }

    #[tokio::test]
    async fn a_node_that_is_not_there_is_unreachable_and_named() {
        let node = Node::reach(SocketAddr::from(([127, 0, 0, 1], 1)), None).unwrap();
        let error = node.status().await.unwrap_err();
        assert_eq!(error.kind(), "NodeUnreachable");
        let text = error.to_string();
        assert!(text.contains("127.0.0.1:1") && text.contains("refused"), "{text}");
    }
}

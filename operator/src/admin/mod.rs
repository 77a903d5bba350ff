//! The administrative calls that the operator makes to the node in a pod, and their timeouts. It retries none of them,
//! because the next pass plans anew.

mod error;

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use admin_client::{Dialer, Kind};
use proto::admin::v1 as pb;
use tokio::net::TcpStream;
use tonic::{Response, Status};

pub use error::AdminError;

/// The port on which a node accepts administration calls.
pub const PORT: u16 = 7401;
/// Timeout of a status request. A healthy node answers much faster.
pub const STATUS_TIMEOUT: Duration = Duration::from_secs(2);
/// Timeout of a membership change. A majority has to commit it first, possibly several in a row.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(20);
/// Timeout of a change of the policy. It is short, because repairs come later in the same pass.
const POLICY_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout of a change of the layout. It is short, because a repair may be waiting for the next pass.
const LAYOUT_TIMEOUT: Duration = Duration::from_secs(5);

/// A client of a node. Clones share one connection, which is established on demand and re-established when it breaks.
#[derive(Clone, Debug)]
pub struct Node {
    address: SocketAddr,
    client: admin_client::Node,
    tls: Option<Arc<tls::Client>>,
}

impl Node {
    /// Returns the node in the pod with this IP address. `None` if the text is not an IP address.
    #[must_use]
    pub fn at(pod_ip: &str, tls: Option<Arc<tls::Client>>) -> Option<Self> {
        Self::reach(SocketAddr::new(pod_ip.parse().ok()?, PORT), tls)
    }

    fn reach(address: SocketAddr, tls: Option<Arc<tls::Client>>) -> Option<Self> {
        let dialer = Dialer { connect_timeout: Some(STATUS_TIMEOUT), ..Dialer::new(CHANGE_TIMEOUT, tls) };
        let client = admin_client::Node::new(&address.to_string(), &dialer).ok()?;
        Some(Self { address, client, tls: dialer.tls })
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
        let response = self.client.admin.node_status(pb::NodeStatusRequest {});
        within("NodeStatus", self.address, STATUS_TIMEOUT, response).await
    }

    /// Returns why a TLS handshake with the node fails. `None` if certificates are not the reason why it cannot be reached.
    pub async fn refused_handshake(&self) -> Option<String> {
        let (tls, host) = (self.tls.as_ref()?, self.address.ip().to_string());
        let attempt = async { tls.refusal(&host, TcpStream::connect(self.address).await.ok()?).await };
        tokio::time::timeout(STATUS_TIMEOUT, attempt).await.ok()?
    }

    /// Returns the policy that the node has applied.
    ///
    /// # Errors
    /// Fails if the node does not answer in time.
    pub async fn policy(mut self) -> Result<pb::GetPolicyResponse, AdminError> {
        let response = self.client.security.get_policy(pb::GetPolicyRequest {});
        within("GetPolicy", self.address, STATUS_TIMEOUT, response).await
    }

    /// Replaces the policy.
    ///
    /// # Errors
    /// Fails if the node refuses or cannot be reached.
    pub async fn set_policy(mut self, request: pb::SetPolicyRequest) -> Result<(), AdminError> {
        let response = self.client.security.set_policy(request);
        within("SetPolicy", self.address, POLICY_TIMEOUT, response).await.map(drop)
    }

    /// Bootstraps a cluster.
    ///
    /// # Errors
    /// Fails if the node refuses or cannot be reached.
    pub async fn bootstrap(mut self, request: pb::BootstrapRequest) -> Result<(), AdminError> {
        let response = self.client.admin.bootstrap(request);
        within("Bootstrap", self.address, CHANGE_TIMEOUT, response).await.map(drop)
    }

    /// Reserves a new node id, or returns the one that is already reserved.
    ///
    /// # Errors
    /// Fails if the node refuses or cannot be reached.
    pub async fn reserve(mut self, request: pb::ReserveMemberRequest) -> Result<u64, AdminError> {
        let response = self.client.admin.reserve_member(request);
        within("ReserveMember", self.address, CHANGE_TIMEOUT, response).await.map(|reserved| reserved.node)
    }

    /// Adds the reserved node as a learner.
    ///
    /// # Errors
    /// Fails if the node refuses or cannot be reached.
    pub async fn add_learner(mut self, request: pb::AddLearnerRequest) -> Result<(), AdminError> {
        let response = self.client.admin.add_learner(request);
        within("AddLearner", self.address, CHANGE_TIMEOUT, response).await.map(drop)
    }

    /// Carries out changes back to back. The response says how many were committed, and why not all.
    ///
    /// # Errors
    /// Fails if the node refuses or cannot be reached, or if it has committed no change.
    pub async fn change(
        mut self,
        request: pb::ChangeMembersRequest,
    ) -> Result<pb::ChangeResponse, AdminError> {
        let (call, response) = ("ChangeMembers", self.client.admin.change_members(request));
        let changed = within(call, self.address, CHANGE_TIMEOUT, response).await?;
        if changed.committed > 0 || changed.error.is_empty() {
            return Ok(changed);
        }
        let cause = Box::new(admin_client::Error::new(Kind::NotNow, changed.error));
        Err(AdminError { call, address: self.address, cause })
    }

    /// Changes the layout.
    ///
    /// # Errors
    /// Fails if the node refuses or cannot be reached.
    pub async fn set_layout(mut self, request: pb::SetLayoutRequest) -> Result<(), AdminError> {
        let response = self.client.ranges.set_layout(request);
        within("SetLayout", self.address, LAYOUT_TIMEOUT, response).await.map(drop)
    }

    /// Changes the regions of members, and the rules.
    ///
    /// # Errors
    /// Fails if the node refuses or cannot be reached.
    pub async fn set_regions(mut self, request: pb::SetRegionsRequest) -> Result<(), AdminError> {
        let response = self.client.ranges.set_regions(request);
        within("SetRegions", self.address, LAYOUT_TIMEOUT, response).await.map(drop)
    }

    /// Lets a member take ranges again.
    ///
    /// # Errors
    /// Fails if the node refuses or cannot be reached.
    pub async fn cancel_drain(mut self, node: u64) -> Result<(), AdminError> {
        let response = self.client.ranges.drain_node(pb::DrainNodeRequest { node, cancel: true });
        within("DrainNode", self.address, LAYOUT_TIMEOUT, response).await.map(drop)
    }

    /// Starts a transfer of leadership.
    ///
    /// # Errors
    /// Fails if the node refuses or cannot be reached.
    pub async fn transfer(mut self, to: u64) -> Result<(), AdminError> {
        let response = self.client.admin.transfer_leadership(pb::TransferLeadershipRequest { to });
        within("TransferLeadership", self.address, STATUS_TIMEOUT, response).await.map(drop)
    }
}

async fn within<T>(
    call: &'static str,
    address: SocketAddr,
    timeout: Duration,
    response: impl Future<Output = Result<Response<T>, Status>>,
) -> Result<T, AdminError> {
    let cause = match tokio::time::timeout(timeout, response).await {
        Ok(Ok(response)) => return Ok(response.into_inner()),
        Ok(Err(status)) => status.into(),
        Err(_) => {
            admin_client::Error::new(Kind::NoResponse, format!("no response in {} s", timeout.as_secs()))
        }
    };
    Err(AdminError { call, address, cause: Box::new(cause) })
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

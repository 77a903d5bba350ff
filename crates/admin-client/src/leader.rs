//! Finds the leader of a cluster through any of its members.

use std::time::Duration;

use proto::admin::v1::{NodeState, NodeStatusResponse};
use tokio::time::{sleep, timeout};

use crate::dialer::Dialer;
use crate::error::{Error, Kind};
use crate::node::Node;
use crate::retry::{PAUSE, while_unavailable};

/// How long to wait for the leader if the caller can do without its response.
const OPTIONAL_TIMEOUT: Duration = Duration::from_secs(2);

/// Finds the leader in order to send it a change. Waits if there is none yet.
///
/// # Errors
/// No leader was found within the timeout of the dialer, or the endpoints refuse the caller.
pub async fn leader(endpoints: &[String], dialer: &Dialer) -> Result<(Node, NodeStatusResponse), Error> {
    let (mut node, found) = leader_within(dialer.timeout, endpoints, dialer).await?;
    // A new leader refuses changes until it has committed its first entry.
    let committed = async {
        let mut status = found.clone();
        while status.commit_index < found.last_index {
            sleep(PAUSE).await;
            status = node.status().await.ok().filter(|status| status.state() == NodeState::Leader)?;
        }
        Some(status)
    };
    let status = timeout(OPTIONAL_TIMEOUT.min(dialer.timeout), committed).await.ok().flatten();
    Ok((node, status.unwrap_or(found)))
}

/// Finds the leader, and waits for up to `timeout` if there is none.
///
/// # Errors
/// No leader was found in time, or the endpoints refuse the caller.
pub async fn leader_within(
    timeout: Duration,
    endpoints: &[String],
    dialer: &Dialer,
) -> Result<(Node, NodeStatusResponse), Error> {
    while_unavailable(timeout, async || leader_now(endpoints, dialer).await).await
}

/// Returns the status of the leader, if there is one and it responds promptly.
pub async fn leader_status_if_prompt(endpoints: &[String], dialer: &Dialer) -> Option<NodeStatusResponse> {
    timeout(OPTIONAL_TIMEOUT, leader_now(endpoints, dialer)).await.ok()?.ok().map(|(_, status)| status)
}

/// Finds the leader, and asks each endpoint at most once.
///
/// # Errors
/// Returns the error of the last endpoint.
pub async fn leader_now(endpoints: &[String], dialer: &Dialer) -> Result<(Node, NodeStatusResponse), Error> {
    let mut last = Error::no_endpoints();
    for endpoint in endpoints {
        match leader_from(endpoint, dialer).await {
            Ok(found) => return Ok(found),
            Err(error) => last = error,
        }
    }
    Err(last)
}

async fn leader_from(endpoint: &str, dialer: &Dialer) -> Result<(Node, NodeStatusResponse), Error> {
    let no_leader = |message: String| Err(Error::new(Kind::NoLeader, message));
    let mut node = Node::new(endpoint, dialer)?;
    let status = node.status().await?;
    if status.state() == NodeState::Leader {
        return Ok((node, status));
    }
    if status.removed {
        let message = format!("{endpoint} is no longer a member: {}", status.not_ready_reason);
        return Err(Error::new(Kind::Invalid, message));
    }
    let Some(listed) = status.members.iter().find(|member| member.node == status.leader) else {
        return no_leader(format!("{endpoint} knows of no leader"));
    };
    let address = &listed.peer_address;
    if address.is_empty() {
        return no_leader(format!(
            "node {} leads, but {endpoint} does not know its address: set --admin-endpoint to the leader",
            listed.node
        ));
    }
    let mut leader = Node::new(address, dialer)?;
    let status = leader.status().await?;
    if status.state() == NodeState::Leader {
        return Ok((leader, status));
    }
    no_leader(format!("the leader is changing: {address} no longer leads; try again"))
}

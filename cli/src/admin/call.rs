//! Calls to the administration service.

use std::error::Error;
use std::time::{Duration, Instant};

use kvcluster::{status_detail, status_message};
use proto::admin::v1::admin_client::AdminClient;
use proto::admin::v1::admin_error_detail::Kind;
use proto::admin::v1::security_client::SecurityClient;
use proto::admin::v1::{AdminErrorDetail, NodeState, NodeStatusRequest, NodeStatusResponse};
use tokio::time::{sleep, timeout};
use tonic::{Code, Status};

use crate::channel::{Channel, Dialer};
use crate::failure::Failure;
use crate::output::ids;

/// The pause before a node that did not answer is asked again.
pub const PAUSE: Duration = Duration::from_millis(100);
/// How long a command waits for the leader if it can do without.
const GLANCE: Duration = Duration::from_secs(2);

pub struct Node {
    endpoint: String,
    pub client: AdminClient<Channel>,
    pub security: SecurityClient<Channel>,
}

impl Node {
    pub fn connect(endpoint: &str, dialer: &Dialer) -> Result<Self, Failure> {
        let channel = dialer.channel(endpoint)?;
        let security = SecurityClient::new(channel.clone());
        Ok(Self { endpoint: endpoint.to_owned(), client: AdminClient::new(channel), security })
    }

    pub async fn status(&mut self) -> Result<NodeStatusResponse, Failure> {
        let answer = self.client.node_status(NodeStatusRequest {}).await;
        answer.map(tonic::Response::into_inner).map_err(|status| match refusal(status) {
            Failure::Unavailable(why) => Failure::Unavailable(format!("{}: {why}", self.endpoint)),
            other => other,
        })
    }
}

/// Connects to the node at `endpoint`. Waits for it if it is still starting.
pub async fn reach(endpoint: &str, dialer: &Dialer) -> Result<(Node, NodeStatusResponse), Failure> {
    let mut node = Node::connect(endpoint, dialer)?;
    let status = patiently(dialer.timeout, async || node.status().await).await?;
    Ok((node, status))
}

/// Finds the leader through any of the endpoints. Waits if there is none yet.
pub async fn leader(endpoints: &[String], dialer: &Dialer) -> Result<(Node, NodeStatusResponse), Failure> {
    let (mut node, found) = patiently(dialer.timeout, async || leader_now(endpoints, dialer).await).await?;
    // A new leader refuses changes until it has committed its first entry.
    let committed = async {
        let mut status = found.clone();
        while status.commit_index < found.last_index {
            sleep(PAUSE).await;
            status = node.status().await.ok().filter(|status| status.state() == NodeState::Leader)?;
        }
        Some(status)
    };
    let status = timeout(GLANCE.min(dialer.timeout), committed).await.ok().flatten();
    Ok((node, status.unwrap_or(found)))
}

/// Returns the status of the leader, if it answers right away.
pub async fn glance_at_leader(endpoints: &[String], dialer: &Dialer) -> Option<NodeStatusResponse> {
    timeout(GLANCE, leader_now(endpoints, dialer)).await.ok()?.ok().map(|(_, status)| status)
}

/// Fails unless the leader lists `node` as a member.
pub fn require_member(leader: &NodeStatusResponse, node: u64) -> Result<(), Failure> {
    let members: Vec<_> = leader.members.iter().map(|member| member.node).collect();
    if members.contains(&node) {
        return Ok(());
    }
    Err(Failure::Refused(format!("node {node} is not a member: the members are {}", ids(&members))))
}

/// Repeats a call that changes nothing until it succeeds or the timeout expires.
pub async fn patiently<T>(
    timeout: Duration,
    mut ask: impl AsyncFnMut() -> Result<T, Failure>,
) -> Result<T, Failure> {
    let begun = Instant::now();
    loop {
        match ask().await {
            Err(Failure::Unavailable(_)) if begun.elapsed() + PAUSE < timeout => sleep(PAUSE).await,
            Err(Failure::Unavailable(why)) => {
                return Err(Failure::Unavailable(format!("gave up after {timeout:?}: {why}")));
            }
            answer => return answer,
        }
    }
}

/// Finds the leader through any of the endpoints, which are asked once.
pub async fn leader_now(
    endpoints: &[String],
    dialer: &Dialer,
) -> Result<(Node, NodeStatusResponse), Failure> {
    let mut last = None;
    for endpoint in endpoints {
        match leader_from(endpoint, dialer).await {
            Ok(found) => return Ok(found),
            Err(failure) => last = Some(failure),
        }
    }
    Err(last.unwrap_or_else(|| Failure::Usage("--admin-endpoint is empty".to_owned())))
}

async fn leader_from(endpoint: &str, dialer: &Dialer) -> Result<(Node, NodeStatusResponse), Failure> {
    let mut node = Node::connect(endpoint, dialer)?;
    let status = node.status().await?;
    if status.state() == NodeState::Leader {
        return Ok((node, status));
    }
    if status.removed {
        return Err(Failure::Refused(format!(
            "{endpoint} is no longer a member: {}",
            status.not_ready_reason
        )));
    }
    let leads = |member: &&proto::admin::v1::Member| member.node == status.leader;
    let address = match status.members.iter().find(leads) {
        Some(leader) if !leader.peer_address.is_empty() => &leader.peer_address,
        Some(leader) => {
            let what = format!("node {} leads, but {endpoint} does not know its address", leader.node);
            return Err(Failure::Unavailable(format!("{what}: set --admin-endpoint to the leader")));
        }
        None => return Err(Failure::Unavailable(format!("{endpoint} knows of no leader"))),
    };
    let mut leader = Node::connect(address, dialer)?;
    let status = leader.status().await?;
    if status.state() == NodeState::Leader {
        return Ok((leader, status));
    }
    Err(Failure::Unavailable(format!("the leader is changing: {address} no longer leads; try again")))
}

pub fn detail(status: &Status) -> Option<AdminErrorDetail> {
    status_detail(status, "kvcluster.admin.v1.AdminErrorDetail")
}

/// Returns whether a call has ended without saying what became of it.
pub fn is_unanswered(status: &Status) -> bool {
    match status.code() {
        Code::Unavailable | Code::DeadlineExceeded | Code::Cancelled | Code::Unknown => true,
        // A status with a source is not from the node: tonic has made it from a stream that was reset.
        Code::Internal => status.source().is_some(),
        _ => false,
    }
}

/// Converts the error of a change. Unless the node says that it refused the change, it may have been made or may still
/// be.
pub fn change_failure(status: Status) -> Failure {
    match status.code() {
        Code::Unavailable | Code::DeadlineExceeded | Code::Cancelled if detail(&status).is_some() => {
            refusal(status)
        }
        _ if is_unanswered(&status) => {
            let why = status_message(&status);
            let what = "the change may have been made or may still be: check `kvctl admin status`";
            Failure::Unknown(format!("{what} ({why})"))
        }
        _ => refusal(status),
    }
}

/// Converts the error of a call that changes nothing or that was refused.
pub fn refusal(status: Status) -> Failure {
    if let Some(AdminErrorDetail { message, kind: Some(kind) }) = detail(&status) {
        return match kind {
            Kind::NotLeader(_) => {
                Failure::Unavailable(format!("the leader is changing: {message}; try again"))
            }
            Kind::Fenced(_) => Failure::Refused(format!(
                "the members have just changed: {message}; check them and try again"
            )),
            Kind::NotNow(_) => {
                Failure::Refused(format!("not possible right now: {message}; try again later"))
            }
            Kind::Invalid(_) => Failure::Refused(message),
            // Only the voters of the system range are listed as silent.
            Kind::Unsafe(at_risk) if at_risk.ranges.is_some() => Failure::Refused(message),
            Kind::Unsafe(at_risk) => {
                let silent = at_risk.silent.iter().map(u64::to_string).collect::<Vec<_>>().join(", ");
                Failure::Refused(format!("{message} (no response from node {silent})"))
            }
        };
    }
    let message = status_message(&status);
    match status.code() {
        _ if is_unanswered(&status) => Failure::Unavailable(message),
        Code::PermissionDenied | Code::Unauthenticated => kvcluster::Error::Denied { message }.into(),
        _ => Failure::Refused(message),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unanswered_changes_may_have_been_made() {
        for code in [Code::Unavailable, Code::DeadlineExceeded, Code::Cancelled, Code::Unknown] {
            let failure = change_failure(Status::new(code, "broken"));
            assert!(matches!(&failure, Failure::Unknown(why) if why.contains("broken")), "{failure:?}");
            assert!(matches!(refusal(Status::new(code, "broken")), Failure::Unavailable(_)));
        }
        assert!(matches!(change_failure(Status::invalid_argument("no")), Failure::Refused(_)));
    }

    #[test]
    fn a_stream_that_was_reset_is_no_refusal() {
        let mut reset = Status::internal("h2 protocol error");
        reset.set_source(std::sync::Arc::new(std::io::Error::other("reset")));
        assert!(matches!(change_failure(reset.clone()), Failure::Unknown(_)));
        assert!(matches!(refusal(reset), Failure::Unavailable(_)));
        assert!(matches!(refusal(Status::internal("from the node")), Failure::Refused(_)));
    }
}

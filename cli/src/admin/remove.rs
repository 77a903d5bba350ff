//! Removes a member.
//!
//! A cluster that has been split first makes the member a learner, and refuses to remove it until all ranges have
//! followed. So it may take several calls, and another leader if the member was the leader.

use std::time::Instant;

use proto::admin::v1::admin_error_detail::Kind;
use proto::admin::v1::{ChangeResponse, MemberRequest, MemberRole, NodeStatusResponse};
use tokio::time::sleep;
use tonic::{Response, Status};

use super::call::{PAUSE, change_failure, detail, leader};
use super::wait::PATIENCE;
use crate::channel::Dialer;
use crate::failure::Failure;

pub async fn remove(endpoints: &[String], dialer: &Dialer, node: u64) -> Result<ChangeResponse, Failure> {
    let (mut asked, mut status) = leader(endpoints, dialer).await?;
    let was = role(&status, node);
    let takes_steps = was.is_some() && status.ranges.is_some_and(|ranges| ranges.split);
    // The only endpoint may be the member that leaves.
    let others =
        status.members.iter().filter(|member| member.node != node && !member.peer_address.is_empty());
    let endpoints: Vec<_> =
        endpoints.iter().chain(others.map(|member| &member.peer_address)).cloned().collect();
    let (mut progress_at, mut fewest, mut unanswered) = (Instant::now(), u32::MAX, false);
    loop {
        let answer = asked.client.remove(MemberRequest { planned_on: status.configuration_at, node }).await;
        let (is_final, failure) = match answer.map(Response::into_inner) {
            Ok(answer) if answer.error.is_empty() => return Ok(answer),
            Ok(answer) => (false, Failure::Refused(answer.error)),
            Err(status) => judge(status),
        };
        if !takes_steps {
            return Err(failure);
        }
        unanswered |= matches!(failure, Failure::Unknown(_));
        sleep(PAUSE).await;
        (asked, status) = leader(&endpoints, dialer).await.map_err(|failure| unfinished(node, &failure))?;
        let is = role(&status, node);
        if is.is_none() && status.configuration_committed {
            return Ok(ChangeResponse { committed: 1, ..ChangeResponse::default() });
        }
        let adapting = status.ranges.unwrap_or_default().adapting;
        if (1..fewest).contains(&adapting) {
            (progress_at, fewest) = (Instant::now(), adapting);
        }
        if is_final || progress_at.elapsed() >= dialer.timeout.max(PATIENCE) {
            return Err(if unanswered || is != was { unfinished(node, &failure) } else { failure });
        }
    }
}

/// Returns whether another call would fail as well, and the failure.
fn judge(status: Status) -> (bool, Failure) {
    let kind = detail(&status).and_then(|detail| detail.kind);
    let failure = change_failure(status);
    let may_pass = matches!(kind, Some(Kind::NotNow(_) | Kind::NotLeader(_) | Kind::Fenced(_)))
        || matches!(failure, Failure::Unknown(_));
    (!may_pass, failure)
}

fn role(status: &NodeStatusResponse, node: u64) -> Option<MemberRole> {
    status.members.iter().find(|member| member.node == node).map(|member| member.role())
}

fn unfinished(node: u64, failure: &Failure) -> Failure {
    Failure::Unknown(format!(
        "the removal of node {node} has not finished, and it may be a learner by now: keep it running, and repeat the \
         command ({failure})"
    ))
}

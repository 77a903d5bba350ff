//! Removes a member.
//!
//! A cluster that has been split first makes the member a learner, and refuses to remove it until its ranges have moved
//! away. So it may take many calls, and another leader if the member was the leader.

use std::fmt::Display;
use std::time::Instant;

use admin_client::{Dialer, Kind, Node, PAUSE, leader, leader_within};
use clap::Args as ClapArgs;
use proto::admin::v1::{
    Change, ChangeMembersRequest, ChangeResponse, MemberRequest, MemberRole, NodeStatusResponse, change,
};
use tokio::time::sleep;
use tonic::{Response, Status};

use super::changed;
use super::emptying::{Emptying, shortage};
use super::wait::SILENCE_TIMEOUT;
use crate::failure::{Failure, change_failure};
use crate::output::{Format, tell};
use crate::placement::{drain_of, is_live, is_split, warn_of_fewer_copies};
use crate::tolerance::warn_of_risks;

const HELP: &str = "\
If the cluster has been split, the ranges of the member move to other nodes first, which takes as long as copying them. \
Keep it running until then. Ctrl-C only ends the wait: repeat the command to finish the removal, or call it off with \
`kvctl admin drain NODE --cancel`.";

const INSIST: &str = "If this disk is certainly lost, repeat the command with --accept-data-loss";

#[derive(ClapArgs, Debug)]
#[command(after_help = HELP)]
pub struct Remove {
    /// The node id of the member
    pub node: u64,
    /// Its disk is lost for good: remove it at once, and restore its ranges from their other copies. Refused if a
    /// range has no majority without it
    #[arg(long)]
    gone: bool,
    /// With --gone: remove it even then. Unless a majority of their voters return, such ranges are lost for good
    #[arg(long, requires = "gone")]
    accept_data_loss: bool,
}

impl Remove {
    pub async fn run(&self, endpoints: &[String], dialer: &Dialer, format: Format) -> Result<(), Failure> {
        let node = self.node;
        let (asked, status) = self.prepare(endpoints, dialer).await?;
        // The only endpoint may be the member that leaves.
        let others =
            status.members.iter().filter(|member| member.node != node && !member.peer_address.is_empty());
        let endpoints: Vec<_> =
            endpoints.iter().chain(others.map(|member| &member.peer_address)).cloned().collect();
        let response = self.finish(asked, status, &endpoints, dialer, format).await?;
        changed(format, &response, node, "is removed")?;
        warn_of_risks(&endpoints, dialer).await;
        Ok(())
    }

    /// Calls the leader until the member is removed.
    async fn finish(
        &self,
        mut asked: Node,
        mut status: NodeStatusResponse,
        endpoints: &[String],
        dialer: &Dialer,
        format: Format,
    ) -> Result<ChangeResponse, Failure> {
        let node = self.node;
        let was = role(&status, node);
        let takes_steps = was.is_some() && is_split(&status);
        let (mut emptying, timeout) = (Emptying::new(node, format), dialer.timeout.max(SILENCE_TIMEOUT));
        let (mut has_begun, mut is_announced) = (false, format.json);
        loop {
            let (is_final, failure) = match self.call(&mut asked, &status).await {
                Ok(response) if response.error.is_empty() => return Ok(response),
                Ok(response) => (false, Failure::Refused(response.error)),
                Err(status) => judge(status),
            };
            if !takes_steps {
                return Err(failure);
            }
            sleep(PAUSE).await;
            let found = leader_within(timeout, endpoints, dialer).await.map_err(Failure::from);
            (asked, status) = found.map_err(|failure| unfinished(node, failure))?;
            let (is, is_leaving) = (role(&status, node), drain_of(&status, node).is_some());
            if is.is_none() && status.configuration_committed {
                return Ok(ChangeResponse { committed: 1, ..ChangeResponse::default() });
            }
            has_begun |= matches!(failure, Failure::Unknown(_)) || is != was || is_leaving && !is_final;
            if is_final {
                return Err(if has_begun { unfinished(node, failure) } else { failure });
            }
            if is_leaving && !std::mem::replace(&mut is_announced, true) {
                announce(&status, node);
            }
            emptying.look(&status, dialer).await;
            if let Some(why) = emptying.stall(timeout) {
                return Err(if has_begun { unfinished(node, format!("{why} ({failure})")) } else { failure });
            }
        }
    }

    /// Finds the leader. A member that still answers it is not gone, and was most likely named by mistake.
    async fn prepare(
        &self,
        endpoints: &[String],
        dialer: &Dialer,
    ) -> Result<(Node, NodeStatusResponse), Failure> {
        let (node, begun) = (self.node, Instant::now());
        loop {
            let (asked, status) = leader(endpoints, dialer).await?;
            if !(self.gone && is_split(&status) && is_live(&status, node)) {
                return Ok((asked, status));
            }
            // It takes the leader a moment to notice a failure.
            if begun.elapsed() >= dialer.timeout {
                return Err(Failure::Refused(format!(
                    "node {node} still answers, so it is not gone: check the id, or remove it without --gone"
                )));
            }
            sleep(PAUSE).await;
        }
    }

    async fn call(&self, leader: &mut Node, status: &NodeStatusResponse) -> Result<ChangeResponse, Status> {
        let (&Self { node, gone, accept_data_loss }, planned_on) = (self, status.configuration_at);
        let response = if gone {
            let changes = vec![Change { kind: Some(change::Kind::Remove(node)) }];
            leader
                .admin
                .change_members(ChangeMembersRequest { planned_on, changes, gone, accept_data_loss })
                .await
        } else {
            leader.admin.remove(MemberRequest { planned_on, node }).await
        };
        response.map(Response::into_inner)
    }
}

fn announce(leader: &NodeStatusResponse, node: u64) {
    tell(format!(
        "the ranges of node {node} move away first. Ctrl-C only ends the wait; `kvctl admin drain {node} --cancel` then \
         calls the removal off"
    ));
    if let Some(shortage) = shortage(leader, node) {
        tell(format!("{shortage}, so ranges will have fewer copies until a node is added"));
    }
    warn_of_fewer_copies(leader, node);
}

/// Returns whether another call would fail as well, and the failure.
fn judge(status: Status) -> (bool, Failure) {
    let error = admin_client::Error::from(status);
    if error.kind == Kind::MemberNeeded {
        return (true, Failure::Refused(format!("{error}. {INSIST}")));
    }
    let may_pass = error.is_unavailable() || matches!(error.kind, Kind::NotNow | Kind::Fenced);
    (!may_pass, change_failure(error))
}

fn role(status: &NodeStatusResponse, node: u64) -> Option<MemberRole> {
    status.members.iter().find(|member| member.node == node).map(|member| member.role())
}

fn unfinished(node: u64, why: impl Display) -> Failure {
    Failure::Unknown(format!(
        "the removal of node {node} has not finished, and it may be a learner by now: {why}. Keep it running and repeat \
         the command, or call the removal off with `kvctl admin drain {node} --cancel`"
    ))
}

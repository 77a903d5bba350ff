//! Moves all ranges off a member, or calls that off.

use std::fmt::Display;
use std::time::Instant;

use admin_client::{Dialer, Nodes, leader, leader_within};
use clap::Args as ClapArgs;
use proto::admin::v1::{DrainNodeRequest, MemberRole, NodeStatusResponse};
use tokio::time::sleep;

use super::emptying::{Emptying, shortage};
use super::wait::{PERIOD, SILENCE_TIMEOUT};
use crate::failure::Failure;
use crate::output::{Format, Object, print, tell};
use crate::placement::{drain_of, is_leaving, is_split, require_member};

const HELP: &str = "\
The member gives up each copy once another node has taken it, so no range loses a copy. It stays a member, keeps its \
vote in the cluster, and takes no ranges until the drain is called off, even after a restart. The command is safe to \
repeat.";

#[derive(ClapArgs, Debug)]
#[command(after_help = HELP)]
pub struct Drain {
    /// The node id of the member
    node: u64,
    /// Wait until the member is empty, and show the progress. Ctrl-C only ends the wait
    #[arg(long)]
    wait: bool,
    /// Let the member take ranges again. This also calls off a removal that has not finished
    #[arg(long, conflicts_with = "wait")]
    cancel: bool,
}

impl Drain {
    pub async fn run(self, endpoints: &[String], dialer: &Dialer, format: Format) -> Result<(), Failure> {
        let Self { node, wait, cancel } = self;
        let (_, status) = leader(endpoints, dialer).await?;
        require_member(&status, node)?;
        if !is_split(&status) && drain_of(&status, node).is_none() {
            let why = match status.ranges {
                None => "the leader runs a version that knows no drains",
                Some(_) => "the cluster has not been split",
            };
            return Err(Failure::Refused(format!(
                "{why}, so every member has all data and there is nothing to drain: `kvctl admin remove` removes a member"
            )));
        }
        let nodes = Nodes::new(endpoints.to_vec(), dialer);
        order(&nodes, DrainNodeRequest { node, cancel }).await?;
        let done = |state: &str, text: String| {
            Ok(print(format, Object::default().with("node", node).with("state", state), || text)?)
        };
        if cancel {
            if is_leaving(&status, node) {
                outlast_removal(&nodes, node).await?;
            }
            return done("serving", called_off(&status, node));
        }
        let shortage = shortage(&status, node).filter(|_| !is_leaving(&status, node)).map(|shortage| {
            format!(
                "no other node can take its ranges, because {shortage}: add a node, or lower the replication"
            )
        });
        if !wait {
            if let Some(why) = shortage {
                tell(unfinished(node, why));
            }
            return done("draining", format!("node {node} is draining"));
        }
        until_empty(endpoints, dialer, format, node, shortage).await?;
        done("empty", format!("node {node} is empty"))
    }
}

async fn order(nodes: &Nodes<'_>, request: DrainNodeRequest) -> Result<(), Failure> {
    nodes
        .change(&mut None, async |mut leader| leader.drain_node(request).await)
        .await
        .map(drop)
        .map_err(Failure::from)
}

/// Calls a removal off until it stays so. The leader goes on with a call for some seconds after its caller has left.
async fn outlast_removal(nodes: &Nodes<'_>, node: u64) -> Result<(), Failure> {
    let begun = Instant::now();
    while begun.elapsed() < SILENCE_TIMEOUT {
        sleep(PERIOD).await;
        let status = nodes.leader().await.map_err(Failure::from).map_err(|failure| {
            Failure::Unknown(format!("the removal may go on: repeat the command ({failure})"))
        })?;
        require_member(&status, node)?;
        if !is_leaving(&status, node) {
            return Ok(());
        }
        order(nodes, DrainNodeRequest { node, cancel: true }).await?;
    }
    Err(Failure::Refused(format!(
        "somebody keeps removing node {node}: stop that `kvctl admin remove`, or change the KvCluster"
    )))
}

/// Says what has become of a member whose drain was called off. `before` is the leader's status before that.
fn called_off(before: &NodeStatusResponse, node: u64) -> String {
    if drain_of(before, node).is_none() {
        return format!("node {node} was not draining");
    }
    let is_learner =
        before.members.iter().any(|member| member.node == node && member.role() == MemberRole::Learner);
    if is_leaving(before, node) && is_learner {
        return format!(
            "node {node} takes ranges again; if it was a voter, run `kvctl admin promote {node}`"
        );
    }
    format!("node {node} takes ranges again")
}

/// Waits until the member is empty. With a `shortage` of nodes, it only looks once.
async fn until_empty(
    endpoints: &[String],
    dialer: &Dialer,
    format: Format,
    node: u64,
    mut shortage: Option<String>,
) -> Result<(), Failure> {
    let (mut emptying, timeout) = (Emptying::new(node, format), dialer.timeout.max(SILENCE_TIMEOUT));
    loop {
        let found = leader_within(timeout, endpoints, dialer).await.map_err(Failure::from);
        let (_, status) = found.map_err(|failure| unfinished(node, failure))?;
        if emptying.look(&status, dialer).await {
            return Ok(());
        }
        // A new leader may not have applied the drain before it makes its first plan.
        if status.placement.is_some() && drain_of(&status, node).is_none() {
            return Err(Failure::Unknown(format!("node {node} is not empty: its drain was called off")));
        }
        if let Some(why) = shortage.take().or_else(|| emptying.stall(timeout)) {
            return Err(unfinished(node, why));
        }
        sleep(PERIOD).await;
    }
}

fn unfinished(node: u64, why: impl Display) -> Failure {
    Failure::Unknown(format!(
        "node {node} is not empty: {why}. The drain stays in effect until `kvctl admin drain {node} --cancel`"
    ))
}

//! Commands that bring back a cluster which has lost a majority for good.

mod apply;
mod prepare;
mod report;
mod survivors;

use std::collections::BTreeSet;
use std::process::ExitCode;

use admin_client::{Dialer, leader};
use clap::{Args as ClapArgs, Subcommand};
use proto::admin::v1::{FinishRequest, PrepareRequest};

use crate::connection::Endpoints;
use crate::failure::Failure;
use crate::output::{Format, Object, Summary, ids, tell};
use crate::recovery_group::{RecoveryNode, stored_plan};
use crate::values;
use survivors::Survivors;

const EXAMPLES: &str = "\
This is for disks that are gone for good. If they may come back, wait: that loses nothing. First switch off the lost
nodes, and stop the applications. The whole cluster stops for a moment, and gets a new id.

  kvctl recover plan --lost 2,3 --admin-endpoint n1:7401   show what would be kept, and a hash of that
  kvctl recover apply HASH --admin-endpoint n1:7401        found a new cluster on the survivors
  kvctl recover finish --admin-endpoint n1:7401            delete the old state, once you have checked the data";

#[derive(ClapArgs, Debug)]
#[command(after_help = EXAMPLES)]
pub struct RecoverArgs {
    #[command(flatten)]
    pub endpoints: Endpoints,
    #[command(flatten)]
    summary: Summary,
    #[command(subcommand)]
    command: RecoverCommand,
}

#[derive(Subcommand, Debug)]
enum RecoverCommand {
    /// Show which keys are intact, possibly behind, or lost; changes nothing
    Plan {
        /// The node ids of the members whose disks are gone, separated by commas
        #[arg(long, value_name = "IDS")]
        lost: Vec<String>,
    },
    /// Carry out a plan; safe to repeat
    Apply(apply::Apply),
    /// Print what the transactions that a recovery has discarded would have changed; possible until it is finished
    Discarded,
    /// Undo a recovery or a restore that has not opened the new cluster yet
    Cancel {
        /// The node ids of those of its nodes that have since been lost for good
        #[arg(long, value_name = "IDS")]
        lost: Vec<String>,
    },
    /// Delete the state that the nodes had before the recovery
    Finish,
}

impl RecoverArgs {
    /// Returns whether the command may have to talk to nodes that are halted.
    pub fn may_halt(&self) -> bool {
        !matches!(self.command, RecoverCommand::Discarded)
    }
}

pub async fn run(args: RecoverArgs, dialer: &Dialer, format: Format) -> Result<ExitCode, Failure> {
    let endpoints = &args.endpoints.list;
    let (object, text) = match args.command {
        RecoverCommand::Plan { lost } => {
            let (lost, survivors) = (values::node_ids(&lost)?, Survivors::find(endpoints, dialer).await?);
            let assessment = survivors.assess().await?;
            survivors.check_lost(&assessment, &lost.into_iter().collect())?;
            report::plan(&assessment, format)?
        }
        RecoverCommand::Apply(apply) => apply.run(endpoints, dialer).await?,
        RecoverCommand::Discarded => discarded(endpoints, dialer, format).await?,
        RecoverCommand::Cancel { lost } => cancel(endpoints, dialer, &values::node_ids(&lost)?).await?,
        RecoverCommand::Finish => finish(endpoints, dialer).await?,
    };
    args.summary.print(format, object, text)
}

async fn discarded(
    endpoints: &[String],
    dialer: &Dialer,
    format: Format,
) -> Result<(Object, String), Failure> {
    let nodes = Survivors::find(endpoints, dialer).await?.nodes;
    let keepers =
        Vec::from_iter(nodes.iter().filter(|node| node.status.keeps_former_state && !node.is_halted()));
    let Some(first) = keepers.first() else {
        let why = "no node keeps the state from before a recovery: there was none, or it is finished";
        return Err(Failure::Refused(why.to_owned()));
    };
    let mut rows = Vec::new();
    for node in &keepers {
        // A node that has opened the new cluster repeats the response with which it was prepared.
        let request =
            PrepareRequest { cluster_id: node.status.cluster_id.clone(), ..PrepareRequest::default() };
        rows.extend(node.call(async |mut node| node.prepare(request.clone()).await).await?.discarded);
    }
    let changes = report::discarded(rows.into_iter(), format)?;
    let members = first.status.members.iter().map(|member| member.node);
    let silent =
        Vec::from_iter(members.filter(|member| nodes.iter().all(|node| node.status.node != *member)));
    if !silent.is_empty() {
        return Err(Failure::Unavailable(format!(
            "the members {} do not answer, and may have more",
            ids(&silent)
        )));
    }
    Ok((Object::default().with("changes", changes), format!("discarded changes: {changes}")))
}

async fn cancel(endpoints: &[String], dialer: &Dialer, lost: &[u64]) -> Result<(Object, String), Failure> {
    let mut nodes = Survivors::find(endpoints, dialer).await?.nodes;
    if let Some(plan) = stored_plan(&mut nodes).await? {
        let mut ordered = Vec::new();
        for member in &plan.founders {
            let node = match nodes.iter().position(|node| node.status.disk_id == member.disk_id) {
                Some(at) => nodes.swap_remove(at),
                None if lost.contains(&member.node) => continue,
                None => RecoveryNode::reach(&member.peer_address, dialer).await.map_err(|failure| {
                    let node = member.node;
                    Failure::Refused(format!(
                        "node {node} may have opened the new cluster, and does not answer ({failure}). If it is gone for good, add --lost {node}"
                    ))
                })?,
            };
            if node.has_opened(&plan) {
                return Err(Failure::Refused(format!(
                    "{} has opened the new cluster, which cannot be undone: repeat the command that was interrupted",
                    node.endpoint
                )));
            }
            ordered.extend(Some(node).filter(|node| node.status.disk_id == member.disk_id));
        }
        nodes.retain(|node| node.status.founds.is_empty());
        nodes.splice(..0, ordered);
    }
    nodes.retain(RecoveryNode::is_halted);
    for node in &mut nodes {
        node.release().await?;
    }
    Ok((Object::default().with("released", nodes.len()), format!("nodes released: {}", nodes.len())))
}

async fn finish(endpoints: &[String], dialer: &Dialer) -> Result<(Object, String), Failure> {
    let (_, status) = leader(endpoints, dialer).await?;
    let mut finished = BTreeSet::new();
    let nodes = Survivors::find(endpoints, dialer).await?.nodes;
    for node in nodes.iter().filter(|node| node.status.cluster_id == status.cluster_id) {
        node.call(async |mut node| node.finish(FinishRequest {}).await).await?;
        finished.insert(node.status.node);
    }
    let missed: Vec<_> =
        status.members.iter().map(|of| of.node).filter(|node| !finished.contains(node)).collect();
    if !missed.is_empty() {
        tell(format!("the members {} do not answer: repeat the command once they are back", ids(&missed)));
    }
    let finished = Vec::from_iter(finished);
    let text = format!("the old state is deleted on the nodes {}", ids(&finished));
    Ok((Object::default().with("finished", finished).with("missed", missed), text))
}

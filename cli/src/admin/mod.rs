//! Commands that administer the members.

pub mod bootstrap;
mod copying;
mod display;
mod drain;
mod emptying;
mod remove;
mod repairs;
mod status;
mod wait;

use std::process::ExitCode;

use admin_client::{Dialer, Node, leader, leader_status_if_prompt};
use clap::{Args as ClapArgs, Subcommand};
use proto::admin::v1::{
    AddLearnerRequest, ChangeResponse, MemberRequest, NodeStatusResponse, ReserveMemberRequest,
    TransferLeadershipRequest,
};

use crate::connection::Endpoints;
use crate::failure::{Failure, change_failure};
use crate::output::{Format, Object, print, tell};
use crate::placement::{is_leaving, is_split, warn_of_fewer_copies};
use crate::tolerance::warn_of_risks;
use crate::{regions, rules};

const EXAMPLES: &str = "\
A node with an empty disk waits to join a cluster. To create a cluster from three such nodes:

  kvctl admin bootstrap --admin-endpoint 10.0.0.1:7401,10.0.0.2:7401,10.0.0.3:7401

To add another empty node, which runs at 10.0.0.4:

  kvctl admin add 10.0.0.4:7401 --wait --admin-endpoint 10.0.0.1:7401   add it as a learner, which copies the data
  kvctl admin promote 4 --admin-endpoint 10.0.0.1:7401                  make it a voter

The leader makes all changes. kvctl finds it through any member.";

#[derive(ClapArgs, Debug)]
#[command(after_help = EXAMPLES)]
pub struct AdminArgs {
    #[command(flatten)]
    pub endpoints: Endpoints,
    #[command(subcommand)]
    command: AdminCommand,
}

#[derive(Subcommand, Debug)]
enum AdminCommand {
    /// Create a cluster from the empty nodes at --admin-endpoint, and wait until it is ready; safe to repeat
    Bootstrap,
    /// Reserve a node id for a new member, or show the one that is already reserved
    Reserve {
        /// Give up this reserved id, which can never be used afterwards
        #[arg(long)]
        abandon: Option<u64>,
    },
    /// Add an empty node as a learner, which copies the data but does not vote
    Add {
        /// Address of the new node as host:port (port 7401), at which its peers can reach it, too
        new_node: String,
        /// The node id from `reserve`; if omitted, an id is reserved
        #[arg(long)]
        node: Option<u64>,
        /// Wait until the new member has caught up and taken the copies that ranges lack, and show the progress. Ctrl-C
        /// only ends the wait, and repeating the command continues it
        #[arg(long)]
        wait: bool,
    },
    /// Turn a learner that has caught up into a voter
    Promote {
        /// The node id of the learner
        node: u64,
    },
    /// Turn a voter into a learner
    Demote {
        /// The node id of the voter
        node: u64,
    },
    /// Move all ranges off a member, which stays a member
    Drain(drain::Drain),
    /// Remove a member for good; neither its id nor its disk can be used again
    Remove(remove::Remove),
    /// Hand leadership to another voter
    Transfer {
        /// The node id of the voter; if omitted, the one that has caught up the furthest
        node: Option<u64>,
    },
    /// Show what each node at --admin-endpoint knows about itself and the members
    Status,
}

pub async fn run(args: AdminArgs, dialer: &Dialer, format: Format) -> Result<ExitCode, Failure> {
    let AdminArgs { endpoints: Endpoints { list: endpoints }, command } = args;
    match command {
        AdminCommand::Bootstrap => bootstrap::bootstrap(&endpoints, dialer, format).await?,
        AdminCommand::Reserve { abandon } => {
            let (mut node, status) = leader(&endpoints, dialer).await?;
            let reserved = reserve(&mut node, &status, abandon.unwrap_or(0)).await?;
            print(format, Object::default().with("node", reserved), || {
                format!("node {reserved} is reserved")
            })?;
        }
        AdminCommand::Add { new_node, node, wait } => {
            add(&endpoints, dialer, format, &crate::values::address(&new_node)?, node, wait).await?;
        }
        AdminCommand::Promote { node } => {
            let (mut leader, status) = leader(&endpoints, dialer).await?;
            if is_leaving(&status, node) {
                return Err(Failure::Refused(format!(
                    "node {node} is being removed: first call that off with `kvctl admin drain {node} --cancel`"
                )));
            }
            let request = MemberRequest { planned_on: status.configuration_at, node };
            let response = leader.admin.promote(request).await.map_err(change_failure)?.into_inner();
            changed(format, &response, node, "is a voter")?;
            warn_of_risks(&endpoints, dialer).await;
        }
        AdminCommand::Demote { node } => {
            let (mut leader, status) = leader(&endpoints, dialer).await?;
            warn_of_fewer_copies(&status, node);
            let request = MemberRequest { planned_on: status.configuration_at, node };
            let response = leader.admin.demote(request).await.map_err(change_failure)?.into_inner();
            changed(format, &response, node, "is a learner")?;
            warn_of_risks(&endpoints, dialer).await;
        }
        AdminCommand::Drain(drain) => drain.run(&endpoints, dialer, format).await?,
        AdminCommand::Remove(remove) => remove.run(&endpoints, dialer, format).await?,
        AdminCommand::Transfer { node } => {
            let (mut leader, status) = leader(&endpoints, dialer).await?;
            let request = TransferLeadershipRequest { to: node.unwrap_or(0) };
            let to = leader.admin.transfer_leadership(request).await.map_err(change_failure)?.into_inner().to;
            print(format, Object::default().with("to", to), || format!("leadership goes to node {to}"))?;
            if let Some(objection) = regions::objection(&status, None, to) {
                tell(objection);
            }
        }
        AdminCommand::Status => {
            for endpoint in &endpoints {
                let (_, mut status) = Node::reach(endpoint, dialer).await?;
                if (is_split(&status) || !rules::of(&status).is_empty())
                    && status.leader != status.node
                    && let Some(leader) =
                        leader_status_if_prompt(std::slice::from_ref(endpoint), dialer).await
                {
                    (status.placement, status.tolerance) = (leader.placement, leader.tolerance);
                    status.rules = leader.rules;
                }
                status::show(format, endpoint, &status)?;
            }
        }
    }
    Ok(ExitCode::SUCCESS)
}

async fn reserve(node: &mut Node, status: &NodeStatusResponse, abandon: u64) -> Result<u64, Failure> {
    let request = ReserveMemberRequest { planned_on: status.configuration_at, abandon };
    Ok(node.admin.reserve_member(request).await.map_err(change_failure)?.into_inner().node)
}

async fn add(
    endpoints: &[String],
    dialer: &Dialer,
    format: Format,
    new_node: &str,
    node: Option<u64>,
    wait: bool,
) -> Result<(), Failure> {
    let (mut member, new) = Node::reach(new_node, dialer).await?;
    let (mut leader, status) = leader(endpoints, dialer).await?;
    let known = status.members.iter().find(|member| member.disk_id == new.disk_id).map(|member| member.node);
    // If the leader changed while a node was being added, the node may already have the id that is still reserved.
    let is_awaited = new.cluster_id == status.cluster_id && new.node == status.reserved && new.node > 0;
    let known = known.or_else(|| is_awaited.then_some(new.node));
    if known.is_none() && !new.cluster_id.is_empty() {
        return Err(belongs(new_node, &new, &status));
    }
    let node = match node.or(known) {
        Some(node) => node,
        None => reserve(&mut leader, &status, 0).await?,
    };
    // Reserving an id has changed the configuration.
    let planned_on = leader.status().await?.configuration_at;
    let request = AddLearnerRequest {
        planned_on,
        node,
        disk_id: new.disk_id,
        boot_counter: new.boot_counter,
        peer_address: new_node.to_owned(),
    };
    let response = leader.admin.add_learner(request).await.map_err(change_failure)?.into_inner();
    if !wait || !response.error.is_empty() {
        return changed(format, &response, node, "is a learner; promote it when it has caught up");
    }
    wait::until_caught_up(endpoints, dialer, format, &mut member, node).await?;
    repairs::until_repaired(endpoints, dialer, format, node).await?;
    changed(format, &response, node, "has caught up")
}

/// Returns the error for a node whose disk belongs or belonged to a cluster. Such a disk can never join another one, so
/// no id is reserved for it.
fn belongs(endpoint: &str, new: &NodeStatusResponse, leader: &NodeStatusResponse) -> Failure {
    let (node, cluster, to) = (new.node, &new.cluster_id, &leader.cluster_id);
    let what = if new.removed || cluster == to {
        format!("{endpoint} was node {node} of cluster {cluster}, was removed from it, and cannot join again")
    } else {
        format!("{endpoint} is node {node} of another cluster, {cluster}")
    };
    if cluster == to && leader.placement.as_ref().is_some_and(|placement| placement.unavailable > 0) {
        return Failure::Refused(format!(
            "{what}. Keep its data folder: it may have the last copies of ranges that are unavailable (see `kvctl \
             ranges`). To use the machine, start a node with another --data-dir"
        ));
    }
    Failure::Refused(format!(
        "{what}. To use it as a new node, stop it, delete its data folder, and start it. This erases its data, so first \
         check that no range of that cluster is unavailable"
    ))
}

/// Prints the result of a change, or returns why it was not made.
fn changed(format: Format, response: &ChangeResponse, node: u64, what: &str) -> Result<(), Failure> {
    if !response.error.is_empty() {
        return Err(Failure::Refused(response.error.clone()));
    }
    print(format, Object::default().with("node", node).with("committed", response.committed), || {
        format!("node {node} {what}")
    })?;
    Ok(())
}

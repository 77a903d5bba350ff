//! Finds out whether this node was removed from its cluster. A removed node is sent no more messages, so nobody tells
//! it. A node that hears from no leader therefore asks the others whether it is still a member.

use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use proto::admin::v1::NodeStatusResponse;
use raft::{ClusterId, DiskId, NodeId, RoleKind};
use store::store::Roster;
use tokio::time::sleep;

use super::{ask, errors, status};
use crate::hex;
use crate::store_loop::{Handle, Summary};
use crate::transport::AddressBook;

/// The pause between two rounds, at first and at most.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
const LONGEST_PAUSE: Duration = Duration::from_secs(30);

fn waits_for_leader(summary: &Summary) -> bool {
    let follows = !matches!(summary.role, None | Some(RoleKind::Leader | RoleKind::LostDisk));
    follows && summary.leader.is_none() && !summary.removed
}

/// Runs until the store stops. `timeout` is how long a normal election may take.
pub async fn look_for_removal(handle: Handle, book: AddressBook, timeout: Duration) {
    let mut summaries = handle.summary();
    let mut pause = FIRST_PAUSE;
    loop {
        if summaries.wait_for(waits_for_leader).await.is_err() {
            return;
        }
        sleep(timeout).await;
        let summary = summaries.borrow().clone();
        if !waits_for_leader(&summary) {
            pause = FIRST_PAUSE;
            continue;
        }
        if let Some(roster) = ask_others(&summary, &book).await {
            handle.told_members(roster).await;
        }
        sleep(pause).await;
        pause = (pause * 2).min(LONGEST_PAUSE);
    }
}

/// Returns the latest list of members that other nodes know to be committed.
async fn ask_others(summary: &Summary, book: &AddressBook) -> Option<Roster> {
    let (cluster, me) = summary.identity.member?;
    let members = summary.configuration.iter().flat_map(|configuration| configuration.members.keys());
    let others = members.filter(|node| **node != me).filter_map(|node| Some((*node, book.peer(*node)?)));
    let mut asked: FuturesUnordered<_> =
        others.map(|(node, address)| ask_member(cluster, me, node, address, book)).collect();
    let mut latest: Option<Roster> = None;
    while let Some(response) = asked.next().await {
        let newer =
            response.filter(|new| latest.as_ref().is_none_or(|latest| new.at.index > latest.at.index));
        latest = newer.or(latest);
    }
    latest
}

async fn ask_member(
    cluster: ClusterId,
    me: NodeId,
    node: NodeId,
    address: String,
    book: &AddressBook,
) -> Option<Roster> {
    let response = ask::status_at(&address, book).await.ok()?;
    // If the id is reserved, this node is about to be added, and was not removed.
    roster(cluster, node, &response).filter(|_| response.reserved != me.0)
}

fn roster(cluster: ClusterId, node: NodeId, response: &NodeStatusResponse) -> Option<Roster> {
    let is_meant = response.cluster_id == hex::write(cluster.0) && response.node == node.0;
    if !is_meant || !response.configuration_committed || response.removed {
        return None;
    }
    let disk = |id: &str| Some(DiskId(errors::id("disk_id", id).ok()?));
    let members = response.members.iter().map(|member| Some((NodeId(member.node), disk(&member.disk_id)?)));
    let at = status::read_position(response.configuration_at);
    Some(Roster { cluster, at, members: members.collect::<Option<_>>()? })
}

//! Hands over the leadership of a range on command.

use std::sync::Arc;

use raft::{NodeId, RangeId, RoleKind};
use store::range::RangeKind;
use store::store::AdminRequest;
use tonic::Status;

use super::{errors, most_caught_up, stopping};
use crate::store_loop::{AdminCallError, Handle};
use crate::transport::AddressBook;

/// Starts a transfer to the node `to`, or to the best successor if that is 0. Returns the successor.
pub(super) async fn start(
    handle: &Handle,
    book: &AddressBook,
    range: RangeId,
    to: u64,
) -> Result<NodeId, Status> {
    let to = match handle.replica(range).await {
        None if RangeKind::initial(range).is_placed() => return Err(elsewhere(handle, book, range)),
        Some(replica) if to == 0 && replica.raft.role == RoleKind::Leader => most_caught_up(&replica)
            .ok_or_else(|| errors::not_now("there is no other voter that could take over leadership"))?,
        // If this node does not lead, the store returns an error that names the leader.
        _ => NodeId(to),
    };
    handle.admin(AdminRequest::Transfer { range, to }).await.map_err(|error| match error {
        AdminCallError::Stopping => stopping(),
        AdminCallError::Refused(error) => errors::refused(&error, Vec::new(), |node| book.peer(node)),
    })?;
    tracing::info!(range = range.0, to = to.0, "handing over leadership");
    Ok(to)
}

/// Returns the error for a range that has no replica on this node.
fn elsewhere(handle: &Handle, book: &AddressBook, range: RangeId) -> Status {
    let routes = Arc::clone(&handle.summary().borrow().routes);
    match routes.iter().find(|route| route.range == range) {
        Some(route) => {
            let message = format!("this node has no replica of range {range}: ask its leader");
            errors::not_leader(message, route.leader, |node| book.peer(node))
        }
        None => {
            errors::impossible(format!("the cluster has no range {range}: list the ranges to see their ids"))
        }
    }
}

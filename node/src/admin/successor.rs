//! Finds out whether a recovery has replaced the cluster of this node. Nodes that were taken for lost could otherwise
//! return, form a majority of the old cluster, and accept writes.

use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::time::sleep;

use super::ask;
use crate::hex;
use crate::store_loop::Handle;
use crate::transport::AddressBook;

/// The pause between two rounds of questions.
const PAUSE: Duration = Duration::from_millis(200);

/// Asks the peers that refuse the messages of this node. Returns the id of the cluster that has replaced its own.
pub(crate) async fn look_for_successor(handle: Handle, book: AddressBook) -> String {
    loop {
        let refusing = book.refusing().await;
        let own = handle.summary().borrow().identity.member.map(|(cluster, _)| hex::write(cluster.0));
        let mut responses: FuturesUnordered<_> =
            refusing.iter().map(|peer| ask::status_at(peer, &book)).collect();
        while let Some(response) = responses.next().await {
            if let Ok(status) = response
                && status
                    .origin
                    .iter()
                    .flat_map(|origin| &origin.superseded)
                    .any(|id| Some(id) == own.as_ref())
            {
                return status.cluster_id;
            }
        }
        sleep(PAUSE).await;
    }
}

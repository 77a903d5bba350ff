//! Announces the addresses of this node to all members, once for each boot of either side. Clients are only told
//! addresses that a node has announced itself, and followers have no other reason to talk to each other.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::stream;
use proto::peer::v1::RaftFrame;
use proto::peer::v1::raft_client::RaftClient;
use raft::{Boot, Header, NodeId, Peer, Target};
use tokio::time::{sleep, timeout};

use super::senders::TransportCounters;
use super::{AddressBook, Encrypt, channel, hello, peer};
use crate::store_loop::{Handle, Summary};

/// How long to wait before trying members again that were not reached.
const PAUSE: Duration = Duration::from_secs(1);
/// The timeout of an introduction.
const TIMEOUT: Duration = Duration::from_secs(3);

/// Introduces the node of `handle` until it stops.
pub async fn introduce(handle: Handle, book: AddressBook, counters: Arc<TransportCounters>) {
    let (mut summaries, mut met) = (handle.summary(), book.met());
    // The members that were reached, and the boot that was known for each of them at that time.
    let mut done: BTreeMap<NodeId, Option<Boot>> = BTreeMap::new();
    loop {
        let known = met.borrow_and_update().clone();
        let start = |node: NodeId| known.get(&node).map(|met| met.boot);
        let summary = summaries.borrow_and_update().clone();
        let headers = headers(&summary);
        done.retain(|node, _| headers.iter().any(|header| header.to.node == *node));
        let due: Vec<Header> = headers
            .into_iter()
            .filter(|header| done.get(&header.to.node) != Some(&start(header.to.node)))
            .collect();
        let told = join_all(due.iter().map(|header| tell(header, &book, &counters))).await;
        let all = told.iter().all(|told| *told);
        let told = due.iter().zip(told).filter(|(_, told)| *told).map(|(header, _)| header.to.node);
        done.extend(told.map(|node| (node, start(node))));
        let changed = async {
            tokio::select! {
                changed = summaries.wait_for(|next| next.configuration != summary.configuration) => changed.is_ok(),
                changed = met.changed() => changed.is_ok(),
            }
        };
        if all && !changed.await {
            return;
        }
        if !all {
            sleep(PAUSE).await;
        }
    }
}

/// Returns the headers for messages from this node to all other members.
fn headers(summary: &Summary) -> Vec<Header> {
    let Some((cluster, me)) = summary.identity.member else { return Vec::new() };
    let from = Peer { node: me, disk: summary.identity.disk, boot: summary.boot };
    let members = summary.configuration.iter().flat_map(|configuration| &configuration.members);
    let others = members.filter(|(node, _)| **node != me);
    others
        .map(|(node, member)| Header { cluster, from, to: Target { node: *node, disk: member.disk } })
        .collect()
}

/// Introduces this node to one member. Returns whether it was reached.
async fn tell(header: &Header, book: &AddressBook, counters: &TransportCounters) -> bool {
    for address in book.peer_addresses(header.to.node) {
        let telling = async {
            let channel = channel::connect(&address, header.to.node, book, Encrypt::ByPolicy).await.ok()?;
            let frame = RaftFrame { hello: Some(hello::write(header, book)), ..RaftFrame::default() };
            Some(RaftClient::new(channel).send(stream::iter([frame])).await)
        };
        match timeout(TIMEOUT, telling).await {
            Ok(Some(Ok(_))) => return true,
            Ok(Some(Err(refused))) => peer::note_refusal(header, &address, &refused, book, counters),
            Ok(None) | Err(_) => {}
        }
    }
    false
}

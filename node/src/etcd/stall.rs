//! A follower gets no entries while it is short of space or waits for a snapshot, though it still hears its leader.
//! etcd's clients only leave a member that has no leader, so it tells that to readers and watchers. Writes and
//! keep-alives go to the leader as usual.

use tokio::time::{sleep, timeout};

use super::Etcd;
use crate::store_loop::Summary;

fn may_stall(summary: &Summary) -> bool {
    summary.is_short_of_space || summary.receiving_snapshot || summary.caught_up == Some(false)
}

impl Etcd {
    /// Tries linearizable reads for as long as this node may stall. Only the leader knows whether it sends entries to a
    /// node that is short of space: it does if it has no majority without it.
    pub(super) async fn detect_stalls(&self) {
        let (node, mut summary) = (&self.0.node, self.0.summary.clone());
        let mut is_stalled = false;
        while is_stalled || summary.wait_for(may_stall).await.is_ok() {
            is_stalled = timeout(node.election_timeout, self.0.linearizable.next()).await.is_err();
            node.handle.applied.set_stalled(is_stalled);
            sleep(node.election_timeout / 4).await;
        }
    }
}

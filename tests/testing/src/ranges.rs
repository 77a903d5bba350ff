//! Lists, splits and unpins the ranges of a cluster, and moves their leaders.

use proto::admin::v1::ranges_client::RangesClient;
use proto::admin::v1::{
    ListRangesRequest, Range, SplitRangeRequest, TransferRangeRequest, UnpinRangeRequest,
};
use tonic::Status;
use tonic::transport::Channel;

use crate::{Cluster, NodeProcess, wait_until};

impl NodeProcess {
    /// Returns all ranges that the node knows, if it answers.
    pub async fn list_ranges(&self) -> Option<Vec<Range>> {
        let (mut ranges, mut request) = (Vec::new(), ListRangesRequest::default());
        loop {
            let page = self.ranges().list_ranges(request.clone()).await.ok()?.into_inner();
            ranges.extend(page.ranges);
            let Some(resume) = page.resume else { return Some(ranges) };
            request.start = resume;
        }
    }
}

impl Cluster {
    /// Makes a range start at `key`.
    pub async fn split(&self, key: impl AsRef<[u8]>) {
        let request = SplitRangeRequest { key: key.as_ref().to_vec().into() };
        self.ask_all("the range is split", async |mut node| node.split_range(request.clone()).await).await;
    }

    /// Allows the range that starts at `key` to be merged into the one before it.
    pub async fn unpin(&self, key: &str) {
        let request = UnpinRangeRequest { key: key.to_owned().into() };
        self.ask_all("the range is unpinned", async |mut node| node.unpin_range(request.clone()).await).await;
    }

    /// Asks one node after another until one of them accepts the call.
    pub(crate) async fn ask_all<T>(
        &self,
        what: &str,
        call: impl AsyncFn(RangesClient<Channel>) -> Result<T, Status>,
    ) {
        wait_until(what, async || {
            for node in &self.nodes {
                if call(node.ranges()).await.is_ok() {
                    return Some(());
                }
            }
            None
        })
        .await;
    }

    /// Makes node `to` the leader of the range that starts at `start`. The cluster may move it again after a while.
    pub async fn lead_range(&self, start: impl AsRef<[u8]>, to: u64) {
        wait_until("the node leads the range", async || {
            let range =
                self.node(to).list_ranges().await?.into_iter().find(|range| range.start == start.as_ref())?;
            if ![0, to].contains(&range.leader) {
                // The leader refuses while a transfer is in progress.
                let request = TransferRangeRequest { range: range.id, to };
                let _ = self.node(range.leader).ranges().transfer_range(request).await;
            }
            (range.leader == to).then_some(())
        })
        .await;
    }
}

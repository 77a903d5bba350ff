//! The steps that give the nodes of a restore or a recovery their rows, and that make them prove it.

use futures_util::future::try_join_all;
use proto::admin::v1::{LoadRequest, PrepareRequest, PrepareResponse};
use proto::backup::v1::Row;
use recovery::Digest;
use tonic::{Code, Response};

use super::{RecoveryGroup, RecoveryNode};
use crate::failure::Failure;

/// How often all rows are sent, if nodes keep losing some.
pub const ATTEMPTS: usize = 3;
/// The most rows in a call. Only leases come in larger pages.
const ROWS_AT_ONCE: usize = 20_000;

impl RecoveryGroup {
    /// Sends rows of the etcd keyspace to all nodes, and adds them to its digest. It makes a call even without rows,
    /// which a node refuses if it is too old for the keyspace.
    pub async fn load_etcd(&self, rows: &[Row], digest: &mut Digest) -> Result<(), Failure> {
        rows.iter().for_each(|row| *digest += Digest::of_row(row));
        for rows in rows.chunks(ROWS_AT_ONCE).chain(rows.is_empty().then_some(rows)) {
            let request = LoadRequest { cluster_id: self.plan.cluster_id.clone(), rows: rows.to_vec() };
            let sent = self
                .nodes
                .iter()
                .map(|node| node.call(async |mut node| node.load_etcd(request.clone()).await));
            try_join_all(sent).await?;
        }
        Ok(())
    }
}

impl RecoveryNode {
    /// Prepares the node, unless it has other rows than those with the digests of the request.
    pub async fn prepare(&self, request: PrepareRequest) -> Result<Option<PrepareResponse>, Failure> {
        self.call(async |mut node| match node.prepare(request.clone()).await {
            Err(status) if status.code() == Code::DataLoss => Ok(Response::new(None)),
            prepared => prepared.map(|response| response.map(Some)),
        })
        .await
    }
}

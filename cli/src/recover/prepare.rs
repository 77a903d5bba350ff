//! Prepares the survivors. Each has its own ranges, but all get the etcd keyspace from the one with the newest copy.

use bytes::Bytes;
use futures_util::future::try_join_all;
use proto::admin::v1::{PrepareRequest, PrepareResponse, ReadEtcdRequest};
use recovery::Digest;

use crate::failure::Failure;
use crate::output::tell;
use crate::recovery_group::{ATTEMPTS, RecoveryGroup};

pub async fn prepare(group: &RecoveryGroup) -> Result<Vec<PrepareResponse>, Failure> {
    for _ in 0..ATTEMPTS {
        let request = PrepareRequest {
            cluster_id: group.plan.cluster_id.clone(),
            etcd_digest: copy_etcd(group).await?.map(Digest::to_bytes).unwrap_or_default(),
            ..PrepareRequest::default()
        };
        let prepared = try_join_all(group.nodes.iter().map(|node| node.prepare(request.clone()))).await?;
        match prepared.into_iter().collect() {
            Some(all) => return Ok(all),
            None => tell("a node lacks a part of the etcd keyspace, as after a restart: copying it again"),
        }
    }
    Err(Failure::Local("a node keeps losing the etcd keyspace that is sent to it: see its log".to_owned()))
}

/// Returns the digest of what was copied, if the plan has a keyspace.
async fn copy_etcd(group: &RecoveryGroup) -> Result<Option<Digest>, Failure> {
    let RecoveryGroup { plan, nodes, .. } = group;
    let Some((source, _)) = nodes.iter().zip(&plan.founders).find(|(_, of)| of.node == plan.etcd_source)
    else {
        return Ok(None);
    };
    let (mut digest, mut next) = (Digest::default(), Some(Bytes::new()));
    while let Some(start) = next {
        let request = ReadEtcdRequest { cluster_id: plan.cluster_id.clone(), start };
        let page = source.call(async |mut node| node.read_etcd(request.clone()).await).await?;
        group.load_etcd(&page.rows, &mut digest).await?;
        next = page.resume;
    }
    Ok(Some(digest))
}

//! Streams the rows of a backup to the nodes that get their ranges, and has each node prove that it holds them.

use std::collections::BTreeMap;

use backup::Piece;
use backup::storage::Storage;
use bytes::Bytes;
use futures_util::future::{try_join, try_join_all};
use futures_util::{StreamExt, TryFutureExt, TryStreamExt, stream};
use indicatif::ProgressBar;
use proto::admin::v1::{LoadRequest, PrepareRequest};
use proto::backup::v1::Row;
use recovery::{Digest, plan};
use tokio::sync::mpsc;

use crate::failure::Failure;
use crate::output::tell;
use crate::recovery_group::{ATTEMPTS, RecoveryGroup, RecoveryNode};

/// How many files are read at once. They are loaded one after the other: rows that arrive in order need no compaction.
const FILES_AT_ONCE: usize = 3;
/// How many blocks are on their way to the nodes.
const BLOCKS_AT_ONCE: usize = 4;

/// Loads and prepares all nodes.
pub async fn load(
    group: &RecoveryGroup,
    storage: &Storage,
    pieces: &[Piece<'_>],
    etcd: &[Piece<'_>],
    progress: &ProgressBar,
) -> Result<(), Failure> {
    let (cluster_id, start) = (&group.plan.cluster_id, progress.position());
    for _ in 0..ATTEMPTS {
        let mut digests = BTreeMap::new();
        progress.set_position(start);
        let etcd_digest = load_etcd(group, storage, etcd, progress).await?;
        // The channel lets the next files arrive while one is loaded.
        let (sender, mut receiver) = mpsc::channel(1);
        let reading = async move {
            let mut files = stream::iter(pieces)
                .map(|piece| storage.read(piece))
                .buffered(FILES_AT_ONCE)
                .zip(stream::iter(pieces));
            while let Some((file, piece)) = files.next().await
                && sender.send(file?).await.is_ok()
            {
                progress.inc(piece.file.row_bytes);
            }
            Ok::<_, Failure>(())
        };
        let blocks = stream::poll_fn(|context| receiver.poll_recv(context))
            .flat_map(|file| stream::iter(file.without_leases()));
        let sent = blocks.err_into::<Failure>().map_ok(|rows| {
            let shares = divide(group, rows, &mut digests);
            try_join_all(shares.into_iter().map(|(node, rows)| send(node, cluster_id, rows))).map_ok(drop)
        });
        try_join(reading, sent.try_buffered(BLOCKS_AT_ONCE).try_collect::<()>()).await?;
        let nodes = group.nodes.iter().zip(&group.plan.founders);
        let prepared = nodes.map(|(node, of)| {
            let digest = digests.get(&of.node).copied().unwrap_or_default().to_bytes();
            node.prepare(PrepareRequest {
                cluster_id: cluster_id.clone(),
                digest,
                etcd_digest: etcd_digest.clone(),
            })
        });
        if try_join_all(prepared).await?.iter().all(Option::is_some) {
            return Ok(());
        }
        tell("a node has lost some of its rows, probably because it restarted: sending them again");
    }
    Err(Failure::Local(format!(
        "after {ATTEMPTS} attempts, a node still has rows that differ from the backup. An earlier restore of other \
         backups may have left them: run `kvctl recover cancel`, and restore again"
    )))
}

/// Returns the rows for each node that gets any, and adds them to its digest.
fn divide<'a>(
    group: &'a RecoveryGroup,
    rows: Vec<Row>,
    digests: &mut BTreeMap<u64, Digest>,
) -> Vec<(&'a RecoveryNode, Vec<Row>)> {
    let mut shares = BTreeMap::<u64, Vec<Row>>::new();
    for row in rows {
        let digest = Digest::of_row(&row);
        for node in plan::voters_at(&group.plan, &row.key) {
            *digests.entry(*node).or_default() += digest;
            shares.entry(*node).or_default().push(row.clone());
        }
    }
    let nodes = group.nodes.iter().zip(&group.plan.founders);
    nodes.filter_map(|(node, of)| Some((node, shares.remove(&of.node)?))).collect()
}

async fn send(node: &RecoveryNode, cluster_id: &str, rows: Vec<Row>) -> Result<(), Failure> {
    let request = LoadRequest { cluster_id: cluster_id.to_owned(), rows };
    node.call(async |mut node| node.load(request.clone()).await).await.map(drop)
}

/// Sends the etcd keyspace to all nodes, and returns its digest. That is empty if the plan has none.
async fn load_etcd(
    group: &RecoveryGroup,
    storage: &Storage,
    pieces: &[Piece<'_>],
    progress: &ProgressBar,
) -> Result<Bytes, Failure> {
    if group.plan.etcd_revision == 0 {
        return Ok(Bytes::new());
    }
    let mut digest = Digest::default();
    group.load_etcd(&[], &mut digest).await?;
    for piece in pieces {
        for rows in storage.read(piece).await? {
            group.load_etcd(&rows?, &mut digest).await?;
        }
        progress.inc(piece.file.row_bytes);
    }
    Ok(digest.to_bytes())
}

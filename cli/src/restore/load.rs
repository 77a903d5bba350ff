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
use crate::founders::{ATTEMPTS, Founder, Founders};
use crate::output::tell;

/// How many files are read at once. They are loaded one after the other: rows that arrive in order need no compaction.
const FILES_AT_ONCE: usize = 3;
/// How many blocks are on their way to the nodes.
const BLOCKS_AT_ONCE: usize = 4;

/// Loads and prepares all nodes.
pub async fn load(
    founders: &Founders,
    storage: &Storage,
    pieces: &[Piece<'_>],
    etcd: &[Piece<'_>],
    progress: &ProgressBar,
) -> Result<(), Failure> {
    let (cluster_id, start) = (&founders.plan.cluster_id, progress.position());
    for _ in 0..ATTEMPTS {
        let mut digests = BTreeMap::new();
        progress.set_position(start);
        let etcd_digest = load_etcd(founders, storage, etcd, progress).await?;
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
            let shares = divide(founders, rows, &mut digests);
            try_join_all(shares.into_iter().map(|(node, rows)| send(node, cluster_id, rows))).map_ok(drop)
        });
        try_join(reading, sent.try_buffered(BLOCKS_AT_ONCE).try_collect::<()>()).await?;
        let nodes = founders.nodes.iter().zip(&founders.plan.founders);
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
        tell("a node lacks some of its rows, as after a restart: loading them again");
    }
    Err(Failure::Local(
        "a node keeps holding other rows than were sent to it, as after an attempt from other layers: cancel the restore, and begin anew".to_owned(),
    ))
}

/// Returns the rows for each node that gets any, and adds them to its digest.
fn divide<'a>(
    founders: &'a Founders,
    rows: Vec<Row>,
    digests: &mut BTreeMap<u64, Digest>,
) -> Vec<(&'a Founder, Vec<Row>)> {
    let mut shares = BTreeMap::<u64, Vec<Row>>::new();
    for row in rows {
        let digest = Digest::of_row(&row);
        for node in plan::voters_at(&founders.plan, &row.key) {
            *digests.entry(*node).or_default() += digest;
            shares.entry(*node).or_default().push(row.clone());
        }
    }
    let nodes = founders.nodes.iter().zip(&founders.plan.founders);
    nodes.filter_map(|(node, of)| Some((node, shares.remove(&of.node)?))).collect()
}

async fn send(node: &Founder, cluster_id: &str, rows: Vec<Row>) -> Result<(), Failure> {
    let request = LoadRequest { cluster_id: cluster_id.to_owned(), rows };
    node.call(async |mut node| node.load(request.clone()).await).await.map(drop)
}

/// Sends the etcd keyspace to all nodes, and returns its digest. That is empty if the plan has none.
async fn load_etcd(
    founders: &Founders,
    storage: &Storage,
    pieces: &[Piece<'_>],
    progress: &ProgressBar,
) -> Result<Bytes, Failure> {
    if founders.plan.etcd_revision == 0 {
        return Ok(Bytes::new());
    }
    let mut digest = Digest::default();
    founders.load_etcd(&[], &mut digest).await?;
    for piece in pieces {
        for rows in storage.read(piece).await? {
            founders.load_etcd(&rows?, &mut digest).await?;
        }
        progress.inc(piece.file.row_bytes);
    }
    Ok(digest.to_bytes())
}

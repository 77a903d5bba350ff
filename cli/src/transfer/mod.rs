//! Exports all keys to a folder, and imports them.

pub mod etcd;
mod files;
mod hold;
mod import;
mod manifest;

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use indicatif::ProgressBar;
use kvcluster::{Client, Scan};
use proto::v1::GetProgressRequest;
use proto::v1::cluster_client::ClusterClient;

use crate::connection::{Connection, connect};
use crate::failure::Failure;
use crate::output::{Format, Object, print, progress, tell};
use files::Writer;
use hold::Hold;
pub use import::import;

/// The deadline of calls once a transfer has begun. It is long enough for a failover or a rolling restart of all nodes,
/// so that neither of them interrupts the transfer.
pub const DEADLINE: Duration = Duration::from_secs(300);

pub async fn export(connection: &Connection, format: Format, folder: &Path) -> Result<ExitCode, Failure> {
    let client = connect(connection).await?;
    let cluster_id = client.cluster().await?.cluster_id;
    // Fails early if the cluster cannot serve reads, because later calls wait for long.
    client.scan(&Scan::all().keys_only().limit(1)).await?;
    let mut writer = Writer::create(folder)?;
    let progress = progress("{spinner} {human_pos} keys exported, {per_sec}, {elapsed}");
    let mut hold = Hold::new(client.clone());
    let copied =
        copy(&client.with_deadline(connection.timeout.max(DEADLINE)), &mut hold, &mut writer, &progress)
            .await;
    // Releases the hold even if the export failed.
    hold.end().await;
    let timestamp = copied?;
    let manifest = writer.finish(cluster_id, timestamp)?;
    manifest.write(folder)?;
    progress.finish_and_clear();
    if uses_etcd(connection).await? {
        tell("the keys of etcd's API were left out: export them with --etcd");
    }
    let object = Object::default().with("keys", manifest.rows()).timestamp("timestamp", timestamp);
    print(format, object, || format!("{} keys as of timestamp {timestamp}", manifest.rows()))?;
    Ok(ExitCode::SUCCESS)
}

/// Returns whether the first endpoint to answer has seen keys in the etcd keyspace.
async fn uses_etcd(connection: &Connection) -> Result<bool, Failure> {
    let dialer = connection.anonymous_dialer(connection.timeout)?;
    let ask = async |endpoint: &String| {
        let progress =
            ClusterClient::new(dialer.channel(endpoint).ok()?).get_progress(GetProgressRequest {}).await;
        Some(progress.ok()?.into_inner().uses_etcd)
    };
    let mut responses: FuturesUnordered<_> = connection.endpoints.iter().map(ask).collect();
    while let Some(response) = responses.next().await {
        if let Some(uses_etcd) = response {
            return Ok(uses_etcd);
        }
    }
    Ok(false)
}

/// Copies all keys and values as of one timestamp, and returns that timestamp.
async fn copy(
    client: &Client,
    hold: &mut Hold,
    writer: &mut Writer,
    progress: &ProgressBar,
) -> Result<u64, Failure> {
    let mut pages = client.pages(Scan::all());
    let mut next = pages.next().await?;
    let timestamp = next.as_ref().map_or(0, |first| first.timestamp);
    // Any further page may have to wait for longer than old versions are kept.
    if next.as_ref().is_some_and(|first| first.resume.is_some()) {
        hold.take(client, timestamp).await?;
    }
    let copying = async {
        while let Some(page) = next {
            for row in &page.rows {
                writer.add(&row.key, &row.value, row.ttl)?;
            }
            progress.set_position(writer.rows());
            next = pages.next().await?;
        }
        Ok(timestamp)
    };
    tokio::select! {
        copied = copying => copied,
        error = hold.keep(client, timestamp) => Err(error.into()),
    }
}

//! Imports a folder into an empty cluster.

use std::collections::VecDeque;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use indicatif::ProgressBar;
use kvcluster::{Client, Error, Scan, Test, Write};

use super::DEADLINE;
use super::files::{Reader, Row};
use super::manifest::Manifest;
use crate::bytes::line;
use crate::connection::{Connection, connect};
use crate::failure::Failure;
use crate::output::{Format, Object, print, progress};

/// The maximum number of rows in a write. The cluster may have lower limits: see [`send`].
const MAX_ROWS: usize = 500;
/// The maximum size of a write, unless a single row is larger.
const MAX_BYTES: usize = 256 << 10;
/// The number of concurrent writes.
const CONCURRENCY: usize = 8;
/// How to undo an import.
const UNDO: &str = "delete what it wrote with `kvctl del-range --all --paged`, and any SQL tables with \
                    `kvctl --hex del-range --paged --prefix ff73716c2f`";

pub async fn import(connection: &Connection, format: Format, folder: &Path) -> Result<ExitCode, Failure> {
    let manifest = Manifest::read(folder)?;
    if manifest.is_of_etcd() {
        return Err(Failure::Usage(format!(
            "{} has the keys of an etcd: import it with --etcd",
            folder.display()
        )));
    }
    let ttls = manifest.verify(folder)?;
    let client = connect(connection).await?;
    // Reads all pages, because the first ones may be empty if many keys were deleted or the cluster has been split.
    let mut pages = client.pages(Scan::all().keys_only().limit(1));
    while let Some(page) = pages.next().await? {
        if !page.rows.is_empty() {
            return Err(Failure::Usage(format!(
                "the cluster is not empty: keys can only be imported into an empty one. After an interrupted import, {UNDO}"
            )));
        }
    }
    for ttl in ttls.into_iter().flatten() {
        check_ttl(&client, ttl).await?;
    }
    let progress = progress("{bar:30} {human_pos} of {human_len} keys imported, {per_sec}, {eta} left");
    let progress = progress.with_finish(indicatif::ProgressFinish::AndClear);
    progress.set_length(manifest.rows());
    fill(&client.with_deadline(connection.timeout.max(DEADLINE)), folder, &manifest, &progress)
        .await
        .map_err(|failure| match failure {
            Failure::Unknown(_) => failure,
            _ => Failure::Unknown(format!(
                "{failure}; some keys may have been imported: {UNDO}, then import again"
            )),
        })?;
    progress.finish_and_clear();
    client.close().await;
    let object = Object::default().with("keys", manifest.rows());
    print(format, object, || format!("{} keys", manifest.rows()))?;
    Ok(ExitCode::SUCCESS)
}

/// Finds out whether the cluster accepts a TTL before anything is imported, by a write that can never take effect.
async fn check_ttl(client: &Client, ttl: Duration) -> Result<(), Failure> {
    let key = "kvctl import";
    let write = Write::new().when(key, Test::Exists).when(key, Test::Absent).put_with_ttl(key, "", ttl);
    match client.write(write).await {
        Ok(_) => Ok(()),
        Err(error @ (Error::Invalid { .. } | Error::TooLarge { .. } | Error::NeedsUpgrade { .. })) => {
            client.close().await;
            Err(Failure::Usage(format!(
                "nothing was imported: the export has a key with a TTL of {ttl:?}, which this cluster refuses: {error}"
            )))
        }
        Err(error) if error.outcome_unknown() => Err(Error::DeadlineExceeded.into()),
        Err(error) => Err(error.into()),
    }
}

async fn fill(
    client: &Client,
    folder: &Path,
    manifest: &Manifest,
    progress: &ProgressBar,
) -> Result<(), Failure> {
    let mut under_way = VecDeque::new();
    for file in &manifest.files {
        let mut reader = Reader::open(folder, file)?;
        let mut next = reader.next()?;
        while next.is_some() {
            let rows = batch(&mut reader, &mut next)?;
            let count = rows.len() as u64;
            under_way.push_back((tokio::spawn(send(client.clone(), rows)), count));
            if under_way.len() == CONCURRENCY {
                written(under_way.pop_front(), progress).await?;
            }
        }
    }
    while !under_way.is_empty() {
        written(under_way.pop_front(), progress).await?;
    }
    Ok(())
}

type Sent = (tokio::task::JoinHandle<Result<(), Failure>>, u64);

async fn written(sent: Option<Sent>, progress: &ProgressBar) -> Result<(), Failure> {
    let Some((task, rows)) = sent else { return Ok(()) };
    task.await.map_err(|error| Failure::local("importing", error))??;
    progress.inc(rows);
    Ok(())
}

/// Returns the rows for one write, beginning with `next`, and leaves the first row that did not fit in `next`.
fn batch(reader: &mut Reader, next: &mut Option<Row>) -> Result<Vec<Row>, Failure> {
    let (mut rows, mut bytes) = (Vec::new(), 0);
    while let Some(row) = next.take_if(|row| rows.is_empty() || bytes + size(row) <= MAX_BYTES) {
        bytes += size(&row);
        rows.push(row);
        *next = reader.next()?;
        if rows.len() == MAX_ROWS {
            break;
        }
    }
    Ok(rows)
}

fn size(row: &Row) -> usize {
    row.key.len() + row.value.len()
}

/// Writes rows. If they exceed a limit of the cluster, halves them until they fit.
async fn send(client: Client, rows: Vec<Row>) -> Result<(), Failure> {
    let mut parts = vec![rows];
    while let Some(mut rows) = parts.pop() {
        match client.write(absent(&rows)).await {
            Ok(response) if response.failure.is_none() => {}
            Ok(_) => {
                let message = "another client is writing to this cluster: only some keys were imported, and none of \
                               the other client's keys were overwritten";
                return Err(Failure::Unknown(message.to_owned()));
            }
            Err(Error::TooLarge { .. }) if rows.len() > 1 => {
                parts.push(rows.split_off(rows.len() / 2));
                parts.push(rows);
            }
            Err(error @ Error::TooLarge { .. }) => {
                let key = rows.first().map(|row| line(&row.key, false)).unwrap_or_default();
                let message = format!(
                    "this cluster has lower limits than the exported one: {error}, for the key {key}"
                );
                return Err(Failure::Usage(message));
            }
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

/// Returns a write that sets the rows only if none of their keys exists, so that writes of other clients are not
/// overwritten.
fn absent(rows: &[Row]) -> Write {
    rows.iter().fold(Write::new(), |write, Row { key, value, ttl }| {
        let write = write.when(key.clone(), Test::Absent);
        match ttl {
            Some(ttl) => write.put_with_ttl(key.clone(), value.clone(), *ttl),
            None => write.put(key.clone(), value.clone()),
        }
    })
}

#[cfg(test)]
mod tests {
    use testing::{Cluster, Options};

    use super::super::files::Writer;
    use super::*;

    async fn imported(client: &Client, rows: &[(&[u8], &[u8])]) -> Result<(), Failure> {
        let folder = tempfile::tempdir().unwrap();
        let mut writer = Writer::create(folder.path()).unwrap();
        rows.iter().for_each(|(key, value)| writer.add(key, value, None).unwrap());
        let manifest = writer.finish(String::new(), 1).unwrap();
        fill(client, folder.path(), &manifest, &ProgressBar::hidden()).await
    }

    #[tokio::test]
    async fn keys_of_other_clients_are_not_overwritten() {
        let cluster = Cluster::start(1, Options::default()).await;
        let client = Client::connect([cluster.node(1).client_address().to_string()]).await.unwrap();
        client.put("key", "theirs").await.unwrap();
        let failed = imported(&client, &[(b"key", b"ours")]).await.unwrap_err();
        assert!(failed.to_string().contains("another client"), "{failed}");
        assert_eq!(client.get("key").await.unwrap().value.unwrap().value, "theirs");
    }

    #[tokio::test]
    async fn rows_that_exceed_the_limits_of_the_cluster_are_named() {
        let limits = [
            "--batch-operations",
            "7",
            "--key-bytes",
            "100",
            "--value-bytes",
            "1000",
            "--request-bytes",
            "1100",
        ];
        let flags = limits.map(str::to_owned).into();
        let cluster = Cluster::start(1, Options { flags, ..Options::default() }).await;
        let client = Client::connect([cluster.node(1).client_address().to_string()]).await.unwrap();
        let small: Vec<_> = (0..20).map(|number| format!("small/{number:02}")).collect();
        let (longest, value) = ([b'l'; 100], [b'v'; 1_000]);
        let mut rows = vec![(&longest[..], &value[..])];
        rows.extend(small.iter().map(|key| (key.as_bytes(), &value[..90])));
        imported(&client, &rows).await.unwrap();
        let page = client.scan(&Scan::all()).await.unwrap();
        assert!(page.rows.iter().map(|row| (&row.key[..], &row.value[..])).eq(rows));

        let failed = imported(&client, &[(b"larger", &[b'v'; 1_001])]).await.unwrap_err().to_string();
        assert!(
            failed.contains("a value is too large: 1001, the limit is 1000, for the key larger"),
            "{failed}"
        );
    }
}

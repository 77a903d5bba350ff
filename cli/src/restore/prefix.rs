//! Restores the keys of one prefix into a cluster that runs.

use backup::Error;
use backup::import::{Change, Import, Target};
use backup::storage::Storage;
use bytes::Bytes;
use kvcluster::{Client, Scan, Test, Write};
use proto::admin::v1::KeySpan;

use super::{RestoreArgs, state};
use crate::bytes::{parse, quoted};
use crate::connection::{Connection, connect};
use crate::data::writable_scans;
use crate::destination::of_cluster;
use crate::failure::Failure;
use crate::output::{Format, Object, progress, tell};
use crate::transfer::DEADLINE;

struct Running(Client);

impl Target for Running {
    async fn get(&self, key: Bytes) -> Result<Option<(Bytes, u64)>, Error> {
        Ok(self.0.value(key).await.map_err(of_cluster)?.map(|found| (found.value, found.version)))
    }

    async fn is_empty(&self, prefix: Bytes) -> Result<bool, Error> {
        for scan in writable_scans(&Scan::prefix(prefix)) {
            let mut pages = self.0.pages(scan.limit(1));
            while let Some(page) = pages.next().await.map_err(of_cluster)? {
                if !page.rows.is_empty() {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    async fn write(&self, key: Bytes, version: u64, changes: Vec<Change>) -> Result<Option<u64>, Error> {
        let add = |write: Write, (key, value)| match value {
            Some(value) => write.put(key, value),
            None => write.delete(key),
        };
        let write = changes.into_iter().fold(Write::new().when(key, Test::VersionIs(version)), add);
        let written = self.0.with_deadline(DEADLINE).write(write).await.map_err(of_cluster)?;
        Ok(written.failure.is_none().then_some(written.timestamp))
    }
}

pub(super) async fn restore(
    args: &RestoreArgs,
    prefix: &str,
    storage: &Storage,
    connection: &Connection,
    format: Format,
) -> Result<(Object, String), Failure> {
    let new_prefix = parse(args.new_prefix.as_deref().unwrap_or(prefix), format.hex)?;
    let (start, end) = Scan::prefix(parse(prefix, format.hex)?).bounds();
    let (keys, target) = (KeySpan { start, end }, Running(connect(connection).await?));
    let import = Import::open(&target, keys.clone(), new_prefix.clone()).await?;
    let mut catalog = args.leave_out(storage.catalog(None).await?);
    let chain = args.chain(storage, &mut catalog, import.resumes()).await?;
    let pieces = import.pieces(&chain)?;
    storage.check_files(&pieces).await?;
    let progress = progress("{spinner} {bytes} of {total_bytes} read, {bytes_per_sec}, {elapsed}");
    progress.set_length(pieces.iter().map(|piece| piece.file.row_bytes).sum());
    let imported = import.run(storage, &chain, |bytes| progress.inc(bytes)).await;
    progress.finish_and_clear();
    target.0.close().await;
    let shown = quoted(&new_prefix, format.hex);
    let writes = imported.map_err(|error| {
        let failure = Failure::from(error);
        Failure::Unknown(format!(
            "{failure}\nThe keys under {shown} may be incomplete: repeat the command to go on"
        ))
    })?;
    let (start, end) = Scan::prefix(new_prefix.clone()).bounds();
    if proto::sql::is_reached_by(&start, &end) {
        tell("any SQL tables of the backup were left out: restore them with --hex --prefix ff73716c2f");
    }
    if chain.etcd_revision() > 0 {
        tell("the etcd keyspace of the backup was left out: only a restore into empty nodes includes it");
    }
    let object = Object::default().bytes("prefix", &new_prefix, format).with("changes", writes);
    Ok((
        object.timestamp("timestamp", chain.timestamp),
        format!("{shown} was restored from {}, changes: {writes}", state(&chain)),
    ))
}

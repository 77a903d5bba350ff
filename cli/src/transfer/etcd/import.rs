//! Imports an export into the empty etcd keyspace, through the port for administration.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::ExitCode;

use admin_client::leader;
use proto::admin::v1::ImportEtcdRequest;
use proto::admin::v1::import_etcd_request::{Begin, Empty, Step};
use proto::backup::v1::{Row, Rows};
use recovery::etcd::Item;

use crate::bytes::quoted;
use crate::connection::Connection;
use crate::etcd_keyspace::Keyspace;
use crate::failure::Failure;
use crate::output::{Format, Object, print, progress};
use crate::transfer::DEADLINE;
use crate::transfer::files::Reader;
use crate::transfer::manifest::Manifest;

/// A step ends once it has this many rows or bytes.
const STEP_ROWS: usize = 2_000;
const STEP_BYTES: usize = 512 << 10;
/// With a larger value, a step might not fit into a message.
const VALUE_BYTES: usize = 3 << 20;
/// The limits of a node for the keys on one lease, and what it counts for each besides its length.
const LEASE_KEYS: usize = 100_000;
const LEASE_BYTES: usize = 4 << 20;
const AROUND_KEY: usize = 32;

struct Import<'a> {
    keyspace: Keyspace<'a>,
    leader: Option<String>,
    id: u64,
}

impl Import<'_> {
    /// Returns the revision after the step.
    async fn take(&mut self, step: Step) -> Result<i64, Failure> {
        let request = ImportEtcdRequest { id: self.id, step: Some(step) };
        let taken = self
            .keyspace
            .0
            .change(&mut self.leader, async |mut node| node.import_etcd(request.clone()).await);
        // The caller gives its own advice after any failure.
        Ok(taken.await.map_err(|error| admin_client::Error { outcome_unknown: false, ..error })?.revision)
    }

    async fn fill(&mut self, folder: &Path, manifest: &Manifest) -> Result<i64, Failure> {
        let progress = progress("{bar:30} {human_pos} of {human_len} imported, {per_sec}, {eta} left");
        let progress = progress.with_finish(indicatif::ProgressFinish::AndClear);
        progress.set_length(manifest.rows());
        for file in &manifest.files {
            let mut reader = Reader::open(folder, file)?;
            while let Some(rows) = next_rows(&mut reader)? {
                progress.inc(rows.len() as u64);
                self.take(Step::Rows(Rows { rows })).await?;
            }
        }
        self.take(Step::End(Empty {})).await
    }
}

fn next_rows(reader: &mut Reader) -> Result<Option<Vec<Row>>, Failure> {
    let (mut rows, mut bytes) = (Vec::new(), 0);
    while rows.len() < STEP_ROWS
        && bytes < STEP_BYTES
        && let Some(row) = reader.next()?
    {
        bytes += row.key.len() + row.value.len();
        rows.push(Row { key: row.key, value: Some(row.value), ..Row::default() });
    }
    Ok(Some(rows).filter(|rows| !rows.is_empty()))
}

/// Reads all rows, so that nothing begins that could not be completed. The cluster checks what depends on its settings.
fn survey(folder: &Path, manifest: &Manifest) -> Result<Begin, Failure> {
    let (mut leases, mut longest_key) = (BTreeMap::<i64, (usize, usize)>::new(), 0);
    for file in &manifest.files {
        let mut reader = Reader::open(folder, file)?;
        let damaged = |what| Failure::Local(format!("{} has {what}", file.name));
        while let Some(row) = reader.next()? {
            let (key, value) = match Item::read(&row.key, Some(row.value)) {
                Some(Item::Key(key, Some(value))) => (key, value),
                Some(Item::Lease(id, _)) => {
                    leases.insert(id, (0, 0));
                    continue;
                }
                _ => return Err(damaged("a row that is neither a key nor a lease")),
            };
            let too_large = |what| {
                Failure::Usage(format!("nothing was imported: the key {} {what}", quoted(&key, false)))
            };
            longest_key = longest_key.max(key.len() as u64);
            if value.value.len() > VALUE_BYTES {
                return Err(too_large("has a value of more than 3 MiB"));
            }
            if value.lease != 0 {
                let (keys, bytes) =
                    leases.get_mut(&value.lease).ok_or_else(|| damaged("a key before its lease"))?;
                (*keys, *bytes) = (*keys + 1, *bytes + key.len() + AROUND_KEY);
                if *keys > LEASE_KEYS || *bytes > LEASE_BYTES {
                    return Err(too_large("has a lease with more than 100,000 keys, or 4 MiB of them"));
                }
            }
        }
    }
    Ok(Begin { revision: manifest.timestamp.cast_signed(), longest_key, leases: leases.len() as u64 })
}

pub async fn import(
    connection: &Connection,
    endpoints: &[String],
    format: Format,
    folder: &Path,
) -> Result<ExitCode, Failure> {
    let manifest = Manifest::read(folder)?;
    if !manifest.is_of_etcd() {
        return Err(Failure::Usage(format!(
            "{} has native keys: import it without --etcd",
            folder.display()
        )));
    }
    manifest.verify(folder)?;
    let (begin, dialer) = (survey(folder, &manifest)?, connection.admin_dialer()?);
    // Fails early if the cluster cannot be reached, because later calls wait for long.
    leader(endpoints, &dialer).await?;
    let slow_dialer = dialer.with_timeout(connection.timeout.max(DEADLINE));
    let mut import = Import { keyspace: Keyspace::at(endpoints, &dialer), leader: None, id: manifest.id() };
    import.take(Step::Begin(begin)).await?;
    import.keyspace = Keyspace::at(endpoints, &slow_dialer);
    let revision = import.fill(folder, &manifest).await.map_err(|failure| {
        Failure::Unknown(format!(
            "{failure}\nThe etcd keyspace serves nothing until the import is complete: repeat the command, or give \
             it up with `kvctl import --etcd --abandon`"
        ))
    })?;
    super::report(format, manifest.rows() - begin.leases, begin.leases, "now at", revision)
}

pub async fn abandon(
    connection: &Connection,
    endpoints: &[String],
    format: Format,
) -> Result<ExitCode, Failure> {
    let dialer = connection.admin_dialer()?;
    let mut import = Import { keyspace: Keyspace::at(endpoints, &dialer), leader: None, id: 0 };
    let revision = import.take(Step::Abandon(Empty {})).await?;
    print(format, Object::default().with("revision", revision), || {
        "no import is in progress now. What one has added stays: delete these keys and revoke these leases before the \
         next import"
            .to_owned()
    })?;
    Ok(ExitCode::SUCCESS)
}

//! Proves a backup. The base before the newest, with the changes in between, is restored into a scratch node. Its keys
//! must be those of the newest base, which were read in another way. So even a change that was missed shows.

use std::num::NonZeroU64;
use std::path::PathBuf;
use std::time::Duration;

use admin_client::Dialer;
use backup::storage::Storage;
use backup::{Chain, Piece, Time};
use bytes::Bytes;
use clap::{Args as ClapArgs, ValueHint};
use indicatif::ProgressBar;
use kvcluster::{Client, Scan};
use proto::admin::v1::KeySpan;
use proto::backup::v1::{Manifest, Span, Verification};
use recovery::{Digest, Keys};

use super::scratch::Scratch;
use super::{Stored, list};
use crate::bytes::quoted;
use crate::connection::member_tls_client;
use crate::destination::DestinationArgs;
use crate::etcd_keyspace::Keyspace;
use crate::failure::Failure;
use crate::moment::wall_time;
use crate::output::{Object, progress};
use crate::restore::nodes::restore_trial;
use crate::signals::Signals;
use crate::transfer::DEADLINE;
use crate::values;

/// The timeout of calls to the scratch node.
const SCRATCH_TIMEOUT: Duration = Duration::from_secs(20);

#[derive(ClapArgs, Debug)]
pub struct Verify {
    #[command(flatten)]
    stored: Stored,
    /// The folder for the data of the scratch node, which are not encrypted; by default that for temporary files
    #[arg(long, value_name = "FOLDER", value_parser = values::path(), value_hint = ValueHint::DirPath)]
    scratch: Option<PathBuf>,
    /// Restore about so much of the base at a time
    #[arg(long, value_name = "SIZE", value_parser = values::size, default_value = "4GiB")]
    scratch_bytes: NonZeroU64,
}

/// Divides the spans of a base into runs of about `bytes`. Returns the keys and the digest of each.
fn runs(base: &Manifest, bytes: u64) -> Vec<(KeySpan, Digest)> {
    let (mut runs, mut size) = (Vec::<(KeySpan, Digest)>::new(), bytes);
    for span @ Span { files, digest, .. } in &base.spans {
        if size >= bytes {
            runs.push((span.keys(), Digest::default()));
            size = 0;
        }
        size += files.iter().map(|file| file.row_bytes).sum::<u64>();
        if let Some((keys, sum)) = runs.last_mut() {
            keys.end = span.end.clone();
            *sum += Digest::from_bytes(digest).unwrap_or_default();
        }
    }
    runs
}

/// Reads files, and returns the digest of their rows without a TTL.
async fn read(storage: &Storage, pieces: &[Piece<'_>], progress: &ProgressBar) -> Result<Digest, Failure> {
    let mut digest = Digest::default();
    for piece in pieces {
        for rows in storage.read(piece).await? {
            rows?.iter().filter(|row| row.ttl_millis == 0).for_each(|row| digest += Digest::of_row(row));
        }
        progress.inc(piece.file.row_bytes);
    }
    Ok(digest)
}

/// Compares the etcd keyspace in the files of a base, and the one that was restored, with the digest of the base.
async fn check_etcd(
    storage: &Storage,
    alone: &Chain,
    restored: Digest,
    progress: &ProgressBar,
) -> Result<(), Failure> {
    let keys = alone.base.etcd.as_ref().and_then(|etcd| etcd.keys.as_ref());
    let expected = keys.and_then(|keys| Digest::from_bytes(&keys.digest)).unwrap_or_default();
    read(storage, &alone.etcd_leases(), progress).await?;
    let what = match read(storage, &alone.etcd_keys(), progress).await? {
        found if found != expected => "files",
        _ if restored != expected => "restored keys",
        _ => return Ok(()),
    };
    Err(Failure::Local(format!(
        "the {what} of the etcd keyspace differ from base {}: take a new base",
        alone.base.layer
    )))
}

/// Returns the digest that the restored etcd keys of a node would have in a base with this timestamp.
async fn scan_etcd(endpoint: &str, dialer: &Dialer, timestamp: u64) -> Result<Digest, Failure> {
    let keyspace = Keyspace::at(&[endpoint.to_owned()], dialer);
    // At the first revision, no lease has run out yet.
    let revision = keyspace.describe(0).await?.revision;
    let (mut digest, mut next) = (Digest::default(), (revision > 0).then(Bytes::new));
    while let Some(start) = next {
        let page = keyspace.scan(revision, start).await?;
        page.rows.iter().for_each(|row| digest += Digest::of(&row.key, timestamp, row.value.as_deref()));
        next = page.resume;
    }
    Ok(digest)
}

impl Verify {
    pub async fn run(&self, access: &DestinationArgs) -> Result<(Object, String), Failure> {
        let (storage, mut signals) = (access.open(&self.stored.destination, false)?, Signals::catch()?);
        let progress = progress("{spinner} {bytes} checked, {bytes_per_sec}, {elapsed}");
        let verified = tokio::select! {
            verified = self.verify(&storage, &progress) => verified,
            _ = signals.next() => Err(Failure::Local("the verification was interrupted".to_owned())),
        };
        progress.finish_and_clear();
        verified
    }

    async fn verify(&self, storage: &Storage, progress: &ProgressBar) -> Result<(Object, String), Failure> {
        let catalog = storage.catalog(None).await?;
        let (branch, latest) = catalog.latest(self.stored.cluster.as_deref())?;
        let latest = latest.load(storage).await?;
        let base = &latest.base;
        let alone = Chain::of(base.clone());
        let earlier = branch.bases.iter().rfind(|of| of.backup.timestamp < base.timestamp);
        let other_path = match earlier.and_then(|earlier| branch.chain_from(*earlier, base.timestamp)) {
            Some(chain) => Some(chain.load(storage).await?),
            None => None,
        };
        for (keys, expected) in runs(base, self.scratch_bytes.get()) {
            let differs = |what: &str| {
                let (start, end) = (quoted(&keys.start, false), quoted(&keys.end, false));
                Failure::Local(format!(
                    "{what} differ from base {} between the keys {start} and {end}: take a new base",
                    base.layer
                ))
            };
            if read(storage, &alone.pieces(&keys), progress).await? != expected {
                return Err(differs("the files"));
            }
            let (restored, etcd) =
                self.restore(storage, other_path.as_ref().unwrap_or(&alone), &keys, progress).await?;
            if restored != expected {
                return Err(differs("the restored keys"));
            }
            if keys.start.is_empty() {
                check_etcd(storage, &alone, etcd, progress).await?;
            }
        }
        let pieces = [latest.pieces(&KeySpan::default()), latest.etcd_pieces()].concat();
        let later: Vec<_> = pieces.into_iter().filter(|of| of.backup.after.is_some()).collect();
        read(storage, &later, progress).await?;

        let verification = Verification { wall_millis: wall_time().0, along_two_paths: other_path.is_some() };
        storage.store_verification(base, &verification).await?;
        let how = match other_path {
            Some(_) => "the base before it and the changes in between give the same keys",
            None => "it restores to its digest. There is no earlier base to compare it with",
        };
        let (summary, _) = list::restorable(&storage.catalog(Some(&base.cluster_id)).await?, None);
        let object =
            summary.with("layer", base.layer.as_str()).with("along_two_paths", verification.along_two_paths);
        Ok((object, format!("base {} of {} is verified: {how}", base.layer, Time(base.wall_millis))))
    }

    /// Restores some keys into a new scratch node, and returns the digests of a scan and of its etcd keys.
    async fn restore(
        &self,
        storage: &Storage,
        chain: &Chain,
        keys: &KeySpan,
        progress: &ProgressBar,
    ) -> Result<(Digest, Digest), Failure> {
        let mut node = Scratch::start(&self.scratch.clone().unwrap_or_else(std::env::temp_dir))?;
        let scanned = async {
            let dialer = Dialer::new(SCRATCH_TIMEOUT, Some(member_tls_client(node.tls.clone())?));
            restore_trial(&node.admin, &dialer, storage, chain, keys, progress).await?;
            let client = Client::builder([&node.client])
                .tls(node.tls.clone())
                .connect()
                .await?
                .with_deadline(DEADLINE);
            let (mut pages, mut digest) = (client.pages(Scan::all()), Digest::default());
            while let Some(page) = pages.next().await? {
                page.rows
                    .iter()
                    .for_each(|row| digest += Digest::of(&row.key, row.version, Some(&row.value)));
            }
            Ok((digest, scan_etcd(&node.admin, &dialer, chain.timestamp).await?))
        };
        scanned.await.map_err(|failure| node.explain(failure))
    }
}

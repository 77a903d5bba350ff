//! The options that say how to reach a destination, and the errors of backups.

use std::path::PathBuf;

use backup::storage::{Access, KeyRing, Storage};
use backup::{Catalog, Chain, Choice, Error, Unreadable};
use clap::{Args as ClapArgs, ValueHint};

use crate::failure::Failure;
use crate::output::tell;
use crate::values;

pub const HELP: &str = "\
A destination is s3://BUCKET/PATH, gs://BUCKET/PATH, az://CONTAINER/PATH, or a folder. Credentials come from variables:
  S3      AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION, and AWS_ENDPOINT_URL for other servers
  GCS     GOOGLE_SERVICE_ACCOUNT_KEY or GOOGLE_APPLICATION_CREDENTIALS
  Azure   AZURE_STORAGE_ACCOUNT_NAME, and AZURE_STORAGE_ACCOUNT_KEY or AZURE_STORAGE_SAS_KEY
If a private authority has signed the server's certificate, name its PEM file in SSL_CERT_FILE.";

#[derive(ClapArgs, Debug)]
pub struct DestinationArgs {
    /// File with the keys of an encrypted backup, one on each line. The first one encrypts
    #[arg(long = "key-file", value_name = "FILE", global = true, value_parser = values::path(), value_hint = ValueHint::FilePath)]
    keys: Option<PathBuf>,
    /// Use the credentials of this machine or pod for the bucket
    #[arg(long, global = true)]
    machine_credentials: bool,
}

impl DestinationArgs {
    /// Opens a destination. If `creates`, a folder need not exist yet.
    pub fn open(&self, destination: &str, creates: bool) -> Result<Storage, Failure> {
        let read =
            |file: &PathBuf| std::fs::read(file).map_err(|error| Failure::local(file.display(), error));
        let keys =
            self.keys.as_ref().map(|file| Ok::<_, Failure>(KeyRing::parse(&read(file)?)?)).transpose()?;
        let variables = std::env::vars_os()
            .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
        let access =
            Access { variables: variables.collect(), machine_credentials: self.machine_credentials, creates };
        Ok(Storage::open(destination, &access, keys.unwrap_or_default())?)
    }
}

/// Names the manifests that cannot be used.
pub fn warn_of_unreadable(catalog: &Catalog) {
    if let Some(Unreadable { why, .. }) = catalog.unreadable.first() {
        tell(format!(
            "warning: backups that cannot be read are left out ({}). The first: {why}",
            catalog.unreadable.len()
        ));
    }
}

/// Says so if a restore follows a cluster to a new id. Only the user knows whether that was a copy for a drill.
pub fn name_predecessor(catalog: &Catalog, choice: &Choice, chain: &Chain) {
    let own = &chain.base.cluster_id;
    let is_chosen =
        choice.layer.is_some() || choice.cluster.as_ref().is_some_and(|of| of.eq_ignore_ascii_case(own));
    if let Some(source) = catalog.predecessor(own).filter(|_| !is_chosen) {
        tell(format!(
            "cluster {own} has taken the place of cluster {source} after a restore or a recovery. If it was only a \
             copy, restore with --cluster {source} instead"
        ));
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        match error {
            Error::Cluster(cause) => {
                cause.downcast().map_or_else(|other| Failure::Unavailable(other.to_string()), |own| *own)
            }
            Error::Setting(_) | Error::NoChoice(_) | Error::Occupied(_) => Failure::Usage(error.to_string()),
            Error::Storage { .. } | Error::Object { .. } | Error::Unreadable(_) | Error::ClockSkew { .. } => {
                Failure::Local(error.to_string())
            }
            Error::Namesake { .. } => Failure::Refused(error.to_string()),
            Error::TooOld | Error::BookmarkEnded | Error::Contended(_) => {
                Failure::Unhealthy(error.to_string())
            }
        }
    }
}

/// Passes the failure of a call to the cluster through the library.
pub fn of_cluster(failure: impl Into<Failure>) -> Error {
    match failure.into() {
        Failure::Call(kvcluster::Error::TooOld { .. }) => Error::TooOld,
        failure => Error::Cluster(Box::new(failure)),
    }
}

//! Opens a bucket or a folder. Credentials come from the variables that the providers' own tools use.

use std::collections::BTreeMap;
use std::fs::{DirBuilder, Permissions};
use std::io::ErrorKind;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey as S3, Checksum};
use object_store::azure::{AzureConfigKey as Azure, MicrosoftAzureBuilder};
use object_store::gcp::{GoogleCloudStorageBuilder, GoogleConfigKey as Google};
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::prefix::PrefixStore;
use object_store::{ClientOptions, ObjectStore, RetryConfig};

use super::listing::is_id;
use super::pasted::{bare, flaw};
use crate::Error;

/// How long the transfer of one object may take.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(600);
/// How long a server may be silent during a transfer.
const SILENCE: Duration = Duration::from_secs(60);
/// How often a failed call is repeated. The pauses add up to a few seconds.
const RETRIES: usize = 7;
/// The mode of a folder that only its owner can enter.
const PRIVATE: u32 = 0o700;

/// How to reach a destination.
#[derive(Clone, Default)]
pub struct Access {
    /// The variables of the environment.
    pub variables: BTreeMap<String, String>,
    /// Whether the credentials of the machine or the pod may be used if the variables have none.
    pub machine_credentials: bool,
    /// Whether to create a folder that does not exist, and to make the backups in it private. Its parent must exist.
    pub creates: bool,
}

/// A destination that is open.
pub(super) struct Destination {
    pub(super) store: Arc<dyn ObjectStore>,
    /// Its name, in one spelling.
    pub(super) name: String,
    /// `None` for a bucket.
    pub(super) directory: Option<PathBuf>,
}

pub(super) fn open(destination: &str, access: &Access) -> Result<Destination, Error> {
    let destination = destination.trim();
    let wrong = || {
        Error::Setting(format!(
            "{destination:?} is not a destination: use s3://BUCKET/PATH, gs://BUCKET/PATH, az://CONTAINER/PATH, or a folder"
        ))
    };
    let (scheme, rest) = match destination.split_once(':') {
        Some((scheme, rest)) if !scheme.contains('/') => (scheme.to_lowercase(), rest.strip_prefix("//")),
        _ => ("file".to_owned(), Some(destination)),
    };
    let rest = rest.filter(|rest| !rest.is_empty()).ok_or_else(wrong)?;
    if scheme == "file" {
        return folder(rest, access.creates);
    }
    let (bucket, path) = rest.split_once('/').unwrap_or((rest, ""));
    let path = Path::parse(path).ok().filter(|_| !bucket.is_empty()).ok_or_else(wrong)?;
    // It is an error only if there already is one.
    #[expect(deprecated, reason = "all programs use ring, like the crate tls")]
    let _ = rustls::crypto::ring::default_provider().install_default();
    let store = match scheme.as_str() {
        "s3" => s3(bucket, access)?,
        "gs" => google(bucket, access)?,
        "az" => azure(bucket, access)?,
        _ => return Err(wrong()),
    };
    let name = format!("{scheme}://{bucket}/{path}").trim_end_matches('/').to_owned();
    Ok(Destination { store: Arc::new(PrefixStore::new(store, path)), name, directory: None })
}

fn folder(path: &str, creates: bool) -> Result<Destination, Error> {
    let unusable =
        |error: &dyn std::error::Error| Error::Setting(format!("the folder {path} cannot be used: {error}"));
    match creates.then(|| DirBuilder::new().mode(PRIVATE).create(path)) {
        Some(Err(error)) if error.kind() != ErrorKind::AlreadyExists => return Err(unusable(&error)),
        _ => {}
    }
    let folder = std::fs::read_dir(path)
        .and_then(|_| std::fs::canonicalize(path))
        .map_err(|error| unusable(&error))?;
    if creates {
        close_to_others(&folder);
    }
    let store = LocalFileSystem::new_with_prefix(&folder).map_err(|error| unusable(&error))?;
    let store = Arc::new(store.with_fsync(true).with_automatic_cleanup(true));
    Ok(Destination { store, name: folder.display().to_string(), directory: Some(folder) })
}

/// Makes the folders of the clusters in a destination private. An older kvctl has left them open to all users.
fn close_to_others(destination: &std::path::Path) {
    for entry in std::fs::read_dir(destination).into_iter().flatten().flatten() {
        if entry.file_name().to_str().is_some_and(is_id) && entry.file_type().is_ok_and(|kind| kind.is_dir())
        {
            // It may belong to another user, and some file systems have no modes.
            let _ = std::fs::set_permissions(entry.path(), Permissions::from_mode(PRIVATE));
        }
    }
}

impl Access {
    /// Returns the settings among the variables that begin with `prefix`.
    fn settings<K: FromStr>(&self, prefix: &str) -> Result<Vec<(K, &str)>, Error> {
        let mut settings = Vec::new();
        for (name, value) in self.variables.iter().filter(|(name, _)| name.starts_with(prefix)) {
            let (Ok(key), value) = (name.to_ascii_lowercase().parse(), bare(value)) else { continue };
            if value.is_empty() {
                continue;
            }
            if let Some(flaw) = flaw(name, value) {
                return Err(Error::Setting(format!("{name} {flaw}")));
            }
            settings.push((key, value));
        }
        Ok(settings)
    }

    /// Refuses to go on without credentials, because the library would then ask the machine for its own.
    fn require<K: PartialEq>(&self, settings: &[(K, &str)], any_of: &[K], advice: &str) -> Result<(), Error> {
        if self.machine_credentials || settings.iter().any(|(key, _)| any_of.contains(key)) {
            return Ok(());
        }
        Err(Error::Setting(format!(
            "there are no credentials: set {advice}, or use those of this machine with --machine-credentials"
        )))
    }
}

/// An endpoint is only reached without TLS if its URL says so.
fn client() -> ClientOptions {
    ClientOptions::new().with_allow_http(true).with_timeout(TRANSFER_TIMEOUT).with_read_timeout(SILENCE)
}

fn retries() -> RetryConfig {
    RetryConfig { max_retries: RETRIES, ..RetryConfig::default() }
}

fn built(store: object_store::Result<impl ObjectStore>) -> Result<Arc<dyn ObjectStore>, Error> {
    Ok(Arc::new(store.map_err(|error| Error::Setting(format!("the destination cannot be used: {error}")))?))
}

fn s3(bucket: &str, access: &Access) -> Result<Arc<dyn ObjectStore>, Error> {
    let settings = access.settings("AWS_")?;
    access.require(&settings, &[S3::AccessKeyId], "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")?;
    let builder = AmazonS3Builder::new().with_client_options(client()).with_retry(retries());
    // A bucket with Object Lock takes no upload without a checksum.
    let builder = builder.with_checksum_algorithm(Checksum::SHA256);
    let builder = settings.into_iter().fold(builder, |builder, (key, value)| builder.with_config(key, value));
    built(builder.with_bucket_name(bucket).build())
}

fn google(bucket: &str, access: &Access) -> Result<Arc<dyn ObjectStore>, Error> {
    let settings = access.settings("GOOGLE_")?;
    let any_of = [Google::ServiceAccount, Google::ServiceAccountKey, Google::ApplicationCredentials];
    access.require(&settings, &any_of, "GOOGLE_SERVICE_ACCOUNT_KEY or GOOGLE_APPLICATION_CREDENTIALS")?;
    let builder = GoogleCloudStorageBuilder::new().with_client_options(client()).with_retry(retries());
    let builder = settings.into_iter().fold(builder, |builder, (key, value)| builder.with_config(key, value));
    built(builder.with_bucket_name(bucket).build())
}

fn azure(container: &str, access: &Access) -> Result<Arc<dyn ObjectStore>, Error> {
    let mut settings = access.settings("AZURE_")?;
    // Workload identity sets this variable with a slash at its end, and the library adds another one.
    for (_, host) in settings.iter_mut().filter(|(key, _)| *key == Azure::AuthorityHost) {
        *host = host.trim_end_matches('/');
    }
    let advice = "AZURE_STORAGE_ACCOUNT_NAME, and AZURE_STORAGE_ACCOUNT_KEY or AZURE_STORAGE_SAS_KEY";
    access.require(&settings, &[Azure::AccessKey, Azure::SasKey], advice)?;
    let builder = MicrosoftAzureBuilder::new().with_client_options(client()).with_retry(retries());
    let builder = settings.into_iter().fold(builder, |builder, (key, value)| builder.with_config(key, value));
    built(builder.with_container_name(container).build())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(destination: &str, variables: &[(&str, &str)]) -> Result<String, String> {
        let variables =
            variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        open(destination, &Access { variables, ..Access::default() })
            .map(|destination| destination.name)
            .map_err(|error| error.to_string())
    }

    #[test]
    fn a_destination_has_one_name() {
        let keys = [("AWS_ACCESS_KEY_ID", "id\n"), ("AWS_SECRET_ACCESS_KEY", "secret\r\n")];
        for destination in ["s3://bucket/kv", " S3://bucket/kv/\n"] {
            assert_eq!(name(destination, &keys).unwrap(), "s3://bucket/kv");
        }
        let keys = [("AZURE_STORAGE_ACCOUNT_NAME", "account"), ("AZURE_STORAGE_ACCOUNT_KEY", "a2V5")];
        assert_eq!(name("az://container", &keys).unwrap(), "az://container");
        assert_eq!(name("file:///usr/./", &[]), name("/usr", &[]));
    }

    #[test]
    fn a_misspelt_url_is_not_taken_for_a_folder() {
        for destination in
            ["", "s3:/bucket", "s3:bucket", "s3://", "s3:///kv", "https://example.org/kv", "s3://b/../kv"]
        {
            assert!(name(destination, &[]).unwrap_err().contains("is not a destination"), "{destination}");
        }
    }

    #[test]
    fn a_variable_is_read_as_it_was_saved_or_is_refused_by_its_name() {
        for value in ["id", "\u{feff}id\r\n", "\"id\"\r", " 'id' ", "id\u{a0}\u{200b}"] {
            let variables = [("AWS_ACCESS_KEY_ID".to_owned(), value.to_owned())].into();
            let access = Access { variables, ..Access::default() };
            assert!(access.settings("AWS_").unwrap() == [(S3::AccessKeyId, "id")], "{value:?}");
        }
        for wrong in
            [("AWS_SESSION_TOKEN", "one\ntwo"), ("AWS_REGION", "eu–1"), ("AWS_ENDPOINT_URL", "minio:9000")]
        {
            let error = name("s3://bucket", &[wrong]).unwrap_err();
            assert!(error.starts_with(wrong.0) && !error.contains(wrong.1), "{error}");
        }
    }

    #[test]
    fn the_credentials_of_the_machine_are_no_fallback() {
        for destination in ["s3://bucket", "gs://bucket", "az://container"] {
            let error = name(destination, &[("AWS_ACCESS_KEY_ID", " ")]).unwrap_err();
            assert!(error.contains("--machine-credentials"), "{error}");
        }
    }
}

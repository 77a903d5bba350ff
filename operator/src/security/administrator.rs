//! An administrator's certificate, which an annotation of the KvCluster requests. It is never renewed by itself.

use k8s_openapi::api::core::v1::Secret;
use kube::{Resource, ResourceExt};
use operator_plan::security::Trust;
use tls::certificates::{Purpose, files};

use super::keyring::Keyring;
use super::secret::{self, PAIR};
use super::{Security, stored};
use crate::error::Error;
use crate::objects::{annotations, labels, metadata, names};

/// The entry that says for whom the certificate was made.
const NAME: &str = "name";
/// The longest common name that X.509 allows.
const MOST_NAME: usize = 64;

impl Security<'_> {
    pub(super) async fn keep_administrator(self, keyring: &Keyring, trust: &Trust) -> Result<(), Error> {
        let (cluster, secret_name) = (self.live.cluster, names::administrator(self.live.cluster));
        let found = self.live.read::<Secret>(&secret_name).await?;
        let own = found.as_ref().filter(|found| stored::belongs(found, cluster));
        let Some(name) = cluster.annotations().get(annotations::ADMINISTRATOR) else {
            return match own {
                Some(own) => self.live.delete(own).await,
                None => Ok(()),
            };
        };
        if !(1..=MOST_NAME).contains(&name.len()) || !name.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(Error::AdministratorName);
        }
        if own.and_then(|own| secret::text(own, NAME)) == Some(name) {
            return Ok(());
        }
        let pair = keyring.sign(trust, name, &Purpose::Administrator, trust.lifetimes.administrator())?;
        let mut entries = secret::entries(PAIR, &pair);
        entries.extend([(files::AUTHORITIES, keyring.bundle()), (NAME, name.clone())]);
        let note = format!("Secret {secret_name} has a new certificate for the administrator {name}");
        let metadata = metadata::owned(cluster, secret_name, labels::of_cluster(cluster));
        secret::write(self.live, found.as_ref(), metadata, entries).await?;
        tracing::info!(name, "made a certificate for an administrator");
        self.events.normal(&cluster.object_ref(&()), "CertifyAdministrator", &note).await;
        Ok(())
    }
}

//! The certificates and the grant of the SQL gateways.

use k8s_openapi::api::core::v1::Secret;
use operator_plan::security::Trust;
use proto::admin::v1 as pb;
use tls::certificates::{GATEWAY, Purpose};

use super::Security;
use super::keyring::Keyring;
use super::secret::{self, PAIR, SERVER_PAIR};
use super::worker::Signer;
use crate::error::Error;
use crate::objects::gateways::{DATABASES, metadata};
use crate::objects::names;

/// Returns their grant. No KvAccess can have its name, or its prefix.
pub(super) fn grant() -> pb::Grant {
    pb::Grant {
        name: "kvcluster.dev/sql".to_owned(),
        subjects: vec![format!("certificate:CN={GATEWAY}")],
        prefixes: vec![b"\xffsql/"[..].into()],
        verbs: vec![pb::Verb::Read.into(), pb::Verb::Write.into()],
    }
}

impl Security<'_> {
    pub(super) async fn keep_gateways(
        self,
        keyring: &Keyring,
        trust: &Trust,
        databases: String,
    ) -> Result<(), Error> {
        let (live, cluster) = (self.live, self.live.cluster);
        if cluster.spec.sql.is_none() {
            return Ok(());
        }
        let (name, tls_name) = (names::gateways(cluster), names::gateway_secret(cluster));
        let found = live.read::<Secret>(&tls_name).await?;
        let signer = Signer { keyring, trust, found: found.as_ref() };
        let hosts = names::forms(cluster, name.clone(), live.kube.cluster_domain());
        let mut entries = signer.entries(PAIR, GATEWAY, &Purpose::Client)?;
        entries.extend(signer.entries(SERVER_PAIR, &name, &Purpose::Server(hosts))?);
        entries.extend(signer.authorities(live).await);
        entries.insert(DATABASES, databases);
        secret::write(live, found.as_ref(), metadata(cluster, tls_name), entries).await.map(drop)
    }
}

//! The Secrets and the grant of the SQL gateways.

use certificates::{Purpose, files};
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use planner::security::Trust;
use proto::admin::v1 as pb;

use super::Security;
use super::keyring::Keyring;
use super::secret::{self, Entries, PAIR, SERVER_PAIR};
use super::worker::{self, Signer};
use crate::error::Error;
use crate::objects::gateways::{PASSWORD, metadata};
use crate::objects::names::{self, SQL_PORT};

/// The name in the certificate that gateways show to members.
const NAME: &str = "kvcluster-sql";
/// The superuser that kv-sql creates.
const USER: &str = "admin";

/// Returns their grant. No KvAccess can have its name, or its prefix.
pub(super) fn grant() -> pb::Grant {
    pb::Grant {
        name: "kvcluster.dev/sql".to_owned(),
        subjects: vec![format!("certificate:CN={NAME}")],
        prefixes: vec![b"\xffsql/"[..].into()],
        verbs: vec![pb::Verb::Read.into(), pb::Verb::Write.into()],
    }
}

impl Security<'_> {
    pub(super) async fn keep_gateways(self, keyring: &Keyring, trust: &Trust) -> Result<(), Error> {
        let (live, cluster) = (self.live, self.live.cluster);
        if cluster.spec.sql.is_none() {
            return Ok(());
        }
        let (name, tls_name) = (names::gateways(cluster), names::gateway_secret(cluster));
        let found = live.read::<Secret>(&tls_name).await?;
        let signer = Signer { keyring, trust, found: found.as_ref() };
        let hosts = names::forms(cluster, name.clone(), live.kube.cluster_domain());
        let mut entries = signer.entries(PAIR, NAME, &Purpose::Client)?;
        entries.extend(signer.entries(SERVER_PAIR, &name, &Purpose::Server(hosts))?);
        entries.insert(files::AUTHORITIES, keyring.bundle() + &worker::of_server(live).await?);
        secret::write(live, found.as_ref(), metadata(cluster, tls_name), entries).await?;

        let found = live.read::<Secret>(&name).await?;
        let password = found.as_ref().and_then(|found| secret::text(found, PASSWORD));
        let password = password.map_or_else(|| format!("{:032x}", rand::random::<u128>()), str::to_owned);
        let host = format!("{name}.{}.svc", cluster.namespace().unwrap_or_default());
        let uri =
            format!("postgresql://{USER}:{}@{host}:{SQL_PORT}/postgres?sslmode=require", escaped(&password));
        let entries = Entries::from([
            ("uri", uri),
            ("host", host),
            ("port", SQL_PORT.to_string()),
            ("username", USER.to_owned()),
            (PASSWORD, password),
            (files::AUTHORITIES, keyring.bundle()),
        ]);
        secret::write(live, found.as_ref(), metadata(cluster, name), entries).await.map(drop)
    }
}

/// Returns a password as a URI has it. Users may set their own, and kv-sql ignores a line break at its end.
fn escaped(password: &str) -> String {
    let escape = |byte: u8| {
        if byte.is_ascii_alphanumeric() { char::from(byte).into() } else { format!("%{byte:02X}") }
    };
    password.trim_end_matches(['\r', '\n']).bytes().map(escape).collect()
}

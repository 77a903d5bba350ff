//! The Secret with the password and the URI of SQL's superuser. Like the authority, it stays for as long as the data
//! does, so that applications still connect after `spec.sql` was removed and added, or the volumes were adopted.

use certificates::files;
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;

use super::keyring::Keyring;
use super::secret::{self, Entries};
use super::{Outcome, Security, supplied};
use crate::api::Sql;
use crate::error::Error;
use crate::gateways::runs_only;
use crate::objects::gateways::PASSWORD;
use crate::objects::names::{self, SQL_PORT};
use crate::objects::{labels, metadata};

/// The superuser that kv-sql creates.
const USER: &str = "admin";
const URI: &str = "uri";
/// The parameter that keeps whoever intercepts a connection from relaying the login.
const BINDING: &str = "&channel_binding=require";
/// How the versions begin whose gateways have no channel binding.
const WITHOUT_BINDING: [&str; 2] = ["0.1.", "0.2."];

impl Security<'_> {
    pub(super) async fn keep_superuser(self, keyring: &Keyring, outcome: &mut Outcome) -> Result<(), Error> {
        let (live, cluster) = (self.live, self.live.cluster);
        let Some(sql) = &cluster.spec.sql else { return Ok(()) };
        let name = names::gateways(cluster);
        let found = live.read::<Secret>(&name).await?;
        let Some(password) = self.password(sql, found.as_ref(), outcome).await else { return Ok(()) };
        let binding = if self.can_bind(found.as_ref()).await? { BINDING } else { "" };
        let host = format!("{name}.{}.svc", cluster.namespace().unwrap_or_default());
        let login = escaped(&password);
        let entries = Entries::from([
            (
                URI,
                format!(
                    "postgresql://{USER}:{login}@{host}:{SQL_PORT}/postgres?sslmode=verify-full{binding}"
                ),
            ),
            ("host", host),
            ("port", SQL_PORT.to_string()),
            ("username", USER.to_owned()),
            (PASSWORD, password),
            (files::AUTHORITIES, keyring.bundle()),
        ]);
        let metadata = metadata::free(cluster, name, labels::of_keyring(cluster));
        secret::write(live, found.as_ref(), metadata, entries).await.map(drop)
    }

    /// Returns the password that the user supplies, or else the one so far, or else a new one. `None` if the user has to
    /// correct it first.
    async fn password(self, sql: &Sql, found: Option<&Secret>, outcome: &mut Outcome) -> Option<String> {
        let held = found.map_or(Ok(None), supplied::password_in);
        if let Some(name) = &sql.password_secret {
            let wanted = supplied::password(self.live, name).await;
            return wanted.map_err(|why| outcome.refuse(name, &why)).ok().or(held.unwrap_or_default());
        }
        let held = held.map_err(|why| outcome.refuse(&names::gateways(self.live.cluster), &why)).ok()?;
        Some(held.unwrap_or_else(|| format!("{:032x}", rand::random::<u128>())))
    }

    /// Whether all gateways have channel binding. They report no version, but have the image of the members.
    async fn can_bind(self, found: Option<&Secret>) -> Result<bool, Error> {
        let mut reports = self.seen.members.values().filter_map(|sight| sight.status.as_ref());
        if reports.any(|report| WITHOUT_BINDING.iter().any(|old| report.version.starts_with(old))) {
            return Ok(false);
        }
        if found.and_then(|found| secret::text(found, URI)).is_some_and(|uri| uri.contains(BINDING)) {
            return Ok(true);
        }
        let cluster = self.live.cluster;
        let deployment = self.live.read::<Deployment>(&names::gateways(cluster)).await?;
        Ok(deployment
            .is_none_or(|found| self.seen.leader().is_some() && runs_only(&found, &cluster.spec.image)))
    }
}

/// Returns a password as a URI has it.
fn escaped(password: &str) -> String {
    let escape = |byte: u8| {
        if byte.is_ascii_alphanumeric() { char::from(byte).into() } else { format!("%{byte:02X}") }
    };
    password.bytes().map(escape).collect()
}

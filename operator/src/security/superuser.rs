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
use crate::objects::gateways::{PASSWORD, image};
use crate::objects::names::{self, SQL_PORT};
use crate::objects::{labels, metadata};

/// The superuser that kv-sql creates.
const USER: &str = "admin";
const URI: &str = "uri";
/// The parameter that keeps whoever intercepts a connection from relaying the login.
const BINDING: &str = "&channel_binding=require";
/// The entry with the image of gateways that version 0.2.0 has started, which may have no channel binding.
const UNBOUND_IMAGE: &str = "image-without-channel-binding";

impl Security<'_> {
    pub(super) async fn keep_superuser(self, keyring: &Keyring, outcome: &mut Outcome) -> Result<(), Error> {
        let (live, cluster) = (self.live, self.live.cluster);
        let Some(sql) = &cluster.spec.sql else { return Ok(()) };
        let name = names::gateways(cluster);
        let found = live.read::<Secret>(&name).await?;
        let Some(password) = self.password(sql, found.as_ref(), outcome).await else { return Ok(()) };
        let unbound = self.unbound_image(found.as_ref()).await?;
        let host = format!("{name}.{}.svc", cluster.namespace().unwrap_or_default());
        let (login, binding) = (escaped(&password), if unbound.is_some() { "" } else { BINDING });
        let mut entries = Entries::from([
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
        entries.extend(unbound.map(|image| (UNBOUND_IMAGE, image)));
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

    /// Returns the image that the gateways had when their URI lacked channel binding, until all of them run another one.
    async fn unbound_image(self, found: Option<&Secret>) -> Result<Option<String>, Error> {
        let is_unbound = |found: &&Secret| secret::text(found, URI).is_some_and(|uri| !uri.contains(BINDING));
        let Some(found) = found.filter(is_unbound) else { return Ok(None) };
        let Some(deployment) = self.live.read::<Deployment>(&found.name_any()).await? else {
            return Ok(None);
        };
        let unbound = secret::text(found, UNBOUND_IMAGE).or(image(&deployment));
        let is_gone = runs_only(&deployment).is_some_and(|running| Some(running) != unbound);
        Ok(unbound.filter(|_| !is_gone).map(str::to_owned))
    }
}

/// Returns a password as a URI has it.
fn escaped(password: &str) -> String {
    let escape = |byte: u8| {
        if byte.is_ascii_alphanumeric() { char::from(byte).into() } else { format!("%{byte:02X}") }
    };
    password.bytes().map(escape).collect()
}

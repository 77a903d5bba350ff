//! The Secret with the password and the URI of SQL's superuser. Like the authority, it stays for as long as the data
//! does, so that applications still connect after `spec.sql` was removed and added, or the volumes were adopted.

use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use tls::certificates::files;

use super::keyring::Keyring;
use super::secret::{self, Entries};
use super::{Outcome, Security, stored, supplied};
use crate::error::Error;
use crate::gateways::runs_only;
use crate::objects::gateways::PASSWORD;
use crate::objects::names::{self, SQL_PORT};
use crate::objects::{labels, metadata};

/// The superuser that kv-sql creates.
const USER: &str = "admin";
const URI: &str = "uri";
/// The parameters of the URI. Channel binding keeps whoever intercepts a connection from relaying the login.
pub(super) const BOUND: &str = "sslmode=verify-full&channel_binding=require";
/// Those for gateways without channel binding.
const VERIFIED: &str = "sslmode=verify-full";

/// Who connects, and to which database.
#[derive(Clone, Copy)]
pub(super) struct Login<'a> {
    pub user: &'a str,
    pub password: &'a str,
    pub database: &'a str,
}

impl Security<'_> {
    pub(super) async fn keep_superuser(self, keyring: &Keyring, outcome: &mut Outcome) -> Result<(), Error> {
        let (live, cluster) = (self.live, self.live.cluster);
        let Some(sql) = &cluster.spec.sql else { return Ok(()) };
        let name = names::gateways(cluster);
        let found = live.read::<Secret>(&name).await?;
        let Some(password) =
            self.password(&name, sql.password_secret.as_deref(), found.as_ref(), outcome).await
        else {
            return Ok(());
        };
        let parameters = self.parameters(found.as_ref()).await?;
        let entries = self.login_entries(
            Login { user: USER, password: &password, database: "postgres" },
            &parameters,
            keyring,
        );
        let metadata = metadata::free(cluster, name, labels::of_keyring(cluster));
        secret::write(live, found.as_ref(), metadata, entries).await.map(drop)
    }

    /// Returns the entries of a Secret that applications connect with.
    pub(super) fn login_entries(
        self,
        Login { user, password, database }: Login<'_>,
        parameters: &str,
        keyring: &Keyring,
    ) -> Entries {
        let cluster = self.live.cluster;
        let host = format!("{}.{}.svc", names::gateways(cluster), cluster.namespace().unwrap_or_default());
        Entries::from([
            (
                URI,
                format!(
                    "postgresql://{user}:{}@{host}:{SQL_PORT}/{database}?{parameters}",
                    escaped(password)
                ),
            ),
            ("host", host),
            ("port", SQL_PORT.to_string()),
            ("username", user.to_owned()),
            (PASSWORD, password.to_owned()),
            (files::AUTHORITIES, keyring.bundle()),
        ])
    }

    /// Returns the password for the Secret with a name: the one in the user's Secret `source`, or else the one so far, or
    /// else a new one. `None` if the user has to correct it first.
    pub(super) async fn password(
        self,
        name: &str,
        source: Option<&str>,
        found: Option<&Secret>,
        outcome: &mut Outcome,
    ) -> Option<String> {
        // An earlier cluster of this name may have left its Secret behind.
        let own = found.filter(|found| stored::belongs(found, self.live.cluster));
        let held = own.map_or(Ok(None), supplied::password_in);
        if let Some(source) = source {
            let wanted = supplied::password(self.live, source).await;
            return wanted.map_err(|why| outcome.refuse(source, &why)).ok().or(held.unwrap_or_default());
        }
        let held = held.map_err(|why| outcome.refuse(name, &why)).ok()?;
        Some(held.unwrap_or_else(|| format!("{:032x}", rand::random::<u128>())))
    }

    /// Returns the parameters of the URI. They stay as they are until all gateways have channel binding. Gateways report
    /// no version, but have the image of the members.
    pub(super) async fn parameters(self, found: Option<&Secret>) -> Result<String, Error> {
        let cluster = self.live.cluster;
        let so_far = found.and_then(|found| Some(secret::text(found, URI)?.rsplit_once('?')?.1));
        let unbound = so_far.filter(|so_far| *so_far != BOUND).unwrap_or(VERIFIED);
        if cluster.runs_earlier_version() {
            return Ok(unbound.to_owned());
        }
        if so_far == Some(BOUND) {
            return Ok(BOUND.to_owned());
        }
        let deployment = self.live.read::<Deployment>(&names::gateways(cluster)).await?;
        let is_upgraded = deployment.is_none_or(|found| runs_only(&found, &cluster.spec.image));
        Ok(if is_upgraded { BOUND } else { unbound }.to_owned())
    }
}

/// Returns a password as a URI has it.
fn escaped(password: &str) -> String {
    let escape = |byte: u8| {
        if byte.is_ascii_alphanumeric() { char::from(byte).into() } else { format!("%{byte:02X}") }
    };
    password.bytes().map(escape).collect()
}

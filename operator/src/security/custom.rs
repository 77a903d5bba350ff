//! The user's own certificates for the client port. Each version is checked before members get it.

use certificates::{About, Pair, files};
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use planner::security::{Trouble, Validity};

use super::secret::{self, PAIR, SERVER_PAIR};
use super::{Outcome, Security, Stored};
use crate::objects::names;

/// Larger files could make a member's Secret too large to renew its certificate.
const MOST_BYTES: usize = 256 << 10;

/// The entry of a member's Secret that names the Secret from which the authorities of clients came.
pub(super) const SOURCE: &str = "client-ca-source";

/// What members use for the client port instead of the cluster's own certificates.
#[derive(Default)]
pub(super) struct Custom {
    pub server: Option<Pair>,
    pub client_authorities: Option<String>,
    /// The Secret that these come from.
    pub source: Option<String>,
}

impl Security<'_> {
    /// Returns the user's certificates. In place of an invalid one, this is what members already have.
    pub(super) async fn custom(self, stored: &Stored, now: i64, outcome: &mut Outcome) -> Custom {
        let cluster = self.live.cluster;
        let named = cluster.spec.tls.as_ref().and_then(|tls| tls.secrets.clone()).unwrap_or_default();
        let earlier = |entry, default| {
            stored.own(cluster).filter(move |own| secret::text(own, entry) != secret::text(own, default))
        };
        let mut refuse = |name: &str, why: String| {
            let why = format!("Secret {name} of spec.tls.secrets is not used until it is corrected: {why}");
            if outcome.findings.waiting.contains(&why) {
                return;
            }
            outcome.findings.waiting.push(why.clone());
            outcome.findings.trouble.push((Trouble::InvalidSecret, why));
        };
        let mut custom =
            Custom { source: named.client_authority.clone().or(named.server.clone()), ..Custom::default() };
        if let Some(name) = &named.server {
            let last_valid = || {
                earlier(files::SERVER_CERTIFICATE, files::CERTIFICATE)
                    .find_map(|own| secret::pair(own, SERVER_PAIR))
            };
            custom.server = self.server(name).await.map_err(|why| refuse(name, why)).ok().or_else(last_valid);
        }
        // Apart from the server's certificate, so that trouble with that keeps no revoked authority trusted.
        if let Some(name) = &custom.source {
            let found = self.client_authorities(name, named.client_authority.is_some()).await;
            custom.client_authorities = found.unwrap_or_else(|why| {
                refuse(name, why);
                let same = earlier(files::CLIENT_AUTHORITIES, files::AUTHORITIES)
                    .find(|own| secret::text(own, SOURCE) == Some(name))?;
                secret::text(same, files::CLIENT_AUTHORITIES).map(str::to_owned)
            });
        }
        let about =
            custom.server.as_ref().and_then(|pair| About::of_pem(&pair.certificate).into_iter().next());
        if about
            .is_some_and(|about| Validity { issued: about.begins, expires: about.expires }.expires_soon(now))
        {
            let why = "the certificate of spec.tls.secrets.server is near the end of its life: renew it";
            outcome.findings.trouble.push((Trouble::ExpiresSoon, why.to_owned()));
        }
        custom
    }

    async fn server(self, name: &str) -> Result<Pair, String> {
        let found = self.users_secret(name).await?;
        let pair = secret::pair(&found, PAIR).ok_or("it needs tls.crt and tls.key")?;
        let (authorities, hosts) =
            (secret::text(&found, files::AUTHORITIES), names::dialled_hosts(self.live.cluster));
        secret::identity(&pair).check_server(authorities, &hosts).map_err(|why| why.to_string())?;
        Ok(pair)
    }

    async fn client_authorities(self, name: &str, are_needed: bool) -> Result<Option<String>, String> {
        let found = self.users_secret(name).await?;
        let Some(authorities) = secret::text(&found, files::AUTHORITIES) else {
            return if are_needed { Err("it needs ca.crt".to_owned()) } else { Ok(None) };
        };
        tls::check_authorities(authorities).map_err(|why| why.to_string())?;
        Ok(Some(authorities.to_owned()))
    }

    async fn users_secret(self, name: &str) -> Result<Secret, String> {
        let found =
            secret::read(self.live.kube, &self.live.cluster.namespace().unwrap_or_default(), name).await;
        let found = found.map_err(|error| error.to_string())?.ok_or("it does not exist")?;
        let is_large = |entry: &&str| secret::text(&found, entry).is_some_and(|text| text.len() > MOST_BYTES);
        match [files::CERTIFICATE, files::KEY, files::AUTHORITIES].into_iter().find(is_large) {
            Some(entry) => Err(format!("{entry} is larger than {} KiB", MOST_BYTES >> 10)),
            None => Ok(found),
        }
    }
}

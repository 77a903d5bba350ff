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

/// What members use for the client port instead of the cluster's own certificates.
#[derive(Default)]
pub(super) struct Custom {
    pub server: Option<Pair>,
    pub client_authorities: Option<String>,
}

impl Security<'_> {
    /// Returns the user's certificates. In place of an invalid one, this is what members already have.
    pub(super) async fn custom(self, stored: &Stored, now: i64, outcome: &mut Outcome) -> Custom {
        let cluster = self.live.cluster;
        let named = cluster.spec.tls.as_ref().and_then(|tls| tls.secrets.clone()).unwrap_or_default();
        let earlier = |entry, default| {
            stored.own(cluster).find(|own| secret::text(own, entry) != secret::text(own, default))
        };
        let earlier_server = earlier(files::SERVER_CERTIFICATE, files::CERTIFICATE)
            .and_then(|own| secret::pair(own, SERVER_PAIR));
        let earlier_authorities = earlier(files::CLIENT_AUTHORITIES, files::AUTHORITIES)
            .and_then(|own| secret::text(own, files::CLIENT_AUTHORITIES).map(str::to_owned));
        let mut refuse = |name: &str, why: String| {
            let why = format!("Secret {name} of spec.tls.secrets is not used until it is corrected: {why}");
            outcome.findings.waiting.push(why.clone());
            outcome.findings.trouble.push((Trouble::InvalidSecret, why));
        };
        let mut custom = Custom::default();
        if let Some(name) = &named.server {
            custom = self.server(name).await.unwrap_or_else(|why| {
                refuse(name, why);
                Custom { server: earlier_server, client_authorities: earlier_authorities.clone() }
            });
        }
        if let Some(name) = &named.client_authority {
            let found = self.client_authorities(name).await;
            custom.client_authorities = found.map_err(|why| refuse(name, why)).ok().or(earlier_authorities);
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

    async fn server(self, name: &str) -> Result<Custom, String> {
        let found = self.users_secret(name).await?;
        let pair = secret::pair(&found, PAIR).ok_or("it needs tls.crt and tls.key")?;
        let (authorities, hosts) =
            (secret::text(&found, files::AUTHORITIES), names::dialled_hosts(self.live.cluster));
        secret::identity(&pair).check_server(authorities, &hosts).map_err(|why| why.to_string())?;
        Ok(Custom { server: Some(pair), client_authorities: authorities.map(str::to_owned) })
    }

    async fn client_authorities(self, name: &str) -> Result<String, String> {
        let found = self.users_secret(name).await?;
        let authorities = secret::text(&found, files::AUTHORITIES).ok_or("it needs ca.crt")?;
        tls::check_authorities(authorities).map_err(|why| why.to_string())?;
        Ok(authorities.to_owned())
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

//! The user's own certificates for the client port. Each version is checked before members get it.

use certificates::{Chain, Pair, files};
use k8s_openapi::api::core::v1::Secret;
use kube::{Resource, ResourceExt};
use planner::security::{Trouble, Trust, Validity};

use super::client_authorities::ClientAuthorities;
use super::secret::{self, PAIR, SERVER_PAIR};
use super::{Outcome, Security, Stored};
use crate::objects::names;

/// Larger files could make a member's Secret too large to renew its certificate.
const MOST_BYTES: usize = 256 << 10;

/// What members use for the client port instead of the cluster's own certificates.
#[derive(Default)]
pub(super) struct Custom {
    pub server: Option<Pair>,
    pub client_authorities: Option<ClientAuthorities>,
}

impl Security<'_> {
    /// Returns the user's certificates. In place of an invalid one, this is what members already have.
    pub(super) async fn custom(self, stored: &Stored, trust: &Trust, outcome: &mut Outcome) -> Custom {
        let cluster = self.live.cluster;
        let named = cluster.spec.tls.as_ref().and_then(|tls| tls.secrets.clone()).unwrap_or_default();
        let mut refuse = |name: &str, why: String| {
            let why = format!("Secret {name} of spec.tls.secrets is not used until it is corrected: {why}");
            if outcome.findings.waiting.contains(&why) {
                return;
            }
            outcome.findings.waiting.push(why.clone());
            outcome.findings.trouble.push((Trouble::InvalidSecret, why));
        };
        let mut custom = Custom::default();
        if let Some(name) = &named.server {
            let last_valid = stored.own(cluster).find_map(|own| {
                secret::pair(own, SERVER_PAIR)
                    .filter(|pair| Some(pair.certificate.as_str()) != secret::text(own, files::CERTIFICATE))
            });
            let found = self.server(name).await.map_err(|why| refuse(name, why)).ok();
            if let Some(found) = &found
                && last_valid.as_ref().is_none_or(|last| last.certificate != found.certificate)
            {
                self.warn_of_missing_name(name, found).await;
            }
            custom.server = found.or(last_valid);
        }
        // Apart from the server's certificate, so that trouble with that keeps no revoked authority trusted.
        if let Some(name) = named.client_authority.as_ref().or(named.server.as_ref()) {
            let held: Vec<_> = stored.own(cluster).filter_map(ClientAuthorities::read).collect();
            let found = self.client_authorities(name, named.client_authority.is_some()).await;
            let current = found.unwrap_or_else(|why| {
                refuse(name, why);
                Some(held.iter().find(|one| one.source == *name)?.current.clone())
            });
            custom.client_authorities =
                current.map(|current| ClientAuthorities::succeeding(&held, name, current, trust));
            self.warn_of_overlap(&held, custom.client_authorities.as_ref()).await;
        }
        let life = custom.server.as_ref().and_then(|pair| life(&pair.certificate, trust.now));
        if life.is_some_and(|life| life.expires_soon(trust.now)) {
            let why = "the certificate of spec.tls.secrets.server, or one in its chain, is near the end of its life: \
                       renew it";
            outcome.findings.trouble.push((Trouble::ExpiresSoon, why.to_owned()));
        }
        custom
    }

    /// Only some clients dial the headless Service or that of a region, so a certificate without their names is used
    /// nevertheless.
    async fn warn_of_missing_name(self, name: &str, pair: &Pair) {
        let cluster = self.live.cluster;
        let purposes = [
            (vec![names::peers_host(cluster)], "balance their load"),
            (names::region_hosts(cluster), "stay in their region"),
        ];
        for (hosts, purpose) in purposes {
            if let Err(why @ tls::Unfit::Name(_)) = secret::identity(pair).check_server(None, &hosts) {
                let note = format!("Secret {name}: {why}, which clients dial to {purpose}: add that name");
                self.events.warning(&cluster.object_ref(&()), "MissingName", &note).await;
            }
        }
    }

    /// The user may have meant to revoke an authority that now stays trusted.
    async fn warn_of_overlap(self, held: &[ClientAuthorities], wanted: Option<&ClientAuthorities>) {
        let known: Vec<_> = held.iter().flat_map(|one| &one.former).map(|one| &one.fingerprint).collect();
        let former = wanted.map(|wanted| wanted.former.as_slice()).unwrap_or_default();
        if former.iter().any(|one| !known.contains(&&one.fingerprint)) {
            let note = "an authority of clients was replaced, but stays trusted for a while: see \
                        status.security.formerClientAuthorities";
            self.events.warning(&self.live.cluster.object_ref(&()), "ReplaceClientAuthority", note).await;
        }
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
        let mut found = found.map_err(|error| error.to_string())?.ok_or("it does not exist")?;
        for entry in [files::CERTIFICATE, files::KEY, files::AUTHORITIES] {
            let Some(bytes) = found.data.as_mut().and_then(|data| data.get_mut(entry)) else { continue };
            let text =
                charset::decode(&bytes.0).map_err(|why| format!("{entry} is not in PEM format: {why}"))?;
            if text.len() > MOST_BYTES {
                return Err(format!("{entry} is larger than {} KiB", MOST_BYTES >> 10));
            }
            // Members of version 0.1.0 cannot read indented or joined lines.
            bytes.0 = certificates::tidy(text.as_bytes()).into_bytes();
        }
        Ok(found)
    }
}

/// Returns the life of the certificate that expires first in a chain. An expired one above the holder's own authority
/// does not count: chains often carry one for old clients.
fn life(chain: &str, now: i64) -> Option<Validity> {
    let chain = Chain::of_pem(chain)?;
    let first = if now < chain.about().expires { chain.about() } else { chain.needed_by_all().about() };
    Some(Validity { issued: first.begins, expires: first.expires })
}

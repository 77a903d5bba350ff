//! The user's own certificates for the client port. Each version is checked before members get it.

use kube::Resource;
use operator_plan::security::{Trouble, Trust, Validity};
use tls::certificates::{Chain, Pair, files};

use super::client_authorities::ClientAuthorities;
use super::secret::{self, SERVER_PAIR};
use super::{Outcome, Security, Stored, keyring, supplied};
use crate::objects::{annotations, names};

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
        let named = cluster.spec.tls_secrets();
        let mut custom = Custom::default();
        if let Some(name) = &named.server {
            let last_valid = stored.own(cluster).find_map(|own| {
                secret::pair(own, SERVER_PAIR)
                    .filter(|pair| Some(pair.certificate.as_str()) != secret::text(own, files::CERTIFICATE))
            });
            let found = supplied::server(self.live, name).await.map(|server| server.pair);
            let found = found.map_err(|why| outcome.refuse(name, &why)).ok();
            if let Some(found) = &found
                && last_valid.as_ref().is_none_or(|last| last.certificate != found.certificate)
            {
                self.warn_of_missing_name(name, found).await;
            }
            custom.server = found.or(last_valid);
        }
        let held: Vec<_> = stored.own(cluster).filter_map(ClientAuthorities::read).collect();
        // The issuer of the server's certificate does not count: it may sign any name for anybody.
        if let Some(name) = &named.client_authority {
            let found = supplied::client_authorities(self.live, name).await;
            let last_valid = || Some(held.iter().find(|one| one.source == *name)?.current.clone());
            let current = found.map_err(|why| outcome.refuse(name, &why)).ok().or_else(last_valid);
            custom.client_authorities =
                current.map(|current| ClientAuthorities::succeeding(&held, name, current, trust));
            self.warn_of_overlap(&held, custom.client_authorities.as_ref()).await;
        } else if let Some(name) = &named.server
            && let Some(inherited) = ClientAuthorities::inherited(&held, name, trust)
            && let Some((id, _)) = keyring::certificates_in(&inherited.current).next()
        {
            let why = format!(
                "whoever gets a certificate from the authority in Secret {name} can pose as a client: if clients need it, \
                 set spec.tls.secrets.clientAuthority, and otherwise the annotation {}={}",
                annotations::RETIRE_AUTHORITY,
                id.0
            );
            outcome.findings.trouble.push((Trouble::ServerIssuerTrusted, why));
            custom.client_authorities = Some(inherited.clone());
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
}

/// Returns the life of the certificate that expires first in a chain. An expired one above the holder's own authority
/// does not count: chains often carry one for old clients.
fn life(chain: &str, now: i64) -> Option<Validity> {
    let chain = Chain::of_pem(chain)?;
    let first = if now < chain.about().expires { chain.about() } else { chain.needed_by_all().about() };
    Some(Validity { issued: first.begins, expires: first.expires })
}

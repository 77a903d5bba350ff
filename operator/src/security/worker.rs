//! The administrator's certificate of the pods that run kvctl. It exists only while they need it.

use k8s_openapi::api::core::v1::Secret;
use kube::{Resource, ResourceExt};
use operator_plan::Fingerprint;
use operator_plan::security::Trust;
use tls::certificates::{Purpose, files};

use super::keyring::{self, Keyring};
use super::secret::{self, Entries, PAIR};
use super::{input, stored, supplied};
use crate::error::Error;
use crate::live::Live;
use crate::objects::{labels, metadata, names};

/// The entry with the fingerprint of the authority that has signed.
const ISSUER: &str = "issuer";
/// The entry with the authorities of the user's certificate for the client port.
const SERVER_AUTHORITIES: &str = "server-ca.crt";
/// The name in the certificate, which audit logs show.
const NAME: &str = "kvcluster-worker";

/// Keeps a valid certificate in the Secret `name`, which is deleted with `owner`. Does nothing without TLS.
///
/// # Errors
/// Fails if the cluster has no authority, or if a Secret cannot be read or written.
pub async fn certify<K: Resource<DynamicType = ()>>(
    live: Live<'_>,
    name: &str,
    owner: &K,
) -> Result<(), Error> {
    let Live { kube, cluster } = live;
    if !cluster.uses_tls() {
        return Ok(());
    }
    let authority = names::keyring(&cluster.namespace().unwrap_or_default(), &cluster.name_any());
    let authority = secret::read(kube, kube.home(), &authority).await?;
    let keyring = authority.filter(|found| stored::belongs(found, cluster)).as_ref().map(Keyring::read);
    let keyring = keyring.unwrap_or_default();
    let trust = input::authorities(cluster, &keyring);
    let found = live.read::<Secret>(name).await?;
    let signer = Signer { keyring: &keyring, trust: &trust, found: found.as_ref() };
    let mut entries = signer.entries(PAIR, NAME, &Purpose::Administrator)?;
    entries.extend(signer.authorities(live).await);
    let mut metadata = metadata::free(cluster, name.to_owned(), labels::of_cluster(cluster));
    metadata.owner_references = owner.owner_ref(&()).map(|owner| vec![owner]);
    secret::write(live, found.as_ref(), metadata, entries).await.map(drop)
}

/// Renews the certificates in a Secret of pods that are no members.
pub(super) struct Signer<'a> {
    pub keyring: &'a Keyring,
    pub trust: &'a Trust,
    pub found: Option<&'a Secret>,
}

impl Signer<'_> {
    /// Returns the entries for a certificate. It stays until half of its life is over, or another authority signs. One
    /// that is not valid yet was made while the clock was ahead, and is replaced too. While the key of the authority is
    /// lost, it stays for as long as those of members do.
    pub fn entries(&self, pair: [&'static str; 2], name: &str, purpose: &Purpose) -> Result<Entries, Error> {
        let Self { keyring, trust, found } = self;
        let signer = trust.signer().map(|signer| signer.id.0.clone()).unwrap_or_default();
        let kept = found.and_then(|found| {
            let (issuer, held) = (secret::text(found, ISSUER)?.to_owned(), secret::pair(found, pair)?);
            let (_, life) = keyring::about(&held.certificate)?;
            let begins = life.issued - tls::certificates::EARLIER.whole_seconds();
            let is_fresh = issuer == signer && trust.now < life.issued.midpoint(life.expires);
            let outlasts = trust.former.contains(&Fingerprint(issuer.clone())) && trust.outlasts_key(life);
            (begins <= trust.now && (is_fresh || outlasts)).then_some((held, issuer))
        });
        let (held, issuer) = match kept {
            Some(kept) => kept,
            None => (keyring.sign(trust, name, purpose, trust.lifetimes.certificate)?, signer),
        };
        Ok(secret::entries(pair, &held).into_iter().chain([(ISSUER, issuer)]).collect())
    }

    /// Returns the entries with all authorities that vouch for members. Like the members, the pods keep the last valid
    /// version of the user's Secret.
    pub async fn authorities(&self, live: Live<'_>) -> Entries {
        let Some(name) = live.cluster.spec.tls_secrets().server else {
            return Entries::from([(files::AUTHORITIES, self.keyring.bundle())]);
        };
        let of_server: String = match supplied::server(live, &name).await {
            Ok(server) => {
                keyring::split(&server.authorities.unwrap_or(server.pair.certificate)).into_values().collect()
            }
            Err(_) => self
                .found
                .and_then(|found| secret::text(found, SERVER_AUTHORITIES))
                .unwrap_or_default()
                .into(),
        };
        Entries::from([
            (files::AUTHORITIES, self.keyring.bundle() + &of_server),
            (SERVER_AUTHORITIES, of_server),
        ])
    }
}

/// Deletes a Secret that [`certify`] has written.
///
/// # Errors
/// Fails if it cannot be read or deleted.
pub async fn revoke(live: Live<'_>, name: &str) -> Result<(), Error> {
    match live.read::<Secret>(name).await?.filter(|found| live.owns(found)) {
        Some(found) => live.delete(&found).await,
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::ByteString;
    use time::Duration;
    use tls::certificates::Authority;

    use super::*;
    use crate::api::KvCluster;

    #[test]
    fn a_certificate_is_kept_only_during_the_first_half_of_its_life() {
        let authority = Authority::new("test", Duration::days(3_650)).unwrap();
        let keyring = Keyring { current: Some(authority.pair().clone()), ..Keyring::default() };
        let spec = serde_json::from_str(r#"{ "image": "kv-node:1", "storage": { "size": "1Gi" } }"#).unwrap();
        let trust = input::authorities(&KvCluster::new("kv", spec), &keyring);
        let entries = |found: Option<&Secret>, seconds: i64| {
            let trust = &Trust { now: trust.now + seconds, ..trust.clone() };
            Signer { keyring: &keyring, trust, found }.entries(PAIR, NAME, &Purpose::Client).unwrap()
        };
        let first = entries(None, 0);
        let data = first.iter().map(|(name, text)| ((*name).to_owned(), ByteString(text.clone().into())));
        let secret = Secret { data: Some(data.collect()), ..Secret::default() };
        let is_kept = |seconds| entries(Some(&secret), seconds) == first;
        let life = trust.lifetimes.certificate;
        assert_eq!([-3_600, -60, life / 3, life * 2 / 3].map(is_kept), [false, true, true, false]);
    }
}

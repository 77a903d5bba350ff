//! The authorities of a cluster, as their Secret in the operator's namespace holds them.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Secret;
use operator_plan::Fingerprint;
use operator_plan::security::{Kept, Trust, Validity};
use time::Duration;
use tls::certificates::{About, Authority, Pair, Purpose, files};

use super::secret::{self, Entries, PAIR};
use crate::error::Error;
use crate::objects::labels::TRUE;

const NEXT_PAIR: [&str; 2] = ["next.crt", "next.key"];
const CHANGED: &str = "changed";
const USES_TLS: &str = "uses-tls";
/// More authorities than any sequence of replacements leaves in a file.
const MOST_AUTHORITIES: usize = 32;

/// The authorities of a cluster, and what else has to outlive the operator's memory and the status.
#[derive(Clone, Debug, Default)]
pub(super) struct Keyring {
    /// The authority that signs.
    pub current: Option<Pair>,
    /// The authority that will replace it.
    pub next: Option<Pair>,
    /// The certificates of all trusted authorities, including these two.
    pub trusted: BTreeMap<Fingerprint, String>,
    /// When an authority was last introduced or promoted, in seconds since 1970.
    pub changed: i64,
    pub kept: Kept,
}

impl Keyring {
    /// Reads a Secret. A damaged key counts as lost.
    pub fn read(secret: &Secret) -> Self {
        let usable =
            |entries| secret::pair(secret, entries).filter(|pair| Authority::load(pair.clone()).is_ok());
        let mut keyring = Self {
            current: usable(PAIR),
            next: usable(NEXT_PAIR),
            trusted: trusted_in(secret),
            changed: secret::text(secret, CHANGED)
                .and_then(|text| text.parse::<u32>().ok())
                .map_or(0, i64::from),
            kept: kept_in(secret),
        };
        keyring.trust_own();
        keyring
    }

    /// Trusts the authorities that have a key.
    pub fn trust_own(&mut self) {
        self.trusted.extend(self.current.iter().chain(&self.next).flat_map(|pair| split(&pair.certificate)));
    }

    pub fn entries(&self) -> Entries {
        let mut entries = self.shared();
        entries.insert(CHANGED, self.changed.to_string());
        entries.extend(self.kept.uses_tls.then(|| (USES_TLS, TRUE.to_owned())));
        entries.extend(self.current.iter().flat_map(|pair| secret::entries(PAIR, pair)));
        entries.extend(self.next.iter().flat_map(|pair| secret::entries(NEXT_PAIR, pair)));
        entries
    }

    /// Returns the entries that every member gets as well.
    pub fn shared(&self) -> Entries {
        let mut entries = Entries::from([(files::AUTHORITIES, self.bundle())]);
        entries.extend(self.kept.tls_required.then(|| (files::TLS_REQUIRED, TRUE.to_owned())));
        entries.extend(self.kept.access_enforced.then(|| (files::ACCESS_ENFORCED, TRUE.to_owned())));
        entries
    }

    /// Returns the certificates of all trusted authorities as a single file.
    pub fn bundle(&self) -> String {
        self.trusted.values().map(String::as_str).collect()
    }

    /// Makes a certificate with the authority that the planner has chosen.
    pub fn sign(&self, trust: &Trust, name: &str, purpose: &Purpose, seconds: i64) -> Result<Pair, Error> {
        let chosen = trust.signer().map(|signer| signer.id.clone());
        let is_chosen = |pair: &&Pair| about(&pair.certificate).map(|(id, _)| id) == chosen;
        let signer = self.current.iter().chain(&self.next).find(is_chosen);
        let signer = signer.ok_or_else(|| Error::Outdated { what: "the authority".to_owned() })?;
        Ok(Authority::load(signer.clone())?.sign(name, purpose, Duration::seconds(seconds))?)
    }
}

/// Returns the modes in the Secret of an authority or a member.
pub(super) fn kept_in(secret: &Secret) -> Kept {
    let has = |entry| secret::text(secret, entry).is_some();
    let (tls_required, access_enforced) = (has(files::TLS_REQUIRED), has(files::ACCESS_ENFORCED));
    Kept { uses_tls: has(USES_TLS) || tls_required || access_enforced, tls_required, access_enforced }
}

/// Returns the authorities in the Secret of an authority or a member.
pub(super) fn trusted_in(secret: &Secret) -> BTreeMap<Fingerprint, String> {
    split(secret::text(secret, files::AUTHORITIES).unwrap_or_default())
}

/// Returns the usable certificates in a file of the cluster's own authorities.
pub(super) fn split(bundle: &str) -> BTreeMap<Fingerprint, String> {
    certificates_in(bundle).take(MOST_AUTHORITIES).collect()
}

/// Returns the usable certificates in any file of authorities.
pub(super) fn certificates_in(bundle: &str) -> impl Iterator<Item = (Fingerprint, String)> {
    let blocks = bundle.split_inclusive("-----END CERTIFICATE-----");
    let blocks = blocks.filter_map(|block| Some(format!("{}\n", &block[block.rfind("-----BEGIN")?..])));
    let usable = blocks.filter(|block| tls::check_authorities(block).is_ok());
    usable.filter_map(|block| Some((about(&block)?.0, block)))
}

/// Describes a certificate that the operator has made.
pub(super) fn about(certificate: &str) -> Option<(Fingerprint, Validity)> {
    let About { fingerprint, begins, expires, .. } = About::of_pem(certificate).into_iter().next()?;
    Some((
        Fingerprint(fingerprint),
        Validity { issued: begins + tls::certificates::EARLIER.whole_seconds(), expires },
    ))
}

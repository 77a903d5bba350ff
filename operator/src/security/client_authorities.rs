//! The user's authorities for clients as a member's Secret holds them, with those that were replaced a short while ago.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Secret;
use operator_plan::Fingerprint;
use operator_plan::security::Trust;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tls::certificates::files;

use super::keyring;
use super::secret::{self, Entries};
use crate::objects::labels::TRUE;

/// The entry that names the Secret from which the authorities came.
const SOURCE: &str = "client-ca-source";
/// The entry that exists if the spec names that Secret for clients. Version 0.2.0 also took that of the server.
const IS_NAMED: &str = "client-ca-named";
/// The entry that lists the former authorities, as JSON.
const FORMER: &str = "client-ca-former";
/// Former authorities may take this much of a file, so that the Secret stays small enough.
const MOST_FORMER_BYTES: usize = 64 << 10;

/// The authorities that sign certificates of clients, besides the cluster's own.
#[derive(Clone, Debug)]
pub(super) struct ClientAuthorities {
    /// The name of the user's Secret.
    pub source: String,
    /// Whether they are known to come from `spec.tls.secrets.clientAuthority`.
    pub is_named: bool,
    /// Its `ca.crt`.
    pub current: String,
    pub former: Vec<Former>,
}

/// An authority that was replaced.
#[derive(Serialize, Deserialize, Clone, Debug)]
pub(super) struct Former {
    pub fingerprint: String,
    /// When members stop trusting it, in seconds since 1970.
    pub until: i64,
    certificate: String,
}

impl ClientAuthorities {
    /// Reads the Secret of a member. `None` if it trusts only the cluster's own authorities.
    pub fn read(secret: &Secret) -> Option<Self> {
        let all = secret::text(secret, files::CLIENT_AUTHORITIES)
            .filter(|all| Some(*all) != secret::text(secret, files::AUTHORITIES))?;
        let former = secret::text(secret, FORMER).and_then(|text| serde_json::from_str(text).ok());
        let former: Vec<Former> = former.unwrap_or_default();
        let current = all.strip_suffix(&appendix(&former))?.to_owned();
        let is_named = secret::text(secret, IS_NAMED).is_some();
        Some(Self { source: secret::text(secret, SOURCE)?.to_owned(), is_named, current, former })
    }

    /// Returns the authorities that members get, given those that they hold.
    pub fn succeeding(held: &[Self], source: &str, current: String, trust: &Trust) -> Self {
        let (mut certificates, mut ends) = (BTreeMap::new(), Vec::new());
        for one in held {
            let former = one.former.iter().map(|former| (&former.certificate, Some(former.until)));
            for (bundle, until) in former.chain([(&one.current, None)]) {
                for (id, certificate) in keyring::certificates_in(bundle) {
                    ends.push((id.clone(), until));
                    certificates.insert(id, certificate);
                }
            }
        }
        let wanted = keyring::certificates_in(&current).map(|(id, _)| id).collect();
        let unexpired = |(id, until): (Fingerprint, i64)| {
            let certificate = certificates.remove(&id)?;
            let until = until.min(keyring::about(&certificate)?.1.expires);
            (trust.now < until).then_some(Former { fingerprint: id.0, until, certificate })
        };
        let mut former: Vec<_> =
            trust.former_client_authorities(ends, &wanted).into_iter().filter_map(unexpired).collect();
        former.sort_by_key(|one| Reverse(one.until));
        while appendix(&former).len() > MOST_FORMER_BYTES {
            former.pop();
        }
        Self { source: source.to_owned(), is_named: true, current, former }
    }

    /// Returns the authorities that version 0.2.0 has taken from the Secret `server`, unless the user has retired one of
    /// them. Clients of a running cluster may depend on them.
    pub fn inherited(held: &[Self], server: &str, trust: &Trust) -> Option<Self> {
        let found = held.iter().find(|one| !one.is_named && one.source == server)?;
        let is_retired = keyring::certificates_in(&found.current).any(|(id, _)| Some(id) == trust.retire);
        (!is_retired)
            .then(|| Self { is_named: false, ..Self::succeeding(held, server, found.current.clone(), trust) })
    }

    pub fn entries(&self) -> Entries {
        let all = format!("{}{}", self.current, appendix(&self.former));
        let mut entries = Entries::from([(files::CLIENT_AUTHORITIES, all), (SOURCE, self.source.clone())]);
        entries.extend(self.is_named.then(|| (IS_NAMED, TRUE.to_owned())));
        entries.extend((!self.former.is_empty()).then(|| (FORMER, json!(self.former).to_string())));
        entries
    }
}

/// Returns what follows the user's file, which may not end with a line break.
fn appendix(former: &[Former]) -> String {
    former.iter().flat_map(|one| ["\n", &one.certificate]).collect()
}

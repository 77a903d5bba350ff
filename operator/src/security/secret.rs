//! Reads and writes Secrets. They are read by name and never listed or cached.

use std::collections::BTreeMap;

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use kube::api::{Api, ObjectMeta, PostParams};
use tls::PemIdentity;
use tls::certificates::{Pair, files};

use crate::error::Error;
use crate::kubernetes::Kube;
use crate::live::{Live, MANAGER, described};
use crate::objects::labels;

/// The entries of a Secret.
pub(super) type Entries = BTreeMap<&'static str, String>;

/// The usual entries for a certificate and its key.
pub(super) const PAIR: [&str; 2] = [files::CERTIFICATE, files::KEY];
/// The entries for the certificate that clients see, and its key.
pub(super) const SERVER_PAIR: [&str; 2] = [files::SERVER_CERTIFICATE, files::SERVER_KEY];

pub(super) async fn read(kube: &Kube, namespace: &str, name: &str) -> Result<Option<Secret>, Error> {
    kube.read("read Secret", Api::namespaced(kube.client(), namespace).get_opt(name)).await
}

/// Returns an entry, unless it is empty or not text.
pub(super) fn text<'a>(secret: &'a Secret, entry: &str) -> Option<&'a str> {
    str::from_utf8(&secret.data.as_ref()?.get(entry)?.0).ok().filter(|text| !text.is_empty())
}

pub(super) fn pair(secret: &Secret, [certificate, key]: [&str; 2]) -> Option<Pair> {
    Some(Pair { certificate: text(secret, certificate)?.to_owned(), key: text(secret, key)?.to_owned() })
}

pub(super) fn entries([certificate, key]: [&'static str; 2], pair: &Pair) -> Entries {
    Entries::from([(certificate, pair.certificate.clone()), (key, pair.key.clone())])
}

pub(super) fn identity(pair: &Pair) -> PemIdentity<'_> {
    PemIdentity { certificate: &pair.certificate, key: &pair.key }
}

/// Gives a Secret exactly these entries, if it is still as it was `found`. Returns whether it had to be changed.
pub(super) async fn write(
    live: Live<'_>,
    found: Option<&Secret>,
    metadata: ObjectMeta,
    entries: Entries,
) -> Result<bool, Error> {
    let mut wanted =
        found.cloned().unwrap_or_else(|| Secret { metadata: metadata.clone(), ..Secret::default() });
    let name = wanted.name_any();
    if !live.owns(&wanted) {
        return Err(Error::NameTaken { what: described::<Secret>(&name) });
    }
    wanted.labels_mut().extend(metadata.labels.into_iter().flatten());
    if metadata.owner_references.is_none() {
        // Argo CD would delete it: see `labels::of_claim`.
        wanted.labels_mut().remove(labels::INSTANCE);
    }
    wanted.metadata.owner_references = metadata.owner_references;
    wanted.data =
        Some(entries.into_iter().map(|(entry, text)| (entry.into(), ByteString(text.into()))).collect());
    let secrets = Api::namespaced(live.kube.client(), &metadata.namespace.unwrap_or_default());
    let parameters = PostParams { field_manager: Some(MANAGER.into()), ..PostParams::default() };
    match found {
        Some(found) if *found == wanted => return Ok(false),
        Some(_) => live.kube.change("update Secret", secrets.replace(&name, &parameters, &wanted)).await?,
        None => live.kube.change("create Secret", secrets.create(&parameters, &wanted)).await?,
    };
    Ok(true)
}

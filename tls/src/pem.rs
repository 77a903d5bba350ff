//! Certificates and keys that are in memory instead of files, as the operator has them.

use std::sync::Arc;

use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::sign::CertifiedKey;
use rustls::{CertificateError, RootCertStore};
use thiserror::Error;

use crate::provider;

/// Why a certificate cannot be used. It never quotes its input, which may contain a key.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum Unfit {
    /// The certificate cannot be read.
    #[error("the certificate is missing, damaged, or not in PEM format")]
    Certificate,
    /// The authorities cannot be read.
    #[error("the authority's certificate is missing, damaged, or not in PEM format")]
    Authorities,
    /// The key cannot be used.
    #[error("the key is missing, damaged, encrypted, or does not belong to the certificate")]
    Key,
    /// The certificate lacks a name.
    #[error("the certificate is not valid for the name {0}")]
    Name(String),
    /// The certificate is not valid now.
    #[error("the certificate has expired, or is not valid yet")]
    Dates,
    /// The certificate does not lead to an authority.
    #[error("the certificate was not signed by the authority, or is not meant for a server")]
    Chain,
}

/// A certificate and its key in PEM format.
#[derive(Clone, Copy)]
pub struct PemIdentity<'a> {
    /// The certificate, with those of intermediate authorities after it.
    pub certificate: &'a str,
    /// The key.
    pub key: &'a str,
}

impl PemIdentity<'_> {
    pub(crate) fn load(self) -> Result<Arc<CertifiedKey>, Unfit> {
        let chain = certificates(self.certificate).ok_or(Unfit::Certificate)?;
        let key = PrivateKeyDer::from_pem_slice(self.key.as_bytes()).map_err(|_| Unfit::Key)?;
        CertifiedKey::from_der(chain, key, &provider()).map(Arc::new).map_err(|_| Unfit::Key)
    }

    /// Checks that clients would accept a server with this identity under all of these names. Without `authorities`,
    /// the chain is checked as far as it goes.
    ///
    /// # Errors
    /// The first reason why they would not.
    pub fn check_server(self, authorities: Option<&str>, names: &[String]) -> Result<(), Unfit> {
        let identity = self.load()?;
        let (own, intermediates) = identity.cert.split_first().ok_or(Unfit::Certificate)?;
        let own = ParsedCertificate::try_from(own).map_err(|_| Unfit::Certificate)?;
        for name in names {
            let parsed = ServerName::try_from(name.as_str()).ok();
            let verified = parsed.and_then(|parsed| verify_server_name(&own, &parsed).ok());
            verified.ok_or_else(|| Unfit::Name(name.clone()))?;
        }
        let trusted = match authorities {
            Some(authorities) => roots(authorities)?,
            None => store(intermediates.last().cloned())?,
        };
        let algorithms = provider().signature_verification_algorithms.all;
        match verify_server_cert_signed_by_trust_anchor(
            &own,
            &trusted,
            intermediates,
            UnixTime::now(),
            algorithms,
        ) {
            Ok(()) => Ok(()),
            // The issuer is looked for after everything else was checked.
            Err(rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer)) if trusted.is_empty() => {
                Ok(())
            }
            Err(rustls::Error::InvalidCertificate(error)) if is_about_dates(&error) => Err(Unfit::Dates),
            Err(_) => Err(Unfit::Chain),
        }
    }
}

pub(crate) fn is_about_dates(error: &CertificateError) -> bool {
    use CertificateError::{Expired, ExpiredContext, NotValidYet, NotValidYetContext};
    matches!(error, Expired | ExpiredContext { .. } | NotValidYet | NotValidYetContext { .. })
}

/// Checks that a text in PEM format has certificates that can serve as authorities.
///
/// # Errors
/// It has none, or a damaged one.
pub fn check_authorities(text: &str) -> Result<(), Unfit> {
    roots(text).map(drop)
}

pub(crate) fn roots(text: &str) -> Result<RootCertStore, Unfit> {
    store(certificates(text).ok_or(Unfit::Authorities)?)
}

fn store(authorities: impl IntoIterator<Item = CertificateDer<'static>>) -> Result<RootCertStore, Unfit> {
    let mut store = RootCertStore::empty();
    authorities.into_iter().try_for_each(|one| store.add(one)).map_err(|_| Unfit::Authorities)?;
    Ok(store)
}

fn certificates(text: &str) -> Option<Vec<CertificateDer<'static>>> {
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(text.as_bytes()).collect();
    found.ok().filter(|found| !found.is_empty())
}

#[cfg(test)]
mod tests {
    use certificates::{Authority, Pair, Purpose};
    use time::Duration;

    use super::*;

    #[test]
    fn key_names_dates_and_chain_are_checked() {
        let [own, other] = ["own", "other"].map(|name| Authority::new(name, Duration::DAY).unwrap());
        let sign = |life| own.sign("kv", &Purpose::Server(vec!["*.kv.svc".into()]), life).unwrap();
        let check = |pair: &Pair, authority: Option<&Authority>, name: &str| {
            let authority = authority.map(|authority| authority.pair().certificate.as_str());
            PemIdentity { certificate: &pair.certificate, key: &pair.key }
                .check_server(authority, &[name.into()])
        };
        let (good, expired) = (sign(Duration::HOUR), sign(-Duration::MINUTE));
        for authority in [Some(&own), None] {
            assert_eq!(check(&good, authority, "a.kv.svc"), Ok(()));
            assert_eq!(check(&good, authority, "kv.svc"), Err(Unfit::Name("kv.svc".into())));
            assert_eq!(check(&expired, authority, "a.kv.svc"), Err(Unfit::Dates));
            let mixed = Pair { key: expired.key.clone(), ..good.clone() };
            assert_eq!(check(&mixed, authority, "a.kv.svc"), Err(Unfit::Key));
        }
        assert_eq!(check(&good, Some(&other), "a.kv.svc"), Err(Unfit::Chain));
        let broken = Pair { certificate: good.certificate.clone() + &other.pair().certificate, ..good };
        assert_eq!(check(&broken, None, "a.kv.svc"), Err(Unfit::Chain));
        assert_eq!(check_authorities(&broken.key), Err(Unfit::Authorities));
    }
}

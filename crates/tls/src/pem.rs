//! Decodes and checks certificates and keys in PEM format.

use std::sync::Arc;

use crate::certificates::{Unreadable, tidy};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::sign::CertifiedKey;
use rustls::{CertificateError, RootCertStore};
use thiserror::Error;

use crate::provider;
use crate::refusal::fault;

/// Why a certificate cannot be used. It never quotes its input, which may contain a key.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum Unfit {
    /// The certificate cannot be read.
    #[error("there is no valid certificate in PEM format: {0}")]
    Certificate(Unreadable),
    /// The authorities cannot be read.
    #[error("there is no valid certificate of an authority in PEM format: {0}")]
    Authorities(Unreadable),
    /// The key cannot be used.
    #[error("there is no valid private key in PEM format: {0}")]
    Key(Unreadable),
    /// The certificate and the key are from different pairs.
    #[error("the key does not belong to the certificate")]
    Pair,
    /// The certificate lacks a name.
    #[error("the certificate is not valid for the name {0}")]
    Name(String),
    /// The certificate is refused, for a reason that completes the sentence.
    #[error("the certificate {0}")]
    Refused(String),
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
        identity(self.certificate.as_bytes(), self.key.as_bytes())
    }

    /// Checks that clients would accept a server with this identity under all of these names. Without `authorities`,
    /// the chain is checked as far as it goes.
    ///
    /// # Errors
    /// The first reason why they would not.
    pub fn check_server(self, authorities: Option<&str>, names: &[String]) -> Result<(), Unfit> {
        let identity = self.load()?;
        let (own, intermediates) =
            identity.cert.split_first().ok_or(Unfit::Certificate(Unreadable::Missing))?;
        let own = ParsedCertificate::try_from(own).map_err(refused)?;
        for name in names {
            let parsed = ServerName::try_from(name.as_str()).ok();
            let verified = parsed.and_then(|parsed| verify_server_name(&own, &parsed).ok());
            verified.ok_or_else(|| Unfit::Name(name.clone()))?;
        }
        let trusted = match authorities {
            Some(authorities) => roots(authorities.as_bytes()).map_err(Unfit::Authorities)?,
            None => store(intermediates.last().cloned()).map_err(Unfit::Certificate)?,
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
            Err(error) => Err(refused(error)),
        }
    }
}

fn refused(error: rustls::Error) -> Unfit {
    match error {
        rustls::Error::InvalidCertificate(why) if why != CertificateError::BadEncoding => {
            Unfit::Refused(fault(&why))
        }
        _ => Unfit::Certificate(Unreadable::Damaged),
    }
}

/// Decodes a certificate, with those of intermediate authorities after it, and its key.
pub(crate) fn identity(certificate: &[u8], key: &[u8]) -> Result<Arc<CertifiedKey>, Unfit> {
    let chain = certificates(certificate).map_err(Unfit::Certificate)?;
    // The error of the library may quote the file.
    let secret = PrivateKeyDer::from_pem_slice(tidy(key).as_bytes())
        .map_err(|_| Unfit::Key(Unreadable::of_key(key)))?;
    let unsupported = |_| Unfit::Key(Unreadable::of_signer(chain.first().map_or(&[], |own| own)));
    let signer = provider().key_provider.load_private_key(secret).map_err(unsupported)?;
    let identity = CertifiedKey::new(chain, Arc::clone(&signer));
    let has_key = |one: &CertificateDer<'static>| {
        CertifiedKey::new(vec![one.clone()], Arc::clone(&signer)).keys_match().is_ok()
    };
    match identity.keys_match() {
        // Some keys cannot tell their public half.
        Ok(()) | Err(rustls::Error::InconsistentKeys(rustls::InconsistentKeys::Unknown)) => {
            Ok(Arc::new(identity))
        }
        Err(_) if identity.cert.iter().any(has_key) => {
            Err(Unfit::Refused("of the key has to come first, before those of authorities".to_owned()))
        }
        Err(rustls::Error::InconsistentKeys(_)) => Err(Unfit::Pair),
        Err(error) => Err(refused(error)),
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
    roots(text.as_bytes()).map(drop).map_err(Unfit::Authorities)
}

pub(crate) fn roots(file: &[u8]) -> Result<RootCertStore, Unreadable> {
    store(certificates(file)?)
}

fn store(
    authorities: impl IntoIterator<Item = CertificateDer<'static>>,
) -> Result<RootCertStore, Unreadable> {
    let mut store = RootCertStore::empty();
    authorities.into_iter().try_for_each(|one| store.add(one)).map_err(|_| Unreadable::Damaged)?;
    Ok(store)
}

pub(crate) fn certificates(file: &[u8]) -> Result<Vec<CertificateDer<'static>>, Unreadable> {
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(tidy(file).as_bytes()).collect();
    found.ok().filter(|found| !found.is_empty()).ok_or_else(|| Unreadable::of_certificates(file))
}

#[cfg(test)]
mod tests {
    use crate::certificates::{Authority, Pair, Purpose};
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
            assert!(check(&expired, authority, "a.kv.svc").unwrap_err().to_string().contains("expired on"));
            let mixed = Pair { key: expired.key.clone(), ..good.clone() };
            assert_eq!(check(&mixed, authority, "a.kv.svc"), Err(Unfit::Pair));
        }
        let stranger = Err(Unfit::Refused("was not signed by a trusted authority".into()));
        assert_eq!(check(&good, Some(&other), "a.kv.svc"), stranger);
        let broken = Pair { certificate: good.certificate.clone() + &other.pair().certificate, ..good };
        assert_eq!(check(&broken, None, "a.kv.svc"), stranger);
        assert_eq!(
            check_authorities(&broken.key),
            Err(Unfit::Authorities(Unreadable::Other("PRIVATE KEY".into())))
        );
    }
}

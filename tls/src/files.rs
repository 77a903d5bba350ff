//! Reads certificates and keys in PEM format.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use rustls::RootCertStore;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;

use crate::error::Error;
use crate::provider;

fn read(path: &Path) -> Result<Vec<u8>, Error> {
    fs::read(path).map_err(|error| Error::Read { path: path.to_owned(), problem: error.to_string() })
}

/// Returns the error for a file that has something else than `expected`.
pub(crate) fn content<T>(path: &Path, expected: &'static str) -> impl Fn(T) -> Error
where
    T: ToString,
{
    let path = path.to_owned();
    move |problem| Error::Content { path: path.clone(), expected, problem: problem.to_string() }
}

pub(crate) fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, Error> {
    let wrong = content(path, "certificate");
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&read(path)?).collect();
    match found {
        Ok(found) if found.is_empty() => Err(wrong("there is none")),
        Ok(found) => Ok(found),
        // The error may quote the file, which may contain a key, too.
        Err(_) => Err(wrong("it is damaged")),
    }
}

/// Reads a certificate, with those of intermediate authorities after it, and its key.
pub(crate) fn identity(certificate: &Path, key: &Path) -> Result<Arc<CertifiedKey>, Error> {
    let chain = certificates(certificate)?;
    let secret = PrivateKeyDer::from_pem_slice(&read(key)?).map_err(|error| {
        // The error may quote the file.
        let problem = match error {
            rustls::pki_types::pem::Error::NoItemsFound => "there is none, or it is encrypted",
            _ => "it is damaged",
        };
        content(key, "private key")(problem)
    })?;
    let signer = provider().key_provider.load_private_key(secret).map_err(content(key, "private key"))?;
    let identity = CertifiedKey::new(chain, signer);
    match identity.keys_match() {
        // Some keys cannot tell their public half.
        Ok(()) | Err(rustls::Error::InconsistentKeys(rustls::InconsistentKeys::Unknown)) => {
            Ok(Arc::new(identity))
        }
        Err(rustls::Error::InconsistentKeys(_)) => {
            Err(Error::Pair { certificate: certificate.to_owned(), key: key.to_owned() })
        }
        Err(error) => Err(content(certificate, "certificate")(error)),
    }
}

/// Reads the certificates of trusted authorities.
pub(crate) fn authorities(path: &Path) -> Result<Arc<RootCertStore>, Error> {
    let mut store = RootCertStore::empty();
    for authority in certificates(path)? {
        store.add(authority).map_err(content(path, "certificate"))?;
    }
    Ok(Arc::new(store))
}

/// Returns the authorities that the system trusts.
pub(crate) fn system_authorities() -> Result<Arc<RootCertStore>, Error> {
    let mut store = RootCertStore::empty();
    let (added, _) = store.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    if added == 0 { Err(Error::NoAuthorities) } else { Ok(Arc::new(store)) }
}

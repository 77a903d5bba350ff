//! Reads certificates and keys in PEM format.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::sync::Arc;

use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::sign::CertifiedKey;

use crate::error::Error;
use crate::pem::{self, Unfit};

/// The largest file that is read. All public authorities together take less than a tenth of this.
const MOST_BYTES: u64 = 4 << 20;

pub(crate) fn read(path: &Path) -> Result<Vec<u8>, Error> {
    let whole = || {
        let mut bytes = Vec::new();
        if File::open(path)?.take(MOST_BYTES + 1).read_to_end(&mut bytes)? as u64 > MOST_BYTES {
            return Err(io::Error::other(format!("it is larger than {} MiB", MOST_BYTES >> 20)));
        }
        Ok(bytes)
    };
    whole().map_err(|error| Error::Read { path: path.to_owned(), problem: error.to_string() })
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
    pem::certificates(&read(path)?).map_err(content(path, "certificate"))
}

/// Reads a certificate, with those of intermediate authorities after it, and its key.
pub(crate) fn identity(certificate: &Path, key: &Path) -> Result<Arc<CertifiedKey>, Error> {
    pem::identity(&read(certificate)?, &read(key)?).map_err(|unfit| match unfit {
        Unfit::Pair => Error::Pair { certificate: certificate.to_owned(), key: key.to_owned() },
        Unfit::Key(why) => content(key, "private key")(why),
        Unfit::Certificate(why) => content(certificate, "certificate")(why),
        other => content(certificate, "certificate")(other),
    })
}

/// Reads the certificates of trusted authorities.
pub(crate) fn authorities(path: &Path) -> Result<Arc<RootCertStore>, Error> {
    pem::roots(&read(path)?).map(Arc::new).map_err(content(path, "certificate"))
}

/// Returns the authorities that the system trusts.
pub(crate) fn system_authorities() -> Result<Arc<RootCertStore>, Error> {
    let mut store = RootCertStore::empty();
    let (added, _) = store.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    if added == 0 { Err(Error::NoAuthorities) } else { Ok(Arc::new(store)) }
}

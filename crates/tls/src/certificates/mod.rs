//! Makes certificate authorities, and the certificates that they sign: for trials, small installations, the operator and
//! tests. Also reads those that others have made.

mod about;
mod binding;
mod chain;
pub mod files;
mod folder;
mod pem;

pub use about::{ANY_MEMBER, About, Role, member_name};
pub use binding::end_point_hash;
pub use chain::{Chain, Date, Flaw, Usage};
pub use folder::{Folder, FolderError};
pub use pem::{Unreadable, tidy};

use std::fmt;

use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};
use thiserror::Error;
use time::{Duration, OffsetDateTime};
use x509_parser::parse_x509_certificate;

/// The name in the certificates of SQL gateways. Nodes accept it only from the cluster's own authority.
pub const GATEWAY: &str = "kvcluster-sql";

/// A new certificate was valid this long ago, because clocks differ.
pub const EARLIER: Duration = Duration::minutes(10);

/// A certificate or a key cannot be made.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum Error {
    /// A name is neither a DNS name nor an IP address.
    #[error("{name:?} is neither a DNS name nor an IP address")]
    Name {
        /// The name.
        name: String,
    },
    /// The certificate or the key of an authority is invalid.
    #[error("the authority's certificate or its key is invalid: {0}")]
    Authority(String),
    /// The system has no random numbers, or signing failed.
    #[error("the certificate cannot be signed: {0}")]
    Sign(String),
}

/// A certificate and its key in PEM format.
#[derive(Clone, PartialEq, Eq)]
pub struct Pair {
    /// The certificate.
    pub certificate: String,
    /// The private key.
    pub key: String,
}

impl fmt::Debug for Pair {
    /// Leaves out the key, which must not get into a log.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Pair").field("certificate", &self.certificate).finish_non_exhaustive()
    }
}

/// What a certificate is for.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Purpose {
    /// A server with these DNS names and IP addresses.
    Server(Vec<String>),
    /// A client.
    Client,
    /// A member, which is both a server and a client. Its node id determines its common name.
    Member {
        /// The node id.
        node: u64,
        /// The DNS names and IP addresses at which clients reach it.
        names: Vec<String>,
    },
    /// The Kubernetes operator.
    Operator,
    /// An administrator.
    Administrator,
}

/// A certificate authority.
pub struct Authority {
    pair: Pair,
    about: About,
    issuer: Issuer<'static, KeyPair>,
}

fn sign(error: rcgen::Error) -> Error {
    Error::Sign(error.to_string())
}

fn invalid(problem: impl ToString) -> Error {
    Error::Authority(problem.to_string())
}

/// Reads the key of an authority. `certificate` is in DER encoding, and only helps to name the problem.
fn read_key(text: &str, certificate: &[u8]) -> Result<KeyPair, Error> {
    let Some(key) = pem::blocks(text, pem::KEY).pop() else {
        if pem::OLDER_KEYS.iter().any(|label| !pem::blocks(text, label).is_empty()) {
            return Err(invalid("the key is not in PKCS #8 format: convert it with `openssl pkey`"));
        }
        return Err(invalid(Unreadable::of_key(text.as_bytes())));
    };
    KeyPair::try_from(key).map_err(|_| invalid(Unreadable::of_signer(certificate)))
}

/// Makes a key on the curve P-256. Handshakes take several times as long with P-384, the default of the library.
fn new_key() -> Result<KeyPair, Error> {
    KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).map_err(sign)
}

fn params(name: &str, names: Vec<String>, life: Duration) -> Result<CertificateParams, Error> {
    let now = OffsetDateTime::now_utc();
    let mut params = CertificateParams::new(names).map_err(sign)?;
    params.distinguished_name.remove(DnType::CommonName);
    params.distinguished_name.push(DnType::CommonName, name);
    params.not_before = now - EARLIER;
    params.not_after = now + life;
    Ok(params)
}

impl Authority {
    /// Makes an authority that is valid for `life`.
    ///
    /// # Errors
    /// The system has no random numbers.
    pub fn new(name: &str, life: Duration) -> Result<Self, Error> {
        Self::with_key(name, life, new_key()?)
    }

    /// Makes a new certificate for an authority that has lost it. Whoever trusts the old one accepts what this authority
    /// signs.
    ///
    /// # Errors
    /// The key is invalid.
    pub fn again(name: &str, life: Duration, key: &str) -> Result<Self, Error> {
        Self::with_key(name, life, read_key(key, &[])?)
    }

    fn with_key(name: &str, life: Duration, key: KeyPair) -> Result<Self, Error> {
        let mut params = params(name, Vec::new(), life)?;
        // It signs no other authorities.
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        let certificate = params.self_signed(&key).map_err(sign)?;
        let about = About::of_der(certificate.der()).ok_or_else(|| invalid(Unreadable::Damaged))?;
        let pair = Pair { certificate: certificate.pem(), key: key.serialize_pem() };
        Ok(Self { pair, about, issuer: Issuer::new(params, key) })
    }

    /// Continues with an authority that was made earlier. Its certificate may be one of several in the text.
    ///
    /// # Errors
    /// The certificate or the key is invalid.
    pub fn load(pair: Pair) -> Result<Self, Error> {
        let all = pem::blocks(&pair.certificate, pem::CERTIFICATE);
        let first =
            all.first().ok_or_else(|| invalid(Unreadable::of_certificates(pair.certificate.as_bytes())))?;
        let key = read_key(&pair.key, first)?;
        let own = all.iter().filter(|der| public_key(der).as_deref() == Some(key.public_key_raw()));
        let (about, der) = own
            .filter_map(|der| Some((About::of_der(der)?, der.as_slice())))
            .max_by_key(|(about, _)| about.expires)
            .ok_or_else(|| invalid("the key does not belong to the certificate"))?;
        let issuer = Issuer::from_ca_cert_der(&der.into(), key).map_err(invalid)?;
        Ok(Self { pair, about, issuer })
    }

    /// Like [`Authority::load`], for an authority that somebody else has made and that clients will trust on its own.
    ///
    /// # Errors
    /// The certificate or the key is invalid, or some clients would refuse what this authority signs.
    pub fn load_root(pair: Pair) -> Result<Self, Error> {
        let authority = Self::load(pair)?;
        let all = pem::blocks(&authority.pair.certificate, pem::CERTIFICATE);
        let [only] = all.as_slice() else {
            return Err(invalid("there must be one certificate, without a chain"));
        };
        let (_, parsed) = parse_x509_certificate(only).map_err(|_| invalid(Unreadable::Damaged))?;
        if !parsed.is_ca() {
            return Err(invalid("the certificate lacks the basic constraint CA:TRUE"));
        }
        // OpenSSL does not trust an intermediate authority without its root, which could then vouch for members too.
        if parsed.subject() != parsed.issuer() {
            return Err(invalid("the certificate is not self-signed"));
        }
        if authority.issuer.key().algorithm() == &rcgen::PKCS_ED25519 {
            return Err(invalid("PostgreSQL's channel binding does not work with Ed25519: use ECDSA or RSA"));
        }
        let flaw = authority.about.flaw(OffsetDateTime::now_utc().unix_timestamp());
        flaw.map_or(Ok(authority), |flaw| Err(invalid(flaw)))
    }

    /// Returns the certificate of the authority, which everyone may know, and its key.
    #[must_use]
    pub fn pair(&self) -> &Pair {
        &self.pair
    }

    /// Signs a certificate with a new key.
    ///
    /// # Errors
    /// A name is invalid, or the system has no random numbers.
    pub fn sign(&self, name: &str, purpose: &Purpose, life: Duration) -> Result<Pair, Error> {
        use ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
        let client = |unit| (name.to_owned(), unit, Vec::new(), vec![ClientAuth]);
        let (name, unit, names, usages) = match purpose {
            Purpose::Server(names) => (name.to_owned(), None, names.clone(), vec![ServerAuth]),
            Purpose::Client => client(None),
            Purpose::Operator => client(Some(about::OPERATORS)),
            Purpose::Administrator => client(Some(about::ADMINISTRATORS)),
            Purpose::Member { node, names } => {
                let names = [names, &[member_name(*node), ANY_MEMBER.to_owned()][..]].concat();
                (
                    format!("{}{node}", about::MEMBER),
                    Some(about::MEMBERS),
                    names,
                    vec![ServerAuth, ClientAuth],
                )
            }
        };
        if let Some(name) = names.iter().find(|name| !is_host(name)) {
            return Err(Error::Name { name: name.clone() });
        }
        let mut params = params(&name, names, life)?;
        if let Some(unit) = unit {
            params.distinguished_name.push(DnType::OrganizationalUnitName, unit);
        }
        params.use_authority_key_identifier_extension = true;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = usages;
        let key = new_key()?;
        let certificate = params.signed_by(&key, &self.issuer).map_err(sign)?;
        Ok(Pair { certificate: certificate.pem(), key: key.serialize_pem() })
    }
}

/// Returns the public key in a certificate in DER encoding, or `None` if it is not a certificate.
fn public_key(certificate: &[u8]) -> Option<Vec<u8>> {
    Some(parse_x509_certificate(certificate).ok()?.1.public_key().subject_public_key.data.to_vec())
}

/// Returns whether `name` is an IP address or a DNS name, whose first label may be a wildcard.
fn is_host(name: &str) -> bool {
    let is_label = |label: &str| {
        !label.is_empty()
            && label.len() <= 63
            && !label.starts_with('-')
            && !label.ends_with('-')
            && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_'))
    };
    let labels = name.strip_prefix("*.").unwrap_or(name);
    name.parse::<std::net::IpAddr>().is_ok() || name.len() <= 253 && labels.split('.').all(is_label)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_checked() {
        for name in ["localhost", "kv-m1-0.kv.data.svc", "*.kv.data.svc", "10.0.0.1", "fd00::1"] {
            assert!(is_host(name), "{name}");
        }
        for name in ["", "a b", "a..b", "-a", "a:7400", "http://a", "a.*.b", "ä"] {
            assert!(!is_host(name), "{name}");
        }
    }

    #[test]
    fn an_authority_continues_after_a_restart() {
        let authority = Authority::new("kv", Duration::days(1)).unwrap();
        let again = Authority::load(authority.pair().clone()).unwrap();
        again.sign("n1", &Purpose::Server(vec!["n1".to_owned()]), Duration::days(1)).unwrap();
        let other = Authority::new("kv", Duration::days(1)).unwrap();
        let mixed = Pair { key: other.pair().key.clone(), ..authority.pair().clone() };
        assert!(Authority::load(mixed).is_err());
    }

    #[test]
    fn a_root_has_to_suit_all_clients() {
        let root = Authority::new("kv", Duration::DAY).unwrap();
        Authority::load_root(root.pair().clone()).unwrap();
        let mut below = params("below", Vec::new(), Duration::DAY).unwrap();
        below.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = new_key().unwrap();
        let below = Pair {
            certificate: below.signed_by(&key, &root.issuer).unwrap().pem(),
            key: key.serialize_pem(),
        };
        let edwards = KeyPair::generate_for(&rcgen::PKCS_ED25519).unwrap();
        for (pair, why) in [
            (
                Pair { certificate: below.certificate.clone() + &root.pair.certificate, ..below.clone() },
                "chain",
            ),
            (below, "self-signed"),
            (root.sign("app", &Purpose::Client, Duration::DAY).unwrap(), "CA:TRUE"),
            (Authority::with_key("kv", Duration::DAY, edwards).unwrap().pair, "Ed25519"),
            (Authority::new("kv", -Duration::MINUTE).unwrap().pair, "expired"),
        ] {
            let refusal = Authority::load_root(pair).err().unwrap().to_string();
            assert!(refusal.contains(why), "{refusal}");
        }
    }

    #[test]
    fn keys_are_on_the_fast_curve() {
        let authority = Authority::new("kv", Duration::days(1)).unwrap();
        for pair in [authority.pair(), &authority.sign("app", &Purpose::Client, Duration::days(1)).unwrap()] {
            assert_eq!(KeyPair::from_pem(&pair.key).unwrap().algorithm(), &rcgen::PKCS_ECDSA_P256_SHA256);
        }
    }

    #[test]
    fn keys_are_not_printed() {
        let pair = Authority::new("kv", Duration::days(1)).unwrap().pair().clone();
        assert!(!format!("{pair:?}").contains("PRIVATE"));
    }
}

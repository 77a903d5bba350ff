//! Takes files in PEM format as tools and editors write them, and says what other files have instead.

use thiserror::Error;
use x509_parser::oid_registry::{OID_NIST_EC_P521, OID_SIG_ED448};
use x509_parser::pem::Pem;
use x509_parser::prelude::{FromDer, X509Certificate};
use x509_parser::public_key::PublicKey;

/// The label of a certificate.
pub(super) const CERTIFICATE: &str = "CERTIFICATE";
/// The label of a key in PKCS #8.
pub(super) const KEY: &str = "PRIVATE KEY";
/// The labels of keys in the older formats, PKCS #1 and SEC 1.
pub(super) const OLDER_KEYS: [&str; 2] = ["RSA PRIVATE KEY", "EC PRIVATE KEY"];

const SUPPORTED_KEYS: &str = "ECDSA P-256 or P-384, Ed25519, or RSA with 2048, 3072 or 4096 bits";

/// Removes what programs add to a file and parsers stumble over: indentation, byte order marks and other line endings.
/// PEM only has ASCII, so dropping all other bytes also decodes UTF-16, and files that were joined from several
/// encodings.
#[must_use]
pub fn tidy(file: &[u8]) -> String {
    let ascii = file.iter().filter(|byte| matches!(byte, b'\n' | b'\r' | b' '..=b'~'));
    let text: String = ascii.copied().map(char::from).collect();
    // `cat` joins two lines if the first file does not end with a line break.
    let text = text.replace("----------BEGIN ", "-----\n-----BEGIN ");
    let lines = text.split(['\n', '\r']).map(str::trim).filter(|line| !line.is_empty());
    lines.flat_map(|line| [line, "\n"]).collect()
}

/// Returns the decoded blocks with this label, up to the first damaged block.
pub(super) fn blocks(text: &str, label: &str) -> Vec<Vec<u8>> {
    let text = tidy(text.as_bytes());
    let all = Pem::iter_from_buffer(text.as_bytes()).map_while(Result::ok);
    all.filter(|block| block.label == label).map(|block| block.contents).collect()
}

/// Why a file has no usable certificate or key. It quotes nothing but a label, because the file may have a key.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum Unreadable {
    /// The file has no block in PEM format.
    #[error("there is none")]
    Missing,
    /// The file only has other blocks, and this is the label of the first.
    #[error("it has \"BEGIN {0}\" instead")]
    Other(String),
    /// A block cannot be decoded.
    #[error("it is damaged, cut off, or has lost its line breaks")]
    Damaged,
    /// The key needs a password.
    #[error("the key is encrypted, which is not supported: decrypt it with `openssl pkey`")]
    Encrypted,
    /// The file is in DER encoding.
    #[error("it is in DER format: convert it with `openssl x509 -inform der` or `openssl pkey -inform der`")]
    Der,
    /// The file is a `.p12` or `.pfx` archive.
    #[error("it is in PKCS #12 format: convert it with `openssl pkcs12 -nodes`")]
    Pkcs12,
    /// The whole file is encoded once more, as in the YAML of a Secret.
    #[error("it is encoded in base64: decode it with `base64 -d`")]
    Base64,
    /// The key is of this kind.
    #[error("{0} is not supported: use {SUPPORTED_KEYS}")]
    UnsupportedKey(String),
    /// The key was decoded, but cannot sign.
    #[error("it is damaged, or is not {SUPPORTED_KEYS}")]
    InvalidKey,
}

impl Unreadable {
    /// Finds out why no certificates could be decoded from a file.
    #[must_use]
    pub fn of_certificates(file: &[u8]) -> Self {
        Self::of(file, &[CERTIFICATE])
    }

    /// Finds out why no key could be decoded from a file.
    #[must_use]
    pub fn of_key(file: &[u8]) -> Self {
        match Self::of(file, &[KEY, OLDER_KEYS[0], OLDER_KEYS[1]]) {
            _ if tidy(file).contains("-----BEGIN ENCRYPTED ") => Self::Encrypted,
            cause => cause,
        }
    }

    fn of(file: &[u8], wanted: &[&str]) -> Self {
        let text = tidy(file);
        let labels: Vec<_> =
            text.lines().filter_map(|line| line.strip_prefix("-----BEGIN ")?.split('-').next()).collect();
        let is_label = |label: &str| {
            label.len() <= 32 && label.bytes().all(|byte| matches!(byte, b'A'..=b'Z' | b'0'..=b'9' | b' '))
        };
        let has_wanted = labels.iter().any(|label| wanted.contains(label));
        match (labels.first(), file) {
            (Some(_), _) if has_wanted && text.contains("Proc-Type: 4,ENCRYPTED") => Self::Encrypted,
            (Some(label), _) if !has_wanted && is_label(label) => Self::Other((*label).to_owned()),
            (Some(_), _) => Self::Damaged,
            // A sequence that begins with the version 3 (RFC 7292, section 4).
            (None, [0x30, 0x82, _, _, 2, 1, 3, ..] | [0x30, 0x80, 2, 1, 3, ..]) => Self::Pkcs12,
            (None, [0x30, ..]) if !file.is_ascii() => Self::Der,
            // "-----BEGI" in base64.
            (None, _) if text.starts_with("LS0tLS1CRUdJ") => Self::Base64,
            (None, _) => Self::Missing,
        }
    }

    /// Finds out why the key of a certificate in DER encoding cannot sign, although it was decoded.
    #[must_use]
    pub fn of_signer(certificate: &[u8]) -> Self {
        let kind = || {
            let (_, certificate) = X509Certificate::from_der(certificate).ok()?;
            let public = certificate.public_key();
            let curve = public.algorithm.parameters.as_ref().and_then(|curve| curve.as_oid().ok());
            match public.parsed().ok()? {
                PublicKey::RSA(key) if ![0, 2048, 3072, 4096].contains(&key.key_size()) => {
                    Some(format!("RSA with {} bits", key.key_size()))
                }
                PublicKey::EC(_) if curve == Some(OID_NIST_EC_P521) => Some("ECDSA P-521".to_owned()),
                PublicKey::EC(_) if curve.is_none() => Some("a curve with explicit parameters".to_owned()),
                _ => (public.algorithm.algorithm == OID_SIG_ED448).then(|| "Ed448".to_owned()),
            }
        };
        kind().map_or(Self::InvalidKey, Self::UnsupportedKey)
    }
}

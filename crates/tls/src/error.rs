use std::path::PathBuf;

use thiserror::Error;

/// Why the files for TLS cannot be used.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum Error {
    /// A file cannot be read.
    #[error("{path} cannot be read: {problem}", path = path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// The error reported by the system.
        problem: String,
    },
    /// A file has something else than what it should have.
    #[error("{path} has no valid {expected} in PEM format: {problem}", path = path.display())]
    Content {
        /// The file.
        path: PathBuf,
        /// What it should have.
        expected: &'static str,
        /// What is wrong.
        problem: String,
    },
    /// A certificate and a key are from different pairs.
    #[error(
        "the key in {key} does not belong to the certificate in {certificate}: use the files that were made together",
        key = key.display(), certificate = certificate.display()
    )]
    Pair {
        /// The file with the certificate.
        certificate: PathBuf,
        /// The file with the key.
        key: PathBuf,
    },
    /// The other side would refuse a certificate.
    #[error("{path} would be refused: {flaw}", path = path.display())]
    Flawed {
        /// The file with the certificate.
        path: PathBuf,
        /// What is wrong.
        flaw: crate::certificates::Flaw,
    },
    /// Other members would not accept the certificate of this one.
    #[error(
        "{certificate} is not a valid certificate of a member under the authorities in {authorities} ({problem}): \
         make one with `kvctl certs --member`",
        certificate = certificate.display(), authorities = authorities.display()
    )]
    Member {
        /// The file with the certificate.
        certificate: PathBuf,
        /// The file with the authorities.
        authorities: PathBuf,
        /// What is wrong.
        problem: String,
    },
    /// A name is neither a DNS name nor an IP address.
    #[error("{name:?} is neither a DNS name nor an IP address")]
    Name {
        /// The name, as written.
        name: String,
    },
    /// The system trusts no authority at all.
    #[error(
        "this system trusts no certificate authorities: install its package ca-certificates, or name a file"
    )]
    NoAuthorities,
}

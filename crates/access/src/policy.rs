//! Checks a policy before it is stored.

use std::collections::BTreeSet;

use prost::Message;
use proto::admin::v1::{AccessMode, Grant, Policy, TlsMode, TokenIssuer, Verb};
use thiserror::Error;

use crate::caller::{ANONYMOUS, CERTIFICATE, SERVICE_ACCOUNT};
use crate::token::Verifier;

/// The maximum size of an encoded policy.
pub(crate) const MAX_BYTES: usize = 1 << 20;

/// What is wrong with a policy.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum InvalidPolicy {
    /// A grant is incomplete or dangerous.
    #[error("grant {name:?} {problem}")]
    Grant {
        /// Its name.
        name: String,
        /// What is wrong, as the rest of a sentence.
        problem: &'static str,
    },
    /// No caller can have this name.
    #[error(
        "{0:?} is not a subject: use certificate:CN=NAME, serviceaccount:NAMESPACE/NAME or anonymous, in this \
         letter case and without wildcards"
    )]
    Subject(String),
    /// A subject, or a part of it, begins or ends with a space.
    #[error("the subject {0:?} has a stray space or line break: remove it")]
    StraySpace(String),
    /// No token could be verified.
    #[error("the token issuer is invalid: {0}")]
    Issuer(&'static str),
    /// A mode is from a newer version.
    #[error("this version does not know a mode of the policy: upgrade all members first")]
    UnknownMode,
    /// Anybody could pose as a member.
    #[error(
        "access cannot be enforced while TLS is off: set TLS to permissive or required, or access to open"
    )]
    EnforcedWithoutTls,
    /// The policy has this many bytes.
    #[error("the policy is too large: {0} bytes, the limit is {MAX_BYTES}; use fewer and shorter prefixes")]
    TooLarge(usize),
}

/// Checks a whole policy.
///
/// # Errors
/// Returns the first problem.
pub fn check_policy(policy: &Policy) -> Result<(), InvalidPolicy> {
    if policy.encoded_len() > MAX_BYTES {
        return Err(InvalidPolicy::TooLarge(policy.encoded_len()));
    }
    match (TlsMode::try_from(policy.tls), AccessMode::try_from(policy.access)) {
        (Err(_), _) | (_, Err(_)) => return Err(InvalidPolicy::UnknownMode),
        (Ok(TlsMode::Off), Ok(AccessMode::Enforced)) => return Err(InvalidPolicy::EnforcedWithoutTls),
        _ => {}
    }
    let mut names = BTreeSet::new();
    for grant in &policy.grants {
        check_grant(grant)?;
        if !names.insert(&grant.name) {
            let problem = "appears twice: give each grant its own name";
            return Err(InvalidPolicy::Grant { name: grant.name.clone(), problem });
        }
    }
    policy.token_issuer.iter().try_for_each(check_issuer)
}

/// Checks one grant.
///
/// # Errors
/// Returns the first problem.
pub fn check_grant(grant: &Grant) -> Result<(), InvalidPolicy> {
    let has = |verb: Verb| grant.verbs.contains(&verb.into());
    let problem = if grant.name.is_empty() {
        "needs a name"
    } else if grant.subjects.is_empty() {
        "needs at least one subject"
    } else if grant.verbs.is_empty() || has(Verb::Unspecified) || grant.verbs().count() < grant.verbs.len() {
        "needs at least one verb, and each must be read, write, etcd-read, etcd-write or admin"
    } else if grant.prefixes.is_empty() && grant.verbs().any(|verb| verb != Verb::Admin) {
        "needs at least one prefix; an empty one covers all keys"
    } else if has(Verb::Admin) && grant.subjects.iter().any(|subject| subject == ANONYMOUS) {
        "would let everybody change all rights: do not grant admin to anonymous"
    } else {
        return grant.subjects.iter().try_for_each(|subject| check_subject(subject));
    };
    Err(InvalidPolicy::Grant { name: grant.name.clone(), problem })
}

/// Checks that a grant can name a subject.
///
/// # Errors
/// No caller can have this name.
pub fn check_subject(subject: &str) -> Result<(), InvalidPolicy> {
    let is_object = |name: &str| {
        !name.is_empty() && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'.'))
    };
    let parts = |kind, separator| subject.strip_prefix(kind)?.split_once(separator);
    let is_valid = subject == ANONYMOUS
        || parts(SERVICE_ACCOUNT, '/')
            .is_some_and(|(namespace, name)| is_object(namespace) && is_object(name))
        || parts(CERTIFICATE, '=')
            .is_some_and(|(kind, name)| matches!(kind, "CN" | "URI" | "DNS") && !matches!(name, "" | "*"));
    if is_valid { Ok(()) } else { check_spaces(subject).and(Err(InvalidPolicy::Subject(subject.to_owned()))) }
}

/// Checks that no part of a subject begins or ends with a space. [`check_subject`] allows that in the name of a
/// certificate, because stored policies may have such names, but they hardly ever match a caller.
///
/// # Errors
/// A part does.
pub fn check_spaces(subject: &str) -> Result<(), InvalidPolicy> {
    let is_tidy = subject.splitn(3, [':', '=', '/']).all(|part| part.trim() == part);
    if is_tidy { Ok(()) } else { Err(InvalidPolicy::StraySpace(subject.to_owned())) }
}

/// Checks that tokens of an issuer can be verified.
///
/// # Errors
/// A field is empty, or there is no usable key.
pub fn check_issuer(issuer: &TokenIssuer) -> Result<(), InvalidPolicy> {
    Verifier::new(issuer).map(drop).map_err(InvalidPolicy::Issuer)
}

//! Why a call is refused. Messages repeat only what the caller has sent.

use std::fmt;

use bytes::Bytes;
use proto::admin::v1::Verb;
use thiserror::Error;

use crate::caller::Caller;
use crate::need::{Need, verb_name};
use crate::token::TokenError;

/// How much of a key is repeated. Errors travel in HTTP headers, which clients limit to a few KiB.
const SHOWN_BYTES: usize = 64;

/// A right that a caller lacks.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Missing {
    /// The caller.
    pub caller: Caller,
    /// The right.
    pub verb: Verb,
    /// The first bytes of the key, or of the start of the range. `None` if the call names no key.
    pub key: Option<Bytes>,
    /// The first bytes of the end of the range, if it is one.
    end: Option<Bytes>,
}

impl Missing {
    /// Describes that `caller` lacks what it needs.
    #[must_use]
    pub fn new(caller: &Caller, need: Need<'_>) -> Self {
        let shown = |key: &[u8]| Some(Bytes::copy_from_slice(&key[..key.len().min(SHOWN_BYTES)]));
        let (verb, key, end) = match need {
            Need::Key(verb, key) => (verb, shown(key), None),
            Need::Range(verb, start, end) => (verb, shown(start), shown(end)),
            Need::AnyOf(verbs) => (verbs.first().copied().unwrap_or_default(), None, None),
        };
        Self { caller: caller.clone(), verb, key, end }
    }
}

impl fmt::Display for Missing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let quoted = |key: &Bytes| match str::from_utf8(key) {
            Ok(text) => format!("{text:?}"),
            Err(_) => format!("\"{}\"", key.escape_ascii()),
        };
        let (caller, verb) = (self.caller.to_string(), verb_name(self.verb));
        write!(f, "{} may not ", caller.escape_debug())?;
        match (&self.key, &self.end) {
            (None, _) if self.verb == Verb::Admin => f.write_str(
                "administer the cluster: that needs an administrator's certificate, or a grant of admin",
            ),
            (None, _) => write!(f, "{verb} any keys: that needs a grant of {verb}"),
            (Some(key), None) => {
                write!(f, "{verb} {}: that needs a grant of {verb} on a prefix of this key", quoted(key))
            }
            (Some(start), Some(end)) => {
                let (start, end) =
                    (quoted(start), if end.is_empty() { "the end".into() } else { quoted(end) });
                write!(
                    f,
                    "{verb} the keys from {start} to {end}: the whole range must lie within granted prefixes"
                )
            }
        }
    }
}

/// Why a call is refused. Nothing was done.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum Refusal {
    /// The caller lacks a right.
    #[error("{0}")]
    Missing(Missing),
    /// The token is not accepted.
    #[error(transparent)]
    Token(#[from] TokenError),
    /// The connection has no TLS, which has become necessary since it was opened.
    #[error("this port accepts only TLS")]
    Plain,
    /// The method is for members.
    #[error("only a member may make this call, with the certificate for its own node id")]
    NotMember(Caller),
    /// The caller has named a session or a hold of somebody else.
    #[error("the {1} belongs to another caller: use the credential with which it was created")]
    NotOwner(Caller, &'static str),
    /// The caller was the member with this node id.
    #[error("node {0} was removed from the cluster: use another node")]
    Removed(u64),
    /// A member has forwarded a request without saying whose it is.
    #[error("the forwarded request does not name its caller")]
    Nameless,
    /// The node cannot tell what the caller may do.
    #[error("this node does not know the current access rules: try again, or use another node")]
    RulesUnknown,
}

impl Refusal {
    /// All values of [`Refusal::reason`].
    pub const REASONS: [&str; 7] = [
        "not_granted",
        "invalid_token",
        "expired_token",
        "unknown_key",
        "plain",
        "not_member",
        "rules_unknown",
    ];

    /// Returns the reason as a label for metrics.
    #[must_use]
    pub fn reason(&self) -> &'static str {
        match self {
            Self::Missing(_) | Self::NotOwner(..) => "not_granted",
            Self::Token(TokenError::Expired) => "expired_token",
            Self::Token(TokenError::UnknownKey) => "unknown_key",
            Self::Plain | Self::Token(TokenError::Plain) => "plain",
            Self::Token(_) => "invalid_token",
            Self::NotMember(_) | Self::Removed(_) | Self::Nameless => "not_member",
            Self::RulesUnknown => "rules_unknown",
        }
    }

    /// Returns whether the same request may succeed later, or on another node.
    #[must_use]
    pub fn is_temporary(&self) -> bool {
        matches!(self, Self::RulesUnknown | Self::Removed(_) | Self::Token(TokenError::UnknownKey))
    }
}

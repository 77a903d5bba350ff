//! What the status says about certificates and modes.

use crate::conditions::{Condition, Kind, when};
use crate::observed::Observed;

/// The reason of conditions while a node runs, but it and the operator do not accept each other's certificates.
pub(crate) const HANDSHAKE_REFUSED: &str = "HandshakeRefused";

/// The outcome of maintaining certificates and modes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Findings {
    /// Why something that the spec asks for is not in effect yet.
    pub waiting: Vec<String>,
    /// What is wrong with certificates, with explanations.
    pub trouble: Vec<(Trouble, String)>,
}

/// What can be wrong with certificates and the keys for tokens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trouble {
    /// The operator cannot read or write them.
    NotMaintained,
    /// A Secret of the user cannot be used.
    InvalidSecret,
    /// A node does not use the files that it got.
    FilesRefused,
    /// A certificate should have been renewed long ago.
    ExpiresSoon,
    /// The cluster does not get the keys with which Kubernetes signs tokens.
    TokenKeysNotRefreshed,
}

impl Trouble {
    fn reason(self) -> &'static str {
        match self {
            Self::NotMaintained => "NotMaintained",
            Self::InvalidSecret => "InvalidSecret",
            Self::FilesRefused => "FilesRefused",
            Self::ExpiresSoon => "ExpiresSoon",
            Self::TokenKeysNotRefreshed => "TokenKeysNotRefreshed",
        }
    }
}

impl Observed {
    /// Explains the first handshake with a member that was refused.
    pub(crate) fn refused_handshake(&self) -> Option<String> {
        self.objects.iter().find_map(|(node, objects)| {
            let why = objects.refused_handshake.as_ref()?;
            Some(format!("the TLS handshake with member {node} fails: {why}"))
        })
    }
}

pub(crate) fn condition(observed: &Observed) -> Condition {
    let refused = observed.refused_handshake().map(|why| (HANDSHAKE_REFUSED, why));
    let others = observed.security.trouble.iter().map(|(trouble, why)| (trouble.reason(), why.clone()));
    let (reasons, messages): (Vec<_>, Vec<_>) = refused.into_iter().chain(others).unzip();
    let reason = reasons.first().copied();
    when(Kind::CertificateTrouble, reason.is_some(), reason.unwrap_or_default(), "None", || {
        messages.join("; ")
    })
}

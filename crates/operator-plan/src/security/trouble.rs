//! What the status says about certificates and modes.

use super::MemberModes;
use crate::conditions::{Condition, Kind, Truth, when};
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
    /// What is in effect on all members that answer. `None` if none does.
    pub in_effect: Option<MemberModes>,
}

/// What can be wrong with certificates and the keys for tokens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trouble {
    /// The operator cannot read or write them.
    NotMaintained,
    /// A Secret of the user cannot be used.
    InvalidSecret,
    /// The key of the authority is lost, and clients may not know its successor.
    AuthorityLost,
    /// The issuer of the server's certificate still vouches for clients, as it did in version 0.2.0.
    ServerIssuerTrusted,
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
            Self::AuthorityLost => "AuthorityLost",
            Self::ServerIssuerTrusted => "ServerIssuerTrusted",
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

/// Holds if any member lets in callers without TLS or without a grant. The reason names the widest opening.
pub(crate) fn open(observed: &Observed) -> Condition {
    let Some(modes) = observed.security.in_effect else {
        let message = "no member answers".to_owned();
        return Condition { kind: Kind::Open, status: Truth::Unknown, reason: "NoAnswer", message };
    };
    let openings = [
        (
            modes.peers_closed,
            "AdministrationOpen",
            "port 7401 accepts callers without a certificate: upgrade spec.image, and bring back members that are down",
        ),
        (
            modes.access_enforced,
            "AccessNotEnforced",
            "whoever reaches a member can read and write all data: set spec.access to Enforced",
        ),
        (
            modes.tls_required,
            "TlsNotRequired",
            "clients can connect without TLS: set spec.tls.mode to Required",
        ),
    ];
    let found = openings.into_iter().filter(|(is_closed, ..)| !is_closed);
    let (reasons, messages): (Vec<_>, Vec<_>) = found.map(|(_, reason, message)| (reason, message)).unzip();
    let reason = reasons.first().copied();
    when(Kind::Open, reason.is_some(), reason.unwrap_or_default(), "Closed", || {
        format!("{}; see docs/operate/secure.md#close-a-running-cluster", messages.join("; "))
    })
}

//! Errors of administrative calls.

use std::fmt;
use std::net::SocketAddr;

use admin_client::Kind;

/// An administrative call that changed nothing, or whose outcome is unknown.
#[derive(thiserror::Error, Clone, PartialEq, Eq, Debug)]
pub struct AdminError {
    /// The name of the call.
    pub call: &'static str,
    /// The address of the node.
    pub address: SocketAddr,
    /// Why the call failed.
    pub cause: Box<admin_client::Error>,
}

const UNREACHABLE: &str = "NodeUnreachable";

impl AdminError {
    /// Returns a one-word kind for metrics and events.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self.cause.kind {
            Kind::NotLeader { .. } | Kind::NoLeader => "NotLeader",
            Kind::Fenced => "Fenced",
            Kind::NotNow => "NotNow",
            Kind::Invalid | Kind::NeedsUpgrade => "RefusedByNode",
            Kind::Unsafe { .. } => "Unsafe",
            Kind::MemberNeeded => "MemberNeeded",
            Kind::NoResponse
            | Kind::Denied
            | Kind::Unimplemented
            | Kind::Internal
            | Kind::Other
            | Kind::BadAddress => UNREACHABLE,
        }
    }
}

impl fmt::Display for AdminError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { call, address, cause } = self;
        match &cause.kind {
            Kind::Unsafe { silent } => {
                let silent = Vec::from_iter(silent.iter().map(u64::to_string)).join(", ");
                write!(f, "{call}: {cause}; no response from node {silent}")
            }
            _ if self.kind() == UNREACHABLE => write!(
                f,
                "{call}: node at {address} cannot be reached: {cause}; the operator will retry. Check that its pod is \
                 running and that no network policy blocks the connection"
            ),
            _ => write!(f, "{call}: {cause}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use operator_plan::Failure;

    use super::*;

    #[test]
    fn a_removal_that_would_end_ranges_is_a_refusal_for_the_status() {
        let cause = Box::new(admin_client::Error::new(Kind::MemberNeeded, "no"));
        let error = AdminError { call: "Remove", address: SocketAddr::from(([127, 0, 0, 1], 7401)), cause };
        let failure = crate::error::Error::from(error).failure();
        assert!(matches!(failure, Failure::Refused { why, .. } if why == "Remove: no"));
    }
}

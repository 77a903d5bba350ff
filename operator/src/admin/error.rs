//! Errors of administration calls.

use std::net::SocketAddr;

use prost::Message;
use proto::admin::v1::admin_error_detail::Kind;
use proto::admin::v1::{AdminErrorDetail, Unsafe};
use tonic::Status;

const TYPE: &str = "type.googleapis.com/kvcluster.admin.v1.AdminErrorDetail";

fn listed(nodes: &[u64]) -> String {
    nodes.iter().map(u64::to_string).collect::<Vec<_>>().join(", ")
}

/// An administration call that changed nothing, or whose outcome is unknown.
#[derive(thiserror::Error, Clone, PartialEq, Eq, Debug)]
pub enum AdminError {
    /// The node did not answer, or the answer did not come from a node.
    #[error(
        "{call}: node at {address} cannot be reached: {message}; the operator will retry. Check that its pod is running and that no network policy blocks the connection"
    )]
    Unreachable {
        /// The call.
        call: &'static str,
        /// The address of the node.
        address: SocketAddr,
        /// The reason.
        message: String,
    },
    /// Another node is the leader.
    #[error("{call}: {message}")]
    NotLeader {
        /// The call.
        call: &'static str,
        /// The explanation of the node.
        message: String,
    },
    /// The configuration has changed since the call was planned.
    #[error("{call}: {message}")]
    Fenced {
        /// The call.
        call: &'static str,
        /// The explanation of the node.
        message: String,
    },
    /// Another operation is in progress.
    #[error("{call}: {message}")]
    NotNow {
        /// The call.
        call: &'static str,
        /// The explanation of the node.
        message: String,
    },
    /// The node rejects the call as invalid.
    #[error("{call}: {message}")]
    Invalid {
        /// The call.
        call: &'static str,
        /// The explanation of the node.
        message: String,
    },
    /// The call would endanger the cluster.
    #[error("{call}: {message}; not answering: node {}", listed(silent))]
    Unsafe {
        /// The call.
        call: &'static str,
        /// The explanation of the node.
        message: String,
        /// The voters that do not answer.
        silent: Vec<u64>,
    },
    /// Ranges have no majority without the member that was to be removed.
    #[error("{call}: {message}")]
    MemberNeeded {
        /// The call.
        call: &'static str,
        /// The explanation of the node, which names the ranges.
        message: String,
    },
}

impl AdminError {
    /// Returns a one-word kind for metrics and events.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Unreachable { .. } => "NodeUnreachable",
            Self::NotLeader { .. } => "NotLeader",
            Self::Fenced { .. } => "Fenced",
            Self::NotNow { .. } => "NotNow",
            Self::Invalid { .. } => "RefusedByNode",
            Self::Unsafe { .. } => "Unsafe",
            Self::MemberNeeded { .. } => "MemberNeeded",
        }
    }

    /// Converts the status of a failed call.
    pub(super) fn of(call: &'static str, address: SocketAddr, status: &Status) -> Self {
        let Some(AdminErrorDetail { message, kind: Some(kind) }) = detail(status) else {
            return Self::Unreachable { call, address, message: cause(status) };
        };
        match kind {
            Kind::NotLeader(_) => Self::NotLeader { call, message },
            Kind::Fenced(_) => Self::Fenced { call, message },
            Kind::NotNow(_) => Self::NotNow { call, message },
            Kind::Invalid(_) => Self::Invalid { call, message },
            Kind::Unsafe(Unsafe { ranges: Some(_), .. }) => Self::MemberNeeded { call, message },
            Kind::Unsafe(Unsafe { silent, ranges: None }) => Self::Unsafe { call, message, silent },
        }
    }
}

/// Returns the innermost cause. The outermost error only says that the transport failed.
fn cause(status: &Status) -> String {
    let mut deepest = std::error::Error::source(status);
    while let Some(source) = deepest.and_then(std::error::Error::source) {
        deepest = Some(source);
    }
    match deepest {
        Some(source) => source.to_string(),
        None => format!("{}: {}", status.code(), status.message()),
    }
}

fn detail(status: &Status) -> Option<AdminErrorDetail> {
    let rich = tonic_types::Status::decode(status.details()).ok()?;
    let any = rich.details.into_iter().find(|any| any.type_url == TYPE)?;
    AdminErrorDetail::decode(any.value.as_slice()).ok()
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, SocketAddrV4};

    use operator_plan::Failure;
    use proto::admin::v1::RangeSample;
    use tonic::Code;

    use super::*;

    const NODE: SocketAddr = SocketAddr::V4(SocketAddrV4::new(Ipv4Addr::new(10, 0, 0, 1), 7401));

    fn refusal(kind: Kind) -> Status {
        let detail = AdminErrorDetail { message: "no".to_owned(), kind: Some(kind) };
        let mut rich = tonic_types::Status { code: 9, message: "no".to_owned(), ..Default::default() };
        rich.details.resize_with(1, Default::default);
        for any in &mut rich.details {
            TYPE.clone_into(&mut any.type_url);
            any.value = detail.encode_to_vec();
        }
        Status::with_details(Code::FailedPrecondition, "no", rich.encode_to_vec().into())
    }

    #[test]
    fn a_refusal_says_why() {
        let error =
            AdminError::of("Remove", NODE, &refusal(Kind::Unsafe(Unsafe { silent: vec![2], ranges: None })));
        let expected = AdminError::Unsafe { call: "Remove", message: "no".to_owned(), silent: vec![2] };
        assert_eq!(error, expected);
    }

    #[test]
    fn a_removal_that_would_end_ranges_is_a_refusal_for_the_status() {
        let needed = Unsafe { silent: Vec::new(), ranges: Some(RangeSample { count: 1, first: vec![4] }) };
        let error = crate::error::Error::from(AdminError::of("Remove", NODE, &refusal(Kind::Unsafe(needed))));
        assert!(matches!(error.failure(), Failure::Refused { why, .. } if why == "Remove: no"));
    }

    #[test]
    fn a_status_without_detail_did_not_come_from_a_node() {
        let error = AdminError::of("Remove", NODE, &Status::unavailable("refused"));
        assert_eq!(error.kind(), "NodeUnreachable");
        assert!(error.to_string().contains("10.0.0.1:7401"), "{error}");
    }
}

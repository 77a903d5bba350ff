//! Why an administrative call failed.

use std::time::Duration;

use kvcluster::{status_detail, status_message};
use proto::admin::v1::{AdminErrorDetail, Unsafe, admin_error_detail};
use tonic::{Code, Status};

const DETAIL: &str = "kvcluster.admin.v1.AdminErrorDetail";

/// A failed call. It is displayed as its message.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{message}")]
pub struct Error {
    /// What kind of failure it is.
    pub kind: Kind,
    /// The explanation of the node, or of the transport.
    pub message: String,
    /// The node that failed, if this client has chosen it.
    pub address: Option<String>,
    /// Present if the call was retried until this timeout expired.
    pub gave_up_after: Option<Duration>,
    /// Whether the call was a change, and one of its attempts may have taken effect.
    pub outcome_unknown: bool,
}

/// The kinds of failure. Except for `NoResponse` and `Internal`, the attempt has changed nothing.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Kind {
    /// The node could not be reached, or did not respond in time. It may have executed the call.
    NoResponse,
    /// The node does not lead.
    NotLeader {
        /// The address of the leader. Empty if the node does not know it.
        leader_address: String,
    },
    /// None of the endpoints has led to a leader.
    NoLeader,
    /// The members have changed since the call was planned.
    Fenced,
    /// Another operation is in progress.
    NotNow,
    /// The cluster version does not allow the call yet. A new cluster takes a moment to raise its version.
    NeedsUpgrade,
    /// The change would leave the cluster without a majority.
    Unsafe {
        /// The voters that do not respond.
        silent: Vec<u64>,
    },
    /// Some ranges have no majority without the member that was to be removed.
    MemberNeeded,
    /// The node has refused the call for good.
    Invalid,
    /// The caller lacks a right, or its token is invalid.
    Denied,
    /// The node runs a program that does not know the call.
    Unimplemented,
    /// The node failed while it executed the call.
    Internal,
    /// Any other status. It may come from a proxy.
    Other,
    /// The address is missing, or is not host:port.
    BadAddress,
}

impl Error {
    /// Returns an error of the first attempt of a call.
    #[must_use]
    pub fn new(kind: Kind, message: impl Into<String>) -> Self {
        Self { kind, message: message.into(), address: None, gave_up_after: None, outcome_unknown: false }
    }

    /// Returns whether the node or the leader is unavailable, which usually passes by itself.
    #[must_use]
    pub fn is_unavailable(&self) -> bool {
        matches!(self.kind, Kind::NoResponse | Kind::NotLeader { .. } | Kind::NoLeader)
    }

    pub(crate) fn no_endpoints() -> Self {
        Self::new(Kind::BadAddress, "no endpoint was given for administration")
    }

    pub(crate) fn at(self, address: &str) -> Self {
        Self { address: Some(address.to_owned()), ..self }
    }

    /// Notes that retries have ended with this error. If the node was merely unavailable, the timeout has ended them.
    pub(crate) fn after(self, timeout: Duration) -> Self {
        Self { gave_up_after: self.is_unavailable().then_some(timeout), ..self }
    }
}

impl From<Status> for Error {
    fn from(status: Status) -> Self {
        use admin_error_detail::Kind as Detail;
        let Some(AdminErrorDetail { message, kind: Some(detail) }) = status_detail(&status, DETAIL) else {
            return Self::new(kind_without_detail(&status), status_message(&status));
        };
        let kind = match detail {
            Detail::NotLeader(other) => Kind::NotLeader { leader_address: other.leader_address },
            Detail::NotNow(_) => Kind::NotNow,
            _ if status.code() == Code::Unimplemented => Kind::NeedsUpgrade,
            Detail::Fenced(_) => Kind::Fenced,
            Detail::Invalid(_) => Kind::Invalid,
            Detail::Unsafe(Unsafe { ranges: Some(_), .. }) => Kind::MemberNeeded,
            Detail::Unsafe(Unsafe { silent, ranges: None }) => Kind::Unsafe { silent },
        };
        Self::new(kind, message)
    }
}

fn kind_without_detail(status: &Status) -> Kind {
    match status.code() {
        Code::Unavailable | Code::DeadlineExceeded | Code::Cancelled | Code::Unknown => Kind::NoResponse,
        // A status with a source is not from the node: tonic has made it from a stream that was reset.
        Code::Internal if std::error::Error::source(status).is_some() => Kind::NoResponse,
        Code::Internal => Kind::Internal,
        Code::PermissionDenied | Code::Unauthenticated => Kind::Denied,
        Code::Unimplemented => Kind::Unimplemented,
        _ => Kind::Other,
    }
}

#[cfg(test)]
mod tests {
    use admin_error_detail::Kind as Detail;
    use prost::Message;
    use proto::admin::v1::RangeSample;

    use super::*;

    fn refusal(code: Code, detail: Detail) -> Error {
        let mut rich = tonic_types::Status::default();
        rich.details.resize_with(1, Default::default);
        rich.details[0].type_url = format!("type.googleapis.com/{DETAIL}");
        rich.details[0].value =
            AdminErrorDetail { message: "no".to_owned(), kind: Some(detail) }.encode_to_vec();
        Status::with_details(code, "", rich.encode_to_vec().into()).into()
    }

    #[test]
    fn a_refusal_says_why() {
        let at_risk =
            |ranges| refusal(Code::FailedPrecondition, Detail::Unsafe(Unsafe { silent: vec![2], ranges }));
        assert_eq!(at_risk(None), Error::new(Kind::Unsafe { silent: vec![2] }, "no"));
        assert_eq!(at_risk(Some(RangeSample::default())).kind, Kind::MemberNeeded);
        assert_eq!(refusal(Code::Unavailable, Detail::NotNow(Default::default())).kind, Kind::NotNow);
        assert_eq!(
            refusal(Code::Unimplemented, Detail::Invalid(Default::default())).kind,
            Kind::NeedsUpgrade
        );
    }

    #[test]
    fn a_status_without_a_detail_may_hide_a_change() {
        for code in [Code::Unavailable, Code::DeadlineExceeded, Code::Cancelled, Code::Unknown] {
            assert_eq!(Error::from(Status::new(code, "broken")), Error::new(Kind::NoResponse, "broken"));
        }
    }

    #[test]
    fn a_stream_that_was_reset_is_no_refusal() {
        let mut reset = Status::internal("h2 protocol error");
        reset.set_source(std::sync::Arc::new(std::io::Error::other("reset")));
        assert_eq!(Error::from(reset).kind, Kind::NoResponse);
        assert_eq!(Error::from(Status::internal("from the node")).kind, Kind::Internal);
    }
}

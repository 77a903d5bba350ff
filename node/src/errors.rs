//! Errors as clients see them: an `ErrorDetail`, wrapped in a `google.rpc.Status` for unary calls.

use access::{Missing, Refusal, verb_name};
use prost::Message;
use proto::v1::error_detail::Kind;
use proto::v1::{
    AlreadyAcknowledged, Busy, DeadlineExceeded, Denied, DiskReserve, ErrorDetail, GivenUp, InTheFuture,
    Invalid, LockOwner, Locked, NeedsUpgrade, NoLeader, NotLeader, OutcomeUnknown, SessionExpired,
    SpansRanges, TooLarge, TooOld, TooStale, WrongCluster,
};
use raft::NodeId;
use store::command::request::RequestError;
use tonic::{Code, Status};
use tonic_types::pb::RetryInfo;

use crate::api::row_locks::lock_mode;

const TYPE: &str = "type.googleapis.com/kvcluster.v1.ErrorDetail";
const RETRY_TYPE: &str = "type.googleapis.com/google.rpc.RetryInfo";
/// When to retry if nothing better is known, in milliseconds.
const RETRY_MILLIS: u64 = 50;

/// Returns an error that has nothing but a kind and a message.
pub(crate) fn of_kind(kind: Kind, message: impl Into<String>) -> ErrorDetail {
    ErrorDetail { message: message.into(), kind: Some(kind), ..ErrorDetail::default() }
}

/// The request itself is wrong.
pub(crate) fn invalid(message: impl Into<String>) -> ErrorDetail {
    of_kind(Kind::Invalid(Invalid {}), message)
}

/// The caller may not make the request, at least not here and now.
pub(crate) fn refused(refusal: &Refusal) -> ErrorDetail {
    let denied = match refusal {
        _ if refusal.is_temporary() => return try_again(refusal),
        Refusal::Missing(Missing { caller, verb, key, .. }) => Denied {
            caller: caller.to_string(),
            verb: verb_name(*verb).into(),
            key: key.clone().unwrap_or_default(),
        },
        Refusal::NotMember(caller) | Refusal::NotOwner(caller, _) => {
            Denied { caller: caller.to_string(), ..Denied::default() }
        }
        _ => Denied::default(),
    };
    ErrorDetail { denied: Some(Box::new(denied)), ..invalid(refusal.to_string()) }
}

/// Nothing was done, and another attempt may succeed. All clients retry this kind of error.
pub(crate) fn try_again(refusal: &Refusal) -> ErrorDetail {
    of_kind(Kind::NoLeader(NoLeader {}), refusal.to_string())
}

/// A whole call is refused.
pub(crate) fn not_admitted(refusal: Refusal) -> Status {
    status(refused(&refusal))
}

/// The client expected a different cluster.
pub(crate) fn wrong_cluster(cluster_id: String) -> ErrorDetail {
    let other =
        if cluster_id.is_empty() { "no cluster yet".to_owned() } else { format!("cluster {cluster_id}") };
    let message = format!(
        "this node belongs to {other}: the address leads to another cluster than the client expected"
    );
    of_kind(Kind::WrongCluster(WrongCluster { cluster_id }), message)
}

/// A write has keys on both sides of a split, whose key the caller may not read.
pub(crate) fn spans_hidden_split() -> ErrorDetail {
    let message = "the keys of the write are in several ranges: upgrade all members first";
    ErrorDetail { spans_ranges: Some(Box::default()), ..invalid(message) }
}

/// A write waits for the lock on a key that the caller may not read.
pub(crate) fn hidden_lock() -> ErrorDetail {
    let message = "a key is locked by a transaction whose range is unavailable";
    of_kind(Kind::Busy(Busy { retry_after_millis: RETRY_MILLIS }), message.to_owned())
}

/// A request meets the lock of an open transaction, which the caller may not know more about.
pub(crate) fn hidden_owner() -> ErrorDetail {
    let message = "a key is locked by an open transaction: retry once that has ended";
    of_kind(Kind::Busy(Busy { retry_after_millis: RETRY_MILLIS }), message)
}

/// The deadline of the request has passed. `changes` tells whether it is a write that is under way.
pub(crate) fn deadline(changes: bool) -> ErrorDetail {
    let message = if changes {
        "the deadline has passed; the write may still take effect"
    } else {
        "the deadline has passed"
    };
    of_kind(Kind::DeadlineExceeded(DeadlineExceeded {}), message)
}

/// The deadline of an administrative change has passed.
pub(crate) fn deadline_of_change() -> ErrorDetail {
    of_kind(
        Kind::DeadlineExceeded(DeadlineExceeded {}),
        "the deadline has passed; the change may still take effect",
    )
}

/// The node is stopping and will not answer. `changes` tells whether the request was a write.
pub(crate) fn lost(changes: bool) -> ErrorDetail {
    let error = if changes { RequestError::OutcomeUnknown } else { RequestError::NoLeader };
    detail(&error, |_| None)
}

/// A message is too large to be received.
pub(crate) fn message_too_large(size: usize, limit: usize) -> Status {
    status(detail(&RequestError::TooLarge { what: "the message", size, limit }, |_| None))
}

/// A message would become too large when it is decoded.
pub(crate) fn too_many_parts(size: usize, limit: usize) -> Status {
    let what = "the decoded message";
    status(detail(&RequestError::TooLarge { what, size, limit }, |_| None))
}

/// The client has not read its earlier responses.
pub(crate) fn unread_answers() -> ErrorDetail {
    let message = "too many answers are unread: read them, or request less at a time";
    of_kind(Kind::Busy(Busy { retry_after_millis: RETRY_MILLIS }), message)
}

/// Converts an error of the store. `address` returns where a node serves clients.
pub(crate) fn detail(error: &RequestError, address: impl Fn(NodeId) -> Option<String>) -> ErrorDetail {
    let kind = match error {
        RequestError::Invalid { .. }
        | RequestError::NotOwner { .. }
        | RequestError::PolicyChanged
        | RequestError::BookmarkChanged => Kind::Invalid(Invalid {}),
        RequestError::TooLarge { what, size, limit } => {
            Kind::TooLarge(TooLarge { what: (*what).into(), size: *size as u64, limit: *limit as u64 })
        }
        RequestError::NotLeader { leader: None } | RequestError::NoLeader => Kind::NoLeader(NoLeader {}),
        RequestError::NotLeader { leader: Some(leader) } => Kind::NotLeader(NotLeader {
            leader_node: leader.0,
            leader_address: address(*leader).unwrap_or_default(),
        }),
        RequestError::Removed => Kind::WrongCluster(WrongCluster::default()),
        RequestError::Busy { delay_millis, .. } => Kind::Busy(Busy { retry_after_millis: *delay_millis }),
        RequestError::Locked { key, range, readable_at } => {
            let locked =
                Some(Box::new(Locked { key: key.clone(), range: range.0, readable_at: readable_at.0 }));
            let busy = Kind::Busy(Busy { retry_after_millis: RETRY_MILLIS });
            return ErrorDetail { locked, ..of_kind(busy, error.to_string()) };
        }
        RequestError::LockedBy { owner } => {
            let locked_by =
                Some(Box::new(LockOwner { record: owner.record.clone(), opened: owner.opened.0 }));
            let busy = Kind::Busy(Busy { retry_after_millis: RETRY_MILLIS });
            return ErrorDetail { locked_by, ..of_kind(busy, error.to_string()) };
        }
        RequestError::RowLocked { key, mode } => {
            let row_locked =
                Some(Box::new(proto::v1::KeyToLock { key: key.clone(), mode: lock_mode(*mode).into() }));
            let busy = Kind::Busy(Busy { retry_after_millis: RETRY_MILLIS });
            return ErrorDetail { row_locked, ..of_kind(busy, error.to_string()) };
        }
        RequestError::TooOld { oldest, .. } => Kind::TooOld(TooOld { oldest: oldest.0 }),
        RequestError::InTheFuture { latest, .. } => Kind::InTheFuture(InTheFuture { latest: latest.0 }),
        RequestError::TooStale => Kind::TooStale(TooStale {}),
        RequestError::SessionExpired { .. } => Kind::SessionExpired(SessionExpired {}),
        RequestError::AlreadyAcknowledged { .. } => Kind::AlreadyAcknowledged(AlreadyAcknowledged {}),
        RequestError::GivenUp { .. } => Kind::GivenUp(GivenUp {}),
        RequestError::NeedsUpgrade { needed, present } => {
            Kind::NeedsUpgrade(NeedsUpgrade { needed: needed.0, present: present.0 })
        }
        RequestError::DiskReserve { nodes } => {
            Kind::DiskReserve(DiskReserve { nodes: nodes.iter().map(|node| node.0).collect() })
        }
        RequestError::OutcomeUnknown => Kind::OutcomeUnknown(OutcomeUnknown {}),
        RequestError::SpansRanges { boundary } => {
            let spans_ranges = Some(Box::new(SpansRanges { boundary: boundary.clone() }));
            return ErrorDetail { spans_ranges, ..invalid(error.to_string()) };
        }
    };
    let message = match &kind {
        Kind::NotLeader(NotLeader { leader_node, leader_address }) if !leader_address.is_empty() => {
            format!("this node does not lead: ask node {leader_node} at {leader_address}")
        }
        _ => error.to_string(),
    };
    of_kind(kind, message)
}

fn code(kind: Option<&Kind>) -> Code {
    match kind {
        None | Some(Kind::Invalid(_) | Kind::TooLarge(_) | Kind::AlreadyAcknowledged(_)) => {
            Code::InvalidArgument
        }
        Some(Kind::NotLeader(_) | Kind::NoLeader(_)) => Code::Unavailable,
        Some(Kind::Busy(_) | Kind::DiskReserve(_)) => Code::ResourceExhausted,
        Some(Kind::TooOld(_) | Kind::InTheFuture(_)) => Code::OutOfRange,
        Some(Kind::TooStale(_) | Kind::SessionExpired(_) | Kind::GivenUp(_) | Kind::WrongCluster(_)) => {
            Code::FailedPrecondition
        }
        // Nodes that do not know the call at all return the same code.
        Some(Kind::NeedsUpgrade(_)) => Code::Unimplemented,
        Some(Kind::DeadlineExceeded(_)) => Code::DeadlineExceeded,
        // Not a code that makes proxies retry on their own.
        Some(Kind::OutcomeUnknown(_)) => Code::Unknown,
    }
}

/// Wraps an error for a unary call.
pub(crate) fn status(detail: ErrorDetail) -> Status {
    let code = match &detail.denied {
        Some(denied) if denied.caller.is_empty() => Code::Unauthenticated,
        Some(_) => Code::PermissionDenied,
        None => code(detail.kind.as_ref()),
    };
    let message = detail.message.clone();
    let mut rich = tonic_types::Status { code: code.into(), message: message.clone(), ..Default::default() };
    let mut add = |kind: &str, value: Vec<u8>| {
        rich.details.push(Default::default());
        if let Some(any) = rich.details.last_mut() {
            kind.clone_into(&mut any.type_url);
            any.value = value;
        }
    };
    add(TYPE, detail.encode_to_vec());
    if let Some(Kind::Busy(busy)) = &detail.kind {
        let mut retry = RetryInfo { retry_delay: Some(Default::default()) };
        if let Some(delay) = &mut retry.retry_delay {
            delay.nanos = i32::try_from(busy.retry_after_millis % 1_000).unwrap_or_default() * 1_000_000;
            delay.seconds = i64::try_from(busy.retry_after_millis / 1_000).unwrap_or(i64::MAX);
        }
        add(RETRY_TYPE, retry.encode_to_vec());
    }
    Status::with_details(code, message, rich.encode_to_vec().into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use keys::Timestamp;
    use store::types::ClusterVersion;

    #[test]
    fn every_error_has_its_kind_and_code() {
        let session = Timestamp(5);
        let nodes = vec![NodeId(1), NodeId(2)];
        let (needed, present) = (ClusterVersion(2), ClusterVersion(1));
        let cases: [(RequestError, Code, &str); 18] = [
            (RequestError::Invalid { what: "x".into() }, Code::InvalidArgument, "Invalid"),
            (RequestError::TooLarge { what: "a key", size: 9, limit: 8 }, Code::InvalidArgument, "TooLarge"),
            (RequestError::NotLeader { leader: Some(NodeId(2)) }, Code::Unavailable, "node-2"),
            (RequestError::NotLeader { leader: None }, Code::Unavailable, "NoLeader"),
            (RequestError::NoLeader, Code::Unavailable, "NoLeader"),
            (RequestError::Removed, Code::FailedPrecondition, "WrongCluster"),
            (RequestError::Busy { what: "x", delay_millis: 1_070 }, Code::ResourceExhausted, "1070"),
            (RequestError::TooOld { timestamp: session, oldest: session }, Code::OutOfRange, "oldest: 5"),
            (
                RequestError::InTheFuture { timestamp: session, latest: session },
                Code::OutOfRange,
                "latest: 5",
            ),
            (RequestError::TooStale, Code::FailedPrecondition, "TooStale"),
            (RequestError::SessionExpired { session }, Code::FailedPrecondition, "SessionExpired"),
            (
                RequestError::AlreadyAcknowledged { session, number: 1 },
                Code::InvalidArgument,
                "AlreadyAcknowledged",
            ),
            (RequestError::GivenUp { session, number: 1 }, Code::FailedPrecondition, "GivenUp"),
            (RequestError::NeedsUpgrade { needed, present }, Code::Unimplemented, "needed: 2, present: 1"),
            (RequestError::DiskReserve { nodes }, Code::ResourceExhausted, "[1, 2]"),
            (RequestError::OutcomeUnknown, Code::Unknown, "OutcomeUnknown"),
            (RequestError::SpansRanges { boundary: "m".into() }, Code::InvalidArgument, "boundary: b\"m\""),
            (RequestError::Busy { what: "x", delay_millis: 5 }, Code::ResourceExhausted, "Busy"),
        ];
        for (error, code, shown) in cases {
            let status = status(detail(&error, |node| Some(format!("node-{node}"))));
            assert_eq!(status.code(), code, "{error}");
            let names_leader = matches!(error, RequestError::NotLeader { leader: Some(_) });
            let message = if names_leader {
                "this node does not lead: ask node 2 at node-2".to_owned()
            } else {
                error.to_string()
            };
            assert_eq!(status.message(), message);
            assert!(!message.contains("Some") && !message.contains('['), "{message}");
            let rich = tonic_types::Status::decode(status.details()).unwrap();
            let first = ErrorDetail::decode(&rich.details[0].value[..]).unwrap();
            assert!(format!("{first:?}").contains(shown), "{first:?}");
            if let Some(retry) = rich.details.get(1) {
                let retry = RetryInfo::decode(&retry.value[..]).unwrap().retry_delay.unwrap();
                let millis = retry.seconds * 1_000 + i64::from(retry.nanos) / 1_000_000;
                assert!(millis == 1_070 || millis == 5);
            }
        }
    }
}

//! Errors as etcd's clients see them. They compare the texts, so those that begin with `etcdserver` must not change.

use access::Refusal;
use proto::v1::ErrorDetail;
use proto::v1::error_detail::Kind;
use store::command::etcd::Error;
use store::command::request::RequestError;
use tonic::{Code, Status};

/// Converts an error of the keyspace.
pub(super) fn status(error: Error) -> Status {
    let code = match error {
        Error::EmptyKey
        | Error::KeyNotFound
        | Error::TooManyOperations
        | Error::DuplicateKey
        | Error::TooLarge { .. }
        | Error::InvalidImport => Code::InvalidArgument,
        Error::Compacted | Error::FutureRevision | Error::TtlTooLarge => Code::OutOfRange,
        Error::LeaseNotFound => Code::NotFound,
        Error::LeaseExists | Error::NotImporting | Error::NotEmpty => Code::FailedPrecondition,
        Error::NotOwner => Code::PermissionDenied,
        Error::ResponseTooLarge { .. } => Code::ResourceExhausted,
        Error::Importing => Code::Unavailable,
    };
    Status::new(code, error.to_string())
}

/// Converts an error of the store, or of the way to the leader.
pub(super) fn of_detail(error: ErrorDetail) -> Status {
    match error.kind {
        _ if error.denied.is_some() => status(Error::NotOwner),
        Some(
            Kind::NoLeader(_) | Kind::NotLeader(_) | Kind::DeadlineExceeded(_) | Kind::OutcomeUnknown(_),
        ) => timed_out(),
        Some(Kind::Busy(_)) => too_many_requests(),
        Some(Kind::DiskReserve(_)) => Status::resource_exhausted("etcdserver: mvcc: database space exceeded"),
        Some(Kind::TooLarge(_)) => request_too_large(),
        // The client should try another member.
        Some(Kind::WrongCluster(_)) => Status::unavailable(error.message),
        Some(Kind::NeedsUpgrade(_)) => Status::failed_precondition(error.message),
        _ => Status::invalid_argument(error.message),
    }
}

pub(super) fn of_request(error: &RequestError) -> Status {
    of_detail(crate::errors::detail(error, |_| None))
}

/// The caller may not make the call, at least not here and now.
pub(crate) fn refused(refusal: Refusal) -> Status {
    match refusal {
        _ if refusal.is_temporary() => Status::unavailable(refusal.to_string()),
        Refusal::Token(_) => Status::unauthenticated("etcdserver: invalid auth token"),
        Refusal::Plain => Status::unauthenticated(refusal.to_string()),
        _ => status(Error::NotOwner),
    }
}

pub(super) fn no_leader() -> Status {
    Status::unavailable("etcdserver: no leader")
}

/// A write may still take effect.
pub(super) fn timed_out() -> Status {
    Status::unavailable("etcdserver: request timed out")
}

pub(super) fn stopped() -> Status {
    Status::unavailable("etcdserver: server stopped")
}

pub(super) fn too_many_requests() -> Status {
    Status::resource_exhausted("etcdserver: too many requests")
}

/// It has the code of a timeout, after which clients do not take a write for failed.
pub(super) fn response_dropped() -> Status {
    Status::unavailable(
        "the request was carried out, but this node has no memory for its response, because clients have not read \
         theirs: read the keys to see the result",
    )
}

pub(super) fn request_too_large() -> Status {
    Status::invalid_argument("etcdserver: request is too large")
}

pub(crate) fn message_too_large(size: usize, limit: usize) -> Status {
    Status::resource_exhausted(format!("grpc: received message larger than max ({size} vs. {limit})"))
}

/// The deadline of the caller has passed.
pub(crate) fn late() -> Status {
    Status::deadline_exceeded("context deadline exceeded")
}

pub(crate) fn unimplemented(path: &str) -> Status {
    let instead = match path.strip_prefix("/etcdserverpb.").and_then(|method| method.split_once('/')) {
        Some(("Auth", _)) => "it has no users, roles or passwords; grant rights with `kvctl access`",
        Some(("Cluster", _)) => "change its members with kvctl, or in the KvCluster resource",
        Some(("Maintenance", "Snapshot")) => "use `kvctl export --etcd` or `kvctl backup`",
        Some(("Maintenance", _)) => "administer it with kvctl",
        _ => "this port serves etcd's v3 API",
    };
    Status::unimplemented(format!("KvCluster does not support this call: {instead}"))
}

pub(super) fn mismatch() -> Status {
    Status::internal("the answer does not fit the request: this is a bug, please report it")
}

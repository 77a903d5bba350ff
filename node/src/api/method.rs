//! The methods of the `Kv` service.

use proto::v1::batch_item::Request;

/// The method that a request calls, which determines the type of the response.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Method {
    Get,
    Put,
    ConditionalPut,
    Delete,
    DeleteRange,
    Scan,
    Write,
    OpenSession,
    Hold,
    ReleaseHold,
    Settle,
    CloseSession,
    Begin,
    Claim,
    ReleaseClaims,
    Changes,
    KeepAlive,
    RaiseBarrier,
    Stage,
    Resolve,
    LockRows,
    RenewLocks,
    UnlockRows,
    EtcdCommand,
    /// Only for metrics: these are served without an executor.
    EtcdRead,
}

impl Method {
    /// The names of the methods in metrics, in the order of the variants.
    pub(super) const NAMES: [&str; 25] = [
        "get",
        "put",
        "conditional_put",
        "delete",
        "delete_range",
        "scan",
        "write",
        "open_session",
        "hold",
        "release_hold",
        "settle",
        "close_session",
        "begin",
        "claim",
        "release_claims",
        "changes",
        "keep_alive",
        "raise_barrier",
        "stage",
        "resolve",
        "lock_rows",
        "renew_locks",
        "unlock_rows",
        "etcd_command",
        "etcd_read",
    ];

    pub(crate) fn of(request: &Request) -> Self {
        match request {
            Request::Get(_) => Method::Get,
            Request::Put(_) => Method::Put,
            Request::ConditionalPut(_) => Method::ConditionalPut,
            Request::Delete(_) => Method::Delete,
            Request::DeleteRange(_) => Method::DeleteRange,
            Request::Scan(_) => Method::Scan,
            Request::Write(_) => Method::Write,
            Request::OpenSession(_) => Method::OpenSession,
            Request::Hold(_) => Method::Hold,
            Request::ReleaseHold(_) => Method::ReleaseHold,
            Request::Settle(_) => Method::Settle,
            Request::CloseSession(_) => Method::CloseSession,
            Request::Begin(_) => Method::Begin,
            Request::Claim(_) => Method::Claim,
            Request::ReleaseClaims(_) => Method::ReleaseClaims,
            Request::Changes(_) => Method::Changes,
            Request::KeepAlive(_) => Method::KeepAlive,
            Request::RaiseBarrier(_) => Method::RaiseBarrier,
            Request::Stage(_) => Method::Stage,
            Request::Resolve(_) => Method::Resolve,
            Request::LockRows(_) => Method::LockRows,
            Request::RenewLocks(_) => Method::RenewLocks,
            Request::UnlockRows(_) => Method::UnlockRows,
            Request::Etcd(_) => Method::EtcdCommand,
        }
    }

    /// Returns whether only a leader can serve the method.
    pub(super) fn needs_leader(self) -> bool {
        !matches!(self, Method::Get | Method::Scan | Method::Begin)
    }

    /// Returns whether the method may change what is stored, so that a lost response leaves its outcome unknown.
    pub(crate) fn is_write(self) -> bool {
        self.needs_leader()
            && !matches!(self, Method::Claim | Method::ReleaseClaims | Method::Changes | Method::KeepAlive)
            && !matches!(self, Method::LockRows | Method::RenewLocks | Method::UnlockRows)
    }
}

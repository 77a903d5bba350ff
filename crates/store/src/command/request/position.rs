//! The position of a request in the key space, which decides the range that serves it.

use keys::{KeyPosition, LOWEST_KEY};

use super::{Operation, Query, Request, Write};

impl Query {
    /// Returns where the read begins.
    #[must_use]
    pub fn position(&self) -> KeyPosition<'_> {
        match self {
            Query::Get { key } => KeyPosition::at(key),
            Query::Scan(scan) if scan.reverse => KeyPosition::before(&scan.end),
            Query::Scan(scan) => KeyPosition::at(&scan.start),
            Query::Changes(changes) => KeyPosition::at(&changes.keys.start),
        }
    }
}

impl Operation {
    /// Returns its key, or the start of its keys.
    pub(crate) fn key(&self) -> &[u8] {
        let (Operation::Put { key, .. }
        | Operation::PutWithTtl { key, .. }
        | Operation::Delete { key }
        | Operation::DeleteRange { start: key, .. }) = self;
        key
    }
}

impl Write {
    /// Returns the lowest key of the operations, or else of the conditions. A retry may list them in another order, and
    /// must still reach the range with the outcome.
    #[must_use]
    pub fn first_key(&self) -> &[u8] {
        let tested = || self.conditions.iter().map(|condition| &condition.key[..]).min();
        self.operations.iter().map(Operation::key).min().or_else(tested).unwrap_or_default().max(LOWEST_KEY)
    }
}

impl Request {
    /// Returns the position of the request, or `None` if it concerns the whole cluster.
    #[must_use]
    pub fn position(&self) -> Option<KeyPosition<'_>> {
        match self {
            Request::Write(write) => Some(KeyPosition::At(write.first_key())),
            Request::Read(read) => Some(read.query.position()),
            Request::Settle { key, .. } => (!key.is_empty()).then(|| KeyPosition::at(key)),
            Request::Split { key } | Request::Unpin { key } | Request::ReleaseClaims { key, .. } => {
                Some(KeyPosition::at(key))
            }
            Request::KeepAlive(lease) => Some(KeyPosition::at(&lease.key)),
            Request::Claim { access, .. } => Some(KeyPosition::at(&access.keys.start)),
            Request::TxnStep(message) => Some(KeyPosition::at(&message.to)),
            Request::Stage(stage) => Some(KeyPosition::at(stage.first_key())),
            Request::Resolve { keys, .. } => Some(KeyPosition::at(&keys.start)),
            Request::LockRows(request) => Some(KeyPosition::at(request.first_key())),
            Request::RenewLocks(locks) => {
                Some(KeyPosition::at(locks.first().map_or(&[][..], |(key, _)| key)))
            }
            Request::UnlockRows(request) => Some(KeyPosition::at(&request.key)),
            Request::Begin
            | Request::CatchUp
            | Request::ChangeLayout(_)
            | Request::OpenSession
            | Request::CloseSession { .. }
            | Request::Hold { .. }
            | Request::ReleaseHold { .. }
            | Request::RaiseBarrier(_)
            | Request::Etcd(_)
            | Request::SetBookmark { .. }
            | Request::SetPolicy { .. } => None,
        }
    }
}

//! The place of a request in the key space, which decides the range that serves it.

use super::{Operation, Query, Request, Write};
use crate::types::{LOWEST_KEY, Place};

impl Query {
    /// Returns where the read begins.
    #[must_use]
    pub fn place(&self) -> Place<'_> {
        match self {
            Query::Get { key } => Place::at(key),
            Query::Scan(scan) if scan.reverse => Place::before(&scan.end),
            Query::Scan(scan) => Place::at(&scan.start),
            Query::Changes(changes) => Place::at(&changes.keys.start),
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
    /// Returns the place of the request, or `None` if it concerns the whole cluster.
    #[must_use]
    pub fn place(&self) -> Option<Place<'_>> {
        match self {
            Request::Write(write) => Some(Place::At(write.first_key())),
            Request::Read(read) => Some(read.query.place()),
            Request::Settle { key, .. } => (!key.is_empty()).then(|| Place::at(key)),
            Request::Split { key } | Request::Unpin { key } | Request::ReleaseClaims { key, .. } => {
                Some(Place::at(key))
            }
            Request::KeepAlive(lease) => Some(Place::at(&lease.key)),
            Request::Claim { access, .. } => Some(Place::at(&access.keys.start)),
            Request::TxnStep(message) => Some(Place::at(&message.to)),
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

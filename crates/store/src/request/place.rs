//! The place of a request in the key space, which decides the range that serves it.

use std::ops::Bound;

use super::{Operation, Query, Request, Write};

/// The lowest valid key. The system range ends here, so it has no keys.
pub const LOWEST_KEY: &[u8] = &[0];

/// A place in the key space.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Place<'a> {
    /// This key.
    At(&'a [u8]),
    /// The keys just below this one.
    Below(&'a [u8]),
    /// The highest keys.
    End,
}

impl<'a> Place<'a> {
    /// Returns the place of a key or of a start bound, which may be empty.
    #[must_use]
    pub fn at(key: &'a [u8]) -> Self {
        Place::At(key.max(LOWEST_KEY))
    }

    /// Returns whether the place is between `start` and `end` (exclusive; empty for no upper bound).
    #[must_use]
    pub fn is_within(self, start: &[u8], end: &[u8]) -> bool {
        match self {
            Place::At(key) => start <= key && (end.is_empty() || key < end),
            Place::Below(key) => start < key && (end.is_empty() || key <= end),
            Place::End => end.is_empty(),
        }
    }

    /// Returns the upper bound for the start of a range that has this place.
    pub(crate) fn last_start(self) -> Bound<&'a [u8]> {
        match self {
            Place::At(key) => Bound::Included(key),
            Place::Below(key) => Bound::Excluded(key),
            Place::End => Bound::Unbounded,
        }
    }

    /// Returns the place of the last keys before an end bound, which may be empty.
    #[must_use]
    pub fn before(end: &'a [u8]) -> Self {
        match end {
            [] => Place::End,
            LOWEST_KEY => Place::At(end),
            _ => Place::Below(end),
        }
    }
}

impl Query {
    /// Returns where the read begins.
    #[must_use]
    pub fn place(&self) -> Place<'_> {
        match self {
            Query::Get { key } => Place::at(key),
            Query::Scan(scan) if scan.reverse => Place::before(&scan.end),
            Query::Scan(scan) => Place::at(&scan.start),
        }
    }
}

impl Operation {
    /// Returns its key, or the start of its keys.
    pub(crate) fn key(&self) -> &[u8] {
        let (Operation::Put { key, .. }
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
            Request::Claim { access, .. } => Some(Place::at(&access.keys.start)),
            Request::Step(message) => Some(Place::at(&message.to)),
            Request::Begin
            | Request::CatchUp
            | Request::ChangeLayout(_)
            | Request::OpenSession
            | Request::CloseSession { .. }
            | Request::Hold { .. }
            | Request::ReleaseHold { .. }
            | Request::SetPolicy { .. } => None,
        }
    }
}

//! Where among the keys a request is served.

use bytes::Bytes;
use proto::v1::batch_item::Request;

/// The lowest valid key.
const FIRST_KEY: &[u8] = &[0];

/// Determines the range that serves a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Target<'a> {
    /// The range that has this key.
    At(&'a [u8]),
    /// The range that has the keys just below this one. If it is empty, the last range.
    Below(&'a [u8]),
}

impl<'a> Target<'a> {
    /// Returns the target of a request, or `None` if it is about the cluster as a whole.
    pub(crate) fn of(request: &'a Request) -> Option<Self> {
        match request {
            Request::Scan(scan) if scan.reverse => Some(Target::Below(&scan.end)),
            _ => first_key(request).map(|key| Target::At(key)),
        }
    }

    /// Returns true if this target lies among the keys from `start` on.
    pub(crate) fn is_from(self, start: &[u8]) -> bool {
        match self {
            Target::At(key) => start <= key,
            Target::Below(end) => end.is_empty() || start < end,
        }
    }
}

/// Returns the key whose range records the outcome of a write. It is a copy, so that it keeps no larger buffer alive.
pub(crate) fn outcome_key(write: &Request) -> Bytes {
    Bytes::copy_from_slice(first_key(write).filter(|key| !key.is_empty()).map_or(FIRST_KEY, |key| key))
}

fn first_key(request: &Request) -> Option<&Bytes> {
    Some(match request {
        Request::Get(get) => &get.key,
        Request::Put(put) => &put.key,
        Request::ConditionalPut(put) => &put.key,
        Request::Delete(delete) => &delete.key,
        Request::DeleteRange(delete) => &delete.start,
        Request::Scan(scan) => &scan.start,
        Request::Changes(changes) => &changes.start,
        Request::KeepAlive(lease) => &lease.key,
        Request::Settle(settle) => &settle.key,
        Request::Claim(claim) => &claim.key,
        Request::ReleaseClaims(release) => &release.key,
        Request::Write(write) => write.anchor()?,
        Request::Stage(stage) => stage.first_key()?,
        Request::Resolve(resolve) => &resolve.start,
        Request::LockRows(asked) => &asked.keys.first()?.key,
        Request::RenewLocks(asked) => &asked.locks.first()?.key,
        Request::UnlockRows(asked) => &asked.key,
        Request::Begin(_)
        | Request::OpenSession(_)
        | Request::CloseSession(_)
        | Request::RaiseBarrier(_)
        | Request::Etcd(_)
        | Request::Hold(_)
        | Request::ReleaseHold(_) => return None,
    })
}

#[cfg(test)]
mod tests {
    use proto::v1::WriteRequest;

    use super::*;
    use crate::query::{Test, Write};

    #[test]
    fn outcome_lies_under_the_lowest_operation_or_else_the_lowest_condition() {
        let key = |Write { conditions, operations, .. }| {
            outcome_key(&Request::Write(WriteRequest { conditions, operations, ..WriteRequest::default() }))
        };
        let check = Write::new().when("c", Test::Exists).when("a", Test::Absent);
        assert_eq!(key(check.clone()), "a");
        assert_eq!(key(check.clone().delete("z").put("b", "")), "b");
        assert_eq!(key(check.clone().delete_range("m", "")), "m");
        assert_eq!(key(check.delete_range("", "m")), FIRST_KEY);
    }
}

//! The rights that requests need.

use proto::admin::v1::Verb;
use proto::v1::LockOwner;
use proto::v1::batch_item::Request;
use proto::v1::condition::Test;
use proto::v1::operation::Kind;

use crate::mutant::{Mutant, planted};

/// A right that a call needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Need<'a> {
    /// A right on one key.
    Key(Verb, &'a [u8]),
    /// A right on all keys from a start up to an end. An empty end means no upper bound.
    Range(Verb, &'a [u8], &'a [u8]),
    /// One of these rights, on any keys.
    AnyOf(&'static [Verb]),
}

/// Readers need sessions too, because clients send a write that has only conditions in one.
const SESSION: Need<'_> = Need::AnyOf(&[Verb::Write, Verb::Read]);

/// The key of the version of SQL's catalog. Whoever may change that may raise the barrier, which stands for it.
const SQL_VERSION: &[u8] = b"\xffsql/v";

impl Need<'_> {
    /// The right to administer the cluster.
    pub const ADMIN: Self = Self::AnyOf(&[Verb::Admin]);
    /// Any right on the keys of etcd's API.
    pub const ETCD: Self = Self::AnyOf(&[Verb::EtcdRead, Verb::EtcdWrite]);
}

/// Returns the name of a right in messages and files.
#[must_use]
pub fn verb_name(verb: Verb) -> &'static str {
    match verb {
        Verb::Unspecified => "",
        Verb::Read => "read",
        Verb::Write => "write",
        Verb::Admin => "admin",
        Verb::EtcdRead => "etcd-read",
        Verb::EtcdWrite => "etcd-write",
    }
}

/// Returns the need for a right on one key, or on a span if there is an end.
fn on_keys<'a>(verb: Verb, key: &'a [u8], end: Option<&'a [u8]>) -> Need<'a> {
    end.map_or(Need::Key(verb, key), |end| Need::Range(verb, key, end))
}

/// Passes everything that a request needs to `check`, until that fails.
pub(crate) fn each<E>(request: &Request, check: impl Fn(Need<'_>) -> Result<(), E>) -> Result<(), E> {
    // A condition that fails returns the value of its key, or names a key of its span.
    let condition = |key: &[u8], end: Option<&[u8]>| {
        if planted(Mutant::ConditionUnchecked) { Ok(()) } else { check(on_keys(Verb::Read, key, end)) }
    };
    // A check shows something about its key, and even a shared lock keeps writers out.
    let lock = |key: &[u8], end: Option<&[u8]>| {
        [Verb::Write, Verb::Read].into_iter().try_for_each(|verb| check(on_keys(verb, key, end)))
    };
    let record = |owner: &Option<LockOwner>| lock(owner.as_ref().map_or(&[][..], |of| &of.record), None);
    match request {
        Request::Get(get) => check(Need::Key(Verb::Read, &get.key)),
        Request::Scan(scan) => check(Need::Range(Verb::Read, &scan.start, &scan.end)),
        Request::Changes(changes) => check(Need::Range(Verb::Read, &changes.start, &changes.end)),
        Request::KeepAlive(lease) => check(Need::Key(Verb::Write, &lease.key)),
        Request::Put(put) => check(Need::Key(Verb::Write, &put.key)),
        Request::ConditionalPut(put) => {
            check(Need::Key(Verb::Write, &put.key)).and_then(|()| condition(&put.key, None))
        }
        Request::Delete(delete) => check(Need::Key(Verb::Write, &delete.key)),
        Request::DeleteRange(delete) => check(Need::Range(Verb::Write, &delete.start, &delete.end)),
        Request::Write(write) => {
            write.conditions.iter().try_for_each(|tested| match &tested.test {
                Some(Test::Unchanged(read)) => condition(&tested.key, read.end.as_deref()),
                // It ends the lock.
                Some(Test::Held(_)) => lock(&tested.key, None),
                // Every read shows the barrier.
                Some(Test::BarrierAtMost(_)) => Ok(()),
                _ => condition(&tested.key, None),
            })?;
            write.operations.iter().filter_map(|operation| operation.kind.as_ref()).try_for_each(|kind| {
                check(match kind {
                    Kind::Put(put) => Need::Key(Verb::Write, &put.key),
                    Kind::PutWithTtl(put) => Need::Key(Verb::Write, &put.key),
                    Kind::Delete(delete) => Need::Key(Verb::Write, &delete.key),
                    Kind::DeleteRange(delete) => Need::Range(Verb::Write, &delete.start, &delete.end),
                })
            })?;
            // Even an empty write can ask for an outcome in a session.
            check(SESSION)
        }
        // Even a shared claim makes writers wait.
        Request::Claim(claim) => check(on_keys(Verb::Write, &claim.key, claim.end.as_deref())),
        Request::ReleaseClaims(release) => check(Need::Key(Verb::Write, &release.key)),
        Request::Begin(_) | Request::OpenSession(_) | Request::Settle(_) | Request::CloseSession(_) => {
            check(SESSION)
        }
        Request::RaiseBarrier(_) => check(Need::Key(Verb::Write, SQL_VERSION)),
        Request::Stage(stage) => {
            stage.keys.iter().try_for_each(|staged| lock(&staged.key, None))?;
            stage.spans.iter().try_for_each(|span| lock(&span.start, Some(&span.end)))?;
            record(&stage.owner)
        }
        Request::Resolve(resolve) => {
            lock(&resolve.start, Some(&resolve.end)).and_then(|()| record(&resolve.owner))
        }
        // These return keys and sessions from anywhere in the range, or end locks there.
        Request::LockRows(_) | Request::RenewLocks(_) | Request::UnlockRows(_) => {
            lock(proto::sql::PREFIX, Some(proto::sql::END))
        }
        Request::Hold(_) | Request::ReleaseHold(_) => check(Need::AnyOf(&[Verb::Read])),
        // Its keys are checked once it is decoded.
        Request::Etcd(_) => check(Need::ETCD),
    }
}

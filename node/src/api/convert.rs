//! Converts requests and responses between protobuf and the store, without copying keys and values.

use std::time::Duration;

use bytes::Bytes;
use keys::{Bounds, Timestamp};
use proto::v1;
use proto::v1::batch_item::Request as ProtoRequest;
use proto::v1::batch_result::Result as ProtoResult;
use proto::v1::condition::Test as ProtoTest;
use proto::v1::consistency::Level;
use proto::v1::operation::Kind as ProtoOperation;
use storage::Ttl;
use store::command::request::{
    Attempt, Changes, Condition, Consistency, Content, Event, LONGEST_WAIT, LeaseId, Operation, Page, Query,
    Read, Request, RequestError, Response, Scan, Test, Versioned, Write, WriteOutcome,
};
use store::command::transaction::{Access, Keys, Priority};

use super::method::Method;
use super::row_locks;
use super::staging;
use crate::errors::invalid;
use crate::etcd::wire;

/// The maximum staleness that a read may allow.
const MAX_STALE: Duration = Duration::from_secs(600);

type Refused = v1::ErrorDetail;

/// Refuses a request with too many parts before they are converted, with the same error as the store.
pub(super) fn check_counts(request: &ProtoRequest, limit: usize) -> Result<(), RequestError> {
    let counts = match request {
        ProtoRequest::Write(write) => &[
            ("the number of conditions", write.conditions.len()),
            ("the number of operations", write.operations.len()),
        ][..],
        ProtoRequest::Stage(stage) => &[("the number of staged keys", stage.keys.len())],
        ProtoRequest::LockRows(asked) => &[("the number of locked keys", asked.keys.len())],
        ProtoRequest::RenewLocks(asked) => &[("the number of locked keys", asked.locks.len())],
        _ => &[],
    };
    match counts.iter().find(|(_, size)| *size > limit) {
        Some(&(what, size)) => Err(RequestError::TooLarge { what, size, limit }),
        None => Ok(()),
    }
}

/// Converts a request.
pub(super) fn request(request: ProtoRequest) -> Result<Request, Refused> {
    Ok(match request {
        ProtoRequest::Get(get) => {
            no_keyspace(&get.keyspace)?;
            let query = Query::Get { key: get.key };
            let consistency = match consistency(get.consistency)? {
                Consistency::Linearizable if get.omit_timestamp => Consistency::Latest,
                asked => asked,
            };
            Request::Read(Read { query, consistency })
        }
        ProtoRequest::Scan(scan) => {
            no_keyspace(&scan.keyspace)?;
            let consistency = consistency(scan.consistency)?;
            let limit = usize::try_from(scan.limit).unwrap_or(usize::MAX);
            let v1::ScanRequest { start, end, reverse, keys_only, .. } = scan;
            let query = Query::Scan(Scan { start, end, reverse, limit, keys_only });
            Request::Read(Read { query, consistency })
        }
        ProtoRequest::Put(put) => {
            no_keyspace(&put.keyspace)?;
            let operation = Operation::Put { key: put.key, value: put.value };
            write(Vec::new(), vec![operation], put.attempt)
        }
        ProtoRequest::ConditionalPut(put) => {
            no_keyspace(&put.keyspace)?;
            let asked = put
                .condition
                .ok_or_else(|| invalid("condition is missing: use Put to set a key unconditionally"))?;
            if !asked.key.is_empty() {
                return Err(invalid(
                    "condition.key is not empty: the condition always applies to the key of the request",
                ));
            }
            if let Some(ProtoTest::Unchanged(_)) = asked.test {
                return Err(invalid("ConditionalPut cannot test unchanged: use Write"));
            }
            if let Some(ProtoTest::BarrierAtMost(_)) = asked.test {
                return Err(invalid("ConditionalPut cannot test the barrier: use Write"));
            }
            if let Some(ProtoTest::Held(_)) = asked.test {
                return Err(invalid("ConditionalPut cannot test a row lock: use Write"));
            }
            let condition = Condition { key: put.key.clone(), test: test(asked.test)? };
            let operation = Operation::Put { key: put.key, value: put.value };
            write(vec![condition], vec![operation], put.attempt)
        }
        ProtoRequest::Delete(delete) => {
            no_keyspace(&delete.keyspace)?;
            let operation = Operation::Delete { key: delete.key };
            write(Vec::new(), vec![operation], delete.attempt)
        }
        ProtoRequest::DeleteRange(delete) => {
            no_keyspace(&delete.keyspace)?;
            let operation = Operation::DeleteRange { start: delete.start, end: delete.end };
            write(Vec::new(), vec![operation], delete.attempt)
        }
        ProtoRequest::Write(asked) => {
            no_keyspace(&asked.keyspace)?;
            let conditions = asked.conditions.into_iter().map(condition).collect::<Result<_, _>>()?;
            let operations: Vec<_> = asked.operations.into_iter().map(operation).collect::<Result<_, _>>()?;
            // Otherwise a caller that may only read could pose as the oldest, and keep aborting the writers.
            let priority = asked.priority.map(priority).transpose()?.filter(|_| !operations.is_empty());
            let (attempt, claims_on_conflict) = (asked.attempt.map(attempt), asked.claims_on_conflict);
            if claims_on_conflict && asked.priority.is_none() {
                return Err(invalid("claims_on_conflict needs a priority, which identifies the transaction"));
            }
            let frees_space = asked.frees_space;
            if frees_space && !operations.iter().all(may_use_reserve) {
                return Err(invalid("frees_space is only for writes that set keys of SQL: leave it out"));
            }
            let mut write =
                Write { conditions, operations, attempt, priority, claims_on_conflict, frees_space };
            anchor_barrier_tests(&mut write)?;
            Request::Write(write)
        }
        ProtoRequest::Changes(asked) => {
            no_keyspace(&asked.keyspace)?;
            let v1::ChangesRequest { start, end, after, until, keys_only, wait_millis, .. } = asked;
            let wait = Duration::from_millis(wait_millis.into());
            if wait > LONGEST_WAIT {
                let most = LONGEST_WAIT.as_millis();
                return Err(invalid(format!("wait_millis is {wait_millis}: it must be at most {most}")));
            }
            Changes { keys: Bounds { start, end }, after: Timestamp(after), keys_only, wait }
                .request(until.map(Timestamp))
        }
        ProtoRequest::KeepAlive(lease) => {
            no_keyspace(&lease.keyspace)?;
            if lease.version == 0 {
                return Err(invalid("version is missing: set the timestamp of the put that began the lease"));
            }
            Request::KeepAlive(LeaseId { key: lease.key, version: Timestamp(lease.version) })
        }
        ProtoRequest::Begin(begin) => {
            no_keyspace(&begin.keyspace)?;
            Request::Begin
        }
        ProtoRequest::Claim(claim) => {
            no_keyspace(&claim.keyspace)?;
            let access =
                Access { keys: Keys { start: claim.key, end: claim.end }, is_exclusive: !claim.shared };
            Request::Claim { priority: priority(claim.priority.unwrap_or_default())?, access }
        }
        ProtoRequest::ReleaseClaims(release) => {
            no_keyspace(&release.keyspace)?;
            Request::ReleaseClaims {
                priority: priority(release.priority.unwrap_or_default())?,
                key: release.key,
            }
        }
        ProtoRequest::OpenSession(open) => {
            no_keyspace(&open.keyspace)?;
            Request::OpenSession
        }
        ProtoRequest::Hold(hold) => {
            no_keyspace(&hold.keyspace)?;
            if hold.duration_millis == 0 {
                return Err(invalid("duration_millis is 0: set how long to hold the timestamp"));
            }
            let duration = Duration::from_millis(hold.duration_millis);
            Request::Hold { timestamp: Timestamp(hold.timestamp), duration }
        }
        ProtoRequest::ReleaseHold(release) => {
            no_keyspace(&release.keyspace)?;
            Request::ReleaseHold { id: release.hold }
        }
        ProtoRequest::RaiseBarrier(raise) => {
            no_keyspace(&raise.keyspace)?;
            // The barrier never falls, so those who count with it need room above.
            if raise.barrier > 1 << 62 {
                return Err(invalid("barrier exceeds 2^62: raise it to the next version of what it guards"));
            }
            Request::RaiseBarrier(raise.barrier)
        }
        ProtoRequest::Stage(asked) => staging::stage(asked)?,
        ProtoRequest::Resolve(asked) => staging::resolve(asked)?,
        ProtoRequest::LockRows(asked) => row_locks::lock(asked)?,
        ProtoRequest::RenewLocks(asked) => row_locks::renew(asked)?,
        ProtoRequest::UnlockRows(asked) => row_locks::unlock(asked)?,
        ProtoRequest::Etcd(command) => Request::Etcd(Box::new(wire::unpack(&command)?)),
        ProtoRequest::Settle(settle) => {
            no_keyspace(&settle.keyspace)?;
            let asked = settle
                .attempt
                .ok_or_else(|| invalid("attempt is missing: set the session and the number of the write"))?;
            Request::Settle { attempt: attempt(asked), key: settle.key }
        }
        ProtoRequest::CloseSession(close) => {
            no_keyspace(&close.keyspace)?;
            Request::CloseSession { session: Timestamp(close.session) }
        }
    })
}

/// Only SQL has to store something in order to free space. Other clients must not use up what it needs for that.
fn may_use_reserve(operation: &Operation) -> bool {
    match operation {
        Operation::Put { key, .. } | Operation::PutWithTtl { key, .. } => key.starts_with(proto::sql::PREFIX),
        Operation::Delete { .. } | Operation::DeleteRange { .. } => true,
    }
}

/// Gives the conditions on the barrier the key that the store expects.
fn anchor_barrier_tests(write: &mut Write) -> Result<(), Refused> {
    let is_on_barrier = |condition: &Condition| matches!(condition.test, Test::BarrierAtMost(_));
    if !write.conditions.iter().any(is_on_barrier) {
        return Ok(());
    }
    if write.operations.is_empty() {
        return Err(invalid("barrier_at_most needs an operation: to learn the barrier, read a key"));
    }
    let anchor = Bytes::copy_from_slice(write.first_key());
    for condition in write.conditions.iter_mut().filter(|condition| is_on_barrier(condition)) {
        if !std::mem::replace(&mut condition.key, anchor.clone()).is_empty() {
            return Err(invalid("a condition with barrier_at_most has a key: leave it empty"));
        }
    }
    Ok(())
}

pub(super) fn no_keyspace(keyspace: &str) -> Result<(), Refused> {
    if keyspace.is_empty() {
        return Ok(());
    }
    Err(invalid(format!("keyspace is {keyspace:?}: there is only one keyspace yet, leave it empty")))
}

fn consistency(asked: Option<v1::Consistency>) -> Result<Consistency, Refused> {
    let Some(v1::Consistency { level }) = asked else { return Ok(Consistency::Linearizable) };
    match level {
        // The level may be one that this version does not know.
        None => Err(invalid("consistency has no level: set one, or leave consistency out")),
        Some(Level::Linearizable(_)) => Ok(Consistency::Linearizable),
        Some(Level::SnapshotTimestamp(timestamp)) => Ok(Consistency::Snapshot(Timestamp(timestamp))),
        Some(Level::StaleWithinMillis(millis)) => {
            let bound = Duration::from_millis(millis);
            if bound > MAX_STALE {
                let most = MAX_STALE.as_millis();
                return Err(invalid(format!("stale_within_millis is {millis}: it must be at most {most}")));
            }
            Ok(Consistency::Stale(bound))
        }
    }
}

fn write(conditions: Vec<Condition>, operations: Vec<Operation>, asked: Option<v1::Attempt>) -> Request {
    Request::Write(Write { conditions, operations, attempt: asked.map(attempt), ..Write::default() })
}

fn priority(asked: v1::Priority) -> Result<Priority, Refused> {
    if asked.age == 0 {
        return Err(invalid(
            "priority.age is missing: set the timestamp at which the transaction first began",
        ));
    }
    Ok(Priority { age: Timestamp(asked.age), id: asked.id })
}

fn attempt(asked: v1::Attempt) -> Attempt {
    let v1::Attempt { session, number, acknowledged_below, .. } = asked;
    Attempt { session: Timestamp(session), number, acknowledged_below }
}

fn condition(asked: v1::Condition) -> Result<Condition, Refused> {
    Ok(Condition { key: asked.key, test: test(asked.test)? })
}

fn test(asked: Option<ProtoTest>) -> Result<Test, Refused> {
    Ok(match asked {
        Some(ProtoTest::Exists(true)) => Test::Exists,
        Some(ProtoTest::Exists(false)) => Test::Absent,
        Some(ProtoTest::Value(value)) => Test::ValueIs(value),
        Some(ProtoTest::Version(version)) => Test::VersionIs(Timestamp(version)),
        Some(ProtoTest::Unchanged(read)) => Test::Unchanged { since: Timestamp(read.since), end: read.end },
        Some(ProtoTest::BarrierAtMost(barrier)) => Test::BarrierAtMost(barrier),
        Some(ProtoTest::Held(held)) => Test::Held(row_locks::held(held)?),
        None => return Err(invalid("a condition has no test: set exists, value, version or unchanged")),
    })
}

fn operation(asked: v1::Operation) -> Result<Operation, Refused> {
    Ok(match asked.kind {
        Some(ProtoOperation::Put(put)) => Operation::Put { key: put.key, value: put.value },
        Some(ProtoOperation::PutWithTtl(put)) => {
            let millis = put.ttl_millis;
            let too_long = |_| invalid(format!("ttl_millis is {millis}: it must be at most a day"));
            let ttl = Ttl::from_millis(u32::try_from(millis).map_err(too_long)?);
            let ttl =
                ttl.ok_or_else(|| invalid("ttl_millis is 0: use put for a key that does not expire"))?;
            Operation::PutWithTtl { key: put.key, value: put.value, ttl }
        }
        Some(ProtoOperation::Delete(delete)) => Operation::Delete { key: delete.key },
        Some(ProtoOperation::DeleteRange(delete)) => {
            Operation::DeleteRange { start: delete.start, end: delete.end }
        }
        None => {
            return Err(invalid("an operation has no kind: set put, put_with_ttl, delete or delete_range"));
        }
    })
}

/// Converts the response to a request of `method`. Returns `None` if the response does not fit the method, which is a bug.
pub(super) fn response(method: Method, reply: Response, session_expiry: Duration) -> Option<ProtoResult> {
    Some(match (method, reply) {
        (Method::Get, Response::Value { timestamp, found }) => {
            let ttl_millis = ttl_millis(found.as_ref().and_then(|found| found.ttl));
            ProtoResult::Get(v1::GetResponse {
                value: found.map(versioned),
                timestamp: timestamp.0,
                ttl_millis,
                barrier: 0,
            })
        }
        (Method::Changes, Response::Changes(page)) => ProtoResult::Changes(v1::ChangesResponse {
            events: page.events.into_iter().map(event).collect(),
            closed: page.closed.0,
            resume: page.resume,
            ends_range: page.ends_range,
        }),
        (Method::KeepAlive, Response::KeptAlive(ttl)) => ProtoResult::KeepAlive(v1::KeepAliveResponse {
            alive: ttl.is_some(),
            ttl_millis: ttl_millis(ttl),
        }),
        (Method::Scan, Response::Page { timestamp, page }) => ProtoResult::Scan(page_of(timestamp, page)),
        (Method::OpenSession, Response::Session(session)) => {
            ProtoResult::OpenSession(v1::OpenSessionResponse {
                session: session.0,
                expires_after_millis: u64::try_from(session_expiry.as_millis()).unwrap_or(u64::MAX),
            })
        }
        (Method::Hold, Response::Hold { id }) => ProtoResult::Hold(v1::HoldResponse { hold: id }),
        (Method::ReleaseHold, Response::Done) => ProtoResult::ReleaseHold(v1::ReleaseHoldResponse {}),
        (Method::RaiseBarrier, Response::Done) => ProtoResult::RaiseBarrier(v1::RaiseBarrierResponse {}),
        (Method::EtcdCommand, Response::Etcd(outcome)) => {
            ProtoResult::Etcd(wire::Outcome::of(*outcome).pack())
        }
        (Method::CloseSession, Response::Done) => ProtoResult::CloseSession(v1::CloseSessionResponse {}),
        (Method::Settle, Response::Settled(outcome)) => {
            ProtoResult::Settle(v1::SettleResponse { answer: outcome.map(of_any_write) })
        }
        (Method::Begin, Response::Begun(timestamp)) => {
            ProtoResult::Begin(v1::BeginResponse { timestamp: timestamp.0 })
        }
        (Method::Claim, Response::Claimed { timestamp, resume }) => {
            ProtoResult::Claim(v1::ClaimResponse { timestamp: timestamp.0, resume })
        }
        (Method::ReleaseClaims, Response::Done) => ProtoResult::ReleaseClaims(v1::ReleaseClaimsResponse {}),
        (Method::Stage, Response::Staged { timestamp, has_conflict, resume }) => {
            ProtoResult::Stage(v1::StageResponse { timestamp: timestamp.0, has_conflict, resume })
        }
        (Method::Resolve, Response::Resolved { resume }) => {
            ProtoResult::Resolve(v1::ResolveResponse { resume })
        }
        (Method::LockRows, Response::Locked(locked)) => ProtoResult::LockRows(row_locks::locked(locked)),
        (Method::RenewLocks, Response::Renewed(renewals)) => {
            ProtoResult::RenewLocks(row_locks::renewed(&renewals))
        }
        (Method::UnlockRows, Response::Unlocked { resume }) => {
            // The key of a split is as secret as any other.
            let resume = resume.filter(|split| split.starts_with(proto::sql::PREFIX));
            ProtoResult::UnlockRows(v1::UnlockRowsResponse { resume })
        }
        (method, Response::Write(outcome)) => return of_write(method, outcome),
        _ => return None,
    })
}

fn of_any_write(outcome: WriteOutcome) -> v1::WriteResponse {
    match outcome {
        WriteOutcome::Written { timestamp, deleted } => {
            v1::WriteResponse { failure: None, timestamp: timestamp.0, deleted }
        }
        WriteOutcome::ConditionFailed { timestamp, index, version, value } => {
            let current = value.map(|value| v1::VersionedValue { value, version: version.0 });
            let failure = Some(v1::ConditionFailure { index, current, conflict: None });
            v1::WriteResponse { failure, timestamp: timestamp.0, deleted: 0 }
        }
        WriteOutcome::Conflict { timestamp, index, key, version } => {
            let conflict = Some(v1::Conflict { key, version: version.0 });
            let failure = Some(v1::ConditionFailure { index, current: None, conflict });
            v1::WriteResponse { failure, timestamp: timestamp.0, deleted: 0 }
        }
    }
}

fn of_write(method: Method, outcome: WriteOutcome) -> Option<ProtoResult> {
    let v1::WriteResponse { failure, timestamp, deleted } = of_any_write(outcome);
    Some(match method {
        Method::Put => ProtoResult::Put(v1::PutResponse { timestamp }),
        Method::ConditionalPut => {
            ProtoResult::ConditionalPut(v1::ConditionalPutResponse { failure, timestamp })
        }
        Method::Delete => ProtoResult::Delete(v1::DeleteResponse { deleted: deleted > 0, timestamp }),
        Method::DeleteRange => ProtoResult::DeleteRange(v1::DeleteRangeResponse { deleted, timestamp }),
        Method::Write => ProtoResult::Write(v1::WriteResponse { failure, timestamp, deleted }),
        Method::Get
        | Method::Scan
        | Method::OpenSession
        | Method::Hold
        | Method::ReleaseHold
        | Method::Settle
        | Method::CloseSession
        | Method::Begin
        | Method::Claim
        | Method::ReleaseClaims
        | Method::Changes
        | Method::KeepAlive
        | Method::EtcdCommand
        | Method::EtcdRead
        | Method::Stage
        | Method::Resolve
        | Method::LockRows
        | Method::RenewLocks
        | Method::UnlockRows
        | Method::RaiseBarrier => return None,
    })
}

fn versioned(found: Versioned) -> v1::VersionedValue {
    v1::VersionedValue { value: found.value, version: found.version.0 }
}

fn ttl_millis(ttl: Option<Ttl>) -> u64 {
    ttl.map_or(0, |ttl| ttl.millis().into())
}

pub(super) fn event(Event { key, version, content }: Event) -> v1::Event {
    let event = v1::Event { key, version: version.0, ..v1::Event::default() };
    match content {
        Content::Value { value, ttl } => v1::Event { value, ttl_millis: ttl_millis(ttl), ..event },
        Content::Omitted { bytes } => v1::Event { omitted_bytes: Some(bytes as u64), ..event },
        Content::Deleted => v1::Event { deleted: true, ..event },
    }
}

fn page_of(timestamp: Timestamp, page: Page) -> v1::ScanResponse {
    let row = |row: store::command::request::Row| v1::Row {
        key: row.key,
        value: row.value,
        version: row.version.0,
        ttl_millis: ttl_millis(row.ttl),
    };
    let rows = page.rows.into_iter().map(row).collect();
    v1::ScanResponse { rows, resume: page.resume, timestamp: timestamp.0, barrier: 0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(asked: ProtoRequest) -> String {
        request(asked).unwrap_err().message
    }

    #[test]
    fn a_keyspace_is_refused_everywhere() {
        let keyspace = || "x".to_owned();
        let all = [
            ProtoRequest::Get(v1::GetRequest { keyspace: keyspace(), ..Default::default() }),
            ProtoRequest::Scan(v1::ScanRequest { keyspace: keyspace(), ..Default::default() }),
            ProtoRequest::Put(v1::PutRequest { keyspace: keyspace(), ..Default::default() }),
            ProtoRequest::ConditionalPut(v1::ConditionalPutRequest {
                keyspace: keyspace(),
                ..Default::default()
            }),
            ProtoRequest::Delete(v1::DeleteRequest { keyspace: keyspace(), ..Default::default() }),
            ProtoRequest::DeleteRange(v1::DeleteRangeRequest { keyspace: keyspace(), ..Default::default() }),
            ProtoRequest::Write(v1::WriteRequest { keyspace: keyspace(), ..Default::default() }),
            ProtoRequest::OpenSession(v1::OpenSessionRequest { keyspace: keyspace() }),
            ProtoRequest::Hold(v1::HoldRequest { keyspace: keyspace(), ..Default::default() }),
            ProtoRequest::ReleaseHold(v1::ReleaseHoldRequest { keyspace: keyspace(), ..Default::default() }),
            ProtoRequest::Settle(v1::SettleRequest { keyspace: keyspace(), ..Default::default() }),
            ProtoRequest::CloseSession(v1::CloseSessionRequest {
                keyspace: keyspace(),
                ..Default::default()
            }),
            ProtoRequest::Begin(v1::BeginRequest { keyspace: keyspace() }),
            ProtoRequest::Changes(v1::ChangesRequest { keyspace: keyspace(), ..Default::default() }),
            ProtoRequest::KeepAlive(v1::KeepAliveRequest { keyspace: keyspace(), ..Default::default() }),
            ProtoRequest::RaiseBarrier(v1::RaiseBarrierRequest { keyspace: keyspace(), barrier: 1 }),
            ProtoRequest::Claim(v1::ClaimRequest { keyspace: keyspace(), ..Default::default() }),
            ProtoRequest::ReleaseClaims(v1::ReleaseClaimsRequest {
                keyspace: keyspace(),
                ..Default::default()
            }),
        ];
        for asked in all {
            assert!(refused(asked).contains("leave it empty"));
        }
    }

    #[test]
    fn errors_name_the_missing_field() {
        let put = v1::ConditionalPutRequest { key: Bytes::from_static(b"k"), ..Default::default() };
        assert!(refused(ProtoRequest::ConditionalPut(put.clone())).contains("condition is missing"));
        let condition = |key: &'static [u8], test| Some(v1::Condition { key: Bytes::from_static(key), test });
        let with =
            |condition| ProtoRequest::ConditionalPut(v1::ConditionalPutRequest { condition, ..put.clone() });
        assert!(refused(with(condition(b"k", Some(ProtoTest::Exists(true))))).contains("condition.key"));
        assert!(refused(with(condition(b"", None))).contains("has no test"));
        let unchanged = Some(ProtoTest::Unchanged(v1::Unchanged::default()));
        assert!(refused(with(condition(b"", unchanged))).contains("use Write"));
        assert!(
            refused(ProtoRequest::Claim(v1::ClaimRequest::default())).contains("priority.age is missing")
        );
        let write = v1::WriteRequest { operations: vec![v1::Operation { kind: None }], ..Default::default() };
        assert!(refused(ProtoRequest::Write(write)).contains("has no kind"));
        let get = |level| {
            let consistency = Some(v1::Consistency { level });
            refused(ProtoRequest::Get(v1::GetRequest { consistency, ..Default::default() }))
        };
        assert!(get(Some(Level::StaleWithinMillis(600_001))).contains("at most 600000"));
        assert!(get(None).contains("has no level"));
        assert!(refused(ProtoRequest::Hold(v1::HoldRequest::default())).contains("duration_millis is 0"));
        assert!(
            refused(ProtoRequest::KeepAlive(v1::KeepAliveRequest::default())).contains("version is missing")
        );
        let kind = Some(ProtoOperation::PutWithTtl(v1::PutWithTtlOperation::default()));
        assert!(operation(v1::Operation { kind }).unwrap_err().message.contains("ttl_millis is 0"));
        let changes = v1::ChangesRequest { wait_millis: 10_001, ..Default::default() };
        assert!(refused(ProtoRequest::Changes(changes)).contains("at most 10000"));
        let raise = v1::RaiseBarrierRequest { barrier: u64::MAX, ..Default::default() };
        assert!(refused(ProtoRequest::RaiseBarrier(raise)).contains("exceeds 2^62"));
        assert!(refused(ProtoRequest::Settle(v1::SettleRequest::default())).contains("attempt is missing"));
    }

    #[test]
    fn a_conditional_put_tests_its_own_key() {
        let put = v1::ConditionalPutRequest {
            key: Bytes::from_static(b"k"),
            value: Bytes::from_static(b"v"),
            condition: Some(v1::Condition { key: Bytes::new(), test: Some(ProtoTest::Version(7)) }),
            attempt: Some(v1::Attempt { session: 1, number: 2, acknowledged_below: 2, retry: true }),
            keyspace: String::new(),
        };
        let Request::Write(write) = request(ProtoRequest::ConditionalPut(put)).unwrap() else {
            panic!("no write");
        };
        let key = Bytes::from_static(b"k");
        assert_eq!(write.conditions, [Condition { key, test: Test::VersionIs(Timestamp(7)) }]);
        let attempt = Attempt { session: Timestamp(1), number: 2, acknowledged_below: 2 };
        assert_eq!(write.attempt, Some(attempt));
    }

    #[test]
    fn a_failed_condition_is_an_answer() {
        let failed = WriteOutcome::ConditionFailed {
            timestamp: Timestamp(9),
            index: 3,
            version: Timestamp(4),
            value: Some(Bytes::from_static(b"there")),
        };
        let Some(ProtoResult::Write(result)) =
            response(Method::Write, Response::Write(failed), Duration::ZERO)
        else {
            panic!("no answer to a write");
        };
        let failure = result.failure.unwrap();
        let current = failure.current.unwrap();
        assert_eq!((failure.index, current.version, &current.value[..]), (3, 4, &b"there"[..]));
        assert_eq!(response(Method::Get, Response::Done, Duration::ZERO), None);
    }

    #[test]
    fn a_write_that_changes_nothing_has_no_priority() {
        let priority = Some(v1::Priority { age: 1, id: 2 });
        let converted = request(ProtoRequest::Write(v1::WriteRequest { priority, ..Default::default() }));
        assert_eq!(converted.ok(), Some(Request::Write(Write::default())));
    }
}

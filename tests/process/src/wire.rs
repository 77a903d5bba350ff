//! Converts between protobuf messages and the request and reply types that the checkers use.

use keys::Timestamp;
use prost::Message;
use proto::v1;
use proto::v1::condition::Test as AskedTest;
use proto::v1::consistency::Level;
use proto::v1::error_detail::Kind;
use proto::v1::kv_client::KvClient;
use proto::v1::operation::Kind as AskedOperation;
use storage::Ttl;
use store::command::request::{
    Attempt, Condition, Consistency, Operation, Page, Query, Request, Response, Row, Test, Versioned, Write,
    WriteOutcome,
};
use tonic::transport::Channel;
use tonic::{ConnectError, Status};

/// The reason why an attempt has no reply.
#[derive(Debug)]
pub(crate) enum Failure {
    /// The node answered with an error.
    Reported(Kind),
    /// The node could not be reached, so the request was not sent.
    NotSent,
    /// The connection broke, so the outcome is unknown.
    Broken,
}

/// Returns the error detail of a gRPC status, if it has one.
#[must_use]
pub fn refusal(status: &Status) -> Option<Kind> {
    let rich = tonic_types::Status::decode(status.details()).ok()?;
    v1::ErrorDetail::decode(rich.details.first()?.value.as_slice()).ok()?.kind
}

impl From<Status> for Failure {
    fn from(status: Status) -> Self {
        if let Some(kind) = refusal(&status) {
            return Self::Reported(kind);
        }
        let mut cause: Option<&(dyn std::error::Error + 'static)> = Some(&status);
        while let Some(error) = cause {
            if error.is::<ConnectError>() {
                return Self::NotSent;
            }
            cause = error.source();
        }
        Self::Broken
    }
}

/// Sends a request to a node.
pub(crate) async fn ask(kv: &mut KvClient<Channel>, request: Request) -> Result<Response, Failure> {
    Ok(match request {
        Request::Read(read) => {
            let consistency = Some(consistency(read.consistency));
            let keyspace = String::new();
            match read.query {
                Query::Get { key } => {
                    let omit_timestamp = read.consistency == Consistency::Latest;
                    let request = v1::GetRequest { key, consistency, omit_timestamp, keyspace };
                    let reply = kv.get(request).await?.into_inner();
                    let ttl = ttl(reply.ttl_millis);
                    let found = reply.value.map(|found| Versioned {
                        value: found.value,
                        version: Timestamp(found.version),
                        ttl,
                    });
                    Response::Value { timestamp: Timestamp(reply.timestamp), found }
                }
                Query::Scan(scan) => {
                    let request = v1::ScanRequest {
                        start: scan.start,
                        end: scan.end,
                        reverse: scan.reverse,
                        limit: scan.limit as u32,
                        keys_only: scan.keys_only,
                        consistency,
                        keyspace,
                    };
                    let reply = kv.scan(request).await?.into_inner();
                    let row = |row: v1::Row| Row {
                        key: row.key,
                        value: row.value,
                        version: Timestamp(row.version),
                        ttl: ttl(row.ttl_millis),
                    };
                    let page = Page { rows: reply.rows.into_iter().map(row).collect(), resume: reply.resume };
                    Response::Page { timestamp: Timestamp(reply.timestamp), page }
                }
                query @ Query::Changes(_) => panic!("clients cannot send {query:?}"),
            }
        }
        Request::Write(write) => Response::Write(outcome(kv.write(wire_write(write)).await?.into_inner())),
        Request::OpenSession => {
            let reply = kv.open_session(v1::OpenSessionRequest::default()).await?.into_inner();
            Response::Session(Timestamp(reply.session))
        }
        Request::Settle { attempt, key } => {
            let settle =
                v1::SettleRequest { attempt: Some(wire_attempt(attempt)), key, keyspace: String::new() };
            Response::Settled(kv.settle(settle).await?.into_inner().answer.map(outcome))
        }
        request => panic!("clients cannot send {request:?}"),
    })
}

fn ttl(millis: u64) -> Option<Ttl> {
    Ttl::from_millis(millis.try_into().unwrap())
}

fn consistency(consistency: Consistency) -> v1::Consistency {
    let level = match consistency {
        Consistency::Linearizable | Consistency::Latest => Level::Linearizable(v1::Linearizable {}),
        Consistency::Snapshot(at) => Level::SnapshotTimestamp(at.0),
        Consistency::Stale(bound) => Level::StaleWithinMillis(bound.as_millis() as u64),
    };
    v1::Consistency { level: Some(level) }
}

fn wire_write(write: Write) -> v1::WriteRequest {
    v1::WriteRequest {
        conditions: write.conditions.into_iter().map(condition).collect(),
        operations: write.operations.into_iter().map(operation).collect(),
        attempt: write.attempt.map(wire_attempt),
        priority: write.priority.map(|priority| v1::Priority { age: priority.age.0, id: priority.id }),
        claims_on_conflict: write.claims_on_conflict,
        frees_space: write.frees_space,
        keyspace: String::new(),
    }
}

fn wire_attempt(Attempt { session, number, acknowledged_below }: Attempt) -> v1::Attempt {
    v1::Attempt { session: session.0, number, acknowledged_below, retry: false }
}

fn condition(Condition { key, test }: Condition) -> v1::Condition {
    let test = match test {
        Test::Exists => AskedTest::Exists(true),
        Test::Absent => AskedTest::Exists(false),
        Test::ValueIs(value) => AskedTest::Value(value),
        Test::VersionIs(version) => AskedTest::Version(version.0),
        Test::Unchanged { since, end } => AskedTest::Unchanged(v1::Unchanged { since: since.0, end }),
        Test::BarrierAtMost(_) | Test::Held(_) => {
            unreachable!("the simulator covers the barrier and row locks")
        }
    };
    v1::Condition { key, test: Some(test) }
}

fn operation(operation: Operation) -> v1::Operation {
    let kind = match operation {
        Operation::Put { key, value } => AskedOperation::Put(v1::PutOperation { key, value }),
        Operation::PutWithTtl { key, value, ttl } => AskedOperation::PutWithTtl(v1::PutWithTtlOperation {
            key,
            value,
            ttl_millis: ttl.millis().into(),
        }),
        Operation::Delete { key } => AskedOperation::Delete(v1::DeleteOperation { key }),
        Operation::DeleteRange { start, end } => {
            AskedOperation::DeleteRange(v1::DeleteRangeOperation { start, end })
        }
    };
    v1::Operation { kind: Some(kind) }
}

fn outcome(reply: v1::WriteResponse) -> WriteOutcome {
    let timestamp = Timestamp(reply.timestamp);
    match reply.failure {
        None => WriteOutcome::Written { timestamp, deleted: reply.deleted },
        Some(v1::ConditionFailure { index, conflict: Some(v1::Conflict { key, version }), .. }) => {
            WriteOutcome::Conflict { timestamp, index, key, version: Timestamp(version) }
        }
        Some(v1::ConditionFailure { index, current, conflict: None }) => WriteOutcome::ConditionFailed {
            timestamp,
            index,
            version: Timestamp(current.as_ref().map_or(0, |current| current.version)),
            value: current.map(|current| current.value),
        },
    }
}

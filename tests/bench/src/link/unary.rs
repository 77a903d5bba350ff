//! KvCluster's API with one unary call per operation. The batch stream uses the same requests.

use bytes::Bytes;
use proto::v1::{
    Condition, ConditionFailure, ConditionalPutRequest, ConditionalPutResponse, Consistency, GetRequest,
    GetResponse, KeepAliveRequest, KeepAliveResponse, Operation as Part, Priority, PutOperation, PutRequest,
    PutResponse, ScanRequest, ScanResponse, Unchanged, WriteRequest, WriteResponse, condition, consistency,
    operation,
};

use super::{Failure, Wire};
use crate::bank::{Balance, Transfer};
use crate::workload::{self, Answer, Operation};

/// A connection to one node.
#[derive(Clone, Debug)]
pub struct UnaryLink {
    wire: Wire,
}

impl UnaryLink {
    /// Creates a link that uses `wire`.
    #[must_use]
    pub fn new(wire: Wire) -> Self {
        UnaryLink { wire }
    }

    pub(super) async fn call(&self, operation: Operation) -> Result<Answer, Failure> {
        let wire = &self.wire;
        match operation {
            Operation::Put(key, value) => {
                let reply: PutResponse = wire.call("/kvcluster.v1.Kv/Put", &put(key, value)).await?;
                Ok(Answer::Written(reply.timestamp))
            }
            Operation::Get(key) => Ok(read(&wire.call("/kvcluster.v1.Kv/Get", &get(key)).await?)),
            Operation::GetTimestamp(key) => {
                Ok(read(&wire.call("/kvcluster.v1.Kv/Get", &get_timestamp(key)).await?))
            }
            Operation::Scan(start, limit) => {
                let reply: ScanResponse = wire.call("/kvcluster.v1.Kv/Scan", &scan(start, limit)).await?;
                Ok(Answer::Rows(reply.rows.len()))
            }
            Operation::PutMany(pairs) => {
                Ok(wrote(&wire.call("/kvcluster.v1.Kv/Write", &write(pairs)).await?))
            }
            Operation::Balance(key, snapshot) => {
                balance(&wire.call("/kvcluster.v1.Kv/Get", &get_at(key, snapshot)).await?)
            }
            Operation::Commit(transfer) => {
                Ok(wrote(&wire.call("/kvcluster.v1.Kv/Write", &commit(&transfer)).await?))
            }
            Operation::Cas(key, value, version) => {
                let request = cas(key, value, version);
                Ok(swapped(&wire.call("/kvcluster.v1.Kv/ConditionalPut", &request).await?))
            }
            Operation::KeepAlive(key, version) => {
                let reply: KeepAliveResponse =
                    wire.call("/kvcluster.v1.Kv/KeepAlive", &keep_alive(key, version)).await?;
                Ok(Answer::Alive(reply.alive))
            }
        }
    }
}

pub(super) fn get(key: Bytes) -> GetRequest {
    GetRequest { key, omit_timestamp: true, ..GetRequest::default() }
}

pub(super) fn get_timestamp(key: Bytes) -> GetRequest {
    GetRequest { key, ..GetRequest::default() }
}

pub(super) fn put(key: Bytes, value: Bytes) -> PutRequest {
    PutRequest { key, value, ..PutRequest::default() }
}

pub(super) fn scan(start: Bytes, limit: u32) -> ScanRequest {
    ScanRequest { start, end: workload::end(), limit, ..ScanRequest::default() }
}

pub(super) fn write(pairs: Vec<(Bytes, Bytes)>) -> WriteRequest {
    let part = |(key, value)| Part { kind: Some(operation::Kind::Put(PutOperation { key, value })) };
    WriteRequest { operations: pairs.into_iter().map(part).collect(), ..WriteRequest::default() }
}

pub(super) fn cas(key: Bytes, value: Bytes, version: u64) -> ConditionalPutRequest {
    let condition = Condition { key: Bytes::new(), test: Some(condition::Test::Version(version)) };
    ConditionalPutRequest { key, value, condition: Some(condition), ..ConditionalPutRequest::default() }
}

pub(super) fn keep_alive(key: Bytes, version: u64) -> KeepAliveRequest {
    KeepAliveRequest { key, version, ..KeepAliveRequest::default() }
}

pub(super) fn get_at(key: Bytes, snapshot: Option<u64>) -> GetRequest {
    let at = |timestamp| Consistency { level: Some(consistency::Level::SnapshotTimestamp(timestamp)) };
    GetRequest { key, consistency: snapshot.map(at), ..GetRequest::default() }
}

pub(super) fn commit(transfer: &Transfer) -> WriteRequest {
    let unchanged = |(key, read): &(Bytes, Balance)| Condition {
        key: key.clone(),
        test: Some(condition::Test::Unchanged(Unchanged { since: read.snapshot, end: None })),
    };
    WriteRequest {
        conditions: transfer.read.iter().map(unchanged).collect(),
        priority: Some(Priority { age: transfer.age, id: transfer.id }),
        claims_on_conflict: true,
        ..write(transfer.writes().into())
    }
}

pub(super) fn balance(reply: &GetResponse) -> Result<Answer, Failure> {
    let found = reply.value.as_ref().ok_or("missing account")?;
    Balance::of(&found.value, found.version, reply.timestamp).map(Answer::Balance)
}

pub(super) fn read(reply: &GetResponse) -> Answer {
    Answer::Rows(usize::from(reply.value.is_some()))
}

pub(super) fn wrote(reply: &WriteResponse) -> Answer {
    reply.failure.as_ref().map_or(Answer::Written(reply.timestamp), other)
}

pub(super) fn swapped(reply: &ConditionalPutResponse) -> Answer {
    reply.failure.as_ref().map_or(Answer::Written(reply.timestamp), other)
}

fn other(failure: &ConditionFailure) -> Answer {
    if failure.conflict.is_some() {
        return Answer::Conflict;
    }
    Answer::Other(failure.current.as_ref().map_or(0, |current| current.version))
}

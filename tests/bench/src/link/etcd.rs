//! etcd's API.

use bytes::Bytes;

use super::{Failure, Wire};
use crate::bank::Balance;
use crate::workload::{self, Answer, Operation};

/// Generated from `proto/etcd.proto`.
#[allow(missing_docs, unused_qualifications, clippy::all, reason = "generated; etcd documents its API")]
pub mod api {
    tonic::include_proto!("etcdserverpb");
}

use api::compare::{CompareResult, CompareTarget, TargetUnion};
use api::request_op::Request;
use api::response_op::Response;
use api::{
    Compare, PutRequest, PutResponse, RangeRequest, RangeResponse, RequestOp, ResponseHeader, TxnRequest,
    TxnResponse,
};

/// A connection to one etcd member.
#[derive(Clone, Debug)]
pub struct EtcdLink {
    wire: Wire,
}

impl EtcdLink {
    /// Creates a link that uses `wire`.
    #[must_use]
    pub fn new(wire: Wire) -> Self {
        EtcdLink { wire }
    }

    pub(super) async fn call(&self, operation: Operation) -> Result<Answer, Failure> {
        match operation {
            Operation::Put(key, value) => {
                let request = PutRequest { key, value };
                let reply: PutResponse = self.wire.call("/etcdserverpb.KV/Put", &request).await?;
                Ok(written(reply.header.as_ref()))
            }
            Operation::Get(key) | Operation::GetTimestamp(key) => self.range(key, Bytes::new(), 1).await,
            Operation::Scan(start, limit) => self.range(start, workload::end(), i64::from(limit)).await,
            Operation::PutMany(pairs) => {
                let success = pairs.into_iter().map(|(key, value)| put(key, value)).collect();
                self.transact(TxnRequest { success, ..TxnRequest::default() }).await
            }
            Operation::Balance(key, snapshot) => {
                // As in etcd's STM, only the first read is confirmed by a quorum.
                let (revision, serializable) = (snapshot.unwrap_or(0).cast_signed(), snapshot.is_some());
                let request = RangeRequest { key, revision, serializable, ..RangeRequest::default() };
                balance(&self.wire.call("/etcdserverpb.KV/Range", &request).await?, snapshot)
                    .map(Answer::Balance)
            }
            Operation::Commit(transfer) => {
                let request = TxnRequest {
                    success: transfer.writes().map(|(key, value)| put(key, value)).into(),
                    compare: transfer.read.map(|(key, read)| has_version(key, read.version)).into(),
                    failure: Vec::new(),
                };
                let reply: TxnResponse = self.wire.call("/etcdserverpb.KV/Txn", &request).await?;
                Ok(if reply.succeeded { written(reply.header.as_ref()) } else { Answer::Conflict })
            }
            Operation::Cas(key, value, version) => {
                let compare = has_version(key.clone(), version);
                let failure = vec![get(key.clone())];
                let success = vec![put(key, value)];
                self.transact(TxnRequest { compare: vec![compare], success, failure }).await
            }
            Operation::KeepAlive(..) => Err("leases are only measured for KvCluster"),
        }
    }

    /// Reads two accounts in one call.
    ///
    /// # Errors
    /// Returns the kind of the failure.
    pub async fn balances(&self, keys: [Bytes; 2]) -> Result<[Balance; 2], Failure> {
        let request = TxnRequest { success: keys.map(get).into(), ..TxnRequest::default() };
        let reply: TxnResponse = self.wire.call("/etcdserverpb.KV/Txn", &request).await?;
        let at = |index: usize| match reply.responses.get(index).and_then(|answer| answer.response.as_ref()) {
            Some(Response::ResponseRange(read)) => balance(read, None),
            _ => Err("malformed answer"),
        };
        Ok([at(0)?, at(1)?])
    }

    async fn range(&self, key: Bytes, range_end: Bytes, limit: i64) -> Result<Answer, Failure> {
        let request = RangeRequest { key, range_end, limit, revision: 0, serializable: false };
        let reply: RangeResponse = self.wire.call("/etcdserverpb.KV/Range", &request).await?;
        Ok(Answer::Rows(reply.kvs.len()))
    }

    async fn transact(&self, request: TxnRequest) -> Result<Answer, Failure> {
        let reply: TxnResponse = self.wire.call("/etcdserverpb.KV/Txn", &request).await?;
        if reply.succeeded {
            return Ok(written(reply.header.as_ref()));
        }
        match reply.responses.into_iter().next().and_then(|answer| answer.response) {
            Some(Response::ResponseRange(read)) => {
                Ok(Answer::Other(read.kvs.first().map_or(0, |found| found.mod_revision.cast_unsigned())))
            }
            _ => Err("malformed answer"),
        }
    }
}

fn has_version(key: Bytes, version: u64) -> Compare {
    Compare {
        result: CompareResult::Equal.into(),
        target: CompareTarget::Mod.into(),
        key,
        target_union: Some(TargetUnion::ModRevision(version.cast_signed())),
    }
}

fn balance(reply: &RangeResponse, snapshot: Option<u64>) -> Result<Balance, Failure> {
    let found = reply.kvs.first().ok_or("missing account")?;
    let latest = reply.header.ok_or("malformed answer")?.revision.cast_unsigned();
    Balance::of(&found.value, found.mod_revision.cast_unsigned(), snapshot.unwrap_or(latest))
}

fn get(key: Bytes) -> RequestOp {
    RequestOp { request: Some(Request::RequestRange(RangeRequest { key, ..RangeRequest::default() })) }
}

fn put(key: Bytes, value: Bytes) -> RequestOp {
    RequestOp { request: Some(Request::RequestPut(PutRequest { key, value })) }
}

fn written(header: Option<&ResponseHeader>) -> Answer {
    Answer::Written(header.map_or(0, |header| header.revision.cast_unsigned()))
}

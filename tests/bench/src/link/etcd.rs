//! etcd's API.

use std::sync::Arc;

use bytes::Bytes;
use etcd_proto::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use etcd_proto::etcdserverpb::request_op::Request;
use etcd_proto::etcdserverpb::response_op::Response;
use etcd_proto::etcdserverpb::{
    Compare, PutRequest, PutResponse, RangeRequest, RangeResponse, RequestOp, ResponseHeader, TxnRequest,
    TxnResponse,
};
use prost::Message;

use super::{Failure, Wire};
use crate::bank::Balance;
use crate::workload::{self, Answer, Operation};

/// A connection to a server of etcd's API, and to those that stand in for it.
#[derive(Clone, Debug)]
pub struct EtcdLink {
    wires: Arc<[Wire]>,
}

impl EtcdLink {
    /// Creates a link that sends each call to the first of `wires` that takes it. Like etcd's own client, it never
    /// repeats a call that may have arrived.
    #[must_use]
    pub fn new(wires: impl Into<Arc<[Wire]>>) -> Self {
        EtcdLink { wires: wires.into() }
    }

    async fn send<A: Message + Default>(
        &self,
        path: &'static str,
        request: &impl Message,
    ) -> Result<A, Failure> {
        for wire in self.wires.iter() {
            if let Some(answer) = wire.attempt(path, request).await {
                return answer;
            }
        }
        Err("unavailable")
    }

    /// Reads keys.
    ///
    /// # Errors
    /// Returns the kind of the failure.
    pub async fn read(&self, request: &RangeRequest) -> Result<RangeResponse, Failure> {
        self.send("/etcdserverpb.KV/Range", request).await
    }

    pub(super) async fn call(&self, operation: Operation) -> Result<Answer, Failure> {
        match operation {
            Operation::Put(key, value) => {
                let request = PutRequest { key, value, ..PutRequest::default() };
                let reply: PutResponse = self.send("/etcdserverpb.KV/Put", &request).await?;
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
                balance(&self.read(&request).await?, snapshot).map(Answer::Balance)
            }
            Operation::Commit(transfer) => {
                let request = TxnRequest {
                    success: transfer.writes().map(|(key, value)| put(key, value)).into(),
                    compare: transfer.read.map(|(key, read)| has_version(key, read.version)).into(),
                    failure: Vec::new(),
                };
                let reply: TxnResponse = self.send("/etcdserverpb.KV/Txn", &request).await?;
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
        let reply: TxnResponse = self.send("/etcdserverpb.KV/Txn", &request).await?;
        let at = |index: usize| match reply.responses.get(index).and_then(|answer| answer.response.as_ref()) {
            Some(Response::ResponseRange(read)) => balance(read, None),
            _ => Err("malformed answer"),
        };
        Ok([at(0)?, at(1)?])
    }

    async fn range(&self, key: Bytes, range_end: Bytes, limit: i64) -> Result<Answer, Failure> {
        let request = RangeRequest { key, range_end, limit, ..RangeRequest::default() };
        let reply = self.read(&request).await?;
        Ok(Answer::Rows(reply.kvs.len()))
    }

    async fn transact(&self, request: TxnRequest) -> Result<Answer, Failure> {
        let reply: TxnResponse = self.send("/etcdserverpb.KV/Txn", &request).await?;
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
        range_end: Bytes::new(),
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
    RequestOp { request: Some(Request::RequestPut(PutRequest { key, value, ..PutRequest::default() })) }
}

fn written(header: Option<&ResponseHeader>) -> Answer {
    Answer::Written(header.map_or(0, |header| header.revision.cast_unsigned()))
}

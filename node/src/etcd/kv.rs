//! The `KV` service.

use etcd_proto::etcdserverpb::kv_server::Kv;
use etcd_proto::etcdserverpb::{self as pb, request_op, response_op};
use futures_util::TryStreamExt;
use prost::Message;
use store::command::etcd::Command;
use tonic::{Request, Response, Status};

use super::wire::Asked;
use super::{Client, Etcd, convert, errors};
use crate::net::Streamed;

impl Client {
    pub(super) async fn txn(&mut self, asked: pb::TxnRequest) -> Result<pb::TxnResponse, Status> {
        let command = Command::Txn(convert::txn(&asked)?);
        let _memory = self.count_request(command.size().max(asked.encoded_len()))?;
        let outcome = match command {
            Command::Txn(txn) if txn.is_read_only() => {
                return self.read_txn(txn, convert::is_serializable(&asked)).await;
            }
            command => self.run_as(Asked::Txn(asked), &command).await?,
        };
        let response = outcome.txn.ok_or_else(errors::mismatch)?;
        if self.responses.must_drop(response.encoded_len()) {
            return Err(errors::response_dropped());
        }
        Ok(pb::TxnResponse { header: self.header(outcome.revision), ..response })
    }

    /// Runs one operation as a transaction.
    async fn write(
        &mut self,
        operation: request_op::Request,
    ) -> Result<(Option<pb::ResponseHeader>, Option<response_op::Response>), Status> {
        let success = vec![pb::RequestOp { request: Some(operation) }];
        let mut done = self.txn(pb::TxnRequest { success, ..pb::TxnRequest::default() }).await?;
        Ok((done.header, done.responses.pop().and_then(|only| only.response)))
    }

    async fn put(&mut self, asked: pb::PutRequest) -> Result<pb::PutResponse, Status> {
        match self.write(request_op::Request::RequestPut(asked)).await? {
            (header, Some(response_op::Response::ResponsePut(done))) => {
                Ok(pb::PutResponse { header, ..done })
            }
            _ => Err(errors::mismatch()),
        }
    }

    pub(super) async fn delete_range(
        &mut self,
        asked: pb::DeleteRangeRequest,
    ) -> Result<pb::DeleteRangeResponse, Status> {
        match self.write(request_op::Request::RequestDeleteRange(asked)).await? {
            (header, Some(response_op::Response::ResponseDeleteRange(done))) => {
                Ok(pb::DeleteRangeResponse { header, ..done })
            }
            _ => Err(errors::mismatch()),
        }
    }
}

#[tonic::async_trait]
impl Kv for Etcd {
    type RangeStreamStream = Streamed<pb::RangeStreamResponse>;

    async fn range(&self, request: Request<pb::RangeRequest>) -> Result<Response<pb::RangeResponse>, Status> {
        let (mut client, asked) = self.client(request)?;
        let response = client.range(asked).await?;
        Ok(client.respond(response))
    }

    async fn range_stream(
        &self,
        request: Request<pb::RangeRequest>,
    ) -> Result<Response<Self::RangeStreamStream>, Status> {
        let (mut client, asked) = self.client(request)?;
        let chunks = client.range_stream(asked).await?;
        Ok(client.stream(chunks.map_ok(|chunk| pb::RangeStreamResponse { range_response: Some(chunk) })))
    }

    async fn put(&self, request: Request<pb::PutRequest>) -> Result<Response<pb::PutResponse>, Status> {
        let (mut client, asked) = self.client(request)?;
        let response = client.put(asked).await?;
        Ok(client.respond(response))
    }

    async fn delete_range(
        &self,
        request: Request<pb::DeleteRangeRequest>,
    ) -> Result<Response<pb::DeleteRangeResponse>, Status> {
        let (mut client, asked) = self.client(request)?;
        let response = client.delete_range(asked).await?;
        Ok(client.respond(response))
    }

    async fn txn(&self, request: Request<pb::TxnRequest>) -> Result<Response<pb::TxnResponse>, Status> {
        let (mut client, asked) = self.client(request)?;
        let response = client.txn(asked).await?;
        Ok(client.respond(response))
    }

    async fn compact(
        &self,
        request: Request<pb::CompactionRequest>,
    ) -> Result<Response<pb::CompactionResponse>, Status> {
        let (mut client, asked) = self.client(request)?;
        let outcome = client.run(Asked::Compact(asked.revision)).await?;
        Ok(Response::new(pb::CompactionResponse { header: self.header(outcome.revision) }))
    }
}

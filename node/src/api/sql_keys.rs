//! Keeps range deletes away from the keys of SQL.
//!
//! A request is rewritten before it is forwarded, and again on the leader, where that changes nothing more. So the tables
//! are safe during an upgrade as soon as either node has this rule.

use proto::sql::{deletable_ranges, overlaps};
use proto::v1::batch_item::Request;
use proto::v1::batch_result::Result as ProtoResult;
use proto::v1::operation::Kind;
use proto::v1::{
    BatchResult, DeleteRangeOperation, DeleteRangeRequest, DeleteRangeResponse, Operation, WriteRequest,
    WriteResponse,
};

use super::method::Method;

/// Returns a request that leaves SQL's keys out of its range deletes. A `DeleteRange` may become a `Write`, which deletes
/// the keys on both sides at once. So pass the response through [`response_to`].
pub(super) fn spared_by(request: Request) -> Request {
    match request {
        Request::DeleteRange(DeleteRangeRequest { start, end, attempt, keyspace })
            if overlaps(&start, &end) =>
        {
            let operations = deletes(DeleteRangeOperation { start, end }).collect();
            Request::Write(WriteRequest { operations, attempt, keyspace, ..WriteRequest::default() })
        }
        Request::Write(mut write) => {
            let reaches_sql = |operation: &mut Operation| matches!(&operation.kind, Some(Kind::DeleteRange(range)) if overlaps(&range.start, &range.end));
            for operation in Vec::from_iter(write.operations.extract_if(.., reaches_sql)) {
                if let Some(Kind::DeleteRange(range)) = operation.kind {
                    write.operations.extend(deletes(range));
                }
            }
            Request::Write(write)
        }
        request => request,
    }
}

fn deletes(DeleteRangeOperation { start, end }: DeleteRangeOperation) -> impl Iterator<Item = Operation> {
    deletable_ranges(start, end)
        .into_iter()
        .map(|(start, end)| Operation { kind: Some(Kind::DeleteRange(DeleteRangeOperation { start, end })) })
}

/// Gives a response the form of the method that the client has called.
pub(super) fn response_to(method: Method, mut response: BatchResult) -> BatchResult {
    if let (Method::DeleteRange, &Some(ProtoResult::Write(WriteResponse { deleted, timestamp, .. }))) =
        (method, &response.result)
    {
        response.result = Some(ProtoResult::DeleteRange(DeleteRangeResponse { deleted, timestamp }));
    }
    response
}

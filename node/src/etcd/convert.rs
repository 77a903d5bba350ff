//! Converts requests and results between protobuf and the store, without copying keys and values.

use bytes::Bytes;
use etcd_proto::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use etcd_proto::etcdserverpb::range_request::{SortOrder, SortTarget as ProtoSortTarget};
use etcd_proto::etcdserverpb::{self as pb, request_op, response_op};
use etcd_proto::mvccpb;
use store::command::etcd::{
    Compare, Delete, Error, KeyRange, KeyValue, Metadata, NO_LEASE, Operation, OperationResult, Put, Range,
    RangeResult, Relation, Revision, Sort, SortTarget, Target, Txn, TxnResult,
};
use tonic::Status;

use super::errors;

fn keys(key: &Bytes, end: &Bytes) -> Result<KeyRange, Status> {
    if key.is_empty() {
        return Err(errors::status(Error::EmptyKey));
    }
    Ok(KeyRange { key: key.clone(), end: end.clone() })
}

pub(super) fn range(asked: &pb::RangeRequest) -> Result<Range, Status> {
    let keys = keys(&asked.key, &asked.range_end)?;
    let invalid = |_| Status::invalid_argument("etcdserver: invalid sort option");
    let is_descending = match SortOrder::try_from(asked.sort_order).map_err(invalid)? {
        SortOrder::None => None,
        order => Some(order == SortOrder::Descend),
    };
    let target = match ProtoSortTarget::try_from(asked.sort_target).map_err(invalid)? {
        ProtoSortTarget::Key => SortTarget::Key,
        ProtoSortTarget::Version => SortTarget::Version,
        ProtoSortTarget::Create => SortTarget::Create,
        ProtoSortTarget::Mod => SortTarget::Mod,
        ProtoSortTarget::Value => SortTarget::Value,
    };
    Ok(Range {
        keys,
        limit: asked.limit,
        revision: asked.revision,
        sort: Sort { target, is_descending },
        keys_only: asked.keys_only,
        count_only: asked.count_only,
        mod_revisions: (asked.min_mod_revision, asked.max_mod_revision),
        create_revisions: (asked.min_create_revision, asked.max_create_revision),
    })
}

fn put(asked: &pb::PutRequest) -> Result<Put, Status> {
    let KeyRange { key, .. } = keys(&asked.key, &Bytes::new())?;
    if asked.ignore_value && !asked.value.is_empty() {
        return Err(Status::invalid_argument("etcdserver: value is provided"));
    }
    if asked.ignore_lease && asked.lease != NO_LEASE {
        return Err(Status::invalid_argument("etcdserver: lease is provided"));
    }
    Ok(Put {
        key,
        value: (!asked.ignore_value).then(|| asked.value.clone()),
        lease: (!asked.ignore_lease).then_some(asked.lease),
        with_previous: asked.prev_kv,
    })
}

fn compare(asked: &pb::Compare) -> Result<Compare, Status> {
    let keys = keys(&asked.key, &asked.range_end)?;
    let unknown = |_| Status::invalid_argument("a comparison has an unknown result or target");
    let relation = match CompareResult::try_from(asked.result).map_err(unknown)? {
        CompareResult::Equal => Relation::Equal,
        CompareResult::Greater => Relation::Greater,
        CompareResult::Less => Relation::Less,
        CompareResult::NotEqual => Relation::NotEqual,
    };
    // An operand of another kind counts as zero.
    let target = match (CompareTarget::try_from(asked.target).map_err(unknown)?, &asked.target_union) {
        (CompareTarget::Version, Some(TargetUnion::Version(version))) => Target::Version(*version),
        (CompareTarget::Version, _) => Target::Version(0),
        (CompareTarget::Create, Some(TargetUnion::CreateRevision(revision))) => Target::Create(*revision),
        (CompareTarget::Create, _) => Target::Create(0),
        (CompareTarget::Mod, Some(TargetUnion::ModRevision(revision))) => Target::Mod(*revision),
        (CompareTarget::Mod, _) => Target::Mod(0),
        (CompareTarget::Value, Some(TargetUnion::Value(value))) => Target::Value(value.clone()),
        (CompareTarget::Value, _) => Target::Value(Bytes::new()),
        (CompareTarget::Lease, Some(TargetUnion::Lease(lease))) => Target::Lease(*lease),
        (CompareTarget::Lease, _) => Target::Lease(NO_LEASE),
    };
    Ok(Compare { keys, relation, target })
}

fn operation(asked: &pb::RequestOp) -> Result<Operation, Status> {
    Ok(match asked.request.as_ref().ok_or_else(|| errors::status(Error::KeyNotFound))? {
        request_op::Request::RequestRange(asked) => Operation::Range(range(asked)?),
        request_op::Request::RequestPut(asked) => Operation::Put(put(asked)?),
        request_op::Request::RequestDeleteRange(asked) => Operation::Delete(Delete {
            keys: keys(&asked.key, &asked.range_end)?,
            with_previous: asked.prev_kv,
        }),
        request_op::Request::RequestTxn(asked) => Operation::Txn(txn(asked)?),
    })
}

pub(super) fn txn(asked: &pb::TxnRequest) -> Result<Txn, Status> {
    Ok(Txn {
        compares: asked.compare.iter().map(compare).collect::<Result<_, _>>()?,
        success: asked.success.iter().map(operation).collect::<Result<_, _>>()?,
        failure: asked.failure.iter().map(operation).collect::<Result<_, _>>()?,
    })
}

/// Returns whether a transaction has serializable reads, and no other operations. One that only compares has no way to
/// allow stale data.
pub(super) fn is_serializable(asked: &pb::TxnRequest) -> bool {
    let mut operations = asked.success.iter().chain(&asked.failure).peekable();
    operations.peek().is_some() && operations.all(
        |operation| matches!(&operation.request, Some(request_op::Request::RequestRange(range)) if range.serializable),
    )
}

pub(super) fn key_value(KeyValue { key, value, metadata }: KeyValue) -> mvccpb::KeyValue {
    let Metadata { create_revision, mod_revision, version, lease } = metadata;
    mvccpb::KeyValue { key, create_revision, mod_revision, version, value, lease }
}

pub(super) fn key_values(kvs: Vec<KeyValue>) -> Vec<mvccpb::KeyValue> {
    kvs.into_iter().map(key_value).collect()
}

/// Returns a response without a header.
pub(super) fn range_response(RangeResult { kvs, more, count }: RangeResult) -> pb::RangeResponse {
    pb::RangeResponse { header: None, kvs: key_values(kvs), more, count }
}

/// Returns a response with an empty header, as a nested one has.
pub(super) fn txn_response(TxnResult { succeeded, results }: TxnResult) -> pb::TxnResponse {
    let responses = results.into_iter().map(|(revision, result)| response(revision, result)).collect();
    pb::TxnResponse { header: Some(pb::ResponseHeader::default()), succeeded, responses }
}

fn response(revision: Revision, result: OperationResult) -> pb::ResponseOp {
    let header = Some(pb::ResponseHeader { revision, ..pb::ResponseHeader::default() });
    let response = match result {
        OperationResult::Range(result) => {
            response_op::Response::ResponseRange(pb::RangeResponse { header, ..range_response(result) })
        }
        OperationResult::Put(previous) => {
            response_op::Response::ResponsePut(pb::PutResponse { header, prev_kv: previous.map(key_value) })
        }
        OperationResult::Delete { deleted, previous } => {
            let prev_kvs = key_values(previous);
            response_op::Response::ResponseDeleteRange(pb::DeleteRangeResponse { header, deleted, prev_kvs })
        }
        OperationResult::Txn(nested) => response_op::Response::ResponseTxn(txn_response(nested)),
    };
    pb::ResponseOp { response: Some(response) }
}

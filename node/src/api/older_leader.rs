//! Explains the refusals of a leader that knows no transactions, watches, leases, barrier or etcd. It finds a condition without a test,
//! an operation without a kind or an item without a request, and calls that invalid.

use proto::v1::batch_item::Request;
use proto::v1::batch_result::Result as ProtoResult;
use proto::v1::condition::Test;
use proto::v1::error_detail::Kind;
use proto::v1::operation::Kind as Operation;
use proto::v1::{BatchResult, ErrorDetail};
use store::command::request::RequestError;
use store::types::ClusterVersion;

use super::executor::{Executor, refusal};
use crate::errors;

/// A request that the leader may be too old for. It is still forwarded, because this node may just be behind.
#[derive(Clone, Copy)]
pub(super) struct Doubt(Option<(ClusterVersion, ClusterVersion)>);

/// Returns the cluster version from which on every leader understands a request, if that is not the first.
fn needed_version(request: &Request) -> Option<ClusterVersion> {
    match request {
        Request::RaiseBarrier(_) => Some(ClusterVersion::BARRIER),
        Request::Write(write)
            if write.conditions.iter().any(|of| matches!(of.test, Some(Test::BarrierAtMost(_)))) =>
        {
            Some(ClusterVersion::BARRIER)
        }
        Request::Write(write)
            if write.operations.iter().any(|of| matches!(of.kind, Some(Operation::PutWithTtl(_)))) =>
        {
            Some(ClusterVersion::LEASES)
        }
        Request::Write(write)
            if write.conditions.iter().any(|of| matches!(of.test, Some(Test::Unchanged(_)))) =>
        {
            Some(ClusterVersion::TRANSACTIONS)
        }
        Request::Claim(_) | Request::ReleaseClaims(_) => Some(ClusterVersion::TRANSACTIONS),
        Request::Etcd(_) => Some(ClusterVersion::ETCD),
        Request::Changes(_) => Some(ClusterVersion::WATCH),
        Request::KeepAlive(_) => Some(ClusterVersion::LEASES),
        _ => None,
    }
}

impl Doubt {
    pub(super) fn about(request: &Request, executor: &Executor) -> Self {
        let versions = needed_version(request).and_then(|needed| Some((needed, executor.cluster_version()?)));
        Self(versions.filter(|(needed, present)| present < needed))
    }

    /// Returns the response for the client.
    pub(super) fn explain(self, response: BatchResult) -> BatchResult {
        let Some((needed, present)) = self.0 else { return response };
        match response.result {
            Some(ProtoResult::Error(ErrorDetail { kind: Some(Kind::Invalid(_)), denied: None, .. })) => {
                let error = RequestError::NeedsUpgrade { needed, present };
                refusal(response.id, errors::detail(&error, |_| None))
            }
            _ => response,
        }
    }
}

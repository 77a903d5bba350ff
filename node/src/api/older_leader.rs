//! Explains the refusals of a leader that knows no transactions. It finds a condition without a test, or an item without
//! a request, and calls that invalid.

use proto::v1::batch_item::Request;
use proto::v1::batch_result::Result as ProtoResult;
use proto::v1::condition::Test;
use proto::v1::error_detail::Kind;
use proto::v1::{BatchResult, ErrorDetail};
use store::command::request::RequestError;
use store::types::ClusterVersion;

use super::executor::{Executor, refusal};
use crate::errors;

/// A request that the leader may be too old for. It is still forwarded, because this node may just be behind.
#[derive(Clone, Copy)]
pub(super) struct Doubt(Option<ClusterVersion>);

impl Doubt {
    pub(super) fn about(request: &Request, executor: &Executor) -> Self {
        let is_new = match request {
            Request::Write(write) => {
                write.conditions.iter().any(|condition| matches!(condition.test, Some(Test::Unchanged(_))))
            }
            request => matches!(request, Request::Claim(_) | Request::ReleaseClaims(_)),
        };
        let present = is_new.then(|| executor.cluster_version()).flatten();
        Self(present.filter(|present| *present < ClusterVersion::TRANSACTIONS))
    }

    /// Returns the answer for the client.
    pub(super) fn explain(self, answer: BatchResult) -> BatchResult {
        let Some(present) = self.0 else { return answer };
        match answer.result {
            Some(ProtoResult::Error(ErrorDetail { kind: Some(Kind::Invalid(_)), denied: None, .. })) => {
                let error = RequestError::NeedsUpgrade { needed: ClusterVersion::TRANSACTIONS, present };
                refusal(answer.id, errors::detail(&error, |_| None))
            }
            _ => answer,
        }
    }
}

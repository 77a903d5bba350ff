//! The `Security` service, and the task with which a leader moves its members to TLS and back.

use std::time::Duration;

use access::{Gate, check_policy, locks_out, stage, succeed};
use futures_util::future::join_all;
use keys::Timestamp;
use prost::Message;
use proto::admin::v1 as pb;
use proto::admin::v1::security_server::Security;
use raft::NodeId;
use store::command::request::{self, RequestError};
use tokio::time::sleep;
use tonic::{Request, Response, Status};

use super::{ask, errors};
use crate::guard::Call;
use crate::store_loop::{Handle, RequestSender, Summary};
use crate::transport::AddressBook;

/// The pause before each stage, in which calls on the connections of the stage before can finish.
const PAUSE: Duration = Duration::from_secs(1);

/// Implements `kvcluster.admin.v1.Security`.
#[derive(Clone)]
pub struct SecurityService {
    /// Sends requests to the store.
    pub requests: RequestSender,
    /// The addresses of the nodes, and the guard.
    pub book: AddressBook,
}

impl SecurityService {
    async fn store(&self, replaces: u64, policy: &pb::StoredPolicy) -> request::Result<()> {
        let (replaces, content) = (Timestamp(replaces), policy.encode_to_vec().into());
        self.requests.call(request::Request::SetPolicy { replaces, content }).await.map(drop)
    }

    /// Whenever this node leads, moves towards the stage that the policy needs. Runs until the store stops.
    pub async fn advance(self, handle: Handle) {
        let (guard, summary) = (self.book.guard(), handle.summary());
        while summary.has_changed().is_ok() {
            sleep(PAUSE).await;
            let (gate, summary) = (guard.gate(), summary.borrow().clone());
            let next = stage::next(&gate.rules).filter(|_| summary.serves_writes);
            let waiting_for = match next {
                None => String::new(),
                Some(_) if !gate.standing.is_certified => "the leader has no member certificate".to_owned(),
                Some(next) => self.step(&gate, next, &summary).await.err().unwrap_or_default(),
            };
            guard.wait_for(waiting_for);
        }
    }

    async fn step(&self, gate: &Gate, next: pb::MemberTls, summary: &Summary) -> Result<(), String> {
        let (rules, (_, me)) = (&gate.rules, summary.identity.member.unwrap_or_default());
        let members = summary.configuration.clone().unwrap_or_default();
        let obstacle = |node: NodeId| async move {
            let report = if node == me {
                let own = self.book.guard().status(gate);
                let certified = own.certified_node;
                (certified == me.0)
                    .then_some(own)
                    .ok_or_else(|| format!("its certificate is for node {certified}"))
            } else {
                ask::status_over_tls(node, &self.book).await.map(|status| status.security.unwrap_or_default())
            };
            let obstacle = stage::obstacle(rules, report.as_ref().map_err(String::as_str))?;
            Some(format!("node {node} {obstacle}"))
        };
        match join_all(members.members.keys().copied().map(obstacle)).await.into_iter().flatten().next() {
            Some(obstacle) => Err(obstacle),
            None => {
                self.store(rules.version(), &rules.at_stage(next)).await.map_err(|error| error.to_string())
            }
        }
    }
}

#[tonic::async_trait]
impl Security for SecurityService {
    async fn get_policy(
        &self,
        request: Request<pb::GetPolicyRequest>,
    ) -> Result<Response<pb::GetPolicyResponse>, Status> {
        Call::message(request)?;
        let gate = self.book.guard().gate();
        let (policy, status) = (gate.rules.policy().clone(), self.book.guard().status(&gate));
        Ok(Response::new(pb::GetPolicyResponse {
            policy: Some(policy),
            status: Some(status),
            limits_tokens: true,
        }))
    }

    async fn set_policy(
        &self,
        mut request: Request<pb::SetPolicyRequest>,
    ) -> Result<Response<pb::SetPolicyResponse>, Status> {
        let call = Call::of(request.extensions_mut())?;
        let pb::SetPolicyRequest { policy, replaces } = request.into_inner();
        let policy = policy.ok_or_else(|| errors::invalid("policy is missing"))?;
        let gate = self.book.guard().gate();
        // The store checks this too, but the stage and unspecified modes have to come from the same version.
        if replaces != gate.rules.version() {
            return Err(errors::not_now(RequestError::PolicyChanged.to_string()));
        }
        let policy = succeed(gate.rules.policy(), policy, self.book.guard().now());
        check_policy(&policy).map_err(|error| errors::invalid(error.to_string()))?;
        if stage::is_closed(&policy) && !gate.standing.is_certified {
            return Err(errors::impossible(
                "members need certificates before TLS can be required or access enforced: make them with \
                 `kvctl certs --member`, and restart each node with tls_dir",
            ));
        }
        if gate.standing.is_certified && locks_out(&policy, call.caller()) {
            return Err(errors::impossible(format!(
                "{} could not administer the cluster under this policy: apply it with an administrator's certificate",
                call.caller()
            )));
        }
        let (tls, access, grants) = (policy.tls(), policy.access(), policy.grants.len());
        let stored = pb::StoredPolicy { policy: Some(policy), member_tls: gate.rules.member_tls().into() };
        self.store(replaces, &stored).await.map_err(|error| match error {
            RequestError::NotLeader { leader } => {
                errors::not_leader(error.to_string(), leader, |node| self.book.peer(node))
            }
            RequestError::OutcomeUnknown => Status::unknown("the policy may have been set: read it again"),
            RequestError::TooLarge { .. } | RequestError::Removed => errors::impossible(error.to_string()),
            _ => errors::not_now(error.to_string()),
        })?;
        tracing::info!(?tls, ?access, grants, "the policy was set");
        Ok(Response::new(pb::SetPolicyResponse {}))
    }

    async fn get_report(
        &self,
        request: Request<pb::GetReportRequest>,
    ) -> Result<Response<pb::GetReportResponse>, Status> {
        Call::message(request)?;
        Ok(Response::new(self.book.guard().tally().report()))
    }
}

//! Dispatches a checked request to the store that serves it, and brings the response back.

use std::time::{Duration, Instant};

use access::{Caller, Refusal};
use proto::v1::batch_item::Request as ProtoRequest;
use proto::v1::batch_result::Result as ProtoResult;
use proto::v1::error_detail::Kind;
use proto::v1::{BatchItem, BatchResult, ErrorDetail, GetRequest, GetResponse, ScanRequest, ScanResponse};
use raft::{NodeId, RangeId};
use store::command::request::{self, RequestError, Requester, Response};

use super::convert;
use super::executor::{Executor, refusal};
use super::method::Method;
use super::router::is_linearizable;
use crate::errors;

/// How often a request is sent on to the leader that a store has named. Nodes may name each other for a moment.
const MAX_REDIRECTS: u8 = 3;

/// A request on its way. It only goes to the next node once the one before has said that it did nothing.
pub(super) struct Dispatch<F> {
    pub(super) executor: Executor,
    pub(super) id: u64,
    pub(super) method: Method,
    pub(super) begun: Instant,
    /// The time that the request may take from `begun` on; 0 for the default.
    pub(super) deadline_millis: u32,
    pub(super) caller: Caller,
    pub(super) by: Requester,
    /// The version of the rules that allowed the request.
    pub(super) checked_by: u64,
    pub(super) range: Option<RangeId>,
    pub(super) redirects: u8,
    /// Called with the response.
    pub(super) then: F,
}

impl<F: FnOnce(BatchResult) + Send + 'static> Dispatch<F> {
    /// Sends the request to another node, or else to the store of this one.
    pub(super) fn go(self, other: Option<NodeId>, request: ProtoRequest) {
        let executor = self.executor.clone();
        let Some((leader, forwarder)) = other.zip(executor.0.forwarder.as_ref()) else {
            return self.serve(&executor, request);
        };
        let (id, deadline_millis) = (self.id, self.millis_left());
        let item = |request| BatchItem { id, deadline_millis, request: Some(request) };
        if !executor.is_split() {
            // If another node leads by now, the client should learn that.
            return forwarder.forward(leader, &self.caller, item(request), self.then);
        }
        let caller = self.caller.clone();
        forwarder.forward(leader, &caller, item(request.clone()), move |response| match &response.result {
            Some(ProtoResult::Error(ErrorDetail { kind: Some(Kind::NotLeader(named)), .. })) => {
                self.redirect(NodeId(named.leader_node), request);
            }
            _ => (self.then)(response),
        });
    }

    fn serve(self, executor: &Executor, request: ProtoRequest) {
        // Kept in case another node leads, or a read has to be checked again. The clone shares keys and values.
        let kept = (executor.0.forwarder.is_some() || !self.method.is_write()).then(|| request.clone());
        match convert::request(request) {
            Ok(request) => {
                executor
                    .0
                    .requests
                    .send_by(self.by, self.range, request, move |response| self.served(kept, response));
            }
            Err(error) => self.refuse(error),
        }
    }

    pub(super) fn served(self, kept: Option<ProtoRequest>, response: request::Result<Response>) {
        if let Some(refused) = self.late_refusal(kept.as_ref(), &response) {
            self.executor.0.book.guard().tally().refused(&refused);
            return self.refuse(errors::refused(&refused));
        }
        match (response, kept) {
            (Ok(response), kept) => self.respond(kept.as_ref(), response),
            (Err(RequestError::NotLeader { leader: Some(leader) }), Some(request))
                if self.executor.0.forwarder.is_some() =>
            {
                self.redirect(leader, request);
            }
            (Err(RequestError::SpansRanges { boundary }), _) if !self.may_read(&boundary) => {
                self.refuse(errors::spans_hidden_split());
            }
            (Err(RequestError::Locked { key, .. }), _) if !self.may_read(&key) => {
                self.refuse(errors::hidden_lock());
            }
            (Err(RequestError::LockedBy { owner }), _) if !self.may_read(&owner.record) => {
                self.refuse(errors::hidden_owner());
            }
            (Err(RequestError::RowLocked { key, .. }), _) if !self.may_read(&key) => {
                self.refuse(errors::hidden_owner());
            }
            (Err(error), _) => {
                let detail = self.executor.detail(&error);
                self.refuse(detail);
            }
        }
    }

    /// Follows a hint. Clients are never told the leader of a range, because they would send it all their requests.
    fn redirect(mut self, leader: NodeId, request: ProtoRequest) {
        if self.redirects == MAX_REDIRECTS {
            return self.refuse(errors::detail(&RequestError::NoLeader, |_| None));
        }
        self.redirects += 1;
        let is_other = self.executor.member().is_some_and(|(_, me)| me != leader);
        self.go(is_other.then_some(leader), request);
    }

    /// Returns the deadline for the next node.
    fn millis_left(&self) -> u32 {
        let timeout = match self.deadline_millis {
            millis if self.redirects == 0 => return millis,
            0 => self.executor.default_deadline(),
            millis => Duration::from_millis(millis.into()),
        };
        u32::try_from(timeout.saturating_sub(self.begun.elapsed()).as_millis()).unwrap_or(u32::MAX).max(1)
    }

    /// Returns why the caller must not get a response, although its request was allowed.
    fn late_refusal(
        &self,
        request: Option<&ProtoRequest>,
        response: &request::Result<Response>,
    ) -> Option<Refusal> {
        if let Err(RequestError::NotOwner { what }) = response {
            return Some(Refusal::NotOwner(self.caller.clone(), what));
        }
        // A node that caught up for this read may return what was written after the right was taken away.
        let guard = self.executor.0.book.guard();
        let read = request.filter(|_| !self.method.is_write() && guard.has_newer_rules(self.checked_by))?;
        guard.gate().check(&self.caller, read).err()
    }

    fn may_read(&self, key: &[u8]) -> bool {
        self.executor.0.book.guard().gate().first_readable(&self.caller, key) == Some(key)
    }

    fn respond(self, request: Option<&ProtoRequest>, reply: Response) {
        let Some(mut response) =
            convert::response(self.method, reply, self.executor.0.settings.session_expiry)
        else {
            let bug = "the answer does not fit the request: this is a bug, please report it";
            return self.refuse(errors::invalid(bug));
        };
        match (request, &mut response) {
            // The store's timestamp is only right for this key. A snapshot at it could miss writes to other ranges.
            (Some(ProtoRequest::Get(get)), ProtoResult::Get(got)) if get.omit_timestamp => got.timestamp = 0,
            (
                Some(
                    ProtoRequest::Get(GetRequest { consistency, .. })
                    | ProtoRequest::Scan(ScanRequest { consistency, .. }),
                ),
                ProtoResult::Get(GetResponse { barrier, .. })
                | ProtoResult::Scan(ScanResponse { barrier, .. }),
            ) if is_linearizable(consistency) => *barrier = self.executor.barrier(),
            (_, ProtoResult::LockRows(locked)) => locked.barrier = self.executor.barrier(),
            _ => {}
        }
        // The key of a split is as secret as any other. A claim may always end sooner than was asked.
        if let ProtoResult::Claim(claimed) = &mut response {
            claimed.resume.take_if(|split| !self.may_read(split));
        }
        (self.then)(BatchResult { id: self.id, result: Some(response) });
    }

    fn refuse(self, error: ErrorDetail) {
        (self.then)(refusal(self.id, error));
    }
}

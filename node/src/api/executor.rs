//! Checks requests, and executes them on this node or forwards them to the leader.

use std::sync::Arc;
use std::time::{Duration, Instant};

use access::{Caller, Refusal};
use proto::v1::batch_item::Request as ProtoRequest;
use proto::v1::batch_result::Result as ProtoResult;
use proto::v1::{BatchItem, BatchResult, ErrorDetail};
use raft::{ClusterId, NodeId};
use store::request::{self, Owner, Reply, RequestError, Requester};
use tokio::sync::watch;
use tonic::Extensions;

use super::convert;
use super::method::Method;
use super::times::RequestTimes;
use crate::errors;
use crate::guard::Call;
use crate::net::{Answers, Remote, ResponseMemory};
use crate::store_loop::{Handle, RequestSender, Summary};
use crate::transport::{AddressBook, Forwarder};

/// The settings that apply to requests.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ApiSettings {
    /// The deadline of requests that do not set one.
    pub deadline: Duration,
    /// How long a session lives without a write, which clients learn when they open one.
    pub session_expiry: Duration,
    /// The maximum number of operations in one write, and also of conditions.
    pub batch_operations: usize,
}

/// Executes requests for one runtime; cheap to clone.
#[derive(Clone)]
pub struct Executor(Arc<Inner>);

struct Inner {
    requests: RequestSender,
    summary: watch::Receiver<Summary>,
    book: AddressBook,
    /// `None` if requests arrive here that were already forwarded.
    forwarder: Option<Forwarder>,
    settings: ApiSettings,
    times: Arc<RequestTimes>,
    response_memory: Arc<ResponseMemory>,
}

impl Executor {
    /// Creates an executor for the node of `handle`. `requests` must belong to the runtime of the services. Without a
    /// forwarder, requests for another leader are refused.
    #[must_use]
    pub fn new(
        handle: &Handle,
        requests: RequestSender,
        book: AddressBook,
        forwarder: Option<Forwarder>,
        settings: ApiSettings,
        times: Arc<RequestTimes>,
        response_memory: Arc<ResponseMemory>,
    ) -> Self {
        Self(Arc::new(Inner {
            requests,
            summary: handle.summary(),
            book,
            forwarder,
            settings,
            times,
            response_memory,
        }))
    }

    /// Returns the unread answers on the connection of a request with these extensions.
    pub(super) fn answers(&self, of: &Extensions) -> Answers {
        of.get::<Remote>()
            .map_or_else(|| Answers::new(&self.0.response_memory), |remote| remote.answers.clone())
    }

    /// Returns the deadline of requests that do not set one.
    pub(super) fn default_deadline(&self) -> Duration {
        self.0.settings.deadline
    }

    /// Executes a request. `then` is called with the answer, on the runtime of the services and possibly at once.
    /// `forwarded_for` is the name of the caller if a member has forwarded the request, and is ignored otherwise.
    pub(super) fn execute(
        &self,
        call: &Call,
        forwarded_for: &str,
        item: BatchItem,
        then: impl FnOnce(BatchResult) + Send + 'static,
    ) {
        let BatchItem { id, deadline_millis, request } = item;
        let Some(request) = request else {
            let error =
                errors::invalid("the item has no request, or a request that this version does not know");
            return then(refusal(id, error));
        };
        let (times, method, begun) = (Arc::clone(&self.0.times), Method::of(&request), Instant::now());
        let then = move |result| {
            times.add(method, begun.elapsed());
            then(result);
        };
        if let Err(error) = convert::check_counts(&request, self.0.settings.batch_operations) {
            return then(refusal(id, self.detail(&error)));
        }
        let caller = match call.check(&request, forwarded_for) {
            Ok(caller) => caller,
            Err(refused) => return then(refusal(id, errors::refused(&refused))),
        };
        let forwarder = self.0.forwarder.as_ref().filter(|_| method.is_write());
        if let Some(forwarder) = forwarder
            && let Some(leader) = self.other_leader()
        {
            return forwarder.forward(
                leader,
                &caller,
                BatchItem { id, deadline_millis, request: Some(request) },
                then,
            );
        }
        // Kept in case leadership has just moved, or only the leader can serve the read. The clone shares keys and
        // values.
        let again = self.0.forwarder.is_some().then(|| request.clone());
        let request = match convert::request(request) {
            Ok(converted) => converted,
            Err(error) => return then(refusal(id, error)),
        };
        let executor = self.clone();
        let by = if method.is_write() { requester(&caller, call) } else { Requester::default() };
        let checked_by = call.gate().rules.version();
        self.0.requests.send_by(by, request, move |reply: request::Result<Reply>| {
            let read = again.as_ref().filter(|_| !method.is_write());
            if let Some(refused) = executor.late_refusal(&caller, checked_by, read, &reply) {
                executor.0.book.guard().tally().refused(&refused);
                return then(refusal(id, errors::refused(&refused)));
            }
            let error = match reply {
                Ok(reply) => {
                    let response = convert::response(method, reply, executor.0.settings.session_expiry);
                    let response = response.unwrap_or_else(|| {
                        ProtoResult::Error(errors::invalid(
                            "the answer does not fit the request: this is a bug, please report it",
                        ))
                    });
                    return then(BatchResult { id, result: Some(response) });
                }
                Err(error) => error,
            };
            match (&error, &executor.0.forwarder, again) {
                // Nothing was executed on this node.
                (RequestError::NotLeader { leader: Some(leader) }, Some(forwarder), Some(request))
                    if Some(*leader) != executor.me() =>
                {
                    let item = BatchItem { id, deadline_millis, request: Some(request) };
                    forwarder.forward(*leader, &caller, item, then);
                }
                _ => then(refusal(id, executor.detail(&error))),
            }
        });
    }

    /// Returns why a caller must not get a reply, although the rules of version `checked_by` allowed its request.
    fn late_refusal(
        &self,
        caller: &Caller,
        checked_by: u64,
        read: Option<&ProtoRequest>,
        reply: &request::Result<Reply>,
    ) -> Option<Refusal> {
        if let Err(RequestError::NotOwner { what }) = reply {
            return Some(Refusal::NotOwner(caller.clone(), what));
        }
        // A follower that caught up for this read may return what was written after the right was taken away.
        let guard = self.0.book.guard();
        let read = read.filter(|_| guard.has_newer_rules(checked_by))?;
        guard.gate().check(caller, read).err()
    }

    fn detail(&self, error: &RequestError) -> ErrorDetail {
        errors::detail(error, |node| self.0.book.client_now(node))
    }

    fn me(&self) -> Option<NodeId> {
        self.0.summary.borrow().identity.member.map(|(_, me)| me)
    }

    /// Returns the cluster and the node id, if this node is a member.
    pub(super) fn member(&self) -> Option<(ClusterId, NodeId)> {
        self.0.summary.borrow().identity.member
    }

    /// Returns the leader, if it is known and another node. A removed node forwards nothing to its former cluster.
    fn other_leader(&self) -> Option<NodeId> {
        let summary = self.0.summary.borrow();
        let (_, me) = summary.identity.member?;
        summary.leader.filter(|leader| *leader != me && !summary.removed)
    }
}

fn requester(caller: &Caller, call: &Call) -> Requester {
    let owner = match caller {
        Caller::Anonymous => None,
        Caller::Client(subject) => Some(Owner::named(subject)),
        other => Some(Owner::named(&other.to_string())),
    };
    Requester { owner, confined: call.gate().enforces() && !caller.may_do_everything() }
}

pub(super) fn refusal(id: u64, error: ErrorDetail) -> BatchResult {
    BatchResult { id, result: Some(ProtoResult::Error(error)) }
}

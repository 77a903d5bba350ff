//! Checks requests, and sends them on their way.

use std::sync::Arc;
use std::time::{Duration, Instant};

use access::Caller;
use proto::v1::batch_item::Request as ProtoRequest;
use proto::v1::batch_result::Result as ProtoResult;
use proto::v1::{BatchItem, BatchResult, ErrorDetail};
use raft::{ClusterId, NodeId};
use store::command::etcd::Command;
use store::command::request::{RequestError, Requester};
use store::types::{ClusterVersion, Owner};
use tokio::sync::watch;
use tonic::Extensions;

use super::convert;
use super::dispatch::Dispatch;
use super::method::Method;
use super::router::Destination;
use super::sql_keys;
use super::times::RequestTimes;
use crate::errors;
use crate::etcd::wire::{self, Asked, Outcome};
use crate::guard::Call;
use crate::net::{Remote, ResponseMemory, Responses};
use crate::store_loop::{Applied, Handle, RequestSender, Summary};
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
pub struct Executor(pub(super) Arc<Inner>);

pub(super) struct Inner {
    pub(super) requests: RequestSender,
    summary: watch::Receiver<Summary>,
    pub(super) applied: Arc<Applied>,
    pub(super) book: AddressBook,
    /// `None` if requests arrive here that were already forwarded.
    pub(super) forwarder: Option<Forwarder>,
    pub(super) settings: ApiSettings,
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
            applied: Arc::clone(&handle.applied),
            book,
            forwarder,
            settings,
            times,
            response_memory,
        }))
    }

    /// Returns the unread responses on the connection of a request with these extensions.
    pub(crate) fn responses(&self, of: &Extensions) -> Responses {
        self.responses_of(of.get())
    }

    /// Returns the unread responses of a client. On the socket file, each call counts by itself.
    pub(super) fn responses_of(&self, remote: Option<&Remote>) -> Responses {
        remote.map_or_else(|| Responses::new(&self.0.response_memory), |remote| remote.responses.clone())
    }

    /// Returns the deadline of requests that do not set one.
    pub(super) fn default_deadline(&self) -> Duration {
        self.0.settings.deadline
    }

    /// Executes a request. `then` is called with the response, on the runtime of the services and possibly at once.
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
        let forwarded =
            (method == Method::EtcdCommand && call.is_between_members()).then(|| times.begin_forwarded());
        let then = move |result| {
            times.add(method, begun.elapsed());
            drop(forwarded);
            then(sql_keys::response_to(method, result));
        };
        if let Err(error) = convert::check_counts(&request, self.0.settings.batch_operations) {
            return then(refusal(id, self.detail(&error)));
        }
        let caller = match call.check(&request, forwarded_for) {
            Ok(caller) => caller,
            Err(refused) => return then(refusal(id, errors::refused(&refused))),
        };
        if let ProtoRequest::Etcd(command) = &request
            && let Err(error) = wire::check_forwarded(call, &caller, command)
        {
            return then(refusal(id, error));
        }
        if let Err(error) = self.check_version(method) {
            return then(refusal(id, self.detail(&error)));
        }
        let request = sql_keys::spared_by(request);
        let Destination { range, other } = Destination::of(&request, &self.0.summary.borrow());
        let dispatch =
            Dispatch { id, deadline_millis, range, ..self.dispatch(call, caller, method, begun, then) };
        dispatch.go(other, request);
    }

    /// Refuses a call that the leader may not know yet. An older program would take it for invalid.
    fn check_version(&self, method: Method) -> Result<(), RequestError> {
        if !matches!(
            method,
            Method::Stage | Method::Resolve | Method::LockRows | Method::RenewLocks | Method::UnlockRows
        ) {
            return Ok(());
        }
        let needed = ClusterVersion::INTENTS;
        let older = self.0.summary.borrow().cluster_version.filter(|present| *present < needed);
        older.map_or(Ok(()), |present| Err(RequestError::NeedsUpgrade { needed, present }))
    }

    /// Executes a command of etcd's API, whose rights are already checked. `command` is the converted form of `asked`.
    pub(crate) fn run_etcd(
        &self,
        call: &Call,
        asked: &Arc<Asked>,
        command: &Command,
        timeout: Duration,
        then: impl FnOnce(Result<Outcome, ErrorDetail>) + Send + 'static,
    ) {
        let (times, method, begun) = (Arc::clone(&self.0.times), Method::EtcdCommand, Instant::now());
        let then = move |result| {
            times.add(method, begun.elapsed());
            then(result);
        };
        let deadline_millis = u32::try_from(timeout.as_millis()).unwrap_or(u32::MAX).max(1);
        let Destination { range, other } = Destination::of_etcd(&self.0.summary.borrow());
        let dispatch = self.dispatch(call, call.caller().clone(), method, begun, then);
        Dispatch { deadline_millis, range, ..dispatch }.go_etcd(other, Arc::clone(asked), command);
    }

    pub(crate) fn note_etcd_read(&self, begun: Instant) {
        self.0.times.add(Method::EtcdRead, begun.elapsed());
    }

    /// Returns the way to the store of this node.
    pub(crate) fn requests(&self) -> RequestSender {
        self.0.requests.clone()
    }

    /// Returns the dispatch of a caller's request, still without an id, a deadline or a range.
    fn dispatch<F>(
        &self,
        call: &Call,
        caller: Caller,
        method: Method,
        begun: Instant,
        then: F,
    ) -> Dispatch<F> {
        Dispatch {
            executor: self.clone(),
            id: 0,
            method,
            begun,
            deadline_millis: 0,
            by: if method.is_write() { requester(&caller, call) } else { Requester::default() },
            caller,
            checked_by: call.gate().rules.version(),
            range: None,
            redirects: 0,
            then,
        }
    }

    /// Executes a read for the node itself, which serves many callers at once and checks their rights on its own.
    pub(super) fn read(
        &self,
        request: ProtoRequest,
        timeout: Duration,
        then: impl FnOnce(BatchResult) + Send + 'static,
    ) {
        let Destination { range, other } = Destination::of(&request, &self.0.summary.borrow());
        let dispatch = Dispatch {
            executor: self.clone(),
            id: 0,
            method: Method::of(&request),
            begun: Instant::now(),
            deadline_millis: u32::try_from(timeout.as_millis()).unwrap_or(u32::MAX),
            caller: Caller::Local,
            by: Requester::default(),
            checked_by: u64::MAX,
            range,
            redirects: 0,
            then,
        };
        dispatch.go(other, request);
    }

    pub(super) fn detail(&self, error: &RequestError) -> ErrorDetail {
        errors::detail(error, |node| self.0.book.client_now(node))
    }

    /// Returns the cluster and the node id, if this node is a member.
    pub(super) fn member(&self) -> Option<(ClusterId, NodeId)> {
        self.0.summary.borrow().identity.member
    }

    /// Returns a barrier that is new enough for all responses of the store so far.
    pub(super) fn barrier(&self) -> u64 {
        self.0.applied.barrier()
    }

    pub(super) fn is_split(&self) -> bool {
        self.0.summary.borrow().ranges.is_split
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

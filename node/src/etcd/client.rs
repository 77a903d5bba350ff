//! The caller of one call: checks its rights, and takes its commands to the leader.

use std::sync::Arc;
use std::time::Duration;

use access::{Check, Missing};
use etcd_proto::etcdserverpb as pb;
use futures_util::Stream;
use prost::Message;
use proto::v1::ErrorDetail;
use proto::v1::error_detail::Kind;
use store::command::etcd::{Command, KeyRange, MAX_REQUEST_BYTES, Operation, Revision, Txn};
use tokio::sync::{OwnedSemaphorePermit, oneshot};
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tonic::{Request, Response, Status};

use super::wire::{Asked, Outcome};
use super::{Etcd, RETRY, errors, rights};
use crate::guard::Call;
use crate::net::{Responses, Streamed, Unread, stop_begins};
use crate::store_loop::EtcdApplied;

/// Requests up to this size are not counted. The limits on calls and connections bound them.
const SMALL_BYTES: usize = 2 << 10;

/// Makes requests on behalf of a call; cheap to clone.
#[derive(Clone)]
pub(super) struct Client {
    pub(super) etcd: Etcd,
    pub(super) call: Call,
    pub(super) responses: Responses,
    /// Whether it prefers an error to waiting for a leader.
    pub(super) requires_leader: bool,
    /// Whether it only removes a key that its call has written. That must work even if its token has expired.
    pub(super) is_cleaning_up: bool,
    /// The memory for its response, if that is unusually large.
    pub(super) large: Option<Arc<Unread>>,
}

/// Returns about how large the keys and values in the response to a transaction can be, up to the limit of a write.
fn largest_result(txn: &Txn, limit: usize) -> usize {
    let of_keys = |keys: &KeyRange| if keys.end.is_empty() { MAX_REQUEST_BYTES } else { limit };
    let of_operation = |operation: &Operation| match operation {
        Operation::Range(range) if range.count_only => 0,
        Operation::Range(range) if range.limit == 1 => MAX_REQUEST_BYTES,
        Operation::Range(range) => of_keys(&range.keys),
        Operation::Put(put) if put.with_previous => MAX_REQUEST_BYTES,
        Operation::Delete(delete) if delete.with_previous => of_keys(&delete.keys),
        Operation::Put(_) | Operation::Delete(_) => 0,
        Operation::Txn(nested) => largest_result(nested, limit),
    };
    let of_branch = |branch: &[Operation]| branch.iter().map(of_operation).sum::<usize>();
    of_branch(&txn.success).max(of_branch(&txn.failure)).min(limit)
}

impl Etcd {
    /// Takes a request apart.
    pub(super) fn client<T>(&self, mut request: Request<T>) -> Result<(Client, T), Status> {
        let client = Client {
            etcd: self.clone(),
            large: None,
            is_cleaning_up: false,
            responses: self.0.executor.responses(request.extensions()),
            call: Call::take(request.extensions_mut())?,
            requires_leader: request.metadata().get("hasleader").is_some_and(|value| value == "true"),
        };
        client.check_leader()?;
        Ok((client, request.into_inner()))
    }
}

impl Client {
    /// Fails if the caller requires a leader, and this node has had none for longer than a handover takes.
    pub(super) fn check_leader(&self) -> Result<(), Status> {
        let node = &self.etcd.0.node;
        let is_leaderless = || node.handle.applied.etcd().leaderless_for() > node.election_timeout;
        if self.requires_leader && is_leaderless() { Err(errors::no_leader()) } else { Ok(()) }
    }

    /// Checks the rights that `needs` names, by the rules that are in effect.
    pub(super) fn authorize(
        &mut self,
        needs: impl FnOnce(Check<'_>) -> Result<(), Missing>,
    ) -> Result<(), Status> {
        if self.is_cleaning_up {
            return Ok(());
        }
        self.call.refresh().map_err(errors::refused)?;
        self.call.check_needs(self.call.caller(), needs).map_err(errors::refused)
    }

    pub(super) fn header(&self, revision: Revision) -> Option<pb::ResponseHeader> {
        self.etcd.header(revision)
    }

    /// Returns a message that may be large. It counts as unread until it is sent.
    pub(super) fn respond<T: Message>(&self, response: T) -> Response<T> {
        match &self.large {
            Some(large) => self.responses.count_as(Response::new(response), Arc::clone(large)),
            None => self.responses.hold(response),
        }
    }

    /// Returns a stream of such messages. Only the first can be unusually large.
    pub(super) fn stream<T: Message>(
        &self,
        messages: impl Stream<Item = Result<T, Status>> + Send + 'static,
    ) -> Response<Streamed<T>> {
        let response = self.responses.stream(messages);
        match &self.large {
            Some(large) => self.responses.count_as(response, Arc::clone(large)),
            None => response,
        }
    }

    /// Like [`Client::respond`], for a response of the leader that can be asked for again.
    pub(super) fn respond_if_admitted<T: Message>(&self, response: T) -> Result<Response<T>, Status> {
        let has_room = self.responses.admits(response.encoded_len());
        has_room.then(|| self.respond(response)).ok_or_else(errors::too_many_requests)
    }

    /// Counts a request for as long as it may have to wait. It is kept in two forms meanwhile.
    pub(super) fn count_request(&self, bytes: usize) -> Result<Option<OwnedSemaphorePermit>, Status> {
        let memory = &self.etcd.0.node.requests;
        (bytes > SMALL_BYTES)
            .then(|| memory.try_take(2 * bytes).ok_or_else(errors::too_many_requests))
            .transpose()
    }

    /// Runs a command on the leader.
    pub(super) async fn run(&mut self, asked: Asked) -> Result<Outcome, Status> {
        let command = asked.command()?;
        self.run_as(asked, &command).await
    }

    /// Like [`Client::run`], if the command is already converted.
    pub(super) async fn run_as(&mut self, asked: Asked, command: &Command) -> Result<Outcome, Status> {
        self.authorize(|check| rights::of_command(command, check))?;
        asked.check_size()?;
        let asked = Arc::new(asked);
        let deadline = Instant::now() + self.etcd.0.node.timeout;
        let memory = self.reserve_for_result(command, deadline).await?;
        // etcd's clients do not repeat writes, because they cannot tell whether that is safe.
        let outcome = loop {
            if memory.is_some() && !self.responses.admits_any_size() {
                self.await_memory(|| self.responses.admits_any_size()).await?;
            }
            let error = match self.attempt(&asked, command, deadline).await? {
                Ok(outcome) => break outcome,
                Err(error) => error,
            };
            let pause = match &error.kind {
                Some(Kind::NoLeader(_) | Kind::NotLeader(_)) => RETRY,
                Some(Kind::OutcomeUnknown(_)) if command.is_repeatable() => RETRY,
                Some(Kind::Busy(busy)) => RETRY.max(Duration::from_millis(busy.retry_after_millis)),
                _ => return Err(errors::of_detail(error)),
            };
            if pause >= deadline.saturating_duration_since(Instant::now()) {
                return Err(errors::of_detail(error));
            }
            self.check_leader()?;
            sleep(pause).await;
        };
        match command {
            Command::Compact(revision) => self.await_applied(outcome.revision, *revision).await,
            Command::Txn(_) | Command::Revoke(_) => self.await_applied(outcome.revision, Revision::MIN).await,
            _ => {}
        }
        Ok(outcome)
    }

    /// Waits for room for the keys and values that a write may return. Their size is only known once it is done.
    async fn reserve_for_result(
        &self,
        command: &Command,
        deadline: Instant,
    ) -> Result<Option<OwnedSemaphorePermit>, Status> {
        let (Command::Txn(txn), node) = (command, &self.etcd.0.node) else { return Ok(None) };
        match u32::try_from(largest_result(txn, node.largest_result)).unwrap_or(u32::MAX) {
            0 => Ok(None),
            bytes => {
                timeout_at(deadline, node.results.take(bytes)).await.map_err(|_| errors::too_many_requests())
            }
        }
    }

    /// Sends the command once. The outer error is final. The inner error comes from the transport or the store, and may
    /// allow another attempt.
    async fn attempt(
        &self,
        asked: &Arc<Asked>,
        command: &Command,
        deadline: Instant,
    ) -> Result<Result<Outcome, ErrorDetail>, Status> {
        let (sender, result) = oneshot::channel();
        let time_left = deadline.saturating_duration_since(Instant::now());
        self.etcd
            .0
            .executor
            .run_etcd(&self.call, asked, command, time_left, |result| _ = sender.send(result));
        match timeout_at(deadline, result).await {
            Ok(Ok(Ok(outcome))) => outcome.into_result().map(Ok),
            Ok(Ok(Err(error))) => Ok(Err(error)),
            Ok(Err(_)) | Err(_) => Err(errors::timed_out()),
        }
    }

    /// Waits until this node has applied a write, so that its caller finds it in a serializable read, and not in a new
    /// watch. The write has succeeded, so it is not reported as failed if this node is too far behind.
    async fn await_applied(&self, current: Revision, compacted: Revision) {
        let node = &self.etcd.0.node;
        let is_over = |applied: &EtcdApplied| {
            applied.revisions.current >= current && applied.revisions.compacted >= compacted
                || applied.is_stalled
        };
        if is_over(&node.handle.applied.etcd()) {
            return;
        }
        let mut applied = node.handle.applied.watch_etcd();
        tokio::select! {
            _ = timeout(node.timeout, async { applied.wait_for(is_over).await.is_ok() }) => {}
            () = stop_begins(self.call.closing()) => {}
        }
    }
}

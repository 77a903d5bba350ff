//! Clients and administrators that wait for the store, and the delivery of their responses.

use std::sync::Arc;
use std::time::Duration;

use raft::RangeId;
use store::command::request::{self, Request, RequestError, Response, Token};
use store::store::{AdminError, AdminResponse};
use tokio::sync::oneshot;

use super::AdminCallError;
use super::inbox::ClientRequest;
use super::pending::Pending;
use super::requests::{Callback, Mailbox};
use super::write_limit::WriteResponses;

/// Sends the response to an administrator.
pub(super) type AdminResponder = oneshot::Sender<Result<AdminResponse, AdminCallError>>;

/// Clients and administrators that wait.
pub(super) struct Waiting {
    clients: Pending<Client>,
    administrators: Pending<AdminResponder>,
    /// The runtimes that send requests, by number.
    runtimes: Vec<Runtime>,
    answered: WriteResponses,
}

struct Client {
    runtime: usize,
    callback: Callback,
    is_write: bool,
    /// Whether it counts towards the limit for writes.
    is_counted: bool,
    range: Option<RangeId>,
    /// When the request was sent, by the monotonic clock.
    sent_at: Duration,
}

struct Runtime {
    mailbox: Arc<Mailbox>,
    /// Responses that are not delivered yet.
    responses: Vec<(Callback, request::Result<Response>)>,
}

impl Waiting {
    pub(super) fn new() -> Self {
        Self {
            clients: Pending::new(),
            administrators: Pending::new(),
            runtimes: Vec::new(),
            answered: WriteResponses::default(),
        }
    }

    /// Adds a runtime. Runtimes arrive in the order of their numbers, each before its first request.
    pub(super) fn add_runtime(&mut self, mailbox: Arc<Mailbox>) {
        self.runtimes.push(Runtime { mailbox, responses: Vec::new() });
    }

    /// Stores the caller of a request, and returns the token for its response.
    pub(super) fn add_client(&mut self, request: ClientRequest) -> (Token, Request) {
        let ClientRequest { mailbox: runtime, request, is_write, range, sent_at, callback, .. } = request;
        let client = Client { runtime, callback, is_write, is_counted: is_write, range, sent_at };
        (self.clients.insert(client), request)
    }

    pub(super) fn add_administrator(&mut self, answered: AdminResponder) -> Token {
        self.administrators.insert(answered)
    }

    /// Takes the response for a client. [`Waiting::deliver`] hands it over.
    pub(super) fn respond(&mut self, token: Token, response: request::Result<Response>, now: Duration) {
        if let Some(Client { runtime, callback, is_counted, range, sent_at, .. }) = self.clients.remove(token)
        {
            if is_counted {
                self.answered.add(range);
                if response.is_ok() {
                    self.answered.executed += 1;
                    self.answered.waited += now.saturating_sub(sent_at);
                }
            }
            self.hand_over(runtime, callback, response);
        }
    }

    /// Takes a write that waits for another transaction out of the limit, to leave room for the other's commit.
    pub(super) fn blocked(&mut self, token: Token) {
        if let Some(client) = self.clients.get_mut(token)
            && std::mem::take(&mut client.is_counted)
        {
            self.answered.add(client.range);
        }
    }

    /// The writes that were answered since the last call.
    pub(super) fn take_answered(&mut self) -> WriteResponses {
        std::mem::take(&mut self.answered)
    }

    pub(super) fn respond_to_administrator(
        &mut self,
        token: Token,
        response: Result<AdminResponse, AdminError>,
    ) {
        if let Some(answered) = self.administrators.remove(token) {
            // The caller may have gone away.
            let _ = answered.send(response.map_err(AdminCallError::Refused));
        }
    }

    fn hand_over(&mut self, runtime: usize, callback: Callback, response: request::Result<Response>) {
        if let Some(runtime) = self.runtimes.get_mut(runtime) {
            runtime.responses.push((callback, response));
        }
    }

    /// Delivers all responses, with one call for each runtime.
    pub(super) fn deliver(&mut self) {
        for Runtime { mailbox, responses } in &mut self.runtimes {
            if !responses.is_empty() {
                mailbox.deliver(responses);
            }
        }
    }

    /// Refuses everything that still waits, because the loop ends. `unseen` are the requests that never reached the
    /// store, each with its runtime.
    pub(super) fn end(mut self, unseen: Vec<(usize, Callback)>) {
        for (runtime, callback) in unseen {
            self.hand_over(runtime, callback, Err(RequestError::NoLeader));
        }
        let clients: Vec<Client> = self.clients.drain().collect();
        for Client { runtime, callback, is_write, .. } in clients {
            let error = if is_write { RequestError::OutcomeUnknown } else { RequestError::NoLeader };
            self.hand_over(runtime, callback, Err(error));
        }
        self.deliver();
        self.runtimes.iter().for_each(|runtime| runtime.mailbox.close());
    }
}

#[cfg(test)]
mod tests {
    use store::command::request::{Requester, Write};

    use super::*;

    #[test]
    fn a_blocked_write_leaves_the_limit_once_and_does_not_count_as_late() {
        let (mut waiting, range) = (Waiting::new(), RangeId(2));
        let (token, _) = waiting.add_client(ClientRequest {
            mailbox: 0,
            by: Requester::default(),
            request: Request::Write(Write::default()),
            bytes: 1,
            is_write: true,
            range: Some(range),
            sent_at: Duration::ZERO,
            callback: Box::new(drop),
        });
        waiting.blocked(token);
        waiting.blocked(token);
        waiting.respond(token, Ok(Response::Done), Duration::from_secs(2));
        let WriteResponses { count, executed, waited, ranges } = waiting.take_answered();
        assert_eq!((count, executed, waited, ranges), (1, 0, Duration::ZERO, vec![range]));
    }
}

//! Carries requests from a runtime to the store loop, and their responses back. All responses of a turn are handed over
//! at once, with a single wake-up.

use std::sync::{Arc, Mutex};

use raft::RangeId;
use store::command::request::{self, Request, RequestError, Requester, Response};
use tokio::sync::{Notify, oneshot};

use super::inbox::ClientRequest;
use super::prefetch::Prefetcher;
use super::queue::lock;
use super::{clock, size};

/// Called with the response to a request.
pub(super) type Callback = Box<dyn FnOnce(request::Result<Response>) + Send>;

/// Sends requests of one runtime to the store loop; cheap to clone.
#[derive(Clone)]
pub struct RequestSender {
    pub(crate) prefetcher: Arc<Prefetcher>,
    /// The number of the mailbox that gets its responses.
    pub(crate) mailbox: usize,
}

impl RequestSender {
    /// Sends a request. `callback` runs on the runtime of this sender, with the response or an error; if the inbox
    /// refuses the request, it runs at once. If the process stops, it gets [`RequestError::NoLeader`] when nothing
    /// was executed, and [`RequestError::OutcomeUnknown`] otherwise. If a thread panics, it is dropped without a
    /// call. Later requests can overtake it.
    pub fn send(&self, request: Request, callback: impl FnOnce(request::Result<Response>) + Send + 'static) {
        self.send_by(Requester::default(), None, request, callback);
    }

    /// Like [`RequestSender::send`], for a caller that may own sessions and holds. A write counts towards the share of
    /// `range`, which is where the caller expects it to be served.
    pub fn send_by(
        &self,
        by: Requester,
        range: Option<RangeId>,
        request: Request,
        callback: impl FnOnce(request::Result<Response>) + Send + 'static,
    ) {
        let request = ClientRequest {
            by,
            range,
            mailbox: self.mailbox,
            bytes: size::of_request(&request),
            // Claims and locks that wait must not use up the limit for writes, because they wait for a write. And overload
            // must not end leases.
            is_write: request.is_write()
                && !request.is_keep_alive()
                && !matches!(request, Request::Claim { .. } | Request::ReleaseClaims { .. })
                && !matches!(request, Request::LockRows(_) | Request::RenewLocks(_) | Request::UnlockRows(_)),
            sent_at: clock::monotonic(),
            request,
            callback: Box::new(callback),
        };
        if let Err((callback, error)) = self.prefetcher.push(request) {
            callback(Err(error));
        }
    }

    /// Sends a request and waits for the response.
    ///
    /// # Errors
    /// Returns the same errors as [`RequestSender::send`].
    pub async fn call(&self, request: Request) -> request::Result<Response> {
        let (replied, response) = oneshot::channel();
        self.send(request, |response| {
            // The caller may have gone away.
            let _ = replied.send(response);
        });
        response.await.unwrap_or(Err(RequestError::OutcomeUnknown))
    }
}

/// Responses on their way to one runtime.
#[derive(Default)]
pub(crate) struct Mailbox {
    content: Mutex<Content>,
    filled: Notify,
}

#[derive(Default)]
struct Content {
    responses: Vec<(Callback, request::Result<Response>)>,
    /// Whether the loop has ended.
    closed: bool,
    /// Whether the runtime has ended.
    abandoned: bool,
}

impl Mailbox {
    /// Adds responses, and leaves `responses` empty.
    pub(super) fn deliver(&self, responses: &mut Vec<(Callback, request::Result<Response>)>) {
        let mut content = lock(&self.content);
        if content.abandoned {
            drop(content);
            responses.clear();
            return;
        }
        if content.responses.is_empty() {
            std::mem::swap(&mut content.responses, responses);
        } else {
            content.responses.append(responses);
        }
        drop(content);
        self.filled.notify_one();
    }

    /// Tells the reader that no more responses will come.
    pub(super) fn close(&self) {
        lock(&self.content).closed = true;
        self.filled.notify_one();
    }
}

/// Runs the callbacks of a mailbox until the loop ends.
pub(crate) async fn distribute(mailbox: Arc<Mailbox>) {
    let receiver = Receiver(mailbox);
    let mut responses = Vec::new();
    loop {
        receiver.0.filled.notified().await;
        let closed = {
            let mut content = lock(&receiver.0.content);
            std::mem::swap(&mut content.responses, &mut responses);
            content.closed
        };
        for (callback, response) in responses.drain(..) {
            callback(response);
        }
        if closed {
            return;
        }
    }
}

/// Marks the mailbox as abandoned when its reader is dropped, because it would grow forever.
struct Receiver(Arc<Mailbox>);

impl Drop for Receiver {
    fn drop(&mut self) {
        let mut content = lock(&self.0.content);
        content.abandoned = true;
        let left = std::mem::take(&mut content.responses);
        drop(content);
        drop(left);
    }
}

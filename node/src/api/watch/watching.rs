//! The native watches of a node.

use std::sync::Arc;
use std::task::Waker;

use keys::{Bounds, Timestamp};
use raft::Time;
use store::command::request::{self, Request, RequestError, Token};
use store::watch::{Response, Settings, Status, WatchError, WatchId, Watches};

use super::{Driver, Machine, reads};
use crate::api::Executor;
use crate::store_loop::now;

/// The watches of a node, which all of its runtimes share; cheap to clone.
#[derive(Clone)]
pub struct Watching(Arc<Driver<Watches>>);

impl Machine for Watches {
    type Id = WatchId;
    type Read = Request;

    fn answered(&mut self, now: Time, token: Token, response: request::Result<request::Response>) {
        self.answered(now, token, response);
    }

    fn poll_reads(&mut self, now: Time) -> Vec<(Token, Request)> {
        self.poll_requests(now)
    }

    fn take_ready(&mut self) -> impl IntoIterator<Item = WatchId> {
        let ready = self.take_ready();
        // A stream is not polled again while its client does not read what it was sent before.
        ready.iter().for_each(|id| self.stop_waiting(*id));
        ready
    }

    fn next_deadline(&self) -> Option<Time> {
        self.next_deadline()
    }
}

impl Watching {
    /// Creates the watches. They do nothing until they are [driven](Watching::drive).
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self(Arc::new(Driver::new(Watches::new(settings))))
    }

    pub(super) fn open(&self, keys: &Bounds, after: Option<Timestamp>) -> Result<WatchId, RequestError> {
        self.0.with(|state| state.machine.open(keys, after))
    }

    pub(super) fn close(&self, id: WatchId) {
        self.0.with(|state| {
            state.machine.close(id);
            state.forget(id);
        });
    }

    /// Returns the next response. Without one, it returns the size of the next event, or 0 if there is none. If that
    /// fits into `max_bytes`, the reader is woken once there is a response.
    pub(super) fn poll_response(
        &self,
        id: WatchId,
        max_bytes: usize,
        reader: &Waker,
    ) -> Result<Result<Response, WatchError>, usize> {
        self.0.with(|state| {
            state.machine.poll_response(now().time, id, max_bytes).ok_or_else(|| {
                state.wake_later(id, reader);
                state.machine.next_bytes(id)
            })
        })
    }

    /// Returns the state of the watches.
    #[must_use]
    pub fn status(&self) -> Status {
        self.0.with(|state| state.machine.status(now().time))
    }

    /// Sends the requests of the watches, for as long as the runtime of `executor` runs. Its forwarder should be one of
    /// their own, because long polls would take the room of other requests.
    pub async fn drive(self, executor: Executor) {
        let prepare = |watches: &mut Watches| watches.set_local_keys(executor.0.applied.local_keys().clone());
        self.0
            .drive(prepare, |request, then| {
                reads::send(&executor, request, |response| then.respond(response))
            })
            .await;
    }
}

//! Runs the watches of a node.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Poll, Waker};

use raft::Time;
use store::command::request::{self, Reply, Request, RequestError, Token};
use store::types::{Bounds, Timestamp};
use store::watch::{Response, Settings, Status, WatchError, WatchId, Watches};
use tokio::sync::{Notify, mpsc};
use tokio::time::timeout;

use super::reads;
use crate::api::Executor;
use crate::store_loop::now;

/// The watches of a node, which all of its runtimes share; cheap to clone.
#[derive(Clone)]
pub struct Watching(Arc<Shared>);

struct Shared {
    state: Mutex<State>,
    /// Wakes the driver before its deadline.
    work: Notify,
}

struct State {
    watches: Watches,
    /// The streams that wait for a response.
    readers: HashMap<WatchId, Waker>,
    /// When the driver wakes up by itself.
    deadline: Option<Time>,
}

impl Watching {
    /// Creates the watches. They do nothing until they are [driven](Watching::drive).
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        let state = State { watches: Watches::new(settings), readers: HashMap::new(), deadline: None };
        Self(Arc::new(Shared { state: Mutex::new(state), work: Notify::new() }))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Calls the watches, and wakes the driver if that gives it something to do.
    fn with<T>(&self, call: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.state();
        let result = call(&mut state);
        if let Some(next) = state.watches.next_deadline()
            && state.deadline.is_none_or(|deadline| next < deadline)
        {
            state.deadline = Some(next);
            self.0.work.notify_one();
        }
        result
    }

    pub(super) fn open(&self, keys: &Bounds, after: Option<Timestamp>) -> Result<WatchId, RequestError> {
        self.with(|state| state.watches.open(keys, after))
    }

    pub(super) fn close(&self, id: WatchId) {
        self.with(|state| {
            state.watches.close(id);
            state.readers.remove(&id);
        });
    }

    /// Returns the next response, or `None` if its first event is larger than `room`.
    pub(super) fn poll_response(
        &self,
        id: WatchId,
        room: usize,
        reader: &Waker,
    ) -> Poll<Option<Result<Response, WatchError>>> {
        self.with(|state| {
            let response = state.watches.poll_response(now().time, id, room);
            if response.is_some() || state.watches.lacks_room(id, room) {
                return Poll::Ready(response);
            }
            state.readers.insert(id, reader.clone());
            Poll::Pending
        })
    }

    /// Returns the state of the watches.
    #[must_use]
    pub fn status(&self) -> Status {
        self.state().watches.status(now().time)
    }

    /// Sends the requests of the watches, for as long as the runtime of `executor` runs. Its forwarder should be one of
    /// their own, because long polls would take the room of other requests.
    pub async fn drive(self, executor: Executor) {
        // There is at most one reply for each request in progress.
        let (replied, mut replies) = mpsc::unbounded_channel();
        let mut arrived = Vec::new();
        loop {
            let local = executor.0.applied.local_keys().clone();
            self.state().watches.set_local_keys(local);
            let (requests, deadline) = self.turn(&mut arrived);
            for (token, request) in requests {
                let replied = replied.clone();
                reads::send(&executor, request, move |reply| _ = replied.send((token, reply)));
            }
            let woken = async {
                tokio::select! {
                    _ = replies.recv_many(&mut arrived, usize::MAX) => {}
                    () = self.0.work.notified() => {}
                }
            };
            match deadline {
                Some(deadline) => _ = timeout(deadline.since(now().time), woken).await,
                None => woken.await,
            }
        }
    }

    /// Passes on replies, and wakes the readers. Returns the next requests, and when to look again.
    fn turn(
        &self,
        replies: &mut Vec<(Token, request::Result<Reply>)>,
    ) -> (Vec<(Token, Request)>, Option<Time>) {
        let mut state = self.state();
        let State { watches, readers, deadline } = &mut *state;
        let now = now().time;
        replies.drain(..).for_each(|(token, reply)| watches.answered(now, token, reply));
        let requests = watches.poll_requests(now);
        let ready: Vec<_> = watches.take_ready().iter().filter_map(|id| readers.remove(id)).collect();
        *deadline = watches.next_deadline();
        let deadline = *deadline;
        drop(state);
        ready.into_iter().for_each(Waker::wake);
        (requests, deadline)
    }
}

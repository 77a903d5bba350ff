//! Runs the watches of a node, of either API.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::Waker;

use raft::Time;
use store::command::request::{self, Response, Token};
use tokio::sync::{Notify, mpsc};
use tokio::time::timeout;

use crate::store_loop::now;

/// Watches without I/O of their own.
pub(crate) trait Machine {
    /// Names what a reader waits for.
    type Id: Eq + Hash;
    /// What they need to have read.
    type Read;

    fn answered(&mut self, now: Time, token: Token, response: request::Result<Response>);
    fn poll_reads(&mut self, now: Time) -> Vec<(Token, Self::Read)>;
    fn take_ready(&mut self) -> impl IntoIterator<Item = Self::Id>;
    fn next_deadline(&self) -> Option<Time>;
}

/// A machine that all runtimes of a node share.
pub(crate) struct Driver<M: Machine> {
    state: Mutex<State<M>>,
    /// Wakes the driver before its deadline.
    work: Notify,
}

pub(crate) struct State<M: Machine> {
    pub(crate) machine: M,
    /// The streams that wait for a response.
    readers: HashMap<M::Id, Waker>,
    /// When the driver wakes up by itself.
    deadline: Option<Time>,
}

/// Takes the response to one read.
pub(crate) struct Responder(Token, mpsc::UnboundedSender<(Token, request::Result<Response>)>);

impl Responder {
    pub(crate) fn respond(self, response: request::Result<Response>) {
        // The driver ends with its runtime.
        let _ = self.1.send((self.0, response));
    }
}

impl<M: Machine> State<M> {
    /// Wakes a reader once there may be a response for it.
    pub(crate) fn wake_later(&mut self, id: M::Id, reader: &Waker) {
        self.readers.insert(id, reader.clone());
    }

    pub(crate) fn forget(&mut self, id: M::Id) {
        self.readers.remove(&id);
    }
}

impl<M: Machine> Driver<M> {
    pub(crate) fn new(machine: M) -> Self {
        Self {
            state: Mutex::new(State { machine, readers: HashMap::new(), deadline: None }),
            work: Notify::new(),
        }
    }

    fn state(&self) -> MutexGuard<'_, State<M>> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Calls the machine, and wakes the driver if that gives it something to do.
    pub(crate) fn with<T>(&self, call: impl FnOnce(&mut State<M>) -> T) -> T {
        let mut state = self.state();
        let result = call(&mut state);
        if let Some(next) = state.machine.next_deadline()
            && state.deadline.is_none_or(|deadline| next < deadline)
        {
            state.deadline = Some(next);
            self.work.notify_one();
        }
        result
    }

    /// Passes the reads of the machine to `send`, for ever. `prepare` is called before each turn.
    pub(crate) async fn drive(&self, prepare: impl Fn(&mut M), send: impl Fn(M::Read, Responder)) {
        // There is at most one response for each read in progress.
        let (replied, mut responses) = mpsc::unbounded_channel();
        let mut arrived = Vec::new();
        loop {
            let (reads, deadline) = self.turn(&prepare, &mut arrived);
            reads.into_iter().for_each(|(token, read)| send(read, Responder(token, replied.clone())));
            let woken = async {
                tokio::select! {
                    _ = responses.recv_many(&mut arrived, usize::MAX) => {}
                    () = self.work.notified() => {}
                }
            };
            match deadline {
                Some(deadline) => _ = timeout(deadline.since(now().time), woken).await,
                None => woken.await,
            }
        }
    }

    /// Passes on responses, and wakes the readers. Returns the next reads, and when to look again.
    fn turn(
        &self,
        prepare: impl Fn(&mut M),
        responses: &mut Vec<(Token, request::Result<Response>)>,
    ) -> (Vec<(Token, M::Read)>, Option<Time>) {
        let mut state = self.state();
        let State { machine, readers, deadline } = &mut *state;
        prepare(machine);
        let now = now().time;
        responses.drain(..).for_each(|(token, response)| machine.answered(now, token, response));
        let reads = machine.poll_reads(now);
        let ready: Vec<_> = machine.take_ready().into_iter().filter_map(|id| readers.remove(&id)).collect();
        *deadline = machine.next_deadline();
        let deadline = *deadline;
        drop(state);
        ready.into_iter().for_each(Waker::wake);
        (reads, deadline)
    }
}

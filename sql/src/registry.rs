//! The sessions of the gateway, for those who want to stop them.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::{Arc, Mutex};

use futures_util::task::AtomicWaker;
use sql_types::{Error, Result, bail, error};

use crate::lock;

/// How far the gateway is with stopping.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Phase {
    /// Sessions end when their transactions do.
    Draining,
    /// Sessions end now.
    Stopping,
}

/// What others have asked of a session.
#[derive(Default)]
pub struct Signals {
    pub is_canceled: AtomicBool,
    pub is_draining: AtomicBool,
    pub is_stopping: AtomicBool,
    /// Whether another session has ended this one.
    pub is_terminated: AtomicBool,
    pub waker: AtomicWaker,
}

pub fn terminated() -> Error {
    error!(ADMIN_SHUTDOWN, "terminating connection due to administrator command")
}

pub fn shutdown() -> Error {
    error!(ADMIN_SHUTDOWN, "terminating connection because kv-sql is stopping")
}

#[derive(Default)]
struct Sessions {
    /// The secret and the signals of each, by its process id.
    by_id: HashMap<i32, (i32, Arc<Signals>)>,
    is_closed: bool,
}

pub struct Registry {
    sessions: Mutex<Sessions>,
    limit: usize,
}

/// The place of a session, which is given up when this is dropped.
pub struct Seat<'a> {
    registry: &'a Registry,
    pub process_id: i32,
    /// What a cancel request must know.
    pub secret: i32,
    pub signals: Arc<Signals>,
}

impl Registry {
    pub fn new(limit: usize) -> Self {
        Self { sessions: Mutex::default(), limit }
    }

    pub fn admit(&self) -> Result<Seat<'_>> {
        let mut sessions = lock(&self.sessions);
        if sessions.is_closed {
            bail!(CANNOT_CONNECT_NOW, "the database system is shutting down");
        }
        if sessions.by_id.len() >= self.limit {
            return Err(error!(TOO_MANY_CONNECTIONS, "sorry, too many clients already").with_hint(format!(
                "Close a connection, or raise --connections of kv-sql, which is {}.",
                self.limit
            )));
        }
        let (secret, signals) = (rand::random(), Arc::<Signals>::default());
        loop {
            // Random ids also tell the sessions of different gateways apart.
            let process_id = rand::random_range(1..=i32::MAX);
            if let Entry::Vacant(entry) = sessions.by_id.entry(process_id) {
                entry.insert((secret, signals.clone()));
                return Ok(Seat { registry: self, process_id, secret, signals });
            }
        }
    }

    /// Cancels the statement of a session, if the secret is right.
    pub fn cancel(&self, process_id: i32, secret: i32) {
        if let Some((_, signals)) =
            lock(&self.sessions).by_id.get(&process_id).filter(|(own, _)| *own == secret)
        {
            signals.is_canceled.store(true, SeqCst);
            signals.waker.wake();
        }
    }

    pub fn enter(&self, phase: Phase) {
        let mut sessions = lock(&self.sessions);
        sessions.is_closed = true;
        for (_, signals) in sessions.by_id.values() {
            signals.is_draining.store(true, SeqCst);
            signals.is_stopping.store(phase == Phase::Stopping, SeqCst);
            signals.waker.wake();
        }
    }
}

impl Drop for Seat<'_> {
    fn drop(&mut self) {
        lock(&self.registry.sessions).by_id.remove(&self.process_id);
    }
}

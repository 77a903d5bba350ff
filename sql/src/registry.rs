//! The sessions of the gateway, so that it can count them and stop them.

use std::collections::HashMap;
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
    /// The signals of each, by its process id.
    by_id: HashMap<i32, Arc<Signals>>,
    is_closed: bool,
}

pub struct Registry {
    sessions: Mutex<Sessions>,
    limit: usize,
}

/// The place of a session, which is given up when this is dropped.
pub struct Seat<'a> {
    registry: &'a Registry,
    process_id: i32,
    pub signals: Arc<Signals>,
}

impl Registry {
    pub fn new(limit: usize) -> Self {
        Self { sessions: Mutex::default(), limit }
    }

    pub fn admit(&self, process_id: i32) -> Result<Seat<'_>> {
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
        let signals = Arc::<Signals>::default();
        sessions.by_id.insert(process_id, signals.clone());
        Ok(Seat { registry: self, process_id, signals })
    }

    pub fn enter(&self, phase: Phase) {
        let mut sessions = lock(&self.sessions);
        sessions.is_closed = true;
        for signals in sessions.by_id.values() {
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

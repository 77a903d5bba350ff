//! Faults that end a node. Only the first one is reported.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use storage::engine::EngineError;
use storage::log_store::LogStoreError;
use store::replica::{ExitCode, StoreFault};
use thiserror::Error;
use tokio::sync::watch;

use super::inbox::Inbox;

/// Why the process must exit.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum Fault {
    /// The store, its log or its data engine failed.
    #[error(transparent)]
    Store(#[from] StoreFault),
    /// The disk does not answer.
    #[error("{what} has been stuck for {} s: the disk does not answer; look at it", stuck_for.as_secs())]
    Stuck {
        /// The operation that does not finish.
        what: &'static str,
        /// How long it has been stuck, at least.
        stuck_for: Duration,
    },
    /// An operation does not finish, although the disk answers.
    #[error(
        "{what} has been held up for {} s, although the disk answers: the disk is far too slow for this load, or this \
         is a bug; check the disk, and report what the log says if it is healthy",
        held_up_for.as_secs()
    )]
    HeldUp {
        /// The operation that does not finish.
        what: &'static str,
        /// How long it has been held up.
        held_up_for: Duration,
    },
    /// A thread panicked, which is a bug.
    #[error(
        "the thread {thread:?} panicked: this is a bug, please report it with the log lines before this one"
    )]
    Panicked {
        /// The name of the thread.
        thread: &'static str,
    },
    /// The system could not create a thread.
    #[error("the thread {thread:?} cannot be started: {detail}; raise the limit on processes")]
    NoThread {
        /// The name of the thread.
        thread: &'static str,
        /// The error of the system.
        detail: String,
    },
    /// One of the data folders is empty. Nothing was written.
    #[error(
        "{} is empty, and {} is not: is a volume not mounted, or a copy incomplete? Nothing was changed: put the data \
         there, and start this node again. If they are lost for good, replace the node",
        missing.display(), found.display()
    )]
    MissingFolder {
        /// The empty folder.
        missing: PathBuf,
        /// The folder that has data.
        found: PathBuf,
    },
    /// The free space could not be determined, or no space could be freed.
    #[error("the free space of the data folder cannot be determined, or none can be freed: {detail}")]
    NoFreeSpace {
        /// The error of the system.
        detail: String,
    },
}

impl From<EngineError> for Fault {
    fn from(error: EngineError) -> Self {
        Self::Store(error.into())
    }
}

impl From<LogStoreError> for Fault {
    fn from(error: LogStoreError) -> Self {
        Self::Store(error.into())
    }
}

impl Fault {
    /// Returns the exit code of the process.
    #[must_use]
    pub fn exit_code(&self) -> ExitCode {
        match self {
            Fault::Store(fault) => fault.exit_code(),
            Fault::Stuck { .. } | Fault::HeldUp { .. } | Fault::NoFreeSpace { .. } => ExitCode::Sync,
            Fault::NoThread { .. } | Fault::MissingFolder { .. } => ExitCode::Configuration,
            Fault::Panicked { .. } => ExitCode::Corruption,
        }
    }
}

/// Collects the faults of a node's threads. The first one is the cause of the others, and is kept.
#[derive(Clone)]
pub(super) struct Faults {
    told: Arc<watch::Sender<Option<Fault>>>,
    inbox: Arc<Inbox>,
}

impl Faults {
    pub(super) fn new(inbox: Arc<Inbox>) -> Self {
        Self { told: Arc::new(watch::Sender::new(None)), inbox }
    }

    /// Reports a fault and stops the store loop, so that nothing more is answered.
    pub(super) fn raise(&self, fault: Fault) {
        self.told.send_if_modified(|told| {
            let first = told.is_none();
            told.get_or_insert(fault);
            first
        });
        self.inbox.close();
    }

    pub(super) fn watch(&self) -> watch::Receiver<Option<Fault>> {
        self.told.subscribe()
    }

    /// Returns a guard that a thread must hold until it ends.
    pub(super) fn guard(&self, thread: &'static str) -> Guard {
        Guard { faults: self.clone(), thread }
    }
}

/// Reports a panic of the thread that holds it.
pub(super) struct Guard {
    faults: Faults,
    thread: &'static str,
}

impl Drop for Guard {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.faults.raise(Fault::Panicked { thread: self.thread });
        }
    }
}

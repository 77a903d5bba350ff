//! Fatal errors, and the conversion of the Raft core's errors into errors for clients.

use raft::{NodeId, ProposeError, RangeId, ReadError, RestoreError, SettingsError};
use storage::engine::EngineError;
use storage::log_store::LogStoreError;
use thiserror::Error;

use crate::command::effects::DecodeError;
use crate::command::request::RequestError;
use crate::range::{ApplyError, ApplyFault, RangeError, StateError};
use crate::snapshot::FormatError;
use crate::snapshot::InstallError;

/// An error after which the process must stop.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum StoreFault {
    /// The log failed.
    #[error(transparent)]
    Log(#[from] LogStoreError),
    /// The data engine failed.
    #[error(transparent)]
    Engine(#[from] EngineError),
    /// The content of the data engine cannot be read.
    #[error(transparent)]
    State(#[from] StateError),
    /// A committed entry cannot be applied.
    #[error(transparent)]
    Apply(#[from] ApplyError),
    /// The settings are inconsistent.
    #[error(transparent)]
    Settings(#[from] SettingsError),
    /// The limit of log entries is higher than that of the Raft core.
    #[error(
        "limits.entry_bytes is {limit}: it must be at most {}",
        core.saturating_sub(raft::ENTRY_OVERHEAD)
    )]
    EntryLimit {
        /// The limit in the settings.
        limit: usize,
        /// The limit of the core, which includes its overhead.
        core: usize,
    },
    /// The log of a range is inconsistent, for example because of a gap.
    #[error("range {range}: {cause}")]
    DamagedLog {
        /// The range.
        range: RangeId,
        /// What is wrong.
        cause: RestoreError,
    },
    /// The log and the data come from different nodes.
    #[error("the log and the data of this node do not belong together: {detail}; replace this node")]
    LostDisk {
        /// How this was detected.
        detail: &'static str,
    },
    /// A snapshot cannot be installed.
    #[error(transparent)]
    Install(#[from] InstallError),
    /// The installation of a snapshot was interrupted, and must be finished before the store is opened.
    #[error("range {range} has an unfinished snapshot installation")]
    OpenIntent {
        /// The range.
        range: RangeId,
    },
}

/// The exit code of the process after a fatal error.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ExitCode {
    /// The settings are invalid.
    Configuration = 64,
    /// Data is damaged, or this program has a bug.
    Corruption = 70,
    /// A disk failed or is full.
    Sync = 71,
    /// The disk lost data.
    LostDisk = 72,
    /// A newer version wrote the data.
    NewerFormat = 73,
}

impl StoreFault {
    /// Returns the exit code of the process.
    #[must_use]
    pub fn exit_code(&self) -> ExitCode {
        match self {
            StoreFault::Settings(_) | StoreFault::EntryLimit { .. } => ExitCode::Configuration,
            StoreFault::LostDisk { .. } => ExitCode::LostDisk,
            StoreFault::DamagedLog { .. } | StoreFault::OpenIntent { .. } => ExitCode::Corruption,
            StoreFault::Log(error) => match error {
                LogStoreError::Sync { .. }
                | LogStoreError::NoSpace
                | LogStoreError::NoSpaceToMigrate { .. } => ExitCode::Sync,
                LogStoreError::NewerFormat { .. } => ExitCode::NewerFormat,
                LogStoreError::Corruption { .. } | LogStoreError::Refused { .. } => ExitCode::Corruption,
            },
            StoreFault::Engine(error) => of_engine(error),
            StoreFault::State(error) | StoreFault::Install(InstallError::State(error)) => of_state(error),
            StoreFault::Install(InstallError::Intent(error)) => match error {
                FormatError::NewerFormat { .. } | FormatError::NewerMeta { .. } => ExitCode::NewerFormat,
                _ => ExitCode::Corruption,
            },
            StoreFault::Apply(error) => match error.fault {
                ApplyFault::Undecodable(DecodeError::NewerFormat { .. } | DecodeError::NewerKind { .. })
                | ApplyFault::NewerClusterVersion { .. } => ExitCode::NewerFormat,
                _ => ExitCode::Corruption,
            },
        }
    }
}

fn of_state(error: &StateError) -> ExitCode {
    match error {
        StateError::Engine(error) => of_engine(error),
        StateError::Key(_)
        | StateError::Etcd(_)
        | StateError::Local { .. }
        | StateError::NotFrozen { .. } => ExitCode::Corruption,
        StateError::NewerFormat { .. } | StateError::NewerClusterVersion { .. } => ExitCode::NewerFormat,
    }
}

fn of_engine(error: &EngineError) -> ExitCode {
    match error {
        EngineError::Io { .. } | EngineError::NoSpace { .. } => ExitCode::Sync,
        EngineError::Corruption { .. } | EngineError::Refused { .. } => ExitCode::Corruption,
    }
}

/// Separates errors for the client from fatal ones.
pub(crate) fn refusal(error: RangeError) -> Result<RequestError, StoreFault> {
    match error {
        RangeError::Refused(error) => Ok(error),
        RangeError::Fatal(error) => Err(error.into()),
    }
}

/// The retry delay for conditions that pass quickly.
pub(crate) const SHORT_MILLIS: u64 = 50;

/// Converts the error of a proposal that the core refused. Nothing was done.
pub(crate) fn not_proposed(error: ProposeError) -> RequestError {
    match error {
        ProposeError::NotLeader { leader } => RequestError::NotLeader { leader },
        ProposeError::LostDisk => RequestError::NotLeader { leader: None },
        ProposeError::Transferring { .. } => {
            let what = "the leadership is being transferred";
            RequestError::Busy { what, delay_millis: SHORT_MILLIS }
        }
        ProposeError::Busy { .. } => {
            RequestError::Busy { what: "too many writes are not committed yet", delay_millis: SHORT_MILLIS }
        }
        ProposeError::TooLarge { size, limit } => {
            RequestError::TooLarge { what: "the log entry of the request", size, limit }
        }
    }
}

/// Converts the error of a read that the core refused or gave up.
pub(crate) fn not_read(error: ReadError, leader: Option<NodeId>) -> RequestError {
    match error {
        // The leader has changed, or did not respond.
        ReadError::NoLeader | ReadError::Aborted => RequestError::NoLeader,
        ReadError::NotHere => RequestError::NotLeader { leader },
        ReadError::LostDisk => RequestError::NotLeader { leader: None },
        ReadError::Busy { .. } => {
            RequestError::Busy { what: "too many reads are waiting", delay_millis: SHORT_MILLIS }
        }
    }
}

//! Converts errors of RocksDB and the file system to those of the store's traits.

use std::io;
use std::sync::OnceLock;

use rocksdb::ErrorKind;
use storage::engine::EngineError;
use storage::log_store::LogStoreError;

/// Why an operation failed.
#[derive(Clone, Debug)]
pub(crate) enum Cause {
    /// The device or the file system reported an error.
    Io(String),
    /// No space is left.
    NoSpace,
    /// The data that was read differs from what was written.
    Corruption(String),
}

impl From<rocksdb::Error> for Cause {
    fn from(error: rocksdb::Error) -> Self {
        let kind = error.kind();
        let message = error.into_string();
        // RocksDB has a subcode for this, but the C interface only returns it as text.
        if message.contains("No space left on device") {
            return Self::NoSpace;
        }
        match kind {
            // A file that the manifest lists, or a record that must exist.
            ErrorKind::Corruption | ErrorKind::NotFound => Self::Corruption(message),
            ErrorKind::IOError if message.contains("No such file or directory") => Self::Corruption(message),
            _ => Self::Io(message),
        }
    }
}

impl From<io::Error> for Cause {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => Self::NoSpace,
            _ => Self::Io(error.to_string()),
        }
    }
}

impl Cause {
    /// Converts to an error of the data engine, which was doing `action`.
    pub(crate) fn of_engine(self, action: &'static str) -> EngineError {
        match self {
            Self::Io(detail) => EngineError::Io { action, detail },
            Self::NoSpace => EngineError::NoSpace { action },
            Self::Corruption(detail) => EngineError::Corruption { detail },
        }
    }

    /// Converts to an error of the log.
    pub(crate) fn of_log(self) -> LogStoreError {
        match self {
            Self::Io(detail) => LogStoreError::Sync { detail },
            Self::NoSpace => LogStoreError::NoSpace,
            Self::Corruption(detail) => LogStoreError::Corruption { detail },
        }
    }
}

/// The first failure of a handle and its clones. It is permanent.
#[derive(Debug)]
pub(crate) struct Failed<E>(OnceLock<E>);

impl<E> Default for Failed<E> {
    fn default() -> Self {
        Self(OnceLock::new())
    }
}

impl<E: Clone> Failed<E> {
    /// Returns the failure, if there was one.
    pub(crate) fn check(&self) -> Result<(), E> {
        self.0.get().map_or(Ok(()), |error| Err(error.clone()))
    }

    /// Keeps the failure, unless there was one before.
    pub(crate) fn keep<T>(&self, result: Result<T, E>) -> Result<T, E> {
        result.inspect_err(|error| {
            self.0.get_or_init(|| error.clone());
        })
    }
}

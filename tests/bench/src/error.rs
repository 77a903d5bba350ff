//! Errors that stop a benchmark.

use std::path::PathBuf;

/// The reason why a benchmark has no result.
#[derive(Debug, thiserror::Error)]
pub enum BenchError {
    /// An invalid address.
    #[error("invalid address \"{address}\", expected host:port: {reason}")]
    Address {
        /// The address as given.
        address: String,
        /// Why the address is invalid.
        reason: String,
    },
    /// A file or folder cannot be used.
    #[error("{path}: {source}", path = path.display())]
    File {
        /// Path of the file or folder.
        path: PathBuf,
        /// The underlying error.
        source: std::io::Error,
    },
    /// The standard output is closed or full.
    #[error("cannot print the results: {0}")]
    Output(std::io::ErrorKind),
    /// A program is missing.
    #[error("{path} does not exist: {hint}", path = path.display())]
    NoProgram {
        /// Expected path of the program.
        path: PathBuf,
        /// How to get the program.
        hint: &'static str,
    },
    /// The data folder is on an in-memory file system, on which a sync costs nothing.
    #[error("{path} is in memory, where syncs cost nothing: choose another --folder", path = path.display())]
    InMemory {
        /// The data folder.
        path: PathBuf,
    },
    /// A server exited unexpectedly.
    #[error("{server} exited ({status}); last lines of {log}:\n{tail}", log = log.display())]
    Ended {
        /// Name of the server.
        server: String,
        /// Exit status.
        status: String,
        /// File with the output of the server.
        log: PathBuf,
        /// Last lines of that file.
        tail: String,
    },
    /// A time limit was exceeded.
    #[error("{what} within {seconds} s{detail}")]
    TooSlow {
        /// What did not happen, as a clause.
        what: String,
        /// The time limit.
        seconds: u64,
        /// More about the last known state.
        detail: String,
    },
    /// A required call failed.
    #[error("{what}: {reason}")]
    Call {
        /// The call.
        what: String,
        /// Why it failed.
        reason: String,
    },
    /// A system has broken one of its guarantees.
    #[error("wrong result: {0}")]
    Wrong(String),
    /// This machine or command line does not allow the benchmark.
    #[error("{0}")]
    Unable(String),
}

impl BenchError {
    /// Returns a function that converts the error of a plot.
    pub fn drawing(path: &std::path::Path) -> impl FnOnce(Box<dyn std::error::Error>) -> Self {
        let what = format!("drawing {}", path.display());
        move |error| BenchError::Call { what, reason: error.to_string() }
    }

    /// Returns a closure for `map_err` that adds the path of a file or folder to an I/O error.
    pub fn file(path: impl Into<PathBuf>) -> impl FnOnce(std::io::Error) -> BenchError {
        let path = path.into();
        move |source| BenchError::File { path, source }
    }
}

/// Returns the error for a required call.
pub fn failed(what: &str, reason: impl ToString) -> BenchError {
    BenchError::Call { what: what.to_owned(), reason: reason.to_string() }
}

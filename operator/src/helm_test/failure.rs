//! Why the test failed.

use crate::error::Error;

/// Why the test failed.
#[derive(thiserror::Error, Debug)]
pub enum Failure {
    /// The API server refused the request or cannot be reached.
    #[error(transparent)]
    Kubernetes(#[from] Error),
    /// The options do not form a valid KvCluster.
    #[error("the values of the test do not form a valid KvCluster: {0}")]
    Options(#[from] serde_json::Error),
    /// The client Service of the cluster cannot be reached.
    #[error("{address}: {source}; check whether a network policy blocks the pod of the test")]
    Service {
        /// The address of the Service.
        address: String,
        /// The error of the client.
        source: kvcluster::Error,
    },
    /// The authority of the cluster cannot be stored for the client.
    #[error("cannot write the authority of the cluster to --authority-file: {0}")]
    Authority(#[source] std::io::Error),
    /// Something did not happen in time.
    #[error("timed out waiting for {what} (test.timeout); last seen: {last}")]
    TooLong {
        /// What the test was waiting for.
        what: &'static str,
        /// The last observation.
        last: String,
    },
    /// The cluster lost an acknowledged write.
    #[error("lost write: the key {key} was acknowledged with the value {written:?}, but reads as {read:?}")]
    WrongValue {
        /// The key.
        key: String,
        /// The acknowledged value.
        written: String,
        /// The value read back.
        read: Option<String>,
    },
}

//! Errors of a range: a request is refused, or the replica must stop.

use raft::RangeId;
use storage::engine::EngineError;
use storage::key::{DecodeError, Local};
use thiserror::Error;

use crate::command::request::RequestError;
use crate::types::ClusterVersion;
use crate::types::codec::Malformed;

/// An error of a request to a range.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum RangeError {
    /// The request was refused, and nothing was done.
    #[error(transparent)]
    Refused(#[from] RequestError),
    /// The replica must stop.
    #[error(transparent)]
    Fatal(#[from] StateError),
}

/// An error after which the replica must stop: the engine failed, or this version cannot read its content.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum StateError {
    /// The engine failed.
    #[error(transparent)]
    Engine(#[from] EngineError),
    /// No version of this program writes such a key or value.
    #[error("the data are damaged: {0}; replace this node, its peers have good copies")]
    Key(#[from] DecodeError),
    /// No version of this program writes such range-local state.
    #[error("the data are damaged: {what}: {cause}; replace this node, its peers have good copies")]
    Local {
        /// The damaged piece.
        what: Local,
        /// What is wrong with it.
        cause: Malformed,
    },
    /// No version of this program writes such a record of the etcd keyspace.
    #[error("the data are damaged: the etcd keyspace: {0}; replace this node, its peers have good copies")]
    Etcd(Malformed),
    /// A merge finds that the right half lacks the freeze that this node has reported.
    #[error(
        "range {right} is merged into range {left}, but is not frozen: the disk has lost data; replace this node"
    )]
    NotFrozen {
        /// The range that takes over.
        left: RangeId,
        /// The range that should be frozen.
        right: RangeId,
    },
    /// Range-local state has a newer format.
    #[error("{what} has format {found}: start the newer version again")]
    NewerFormat {
        /// The piece of state.
        what: Local,
        /// Its first byte, which is the format.
        found: u8,
    },
    /// The cluster version is higher than this program supports.
    #[error(
        "the cluster is at version {}, but this program supports {}: start the newer version again",
        found.0, supported.0
    )]
    NewerClusterVersion {
        /// The cluster version.
        found: ClusterVersion,
        /// The newest version that this program supports.
        supported: ClusterVersion,
    },
}

impl From<EngineError> for RangeError {
    fn from(error: EngineError) -> Self {
        RangeError::Fatal(error.into())
    }
}

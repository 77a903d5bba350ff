//! Why a backup or a restore has failed.

use thiserror::Error;

use crate::Time;
use crate::storage::Flaw;

/// Why a backup or a restore has failed.
#[derive(Debug, Error)]
pub enum Error {
    /// The place, its credentials or the keys are not given rightly.
    #[error("{0}")]
    Setting(String),
    /// The storage has refused a call, or does not answer.
    #[error("cannot {action} {object}: {cause}")]
    Storage {
        /// What was tried.
        action: &'static str,
        /// The object or the folder.
        object: String,
        /// What the storage says.
        cause: Box<object_store::Error>,
    },
    /// An object cannot be used.
    #[error("{object} {flaw}")]
    Object {
        /// The object.
        object: String,
        /// What is wrong with it.
        flaw: Flaw,
    },
    /// The place has no state that fits, or several.
    #[error("{0}")]
    NoChoice(String),
    /// A manifest that matters cannot be used.
    #[error("{0}")]
    Unreadable(String),
    /// The cluster no longer has the versions that a layer needs.
    #[error(
        "the cluster no longer has the old versions that this layer needs: repeat the command to begin anew"
    )]
    TooOld,
    /// The bookmark has ended during a run.
    #[error("the bookmark of this place has ended: check that no member is short of space")]
    BookmarkEnded,
    /// Another worker has got in between.
    #[error("another worker keeps changing {0}: stop one of them")]
    Contended(&'static str),
    /// Nobody can tell which of two clocks is wrong.
    #[error("it is {own} on this machine, but {cluster} in the cluster: correct the clock that is wrong")]
    ClockSkew {
        /// The time on this machine.
        own: Time,
        /// The time in the cluster.
        cluster: Time,
    },
    /// The keys that an import would write are in use.
    #[error("{0}")]
    Occupied(&'static str),
    /// A call of the cluster has failed.
    #[error(transparent)]
    Cluster(Box<dyn std::error::Error + Send + Sync>),
}

//! Why a backup or a restore has failed.

use thiserror::Error;

use crate::Time;
use crate::storage::Flaw;

/// Names a certificate that is not trusted. The library shows only that it could not send a request.
fn advice(cause: &object_store::Error) -> &'static str {
    let mut causes = std::iter::successors(Some::<&dyn std::error::Error>(cause), |cause| cause.source());
    if causes.any(|cause| cause.to_string().contains("UnknownIssuer")) {
        ". An unknown authority has signed the server's certificate: name its PEM file in SSL_CERT_FILE"
    } else {
        ""
    }
}

/// Why a backup or a restore has failed.
#[derive(Debug, Error)]
pub enum Error {
    /// The destination, its credentials or the keys are not given rightly.
    #[error("{0}")]
    Setting(String),
    /// The storage has refused a call, or does not answer.
    #[error("cannot {action} {object}: {cause}{}", advice(cause))]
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
    /// The destination has no state that fits, or several.
    #[error("{0}")]
    NoChoice(String),
    /// A cluster would begin its backups beside those of another one that is not its ancestor.
    #[error(
        "nothing was written, because this destination has the backups of cluster {other} {}, and this cluster was not \
         restored from them. Restore them if they are the data that you need. Otherwise choose another destination or \
         --name, or set --beside-others",
        if name.is_empty() { "without a name".to_owned() } else { format!("under the same name {name:?}") }
    )]
    Namesake {
        /// The name of both.
        name: String,
        /// The id of the other one.
        other: String,
    },
    /// A manifest that matters cannot be used.
    #[error("{0}")]
    Unreadable(String),
    /// The cluster no longer has the versions that a backup needs.
    #[error(
        "the cluster no longer has the old versions that this backup needs: repeat the command to begin anew"
    )]
    TooOld,
    /// The bookmark has ended during a run.
    #[error("the bookmark of this destination has ended: check that no member is short of space")]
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

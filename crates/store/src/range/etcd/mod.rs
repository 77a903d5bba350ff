//! The etcd keyspace: keys with dense revisions and leases, apart from the native ones. All of it is range-local state of
//! the first range, which every node has.
//!
//! ```text
//!   state         what a replica keeps in memory, and how it applies an update
//!   tables        the index by key and the history by revision, which are only in the engine
//!   pending       the updates in flight on a leader
//!   keyspace      finds keys in the tables, with changes that are not applied on top
//!   select        reads a range of keys: filters, order, limit and count
//!   draft         runs a transaction, and collects its changes
//!   commands      evaluates the other commands: compaction, leases and imports
//!   reader        reads a view, on any thread
//!   counts        remembers how many keys are left for the next page
//!   history       reads changes in the order of their revisions
//!   sweep         removes what the GC threshold has passed
//!   new_keyspace  writes the keyspace of a restored or recovered cluster
//! ```

mod commands;
mod counts;
mod draft;
mod history;
mod keyspace;
mod new_keyspace;
mod pending;
mod reader;
mod select;
mod state;
mod sweep;
mod tables;

pub(super) use commands::Leader;
pub use counts::Counts;
pub use history::Event;
pub(crate) use history::{changes_page, event_at};
pub use new_keyspace::NewKeyspace;
pub(super) use pending::Pending;
pub use reader::Reader;
pub use state::{EtcdState, Lease};
pub(crate) use sweep::sweep;
pub(super) use tables::{Index, revisions_in};

use storage::engine::EngineError;
use thiserror::Error;

use super::StateError;
use crate::command::etcd;

/// Why a command or a read has no result.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum Failure {
    /// It was refused.
    #[error(transparent)]
    Refused(#[from] etcd::Error),
    /// The replica must stop.
    #[error(transparent)]
    Fatal(#[from] StateError),
}

impl From<EngineError> for Failure {
    fn from(error: EngineError) -> Self {
        Failure::Fatal(error.into())
    }
}

fn within(what: &'static str, size: usize, limit: usize) -> Result<(), etcd::Error> {
    if size > limit { Err(etcd::Error::TooLarge { what, limit }) } else { Ok(()) }
}

//! Log entries and snapshot metadata.

use std::sync::Arc;

use bytes::Bytes;

use crate::configuration::Configuration;
use crate::types::{LogIndex, LogPosition, Term};

/// One entry of the log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Entry {
    /// The index of the entry.
    pub index: LogIndex,
    /// The term of the leader that created the entry.
    pub term: Term,
    /// The payload.
    pub payload: Payload,
}

/// The payload of a log entry.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Payload {
    /// No operation. The first entry of a new leader is a no-op (dissertation §6.4).
    Noop,
    /// A complete configuration. It is in force from the moment the entry is in the log (§4.1).
    Configuration(Arc<Configuration>),
    /// A command for the state machine.
    Command(Bytes),
}

/// The bytes that each entry counts for in the budgets in addition to its payload. They cover its slots in
/// the log and in a write in flight, both of which may be buffers that have grown to twice their contents.
pub const ENTRY_OVERHEAD: usize = 128;
/// The bytes that each member of a configuration counts for in the budgets.
const MEMBER_SIZE: usize = 112;

impl Entry {
    /// Returns the position of the entry.
    #[must_use]
    pub fn position(&self) -> LogPosition {
        LogPosition::new(self.index, self.term)
    }

    /// Returns whether an entry from another node respects the limits that a correct leader keeps.
    pub(crate) fn is_sound(&self) -> bool {
        match &self.payload {
            Payload::Noop | Payload::Command(_) => true,
            Payload::Configuration(configuration) => configuration.is_sound(),
        }
    }

    /// Returns the number of bytes that the entry counts for in every budget.
    #[must_use]
    pub fn size(&self) -> usize {
        ENTRY_OVERHEAD
            + match &self.payload {
                Payload::Noop => 0,
                Payload::Configuration(c) => c.members.len() * MEMBER_SIZE,
                Payload::Command(bytes) => bytes.len(),
            }
    }
}

/// The metadata of a snapshot or a compaction. The log starts after the last entry that it covers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SnapshotMeta {
    /// The position of the last entry covered. The term is that of the entry, not the current one.
    pub last: LogPosition,
    /// The configuration as of that entry.
    pub configuration: Arc<Configuration>,
    /// The position of the entry that holds this configuration.
    pub configuration_at: LogPosition,
}

impl SnapshotMeta {
    /// Returns the metadata of an empty replica, which covers nothing and has a configuration without
    /// members.
    #[must_use]
    pub fn empty() -> Self {
        Self {
            last: LogPosition::default(),
            configuration: Arc::new(Configuration::default()),
            configuration_at: LogPosition::default(),
        }
    }
}

//! The log store: it holds the Raft logs of all ranges of a node, and writes them in shared batches, one sync each.

use std::collections::BTreeMap;

use bytes::Bytes;
use raft::{
    Boot, ClusterId, DiskId, Entry, HardState, LogIndex, LogWrite, NodeId, RangeId, ReplicaId, SnapshotMeta,
};
use thiserror::Error;

use crate::LookupMap;

/// Changes that are made durable atomically and in order.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct LogBatch {
    /// The changes.
    pub items: Vec<LogItem>,
}

/// A single change in a log batch.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LogItem {
    /// Sets the identity of this disk. The disk id and the membership are each set once and never change.
    Identity(DiskIdentity),
    /// Starts a new boot. The counter rises with each boot, and is durable before the first message of the boot is
    /// sent.
    Boot(u64),
    /// Records the disks that the cluster of this disk was bootstrapped on. They never change.
    FirstVoters(FirstVoters),
    /// Creates an empty replica.
    Create(RangeId, ReplicaId),
    /// A write requested by a replica's Raft core. Its parts apply in the order of the fields. Resetting the base
    /// clears the intent.
    Write(RangeId, LogWrite),
    /// Announces that a snapshot is about to replace the range's data. Every later start finishes the install until
    /// the intent is cleared. Replaces an earlier intent.
    Intent(RangeId, Bytes),
    /// Removes a replica with its whole log, and leaves a mark with its id, which replaces an earlier mark.
    Remove(RangeId, ReplicaId),
}

impl LogItem {
    /// Returns the size of the entries that this item appends.
    #[must_use]
    pub fn entry_bytes(&self) -> usize {
        match self {
            LogItem::Write(_, write) => write.entries.iter().map(Entry::size).sum(),
            _ => 0,
        }
    }
}

/// The voters that a cluster was bootstrapped with, and the disk of each.
pub type FirstVoters = BTreeMap<NodeId, DiskId>;

/// The identity of a disk.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct DiskIdentity {
    /// A random id, chosen when the disk was first found empty.
    pub disk: DiskId,
    /// The cluster and the node that the disk belongs to, once it is a member.
    pub member: Option<(ClusterId, NodeId)>,
}

/// What the log store holds for a replica.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StoredReplica {
    /// The replica id.
    pub replica: ReplicaId,
    /// The term, the vote and the rest of the Raft hard state.
    pub hard_state: HardState,
    /// The snapshot that the log continues from.
    pub base: SnapshotMeta,
    /// An interrupted snapshot install, which must be finished before anything else.
    pub intent: Option<Bytes>,
    /// The index of the last entry, or of the base if the log is empty.
    pub last: LogIndex,
}

/// A log store failure. Every one of them stops the process.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum LogStoreError {
    /// A write or its sync failed. It is not retried, because the state of the disk is unknown (exit code 71).
    #[error("the log cannot be made durable: {detail}; stopping this process without a retry")]
    Sync {
        /// The error reported by the system.
        detail: String,
    },
    /// The disk is full.
    #[error("the disk is full: the log cannot be written; free space or grow the volume")]
    NoSpace,
    /// The log has the format of an earlier release, and the disk is too full to convert it.
    #[error(
        "the disk is too full to convert the log of an earlier version: that takes about {needed} bytes, and {free} \
         are free. The log is unchanged: free space or grow the volume, and start this node again"
    )]
    NoSpaceToMigrate {
        /// The free space that the conversion needs, in bytes.
        needed: u64,
        /// The free space, in bytes.
        free: u64,
    },
    /// The data read differ from the data written (exit code 70).
    #[error("the log is damaged: {detail}; replace this node, its peers have good copies")]
    Corruption {
        /// What is damaged, and where.
        detail: String,
    },
    /// A newer version wrote the log (exit code 73).
    #[error(
        "the log has format {found}, this version reads up to {supported}: start the newer version again"
    )]
    NewerFormat {
        /// The format on disk.
        found: u32,
        /// The newest format that this version can read.
        supported: u32,
    },
    /// The batch violates a rule of the log, which is a bug. Nothing was written.
    #[error("the log rejected a batch: {detail}; this is a bug, please report it")]
    Refused {
        /// The rule that was violated.
        detail: String,
    },
}

/// The logs of a node, as the log writer sees them.
pub trait LogStore {
    /// The read-only handle that everything else uses.
    type Reader: LogReader;

    /// Makes a batch durable and visible to every reader before it returns. A batch that violates [`LogShape`] is
    /// rejected. If the process crashes during the call, either the whole batch is durable or nothing of it.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    fn write(&mut self, batch: &LogBatch) -> Result<(), LogStoreError>;

    /// Returns a reader for the logs in this store.
    fn reader(&self) -> Self::Reader;
}

/// Reads the logs of a node, even while a batch is being written: a reader sees either the whole batch or nothing of
/// it.
pub trait LogReader: Clone {
    /// Returns the identity of this disk and its last boot counter (0 before the first boot), or `None` if the disk
    /// is empty.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    fn identity(&self) -> Result<Option<(DiskIdentity, u64)>, LogStoreError>;

    /// Returns the disks that the cluster was bootstrapped on, or `None` if they were never recorded.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    fn first_voters(&self) -> Result<Option<FirstVoters>, LogStoreError>;

    /// Returns the replicas on this disk by range, after checking their logs for gaps.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    fn replicas(&self) -> Result<Vec<(RangeId, StoredReplica)>, LogStoreError>;

    /// Returns the last replica that was removed of each range. Neither it nor an older one may ever be created again.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    fn removed(&self) -> Result<Vec<(RangeId, ReplicaId)>, LogStoreError>;

    /// Returns the entries from `first` to `last`, up to about `max_bytes` (by [`Entry::size`]) but at least one.
    /// Returns none if `first` is not in the log. A missing entry within the log is reported as [`Corruption`].
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    ///
    /// [`Corruption`]: LogStoreError::Corruption
    fn entries(
        &self,
        range: RangeId,
        first: LogIndex,
        last: LogIndex,
        max_bytes: usize,
    ) -> Result<Vec<Entry>, LogStoreError>;
}

/// The bounds of all logs, and the rules for changing them. Every log store checks each batch against them before
/// writing it, so that no bug in the layers above can leave a gap on disk.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct LogShape {
    identity: Option<DiskIdentity>,
    boot: u64,
    first_voters: Option<FirstVoters>,
    /// The base index and the last index of each log.
    logs: LookupMap<RangeId, (LogIndex, LogIndex)>,
}

impl LogShape {
    /// Creates the outline from the contents of a log store.
    #[must_use]
    pub fn new(
        identity: Option<(DiskIdentity, u64)>,
        first_voters: Option<FirstVoters>,
        replicas: &[(RangeId, StoredReplica)],
    ) -> Self {
        let outline =
            |(range, stored): &(RangeId, StoredReplica)| (*range, (stored.base.last.index, stored.last));
        Self {
            identity: identity.map(|(identity, _)| identity),
            boot: identity.map_or(0, |(_, boot)| boot),
            first_voters,
            logs: replicas.iter().map(outline).collect(),
        }
    }

    /// Returns the base index and the last index of a range's log.
    #[must_use]
    pub fn log(&self, range: RangeId) -> Option<(LogIndex, LogIndex)> {
        self.logs.get(range).copied()
    }

    /// Applies a batch to the outline. If any part of it violates a rule, the whole batch is rejected.
    ///
    /// # Errors
    /// [`LogStoreError::Refused`].
    pub fn admit(&mut self, batch: &LogBatch) -> Result<(), LogStoreError> {
        let refuse = |detail: String| Err(LogStoreError::Refused { detail });
        let (mut identity, mut boot, mut first_voters) = (self.identity, self.boot, None);
        let mut changed = BTreeMap::new();
        let log_of = |changed: &BTreeMap<_, _>, range: &RangeId| {
            changed.get(range).copied().unwrap_or_else(|| self.log(*range))
        };
        for item in &batch.items {
            match item {
                LogItem::Identity(new) => {
                    if identity.is_some_and(|old| {
                        old.disk != new.disk || (old.member.is_some() && old.member != new.member)
                    }) {
                        return refuse("the disk already has a different identity".into());
                    }
                    identity = Some(*new);
                }
                LogItem::Boot(counter) => {
                    if *counter <= boot || identity.is_none() {
                        return refuse(format!("boot {counter} cannot follow boot {boot}"));
                    }
                    boot = *counter;
                }
                LogItem::FirstVoters(new) => {
                    let noted = first_voters.as_ref().or(self.first_voters.as_ref());
                    if identity.is_none_or(|identity| identity.member.is_none()) {
                        return refuse(
                            "the disk is not a member of a cluster, so it has no first voters".into(),
                        );
                    }
                    if noted.is_some_and(|noted| noted != new) {
                        return refuse("the cluster was bootstrapped on different disks".into());
                    }
                    first_voters = Some(new.clone());
                }
                LogItem::Create(range, _) => {
                    if log_of(&changed, range).is_some() {
                        return refuse(format!("range {range} already exists"));
                    }
                    changed.insert(*range, Some((LogIndex::ZERO, LogIndex::ZERO)));
                }
                LogItem::Write(range, _) | LogItem::Intent(range, _) | LogItem::Remove(range, _) => {
                    let Some(log) = log_of(&changed, range) else {
                        return refuse(format!("range {range} does not exist"));
                    };
                    let after = match item {
                        LogItem::Write(_, write) => outline_after(log, write).map(Some),
                        LogItem::Remove(..) => Ok(None),
                        _ => Ok(Some(log)),
                    };
                    match after {
                        Ok(log) => changed.insert(*range, log),
                        Err(what) => return refuse(format!("range {range}: {what}")),
                    };
                }
            }
        }
        (self.identity, self.boot) = (identity, boot);
        self.first_voters = first_voters.or(self.first_voters.take());
        for (range, log) in changed {
            match log {
                Some(log) => self.logs.insert(range, log),
                None => self.logs.remove(range),
            };
        }
        Ok(())
    }
}

fn outline_after(
    (mut base, mut last): (LogIndex, LogIndex),
    write: &LogWrite,
) -> Result<(LogIndex, LogIndex), String> {
    if let Some(moved) = &write.base {
        let to = moved.meta.last.index;
        if moved.reset {
            last = to;
        } else if to < base || to > last {
            return Err(format!("cannot move the base from {base} to {to}: the last entry is {last}"));
        }
        base = to;
    }
    if let Some(from) = write.truncate_from {
        if from <= base {
            return Err(format!("cannot truncate from entry {from}: the base is {base}"));
        }
        last = last.min(from.prev());
    }
    for entry in &write.entries {
        if entry.index != last.next() {
            return Err(format!("entry {} cannot follow entry {last}", entry.index));
        }
        last = entry.index;
    }
    Ok((base, last))
}

/// Returns the id of this boot, given the last boot counter on disk and a random nonce.
#[must_use]
pub fn next_boot(last: u64, nonce: u64) -> Boot {
    Boot { counter: last + 1, nonce }
}

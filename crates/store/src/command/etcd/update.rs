//! The effects of a command, as stored in the log.
//!
//! ```text
//! update    = revisions count grant* count change* count revoked* count renewed*
//! revisions = current compacted-plus-one threshold importing [import]
//! grant     = id ttl owned [owner]
//! change    = key is-put [metadata value] existed [revision position lease]
//! metadata  = create-revision mod-revision version lease
//! ```
//!
//! Signed numbers are encoded as the unsigned ones with the same bits.

use bytes::Bytes;
use keys::Timestamp;

use super::Revision;
use crate::types::Owner;
use crate::types::codec::{Malformed, Reader, Sink, Writer};

/// How many bits of a packed [`EventId`] hold the position.
const POSITION_BITS: u32 = 20;
const LAST_POSITION: u32 = (1 << POSITION_BITS) - 1;

/// The effects of one command on the keyspace, in the order in which they are applied.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Update {
    /// The revisions afterwards.
    pub revisions: Revisions,
    /// The leases that begin.
    pub granted: Vec<Grant>,
    /// The changes of keys, in the order of the operations. All of them get the new revision.
    pub changes: Vec<Change>,
    /// The leases that end. They have no keys left.
    pub revoked: Vec<i64>,
    /// The leases that are renewed. That changes nothing but the timers of the replicas.
    pub renewed: Vec<i64>,
}

/// How far the history of the keyspace reaches.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Revisions {
    /// The revision of the present.
    pub current: Revision,
    /// The oldest revision that a new request may name. It is -1 before the first compaction.
    pub compacted: Revision,
    /// The GC threshold. The keys can still be read at this revision, and all changes after it.
    pub threshold: Revision,
    /// The import in progress.
    pub import: Option<u64>,
}

/// A new lease.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Grant {
    /// Its id.
    pub id: i64,
    /// Its TTL in seconds.
    pub ttl: i64,
    /// Who may use it. `None` for everybody.
    pub owner: Option<Owner>,
}

/// A put or a delete.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Change {
    /// The key.
    pub key: Bytes,
    /// Its metadata and its value. `None` deletes it.
    pub put: Option<(Metadata, Bytes)>,
    /// The put that it replaces, if the key existed.
    pub previous: Option<Previous>,
}

/// What a key has besides its value.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Metadata {
    /// When it was created.
    pub create_revision: Revision,
    /// When it was last put. For an imported key, that was in another history.
    pub mod_revision: Revision,
    /// How often it was put since it was created.
    pub version: i64,
    /// Its lease, or [`NO_LEASE`](super::NO_LEASE).
    pub lease: i64,
}

/// What has to be known about a put that is replaced, so that neither applying nor sweeping has to look it up.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Previous {
    /// The put.
    pub id: EventId,
    /// Its lease.
    pub lease: i64,
}

/// Names a change by its place in the history.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct EventId {
    /// Its revision.
    pub revision: Revision,
    /// Its index among the changes of that revision.
    pub position: u32,
}

impl Default for Revisions {
    fn default() -> Self {
        Self { current: 1, compacted: -1, threshold: 0, import: None }
    }
}

impl Revisions {
    /// Returns the revisions of a keyspace whose history begins at `revision`, which has no changes.
    #[must_use]
    pub fn beginning_at(revision: Revision) -> Self {
        Self { current: revision, compacted: revision, threshold: revision - 1, import: None }
    }

    /// Returns whether the keyspace has ever had a key, or an import.
    #[must_use]
    pub fn has_history(&self) -> bool {
        self.current > 1
    }
}

impl EventId {
    /// The maximum number of changes in one revision.
    pub(crate) const PER_REVISION: usize = LAST_POSITION as usize;

    /// Returns the place after all changes of a revision.
    pub(crate) fn end_of(revision: Revision) -> Self {
        Self { revision, position: LAST_POSITION }
    }

    /// Returns it as one number with the same order. Watches use that as the timestamp of the change.
    pub(crate) fn packed(self) -> Timestamp {
        Timestamp(self.revision.cast_unsigned() << POSITION_BITS | u64::from(self.position))
    }

    pub(crate) fn unpacked(Timestamp(packed): Timestamp) -> Self {
        Self { revision: (packed >> POSITION_BITS).cast_signed(), position: packed as u32 & LAST_POSITION }
    }

    /// Returns the last revision whose changes are all at or before this place.
    pub(crate) fn completed(self) -> Revision {
        self.revision - Revision::from(self.position != LAST_POSITION)
    }
}

impl Update {
    /// Returns whether it takes space that it does not free, so that the disk reserve refuses it.
    pub(crate) fn needs_space(&self) -> bool {
        !self.granted.is_empty() || self.changes.iter().any(|change| change.put.is_some())
    }

    /// Returns the leases whose timers it starts, resets or stops.
    pub(crate) fn timed(&self) -> impl Iterator<Item = i64> {
        self.granted.iter().map(|grant| &grant.id).chain(&self.revoked).chain(&self.renewed).copied()
    }
}

impl<S: Sink> Writer<'_, S> {
    pub(crate) fn signed(&mut self, number: i64) {
        self.number(number.cast_unsigned());
    }

    pub(crate) fn etcd_update(&mut self, update: &Update) {
        self.etcd_revisions(&update.revisions);
        self.list(&update.granted, Self::etcd_grant);
        self.list(&update.changes, Self::etcd_change);
        self.list(&update.revoked, |out, id| out.signed(*id));
        self.list(&update.renewed, |out, id| out.signed(*id));
    }

    pub(crate) fn etcd_revisions(&mut self, revisions: &Revisions) {
        self.signed(revisions.current);
        self.signed(revisions.compacted.wrapping_add(1));
        self.signed(revisions.threshold);
        self.flag(revisions.import.is_some());
        revisions.import.into_iter().for_each(|id| self.number(id));
    }

    pub(crate) fn etcd_grant(&mut self, grant: &Grant) {
        self.signed(grant.id);
        self.signed(grant.ttl);
        self.flag(grant.owner.is_some());
        self.owner(grant.owner);
    }

    pub(crate) fn etcd_change(&mut self, change: &Change) {
        self.sized(&change.key);
        self.flag(change.put.is_some());
        if let Some((metadata, value)) = &change.put {
            self.etcd_metadata(metadata);
            self.sized(value);
        }
        self.flag(change.previous.is_some());
        if let Some(Previous { id, lease }) = change.previous {
            self.signed(id.revision);
            self.number(id.position.into());
            self.signed(lease);
        }
    }

    pub(crate) fn etcd_metadata(&mut self, of: &Metadata) {
        [of.create_revision, of.mod_revision, of.version, of.lease].into_iter().for_each(|n| self.signed(n));
    }
}

impl Reader<'_> {
    pub(crate) fn signed(&mut self) -> Result<i64, Malformed> {
        self.number().map(u64::cast_signed)
    }

    pub(crate) fn etcd_update(&mut self) -> Result<Update, Malformed> {
        Ok(Update {
            revisions: self.etcd_revisions()?,
            granted: self.list(Self::etcd_grant)?,
            changes: self.list(Self::etcd_change)?,
            revoked: self.list(Self::signed)?,
            renewed: self.list(Self::signed)?,
        })
    }

    pub(crate) fn etcd_revisions(&mut self) -> Result<Revisions, Malformed> {
        Ok(Revisions {
            current: self.signed()?,
            compacted: self.signed()?.wrapping_sub(1),
            threshold: self.signed()?,
            import: self.flag()?.then(|| self.number()).transpose()?,
        })
    }

    pub(crate) fn etcd_grant(&mut self) -> Result<Grant, Malformed> {
        let (id, ttl) = (self.signed()?, self.signed()?);
        Ok(Grant { id, ttl, owner: self.flag()?.then(|| self.owner()).transpose()? })
    }

    pub(crate) fn etcd_change(&mut self) -> Result<Change, Malformed> {
        let key = self.sized()?;
        let put = if self.flag()? { Some((self.etcd_metadata()?, self.sized()?)) } else { None };
        let previous = self.flag()?.then(|| {
            let id = EventId { revision: self.signed()?, position: self.small_number()? };
            Ok(Previous { id, lease: self.signed()? })
        });
        Ok(Change { key, put, previous: previous.transpose()? })
    }

    pub(crate) fn etcd_metadata(&mut self) -> Result<Metadata, Malformed> {
        let (create_revision, mod_revision) = (self.signed()?, self.signed()?);
        Ok(Metadata { create_revision, mod_revision, version: self.signed()?, lease: self.signed()? })
    }
}

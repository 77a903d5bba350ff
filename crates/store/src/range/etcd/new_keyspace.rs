//! Writes the keyspace of a cluster that begins with data. The same leases and keys in the same order give the same
//! tables, so all members agree.

use keys::Timestamp;
use storage::FIRST_RANGE;
use storage::engine::Batch;
use storage::key::{Local, local};

use super::Lease;
use super::commands::check_imported;
use super::state::{Touched, reattach};
use super::tables::{store, store_revisions};
use crate::command::etcd::{Change, Error, EventId, Grant, KeyValue, NO_LEASE, Revision, Revisions};
use crate::range::state::codec::encode_timestamp;

/// A keyspace that is being written into an engine without one.
#[derive(Debug)]
pub struct NewKeyspace {
    revisions: Revisions,
    leases: Touched,
    /// The number of keys so far.
    keys: usize,
}

impl NewKeyspace {
    /// Begins a keyspace whose history starts at a revision that is far above those of its keys.
    #[must_use]
    pub fn new(first: Revision) -> Self {
        Self { revisions: Revisions::beginning_at(first), leases: Touched::new(), keys: 0 }
    }

    /// Returns whether a lease was added.
    #[must_use]
    pub fn has_lease(&self, id: i64) -> bool {
        self.leases.contains_key(&id)
    }

    /// Adds a lease, before any of its keys.
    pub fn add_lease(&mut self, grant: Grant) {
        self.leases.insert(grant.id, Some(Lease::new(grant)));
    }

    /// Adds a key that was not added before. It keeps its revisions and its version.
    ///
    /// # Errors
    /// Its numbers are out of range, or its lease is unknown.
    pub fn add_key(&mut self, kv: KeyValue, batch: &mut Batch) -> Result<(), Error> {
        check_imported(&kv, self.revisions.current)?;
        if kv.metadata.lease != NO_LEASE && !self.has_lease(kv.metadata.lease) {
            return Err(Error::LeaseNotFound);
        }
        // The places below the GC threshold only link the index to the values. No watch sees them.
        let (revision, position) = (1 + self.keys / EventId::PER_REVISION, self.keys % EventId::PER_REVISION);
        let id = EventId { revision: revision as Revision, position: position as u32 };
        let change = Change { key: kv.key, put: Some((kv.metadata, kv.value)), previous: None };
        reattach(&change, &mut self.leases, |_| None);
        store(id, Timestamp::ZERO, &change, batch);
        self.keys += 1;
        Ok(())
    }

    /// Returns the changes that complete the keyspace.
    #[must_use]
    pub fn finish(self) -> Batch {
        let mut batch = Batch::default();
        self.leases.values().flatten().for_each(|lease| lease.store(&mut batch));
        store_revisions(&self.revisions, &mut batch);
        let swept = EventId::end_of(self.revisions.threshold).packed();
        batch.put(local(FIRST_RANGE, Local::EtcdSwept), encode_timestamp(swept));
        batch
    }
}

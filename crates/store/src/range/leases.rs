//! The table of a range's leases. It repeats what the newest versions say, so that nobody has to scan for them.

use std::time::Duration;

use bytes::Bytes;
use storage::engine::Batch;
use storage::key::lease;

use super::state::codec;
use super::{Lease, RangeState};
use crate::types::LeaseName;

/// Returns about how much memory a lease takes, with its timer.
fn size(key: &[u8]) -> usize {
    key.len() + 256
}

impl RangeState {
    /// Returns the memory that the leases take.
    pub(crate) fn lease_bytes(&self) -> usize {
        self.lease_bytes
    }

    pub(crate) fn lease_names(&self) -> impl Iterator<Item = LeaseName> {
        let native = self.leases.keys().cloned().map(LeaseName::Key);
        self.etcd.leases().keys().copied().map(LeaseName::Etcd).chain(native)
    }

    /// Returns the TTL of a lease, with a name for it that keeps no entry in memory.
    pub(crate) fn ttl_of(&self, name: &LeaseName) -> Option<(LeaseName, Duration)> {
        match name {
            LeaseName::Etcd(id) => self.etcd.leases().get(id).map(|lease| (name.clone(), lease.duration())),
            LeaseName::Key(key) => {
                let (key, lease) = self.leases.get_key_value(key)?;
                Some((LeaseName::Key(key.clone()), lease.ttl.duration()))
            }
        }
    }

    /// Notes a new version of a key. It ends the key's lease, and may begin the `next` one.
    pub(super) fn replace_lease(&mut self, key: &[u8], next: Option<Lease>, batch: &mut Batch) {
        match next {
            // A copy, so that the table does not keep the whole entry in memory.
            Some(next) => self.insert_lease(Bytes::copy_from_slice(key), next, batch),
            None if self.leases.remove(key).is_some() => {
                self.lease_bytes -= size(key);
                batch.delete(lease(self.range, key));
            }
            None => {}
        }
    }

    pub(super) fn insert_lease(&mut self, key: Bytes, new: Lease, batch: &mut Batch) {
        batch.put(lease(self.range, &key), codec::encode_lease(new));
        self.remember_lease(key, new);
    }

    pub(super) fn remember_lease(&mut self, key: Bytes, new: Lease) {
        let size = size(&key);
        if self.leases.insert(key, new).is_none() {
            self.lease_bytes += size;
        }
    }

    /// Gives the child of a split the leases on its keys.
    pub(super) fn divide_leases(&mut self, child: &mut Self, batch: &mut Batch) {
        child.leases = self.leases.split_off(&child.descriptor.start);
        child.lease_bytes = child.leases.keys().map(|key| size(key)).sum();
        self.lease_bytes -= child.lease_bytes;
        child.leases.keys().for_each(|key| batch.delete(lease(self.range, key)));
    }
}

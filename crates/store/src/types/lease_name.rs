//! The names of leases.

use bytes::Bytes;

/// Names a lease of either keyspace. Those of etcd sort first, so a split leaves them in the first range.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum LeaseName {
    /// The id of a lease in the etcd keyspace.
    Etcd(i64),
    /// The key of a native lease.
    Key(Bytes),
}

impl LeaseName {
    /// Returns about how many bytes the name takes in memory.
    pub(crate) fn size(&self) -> usize {
        size_of::<Self>() + if let Self::Key(key) = self { key.len() } else { 0 }
    }
}

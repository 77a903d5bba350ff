//! Cluster versions, which decide what may be proposed while nodes run different programs.

/// A version that all members of a cluster support. It only rises.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct ClusterVersion(pub u32);

impl ClusterVersion {
    /// The version of every new cluster.
    pub const FIRST: ClusterVersion = ClusterVersion(1);
    /// Writes can be given up, sessions can be closed, records contain a fingerprint of their request, and a range
    /// remembers the terms of its log.
    pub const SETTLES: ClusterVersion = ClusterVersion(2);
    /// There is a policy, and sessions and holds have owners.
    pub const ACCESS: ClusterVersion = ClusterVersion(3);
    /// Ranges can be split.
    pub const RANGES: ClusterVersion = ClusterVersion(4);
    /// Writes can depend on reads and span ranges, and ranges split by themselves.
    pub const TRANSACTIONS: ClusterVersion = ClusterVersion(5);
    /// A cluster can have more than 64 members.
    pub const MANY_MEMBERS: ClusterVersion = ClusterVersion(6);
    /// Changes can be read, and so keys can be watched.
    pub const WATCH: ClusterVersion = ClusterVersion(7);
    /// Keys can have a TTL.
    pub const LEASES: ClusterVersion = ClusterVersion(8);
    /// There are bookmarks, and a cluster can have an origin.
    pub const BACKUPS: ClusterVersion = ClusterVersion(9);
    /// There is a barrier.
    pub const BARRIER: ClusterVersion = ClusterVersion(10);
    /// Members have regions, and rules place ranges in them.
    pub const REGIONS: ClusterVersion = ClusterVersion(11);
    /// There is an etcd keyspace.
    pub const ETCD: ClusterVersion = ClusterVersion(12);
    /// The newest version that this program supports.
    pub const NEWEST: ClusterVersion = Self::ETCD;
}

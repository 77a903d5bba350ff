//! Cluster versions, which decide what may be proposed while nodes run different programs.

/// A version that all members of a cluster support. It only rises. `docs/reference/formats.md` lists what each version
/// has added. The versions below [`ClusterVersion::MIN_SUPPORTED`] only have names here if stored data depend on them.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct ClusterVersion(pub u32);

impl ClusterVersion {
    /// The version of a range whose log has not raised it yet.
    pub const FIRST: ClusterVersion = ClusterVersion(1);
    /// From this version on, a range remembers the terms of its log, and the records of writes contain a fingerprint.
    pub const SETTLES: ClusterVersion = ClusterVersion(2);
    /// From this version on, the version is stored in a format that the first release recognises as newer.
    pub const ACCESS: ClusterVersion = ClusterVersion(3);
    /// The oldest version at which this program serves requests, and that the programs of its peers must support.
    pub const MIN_SUPPORTED: ClusterVersion = ClusterVersion(12);
    /// From this version on, transactions can stage their changes as intents.
    pub const INTENTS: ClusterVersion = ClusterVersion(13);
    /// The newest version that this program supports.
    pub const NEWEST: ClusterVersion = ClusterVersion(13);
}

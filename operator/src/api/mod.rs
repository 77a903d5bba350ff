//! The resources KvCluster and KvAccess. The custom resource definitions are generated from these types, and their
//! doc comments become its descriptions.

mod access;
mod pods;
mod raft;
mod ranges;
mod security;
mod spec;
mod status;
mod storage;

pub use access::{KvAccess, Verb};
pub use pods::PullPolicy;
pub use raft::{RaftTimings, ReadMode};
pub use ranges::RangesStatus;
pub use security::{AUTHORITY_HOURS, Access, CERTIFICATE_HOURS, FormerAuthority, SecurityStatus, TlsMode};
pub use spec::{KvCluster, KvClusterSpec};
pub use status::{
    Configuration, FaultTolerance, FirstMember, KvClusterStatus, MemberRole, MemberStatus, Phase,
};
pub use storage::{AccessMode, RetainedVolumes, Retention, Storage};

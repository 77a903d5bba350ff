//! The custom resources. Their definitions are generated from these types, whose doc comments become the descriptions.

mod access;
mod backup;
mod destination;
mod etcd;
mod pods;
mod raft;
mod ranges;
mod recovery;
mod regions;
mod schedule;
mod security;
mod spec;
mod sql;
mod status;
mod storage;

pub use access::{KvAccess, Verb};
pub use backup::{BackupKind, Interval, KvBackup, KvBackupStatus};
pub use destination::Destination;
pub use etcd::Etcd;
pub use pods::PullPolicy;
pub use raft::{RaftTimings, ReadMode};
pub use ranges::RangesStatus;
pub use recovery::{AcceptedPlan, RecoveryPlan, RecoveryStatus, RestoreFrom, RestoreStatus};
pub use regions::RegionRule;
pub use schedule::{KvBackupSchedule, KvBackupScheduleStatus, LastRun};
pub use security::{
    AUTHORITY_HOURS, Access, CERTIFICATE_HOURS, FormerAuthority, SecurityStatus, TOKEN_HOURS, TlsMode,
};
pub use spec::{KvCluster, KvClusterSpec};
pub use sql::{Scratch, Sql, SqlDatabase};
pub use status::{
    Configuration, FaultTolerance, FirstMember, KvClusterStatus, MemberRole, MemberStatus, Phase,
};
pub use storage::{AccessMode, RetainedVolumes, Retention, Storage};

//! Who may call which method.

/// Whom a method is for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Audience {
    /// Everybody. The method reveals addresses at most.
    Everybody,
    /// Clients. Each request is checked against the grants.
    Clients,
    /// Administrators and members.
    Observers,
    /// Administrators.
    Administrators,
    /// Members.
    Members,
}

impl Audience {
    /// Returns the audience of the method at this HTTP path. Nobody can call a method that is not listed.
    #[must_use]
    pub fn of(path: &str) -> Option<Self> {
        Some(match path.strip_prefix('/')?.split_once('/')? {
            (
                "kvcluster.v1.Kv",
                "Get" | "Put" | "ConditionalPut" | "Delete" | "DeleteRange" | "Scan" | "Write"
                | "OpenSession" | "Settle" | "CloseSession" | "Hold" | "ReleaseHold" | "Begin" | "Claim"
                | "ReleaseClaims" | "Watch" | "Changes" | "KeepAlive" | "RaiseBarrier" | "Stage" | "Resolve"
                | "LockRows" | "RenewLocks" | "UnlockRows" | "Batch",
            )
            | ("kvcluster.v1.Cluster", "GetRoutes") => Self::Clients,
            ("etcdserverpb.KV", "Range" | "RangeStream" | "Put" | "DeleteRange" | "Txn" | "Compact")
            | ("etcdserverpb.Watch", "Watch")
            | (
                "etcdserverpb.Lease",
                "LeaseGrant" | "LeaseRevoke" | "LeaseKeepAlive" | "LeaseTimeToLive" | "LeaseLeases",
            )
            | ("etcdserverpb.Maintenance", "Alarm" | "Status" | "Defragment")
            | ("etcdserverpb.Auth", "AuthEnable" | "AuthDisable" | "AuthStatus")
            | ("v3lockpb.Lock", "Lock" | "Unlock")
            | ("v3electionpb.Election", "Campaign" | "Proclaim" | "Leader" | "Observe" | "Resign") => {
                Self::Clients
            }
            ("kvcluster.v1.Cluster", "GetCluster" | "GetProgress")
            | ("etcdserverpb.Cluster", "MemberList")
            | ("etcdserverpb.Auth", "Authenticate")
            | ("grpc.health.v1.Health", "Check" | "Watch")
            | ("grpc.reflection.v1.ServerReflection", "ServerReflectionInfo")
            | ("grpc.reflection.v1alpha.ServerReflection", "ServerReflectionInfo") => Self::Everybody,
            ("kvcluster.admin.v1.Admin", "NodeStatus") => Self::Observers,
            (
                "kvcluster.admin.v1.Admin",
                "Bootstrap" | "ReserveMember" | "AddLearner" | "Promote" | "Demote" | "Remove"
                | "ChangeMembers" | "TransferLeadership",
            )
            | (
                "kvcluster.admin.v1.Ranges",
                "ListRanges" | "SplitRange" | "UnpinRange" | "TransferRange" | "SetLayout" | "SetRegions"
                | "DrainNode",
            )
            | ("kvcluster.admin.v1.Bookmarks", "SetBookmark" | "RemoveBookmark")
            | (
                "kvcluster.admin.v1.Founding",
                "Survey" | "Halt" | "Begin" | "Load" | "ReadEtcd" | "LoadEtcd" | "Prepare" | "Open"
                | "Release" | "Finish",
            )
            | (
                "kvcluster.admin.v1.EtcdData",
                "DescribeEtcd" | "ScanEtcd" | "ReadEtcdChanges" | "ImportEtcd",
            )
            | ("kvcluster.admin.v1.Security", "GetPolicy" | "SetPolicy" | "GetReport") => {
                Self::Administrators
            }
            ("kvcluster.peer.v1.Raft", "Send")
            | ("kvcluster.peer.v1.Snapshot", "Fetch")
            | ("kvcluster.peer.v1.Forward", "Batch") => Self::Members,
            _ => return None,
        })
    }
}

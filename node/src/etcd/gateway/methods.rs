//! Which path stands for which gRPC method.

use std::sync::LazyLock;

use prost_reflect::{DescriptorError, DescriptorPool, MethodDescriptor};
use tonic::Status;

use crate::etcd::errors;

static DESCRIPTORS: LazyLock<Result<DescriptorPool, DescriptorError>> =
    LazyLock::new(|| DescriptorPool::decode(etcd_proto::DESCRIPTORS));

/// The paths after `/v3/`, and their methods.
const METHODS: [(&str, &str); 29] = [
    ("kv/range", "/etcdserverpb.KV/Range"),
    ("kv/put", "/etcdserverpb.KV/Put"),
    ("kv/deleterange", "/etcdserverpb.KV/DeleteRange"),
    ("kv/txn", "/etcdserverpb.KV/Txn"),
    ("kv/compaction", "/etcdserverpb.KV/Compact"),
    ("watch", "/etcdserverpb.Watch/Watch"),
    ("lease/grant", "/etcdserverpb.Lease/LeaseGrant"),
    ("lease/keepalive", "/etcdserverpb.Lease/LeaseKeepAlive"),
    ("lease/revoke", "/etcdserverpb.Lease/LeaseRevoke"),
    ("lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive"),
    ("lease/leases", "/etcdserverpb.Lease/LeaseLeases"),
    ("kv/lease/revoke", "/etcdserverpb.Lease/LeaseRevoke"),
    ("kv/lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive"),
    ("kv/lease/leases", "/etcdserverpb.Lease/LeaseLeases"),
    ("cluster/member/list", "/etcdserverpb.Cluster/MemberList"),
    ("maintenance/alarm", "/etcdserverpb.Maintenance/Alarm"),
    ("maintenance/status", "/etcdserverpb.Maintenance/Status"),
    ("maintenance/defragment", "/etcdserverpb.Maintenance/Defragment"),
    ("auth/enable", "/etcdserverpb.Auth/AuthEnable"),
    ("auth/disable", "/etcdserverpb.Auth/AuthDisable"),
    ("auth/status", "/etcdserverpb.Auth/AuthStatus"),
    ("auth/authenticate", "/etcdserverpb.Auth/Authenticate"),
    ("lock/lock", "/v3lockpb.Lock/Lock"),
    ("lock/unlock", "/v3lockpb.Lock/Unlock"),
    ("election/campaign", "/v3electionpb.Election/Campaign"),
    ("election/proclaim", "/v3electionpb.Election/Proclaim"),
    ("election/leader", "/v3electionpb.Election/Leader"),
    ("election/observe", "/v3electionpb.Election/Observe"),
    ("election/resign", "/v3electionpb.Election/Resign"),
];

/// Where etcd has further methods, which a node does not serve.
const UNSUPPORTED: [(&str, &str); 3] = [
    ("auth/", "/etcdserverpb.Auth/"),
    ("cluster/", "/etcdserverpb.Cluster/"),
    ("maintenance/", "/etcdserverpb.Maintenance/"),
];

/// Returns the gRPC path and the description of the method for an HTTP path.
pub(super) fn find(path: &str) -> Result<(&'static str, MethodDescriptor), Status> {
    let name = path.strip_prefix("/v3/").or_else(|| path.strip_prefix("/v3beta/")).unwrap_or_default();
    match METHODS.iter().find(|(known, _)| *known == name) {
        Some((_, method)) => describe(method).map(|described| (*method, described)).ok_or_else(|| {
            Status::internal("the method has no description: this is a bug, please report it")
        }),
        None if let Some((_, service)) = UNSUPPORTED.iter().find(|(start, _)| name.starts_with(start)) => {
            Err(errors::unimplemented(service))
        }
        None => Err(Status::not_found("Not Found")),
    }
}

fn describe(path: &str) -> Option<MethodDescriptor> {
    let (service, name) = path.strip_prefix('/')?.split_once('/')?;
    DESCRIPTORS.as_ref().ok()?.get_service_by_name(service)?.methods().find(|method| method.name() == name)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_method_has_a_path_except_range_stream_as_in_etcd() {
        let found = METHODS.map(|(name, _)| find(&format!("/v3/{name}")).unwrap().1.full_name().to_owned());
        let found = BTreeSet::from(found);
        let services = DESCRIPTORS.as_ref().unwrap().services();
        let all = services.flat_map(|service| service.methods().collect::<Vec<_>>());
        let all: BTreeSet<_> = all.map(|method| method.full_name().to_owned()).collect();
        assert_eq!(all.difference(&found).collect::<Vec<_>>(), ["etcdserverpb.KV.RangeStream"]);
    }
}

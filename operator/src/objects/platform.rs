//! Properties of the Kubernetes cluster that affect pods.

use std::net::IpAddr;

/// An API group that only exists on OpenShift and related distributions.
const OPENSHIFT: &str = "security.openshift.io";

/// Properties of the Kubernetes cluster that affect pods.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Platform {
    /// Whether it assigns user and group ids to namespaces, and rejects pods that specify others.
    pub assigns_ids: bool,
    /// Whether the first address of a pod is an IPv6 address, to which the kubelet sends its probes.
    pub ipv6_first: bool,
}

impl Platform {
    /// Returns the address at which a pod listens. `[::]` also accepts IPv4, but does not exist on machines without IPv6.
    pub(super) fn any_address(self) -> &'static str {
        if self.ipv6_first { "[::]" } else { "0.0.0.0" }
    }

    /// Determines the platform from its API groups and from the address of a pod.
    #[must_use]
    pub fn of<'a>(mut api_groups: impl Iterator<Item = &'a str>, pod_ip: Option<IpAddr>) -> Self {
        Self {
            assigns_ids: api_groups.any(|group| group == OPENSHIFT),
            ipv6_first: pod_ip.is_some_and(|ip| ip.is_ipv6()),
        }
    }
}

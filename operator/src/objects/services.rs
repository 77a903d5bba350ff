//! The two Services that every cluster has.

use k8s_openapi::api::core::v1::{Service, ServicePort, ServiceSpec};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::ResourceExt;
use serde_json::{Value, json};

use super::names::{CLIENT_PORT, ETCD_PORT, HTTP_PORT, PEER_PORT};
use super::{labels, metadata, names};
use crate::api::KvCluster;

/// Returns the Service that gives pods their DNS names, even before they are ready: members must find each other to
/// become ready.
#[must_use]
pub fn peer_service(cluster: &KvCluster) -> Service {
    let ports = vec![port("peer", PEER_PORT), port("client", CLIENT_PORT), port("http", HTTP_PORT)];
    Service {
        metadata: metadata::owned(cluster, names::peers(cluster), labels::of_cluster(cluster)),
        spec: Some(ServiceSpec {
            cluster_ip: Some("None".into()),
            publish_not_ready_addresses: Some(true),
            selector: Some(labels::select(cluster)),
            ports: Some(with_etcd(cluster, ports)),
            ..ServiceSpec::default()
        }),
        status: None,
    }
}

/// Returns the Service for clients. It selects ready pods once the cluster has been available.
#[must_use]
pub fn client_service(cluster: &KvCluster) -> Service {
    Service {
        metadata: metadata::owned(cluster, cluster.name_any(), labels::of_cluster(cluster)),
        spec: Some(ServiceSpec {
            type_: Some("ClusterIP".into()),
            selector: Some(labels::select_with(cluster, labels::SERVING, labels::TRUE)),
            ports: Some(with_etcd(cluster, vec![port("client", CLIENT_PORT)])),
            ..ServiceSpec::default()
        }),
        status: None,
    }
}

/// Returns the patch that takes etcd's port from a Service, if the spec has closed it. A repair would keep that port, as
/// it keeps those that others have added.
#[must_use]
pub fn closing(cluster: &KvCluster, live: &Service) -> Option<Value> {
    let (ports, etcd) = (live.spec.as_ref()?.ports.as_ref()?, etcd_port());
    let others = ports.iter().filter(|port| port.name != etcd.name || port.target_port != etcd.target_port);
    let others: Vec<_> = others.collect();
    (!cluster.spec.serves_etcd() && others.len() < ports.len()).then(|| {
        let version = json!({ "uid": live.uid(), "resourceVersion": live.resource_version() });
        json!({ "metadata": version, "spec": { "ports": others } })
    })
}

fn with_etcd(cluster: &KvCluster, mut ports: Vec<ServicePort>) -> Vec<ServicePort> {
    ports.extend(cluster.spec.serves_etcd().then(etcd_port));
    ports
}

/// Its target is a name, so during a rollout it leads only to the pods that have the port already.
fn etcd_port() -> ServicePort {
    port("etcd", ETCD_PORT)
}

pub(super) fn port(name: &str, number: u16) -> ServicePort {
    ServicePort {
        name: Some(name.into()),
        port: number.into(),
        protocol: Some("TCP".into()),
        target_port: Some(IntOrString::String(name.into())),
        ..ServicePort::default()
    }
}

//! The container of a member, which runs kv-node, and its configuration.

use k8s_openapi::api::core::v1::{
    Capabilities, Container, ContainerPort, EnvVar, HTTPGetAction, Probe, SecurityContext, VolumeMount,
};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use super::names::{self, CLIENT_PORT, ETCD_PORT, HTTP_PORT, PEER_PORT};
use super::platform::Platform;
use super::pod::{TLS_VOLUME, VOLUME};
use super::resources;
use super::template::millis;
use crate::api::KvCluster;

/// The name of the container.
pub const CONTAINER: &str = "kv-node";
/// The mount path of the volume.
const MOUNT: &str = "/data";
/// The data directory. It is a subdirectory, because the root of a volume may contain other files.
const DATA_DIR: &str = "/data/kv";

/// Returns the container of a member.
pub(super) fn container(cluster: &KvCluster, node: u64, platform: Platform) -> Container {
    let spec = &cluster.spec;
    let mut ports = vec![port("client", CLIENT_PORT), port("peer", PEER_PORT), port("http", HTTP_PORT)];
    ports.extend(spec.serves_etcd().then(|| port("etcd", ETCD_PORT)));
    Container {
        name: CONTAINER.into(),
        image: Some(spec.image.clone()),
        image_pull_policy: spec.image_pull_policy.map(|policy| policy.name().into()),
        args: Some(vec!["run".into()]),
        env: Some(environment(cluster, node, platform)),
        ports: Some(ports),
        resources: Some(resources::resources(spec.resources.as_ref())),
        volume_mounts: Some(vec![
            VolumeMount { name: VOLUME.into(), mount_path: MOUNT.into(), ..VolumeMount::default() },
            // The node looks there by itself.
            VolumeMount {
                name: TLS_VOLUME.into(),
                mount_path: tls::certificates::files::FOLDER.into(),
                read_only: Some(true),
                ..VolumeMount::default()
            },
        ]),
        // The node answers this before it opens its data, however long that takes.
        startup_probe: Some(Probe { failure_threshold: Some(60), ..probe("/livez", 2, 2) }),
        // Much longer than a node needs to exit by itself when its disk hangs.
        liveness_probe: Some(Probe { failure_threshold: Some(6), ..probe("/livez", 10, 5) }),
        readiness_probe: Some(Probe { failure_threshold: Some(3), ..probe("/readyz", 2, 2) }),
        security_context: Some(security()),
        ..Container::default()
    }
}

/// Returns the security context of every container.
pub(crate) fn security() -> SecurityContext {
    SecurityContext {
        allow_privilege_escalation: Some(false),
        read_only_root_filesystem: Some(true),
        capabilities: Some(Capabilities { drop: Some(vec!["ALL".into()]), add: None }),
        ..SecurityContext::default()
    }
}

fn environment(cluster: &KvCluster, node: u64, platform: Platform) -> Vec<EnvVar> {
    let spec = &cluster.spec;
    let any = platform.any_address();
    let anywhere = |port: u16| Some(format!("{any}:{port}"));
    let raft = spec.raft.clone().unwrap_or_default();
    let time = |time: Option<kube::core::Duration>| time.map(|time| format!("{}ms", millis(time)));
    let settings = [
        ("DATA_DIR", Some(DATA_DIR.into())),
        ("CLIENT_LISTEN", anywhere(CLIENT_PORT)),
        ("PEER_LISTEN", anywhere(PEER_PORT)),
        ("HTTP_LISTEN", anywhere(HTTP_PORT)),
        ("CLIENT_ADVERTISE", Some(names::client_address(cluster, node))),
        ("PEER_ADVERTISE", Some(names::peer_address(cluster, node))),
        ("PEER_ADDRESS_TEMPLATE", Some(names::peer_address_template(cluster))),
        ("LOG_FORMAT", Some("json".into())),
        ("MEMORY_BYTES", resources::budget(spec.resources.as_ref()).map(|bytes| bytes.to_string())),
        ("ROUND_TRIP", time(raft.round_trip)),
        ("HEARTBEAT", time(raft.heartbeat)),
        ("ELECTION_TIMEOUT", time(raft.election_timeout)),
        // A promise must not exceed the election timeout. The longer it is, the fewer rounds a lease needs.
        ("PROMISE", time(raft.election_timeout)),
        ("READ_MODE", spec.read_mode.map(|mode| mode.setting().into())),
        ("SNAPSHOT_BYTES_PER_SECOND", spec.snapshot_bytes_per_second.map(|bytes| bytes.to_string())),
        ("SPLIT_BYTES", spec.split_bytes.map(|bytes| bytes.to_string())),
        ("SPLIT_REQUESTS_PER_SECOND", spec.split_requests_per_second.map(|rate| rate.to_string())),
        ("ETCD_LISTEN", anywhere(ETCD_PORT).filter(|_| spec.serves_etcd())),
        ("ETCD_RETENTION", time(spec.etcd_retention())),
    ];
    let variable = |(name, value): (&str, Option<String>)| EnvVar {
        name: format!("KV_NODE_{name}"),
        value,
        value_from: None,
    };
    settings.into_iter().filter(|(_, value)| value.is_some()).map(variable).collect()
}

pub(super) fn port(name: &str, number: u16) -> ContainerPort {
    ContainerPort {
        name: Some(name.into()),
        container_port: number.into(),
        protocol: Some("TCP".into()),
        ..ContainerPort::default()
    }
}

pub(super) fn probe(path: &str, period_seconds: i32, timeout_seconds: i32) -> Probe {
    Probe {
        http_get: Some(HTTPGetAction {
            path: Some(path.into()),
            port: IntOrString::String("http".into()),
            ..HTTPGetAction::default()
        }),
        period_seconds: Some(period_seconds),
        timeout_seconds: Some(timeout_seconds),
        ..Probe::default()
    }
}

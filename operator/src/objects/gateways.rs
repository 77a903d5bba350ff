//! The Deployment, the Service and the disruption budget of the SQL gateways.

use std::collections::BTreeMap;

use k8s_openapi::api::apps::v1::{Deployment, DeploymentSpec, DeploymentStrategy, RollingUpdateDeployment};
use k8s_openapi::api::core::v1::{
    Container, EmptyDirVolumeSource, EphemeralVolumeSource, KeyToPath, Lifecycle, LifecycleHandler,
    PersistentVolumeClaimSpec, PersistentVolumeClaimTemplate, PodSpec, PodTemplateSpec, Probe, Service,
    ServiceSpec, SleepAction, TopologySpreadConstraint, Volume, VolumeMount, VolumeResourceRequirements,
};
use k8s_openapi::api::policy::v1::{PodDisruptionBudget, PodDisruptionBudgetSpec};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::ResourceExt;
use kube::api::ObjectMeta;
use tls::certificates::files;

use super::affinity::{MACHINE, ZONE};
use super::container::{port, probe, security};
use super::names::{CLIENT_PORT, HTTP_PORT, SQL_PORT};
use super::{Platform, annotations, labels, metadata, names, pod, quantity, resources, services};
use crate::api::{KvCluster, Scratch, Sql};
use crate::workers::hash;

/// The entry with the password of the superuser.
pub const PASSWORD: &str = "password";
/// The entry beside the certificates that lists the databases. It is always there, so a new database restarts no gateway.
pub const DATABASES: &str = "databases";
const CONTAINER: &str = "kv-sql";
const TLS_FOLDER: &str = "/etc/kv-sql/tls";
const PASSWORD_FOLDER: &str = "/etc/kv-sql/admin";
const SCRATCH_FOLDER: &str = "/var/lib/kv-sql/scratch";
/// How long a gateway goes on accepting clients after it has left the Service, which not every machine knows at once.
const LINGER_SECONDS: i64 = 5;
/// How long open transactions then have.
const SHUTDOWN_SECONDS: i64 = 60;
/// Longer than both, and than the time in which kv-sql ends the rest.
const GRACE_SECONDS: i64 = 80;

/// Returns the metadata of any object of the gateways.
#[must_use]
pub fn metadata(cluster: &KvCluster, name: String) -> ObjectMeta {
    metadata::owned(cluster, name, labels::of_cluster(cluster))
}

/// The pods lack the label of the cluster, which would make them count as members.
fn pod_labels(cluster: &KvCluster) -> BTreeMap<String, String> {
    BTreeMap::from([
        (labels::NAME.into(), labels::GATEWAY.into()),
        (labels::GATEWAY_OF.into(), cluster.name_any()),
    ])
}

/// Returns the Service. It keeps each client with one gateway, because those of 0.2.0 do not pass cancel requests on.
#[must_use]
pub fn service(cluster: &KvCluster) -> Service {
    let spec = ServiceSpec {
        selector: Some(pod_labels(cluster)),
        ports: Some(vec![services::port("sql", SQL_PORT)]),
        session_affinity: Some("ClientIP".into()),
        ..ServiceSpec::default()
    };
    Service { metadata: metadata(cluster, names::gateways(cluster)), spec: Some(spec), status: None }
}

/// Returns a budget that lets one gateway be evicted at a time.
#[must_use]
pub fn budget(cluster: &KvCluster) -> PodDisruptionBudget {
    let spec = PodDisruptionBudgetSpec {
        max_unavailable: Some(IntOrString::Int(1)),
        selector: Some(labels::selector(pod_labels(cluster))),
        unhealthy_pod_eviction_policy: Some("AlwaysAllow".into()),
        ..PodDisruptionBudgetSpec::default()
    };
    PodDisruptionBudget {
        metadata: metadata(cluster, names::gateways(cluster)),
        spec: Some(spec),
        status: None,
    }
}

/// Returns the Deployment, which starts a new gateway before it stops an old one.
#[must_use]
pub fn deployment(cluster: &KvCluster, sql: &Sql, image: &str, platform: Platform) -> Deployment {
    let one_by_one = RollingUpdateDeployment {
        max_surge: Some(IntOrString::Int(1)),
        max_unavailable: Some(IntOrString::Int(0)),
    };
    let spec = DeploymentSpec {
        replicas: Some(i32::try_from(sql.replicas).unwrap_or(i32::MAX)),
        selector: labels::selector(pod_labels(cluster)),
        strategy: Some(DeploymentStrategy {
            type_: Some("RollingUpdate".into()),
            rolling_update: Some(one_by_one),
        }),
        template: template(cluster, sql, image, platform),
        ..DeploymentSpec::default()
    };
    let noted = BTreeMap::from([(annotations::INPUTS.to_owned(), hash(&spec))]);
    let metadata = ObjectMeta { annotations: Some(noted), ..metadata(cluster, names::gateways(cluster)) };
    Deployment { metadata, spec: Some(spec), status: None }
}

/// Returns the image in the template of a Deployment.
#[must_use]
pub fn image(deployment: &Deployment) -> Option<&str> {
    let containers = &deployment.spec.as_ref()?.template.spec.as_ref()?.containers;
    containers.iter().find(|container| container.name == CONTAINER)?.image.as_deref()
}

fn template(cluster: &KvCluster, sql: &Sql, image: &str, platform: Platform) -> PodTemplateSpec {
    let password = KeyToPath { key: PASSWORD.into(), path: PASSWORD.into(), mode: None };
    let mut volumes = vec![
        Volume { name: "tls".into(), ..pod::secret(&names::gateway_secret(cluster), None) },
        Volume { name: "admin".into(), ..pod::secret(&names::gateways(cluster), Some(vec![password])) },
    ];
    volumes.extend(scratch(cluster, sql).as_ref().map(scratch_volume));
    let spread = [MACHINE, ZONE].map(|key| TopologySpreadConstraint {
        max_skew: 1,
        topology_key: key.into(),
        when_unsatisfiable: "ScheduleAnyway".into(),
        label_selector: Some(labels::selector(pod_labels(cluster))),
        ..TopologySpreadConstraint::default()
    });
    // A restart would make gateways of earlier versions undo `ALTER ROLE admin PASSWORD`.
    let mut all_labels =
        if cluster.runs_earlier_version() { BTreeMap::new() } else { cluster.spec.pod_labels.clone() };
    all_labels.extend(pod_labels(cluster));
    PodTemplateSpec {
        metadata: Some(ObjectMeta { labels: Some(all_labels), ..ObjectMeta::default() }),
        spec: Some(PodSpec {
            containers: vec![container(cluster, sql, image, platform)],
            volumes: Some(volumes),
            topology_spread_constraints: Some(spread.into()),
            priority_class_name: cluster.spec.priority_class_name.clone(),
            termination_grace_period_seconds: Some(GRACE_SECONDS),
            ..pod::beside_members(cluster, platform)
        }),
    }
}

/// Returns the scratch space, unless the gateways are of an earlier version, which has no use for it.
fn scratch(cluster: &KvCluster, sql: &Sql) -> Option<Scratch> {
    (!cluster.runs_earlier_version()).then(|| sql.scratch.clone().unwrap_or_default())
}

fn scratch_volume(scratch: &Scratch) -> Volume {
    let volume = Volume { name: "scratch".into(), ..Volume::default() };
    if scratch.storage_class_name.is_none() {
        return Volume {
            empty_dir: Some(EmptyDirVolumeSource { size_limit: Some(scratch.size()), medium: None }),
            ..volume
        };
    }
    let requests = Some(BTreeMap::from([("storage".into(), scratch.size())]));
    let spec = PersistentVolumeClaimSpec {
        access_modes: Some(vec!["ReadWriteOnce".into()]),
        storage_class_name: scratch.storage_class_name.clone(),
        resources: Some(VolumeResourceRequirements { requests, limits: None }),
        ..PersistentVolumeClaimSpec::default()
    };
    let volume_claim_template = Some(PersistentVolumeClaimTemplate { metadata: None, spec });
    Volume { ephemeral: Some(EphemeralVolumeSource { volume_claim_template }), ..volume }
}

fn container(cluster: &KvCluster, sql: &Sql, image: &str, platform: Platform) -> Container {
    let mount = |(name, path): (&str, &str)| VolumeMount {
        name: name.into(),
        mount_path: path.into(),
        ..VolumeMount::default()
    };
    let scratch = scratch(cluster, sql).map(|_| ("scratch", SCRATCH_FOLDER));
    let linger = LifecycleHandler {
        sleep: Some(SleepAction { seconds: LINGER_SECONDS }),
        ..LifecycleHandler::default()
    };
    Container {
        name: CONTAINER.into(),
        image: Some(image.into()),
        image_pull_policy: cluster.spec.image_pull_policy.map(|policy| policy.name().into()),
        command: Some(vec!["kv-sql".into()]),
        args: Some(arguments(cluster, sql, platform)),
        ports: Some(vec![port("sql", SQL_PORT), port("http", HTTP_PORT)]),
        resources: Some(resources::resources(sql.resources.as_ref())),
        volume_mounts: Some(
            [("tls", TLS_FOLDER), ("admin", PASSWORD_FOLDER)].into_iter().chain(scratch).map(mount).collect(),
        ),
        liveness_probe: Some(Probe { failure_threshold: Some(6), ..probe("/livez", 10, 5) }),
        readiness_probe: Some(Probe { failure_threshold: Some(3), ..probe("/readyz", 2, 2) }),
        lifecycle: Some(Lifecycle { pre_stop: Some(linger), ..Lifecycle::default() }),
        security_context: Some(security()),
        termination_message_policy: Some("FallbackToLogsOnError".into()),
        ..Container::default()
    }
}

fn arguments(cluster: &KvCluster, sql: &Sql, platform: Platform) -> Vec<String> {
    let any = platform.any_address();
    let files = [
        ("server-cert", files::SERVER_CERTIFICATE),
        ("server-key", files::SERVER_KEY),
        ("tls-ca", files::AUTHORITIES),
        ("tls-cert", files::CERTIFICATE),
        ("tls-key", files::KEY),
    ];
    let fixed = [
        format!("--listen={any}:{SQL_PORT}"),
        format!("--http-listen={any}:{HTTP_PORT}"),
        format!("--endpoints={}:{CLIENT_PORT}", names::service_host(cluster)),
        format!("--memory-bytes={}", resources::bound(sql.resources.as_ref())),
        format!("--shutdown-timeout={SHUTDOWN_SECONDS}s"),
        format!("--admin-password-file={PASSWORD_FOLDER}/{PASSWORD}"),
    ];
    // The rest is for the file system, and keeps the pod from being evicted.
    let bytes = scratch(cluster, sql)
        .and_then(|scratch| quantity::bytes(&scratch.size()))
        .map(|bytes| bytes / 10 * 9);
    let scratch =
        bytes.map(|bytes| [format!("--scratch-dir={SCRATCH_FOLDER}"), format!("--scratch-bytes={bytes}")]);
    let databases =
        (!cluster.runs_earlier_version()).then(|| format!("--databases-file={TLS_FOLDER}/{DATABASES}"));
    fixed
        .into_iter()
        .chain(files.into_iter().map(|(flag, file)| format!("--{flag}-file={TLS_FOLDER}/{file}")))
        .chain(scratch.into_iter().flatten())
        .chain(databases)
        .collect()
}

//! The pod of a member, except for its container.

use k8s_openapi::api::core::v1::{
    Affinity, KeyToPath, LocalObjectReference, PersistentVolumeClaimVolumeSource, PodSecurityContext,
    PodSpec, PodTemplateSpec, SeccompProfile, SecretVolumeSource, Volume,
};
use kube::api::ObjectMeta;

use super::platform::Platform;
use super::{affinity, annotations, container, labels, names};
use crate::api::KvCluster;

/// The name of the volume in the pod.
pub(super) const VOLUME: &str = "data";
/// The name of the volume with the certificates.
pub(super) const TLS_VOLUME: &str = "kvcluster-tls";
/// The user and group of the image.
const USER: i64 = 65532;
/// Longer than kv-node needs to transfer leadership, finish requests and close its data.
const GRACE_SECONDS: i64 = 30;
/// Returns the pod template of a member.
pub(super) fn template(cluster: &KvCluster, node: u64, hash: String, platform: Platform) -> PodTemplateSpec {
    let spec = &cluster.spec;
    let mut pod_labels = spec.pod_labels.clone();
    pod_labels.extend(labels::of_member(cluster, node));
    pod_labels.extend(labels::serving(cluster));
    let mut pod_annotations = spec.pod_annotations.clone();
    pod_annotations.insert(annotations::TEMPLATE_HASH.into(), hash);
    pod_annotations.insert(annotations::TLS_FOLDER.into(), labels::TRUE.into());
    PodTemplateSpec {
        metadata: Some(ObjectMeta {
            labels: Some(pod_labels),
            annotations: Some(pod_annotations),
            ..ObjectMeta::default()
        }),
        spec: Some(PodSpec {
            containers: vec![container::container(cluster, node, platform)],
            volumes: Some(vec![volume(cluster, node), tls_volume(cluster, node)]),
            affinity: affinity::affinity(cluster),
            tolerations: some(&spec.tolerations),
            topology_spread_constraints: some(&affinity::spread(cluster)),
            priority_class_name: spec.priority_class_name.clone(),
            image_pull_secrets: some::<LocalObjectReference>(&spec.image_pull_secrets),
            security_context: Some(security(cluster, platform)),
            termination_grace_period_seconds: Some(GRACE_SECONDS),
            automount_service_account_token: Some(false),
            // Service variables would be taken for settings, and kv-node rejects unknown settings.
            enable_service_links: Some(false),
            ..PodSpec::default()
        }),
    }
}

/// Returns what other pods take over from the members: their machines, their images' secrets and their restrictions.
pub(crate) fn beside_members(cluster: &KvCluster, platform: Platform) -> PodSpec {
    let spec = &cluster.spec;
    let machines = spec.affinity.as_ref().and_then(|affinity| affinity.node_affinity.clone());
    PodSpec {
        affinity: machines.map(|some| Affinity { node_affinity: Some(some), ..Affinity::default() }),
        tolerations: some(&spec.tolerations),
        image_pull_secrets: some(&spec.image_pull_secrets),
        security_context: Some(security(cluster, platform)),
        automount_service_account_token: Some(false),
        enable_service_links: Some(false),
        ..PodSpec::default()
    }
}

/// Returns a volume with a Secret, or with some of its entries. It lacks a name.
pub(crate) fn secret(name: &str, items: Option<Vec<KeyToPath>>) -> Volume {
    let source =
        SecretVolumeSource { secret_name: Some(name.into()), items, ..SecretVolumeSource::default() };
    Volume { secret: Some(source), ..Volume::default() }
}

/// Returns a list, unless it is empty.
pub(crate) fn some<T: Clone>(list: &[T]) -> Option<Vec<T>> {
    Some(list.to_vec()).filter(|list| !list.is_empty())
}

fn volume(cluster: &KvCluster, node: u64) -> Volume {
    Volume {
        name: VOLUME.into(),
        persistent_volume_claim: Some(PersistentVolumeClaimVolumeSource {
            claim_name: names::member(cluster, node),
            read_only: None,
        }),
        ..Volume::default()
    }
}

/// The Secret is not optional: without it, the pod waits instead of starting without TLS.
fn tls_volume(cluster: &KvCluster, node: u64) -> Volume {
    Volume { name: TLS_VOLUME.into(), ..secret(&names::member_secret(cluster, node), None) }
}

/// Returns the security context from the spec, completed to meet the pod security standard "restricted". By default, it
/// sets ids that can write to the volume, unless Kubernetes assigns them.
pub(crate) fn security(cluster: &KvCluster, platform: Platform) -> PodSecurityContext {
    let id = (!platform.assigns_ids).then_some(USER);
    let by_default = || PodSecurityContext {
        run_as_user: id,
        run_as_group: id,
        fs_group: id,
        ..PodSecurityContext::default()
    };
    let wanted = cluster.spec.pod_security_context.clone().unwrap_or_else(by_default);
    let seccomp = || SeccompProfile { type_: "RuntimeDefault".into(), localhost_profile: None };
    PodSecurityContext {
        run_as_non_root: wanted.run_as_non_root.or(Some(true)),
        // Otherwise, every start would visit all files of the volume.
        fs_group_change_policy: wanted.fs_group_change_policy.or_else(|| Some("OnRootMismatch".into())),
        seccomp_profile: wanted.seccomp_profile.or_else(|| Some(seccomp())),
        ..wanted
    }
}

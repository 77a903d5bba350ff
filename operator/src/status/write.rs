//! Writes the status by server-side apply, based on the version that was read.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use k8s_openapi::jiff::Timestamp;
use kube::api::{Api, ObjectMeta, Patch, PatchParams};
use kube::{Resource, ResourceExt};
use operator_plan::{Kind, Truth, Version};
use serde_json::json;

use super::conditions;
use crate::api::{KvCluster, KvClusterStatus};
use crate::caches::Written;
use crate::error::Error;
use crate::kubernetes::Kube;

/// The field manager for the whole status.
const MANAGER: &str = "kvcluster-operator-status";
/// The field manager for the condition of an unparsable KvCluster, so that the remaining status is left unchanged.
const REFUSING_MANAGER: &str = "kvcluster-operator-refusal";
/// The end of the API server's message about a field that is missing in the custom resource definition.
const UNDECLARED: &str = ": field not declared in schema";

/// Replaces the status of `cluster`, and returns the updated KvCluster. `over`: the version on which the update must be
/// based. `None`: any version.
///
/// # Errors
/// Fails if the KvCluster has changed since that version, the lease is not held, the API server cannot be reached, or
/// the custom resource definition lacks some of the fields.
pub async fn write(
    kube: &Kube,
    cluster: &KvCluster,
    over: Option<&Version>,
    status: &KvClusterStatus,
) -> Result<KvCluster, Error> {
    let clusters: Api<KvCluster> = Api::namespaced(kube.client(), &cluster.namespace().unwrap_or_default());
    let name = cluster.name_any();
    let patch = json!({
        "apiVersion": KvCluster::api_version(&()),
        "kind": KvCluster::kind(&()),
        "metadata": { "name": name, "resourceVersion": over.map(|over| &over.version) },
        "status": status,
    });
    let parameters = PatchParams::apply(MANAGER).force();
    let patch = Patch::Apply(patch);
    let written = kube.change("apply status", clusters.patch_status(&name, &parameters, &patch)).await;
    written.map_err(|error| old_resource(&error).unwrap_or(error))
}

/// Detects an outdated custom resource definition. The API server then rejects the whole status and names the missing
/// fields.
fn old_resource(error: &Error) -> Option<Error> {
    let Error::Api { source, .. } = error else { return None };
    let kube::Error::Api(response) = source.as_ref() else { return None };
    let fields =
        response.message.lines().filter_map(|line| line.strip_suffix(UNDECLARED)?.rsplit(' ').next());
    let missing = fields.collect::<Vec<_>>().join(", ");
    (!missing.is_empty()).then_some(Error::OldCustomResource { missing })
}

/// Reports in the status that a KvCluster cannot be parsed, and why.
///
/// # Errors
/// Fails if the lease is not held, or if the API server refuses or cannot be reached.
pub async fn refuse(kube: &Kube, metadata: &ObjectMeta, why: &str) -> Result<(), Error> {
    let namespace = metadata.namespace.as_deref().unwrap_or_default();
    let name = metadata.name.as_deref().unwrap_or_default();
    let condition = Condition {
        type_: Kind::Progressing.name().to_owned(),
        status: conditions::word(Truth::False).to_owned(),
        reason: "Unreadable".to_owned(),
        message: conditions::shortened(&format!(
            "this KvCluster cannot be parsed, so the operator leaves it alone: correct it, or install the CRD of this \
             version of the operator: {why}"
        )),
        observed_generation: metadata.generation,
        last_transition_time: Time(Timestamp::now()),
    };
    let patch = Patch::Apply(json!({
        "apiVersion": KvCluster::api_version(&()),
        "kind": KvCluster::kind(&()),
        "metadata": { "name": name, "resourceVersion": metadata.resource_version },
        "status": { "conditions": [condition] },
    }));
    let clusters: Api<Written> = Api::namespaced(kube.client(), namespace);
    let parameters = PatchParams::apply(REFUSING_MANAGER).force();
    let patched = clusters.patch_subresource("status", name, &parameters, &patch);
    kube.change("apply status", patched).await.map(drop)
}

#[cfg(test)]
mod tests {
    use kube::core::Status;

    use super::*;

    #[test]
    fn every_field_is_named_that_the_custom_resource_lacks() {
        let lacks = |response: &str| {
            let status = Status::failure(response, "").with_code(500).boxed();
            old_resource(&Error::api("apply status", kube::Error::Api(status)))
        };
        let response = "failed to create typed patch object (shop/kv; kvcluster.dev/v1alpha1, Kind=KvCluster): \
                      errors:\n  .status.first: field not declared in schema\n  \
                      .status.phase: field not declared in schema";
        let Some(Error::OldCustomResource { missing }) = lacks(response) else { panic!("{response}") };
        assert_eq!(missing, ".status.first, .status.phase");
        assert!(lacks("etcdserver: request timed out").is_none());
    }
}

//! Deletes the authority and the SQL password of a cluster that is gone. They have no owner, because they stay with its
//! volumes.

use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Secret};
use kube::ResourceExt;
use kube::api::{Api, DeleteParams, ListParams, Preconditions};

use super::secret;
use crate::caches::Written;
use crate::error::Error;
use crate::kubernetes::Kube;
use crate::metrics::ClusterKey;
use crate::objects::{labels, names};

/// Deletes both once neither the KvCluster nor any of its volumes is left. A cluster that is adopted from retained volumes
/// keeps what its clients connect with.
///
/// # Errors
/// Fails if the lease is not held, or if the API server refuses or cannot be reached.
pub async fn run(kube: &Kube, cluster: &ClusterKey) -> Result<(), Error> {
    let name = names::keyring(&cluster.namespace, &cluster.name);
    let Some(found) = secret::read(kube, kube.home(), &name).await? else { return Ok(()) };
    let Some(id) = found.labels().get(labels::CLUSTER_ID) else { return Ok(()) };
    let clusters: Api<Written> = Api::namespaced(kube.client(), &cluster.namespace);
    let claims: Api<PersistentVolumeClaim> = Api::namespaced(kube.client(), &cluster.namespace);
    let usable = ListParams::default().labels(&format!("{}={id},!{}", labels::CLUSTER_ID, labels::REMOVED));
    if kube.read("read KvCluster", clusters.get_opt(&cluster.name)).await?.is_some()
        || !kube.read("list claims", claims.list(&usable)).await?.items.is_empty()
    {
        return Ok(());
    }
    let superuser = secret::read(kube, &cluster.namespace, &names::gateways_of(&cluster.name)).await?;
    let superuser = superuser.filter(|found| found.labels().get(labels::CLUSTER_ID) == Some(id));
    for secret in superuser.iter().chain([&found]) {
        let unchanged = Preconditions { uid: secret.uid(), resource_version: secret.resource_version() };
        let (name, parameters) = (secret.name_any(), DeleteParams::default().preconditions(unchanged));
        let secrets: Api<Secret> = Api::namespaced(kube.client(), &secret.namespace().unwrap_or_default());
        kube.change("delete Secret", secrets.delete(&name, &parameters)).await?;
    }
    tracing::info!(%cluster, "deleted the Secrets of a cluster that is gone");
    Ok(())
}

//! Deletes the authority of a cluster that is gone. Kubernetes cannot, because the two are in different namespaces.

use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Secret};
use kube::ResourceExt;
use kube::api::{Api, DeleteParams, ListParams, Preconditions};

use super::secret;
use crate::caches::Written;
use crate::error::Error;
use crate::kubernetes::Kube;
use crate::metrics::ClusterKey;
use crate::objects::{labels, names};

/// Deletes the authority once neither the KvCluster nor any of its volumes is left. A cluster that is adopted from retained
/// volumes keeps the authority that its clients trust.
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
    let unchanged = Preconditions { uid: found.uid(), resource_version: found.resource_version() };
    let secrets: Api<Secret> = Api::namespaced(kube.client(), kube.home());
    kube.change("delete Secret", secrets.delete(&name, &DeleteParams::default().preconditions(unchanged)))
        .await?;
    tracing::info!(%cluster, "deleted the authority of a cluster that is gone");
    Ok(())
}

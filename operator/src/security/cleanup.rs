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
    let authority = names::keyring(&cluster.namespace, &cluster.name);
    delete(kube, cluster, kube.home(), &authority).await?;
    delete(kube, cluster, &cluster.namespace, &names::gateways_of(&cluster.name)).await
}

async fn delete(kube: &Kube, cluster: &ClusterKey, namespace: &str, name: &str) -> Result<(), Error> {
    let Some(found) = secret::read(kube, namespace, name).await? else { return Ok(()) };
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
    let secrets: Api<Secret> = Api::namespaced(kube.client(), namespace);
    kube.change("delete Secret", secrets.delete(name, &DeleteParams::default().preconditions(unchanged)))
        .await?;
    tracing::info!(%cluster, name, "deleted a Secret of a cluster that is gone");
    Ok(())
}

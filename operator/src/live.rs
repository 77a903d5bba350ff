//! Reads current objects of a cluster from the API server, because caches lag behind, and changes them while the lease
//! is held.

use std::fmt::Debug;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::api::{Api, DeleteParams, ListParams, Patch, PatchParams, Preconditions};
use kube::core::NamespaceResourceScope;
use kube::{Resource, ResourceExt};
use operator_plan::Uid;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::api::KvCluster;
use crate::error::Error;
use crate::kubernetes::Kube;
use crate::objects::labels;

/// The field manager for all fields that the operator sets in objects.
pub const MANAGER: &str = "kvcluster-operator";

/// A namespaced object of a statically known type.
pub trait Object:
    Resource<DynamicType = (), Scope = NamespaceResourceScope> + Clone + Debug + Serialize + DeserializeOwned
{
}

impl<K> Object for K where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
        + Clone
        + Debug
        + Serialize
        + DeserializeOwned
{
}

/// The objects of a single cluster.
#[derive(Clone, Copy, Debug)]
pub struct Live<'a> {
    /// The API server, with changes guarded by the lease.
    pub kube: &'a Kube,
    /// The cluster.
    pub cluster: &'a KvCluster,
}

impl Live<'_> {
    /// Returns the API for objects of a type in the namespace of the cluster.
    #[must_use]
    pub fn objects<K: Object>(self) -> Api<K> {
        Api::namespaced(self.kube.client(), &self.cluster.namespace().unwrap_or_default())
    }

    /// Returns the current state of an object.
    ///
    /// # Errors
    /// Fails if the API server refuses or cannot be reached. This applies to all methods below.
    pub async fn read<K: Object>(self, name: &str) -> Result<Option<K>, Error> {
        self.kube.read("read again", self.objects::<K>().get_opt(name)).await
    }

    /// Whether an object was created for this cluster, even if some of its labels are missing.
    #[must_use]
    pub fn owns<K: Object>(self, object: &K) -> bool {
        let cluster = &self.cluster.metadata;
        let id = self.cluster.status.as_ref().and_then(|status| status.cluster_id.as_ref());
        let is_owner = |owner: &OwnerReference| Some(&owner.uid) == cluster.uid.as_ref();
        object.owner_references().iter().any(is_owner)
            || object.labels().get(labels::CLUSTER) == cluster.name.as_ref()
            || (id.is_some() && object.labels().get(labels::CLUSTER_ID) == id)
    }

    /// Returns the current state of all objects with these labels.
    ///
    /// # Errors
    /// Fails if the API server refuses or cannot be reached.
    pub async fn list<K: Object>(self, labels: &str) -> Result<Vec<K>, Error> {
        let (objects, wanted) = (self.objects::<K>(), ListParams::default().labels(labels));
        Ok(self.kube.read("list again", objects.list(&wanted)).await?.items)
    }

    /// Returns an object if it is still the incarnation that the plan was based on.
    ///
    /// # Errors
    /// Fails if the object is gone or a different one.
    pub async fn same<K: Object>(self, name: &str, uid: &Uid) -> Result<K, Error> {
        let object: Option<K> = self.read(name).await?;
        let same = object.filter(|object| uid.is_of(object.uid().as_deref()));
        same.ok_or_else(|| Error::Outdated { what: described::<K>(name) })
    }

    /// Checks that the KvCluster still exists, right before it becomes the owner of an object. The cache may not know yet
    /// that it was deleted, and Kubernetes deletes objects whose only owner is gone, volumes included.
    ///
    /// # Errors
    /// Fails if the KvCluster is gone, is being deleted, or is a different one.
    pub async fn can_own(self) -> Result<(), Error> {
        let (name, uid) = (self.cluster.name_any(), Uid(self.cluster.uid().unwrap_or_default()));
        let live: KvCluster = self.same(&name, &uid).await?;
        match live.metadata.deletion_timestamp {
            None => Ok(()),
            Some(_) => Err(Error::Outdated { what: described::<KvCluster>(&name) }),
        }
    }

    /// Creates or updates an object by server-side apply. Returns it as the server stores it.
    ///
    /// # Errors
    /// Fails if the lease is not held.
    pub async fn apply<K: Object>(self, call: &'static str, wanted: &K) -> Result<K, Error> {
        let (objects, name) = (self.objects::<K>(), wanted.name_any());
        let (parameters, patch) = (PatchParams::apply(MANAGER).force(), Patch::Apply(wanted));
        self.kube.change(call, objects.patch(&name, &parameters, &patch)).await
    }

    /// Merges a patch into an object, with `manager` as the field manager.
    ///
    /// # Errors
    /// Fails if the lease is not held.
    pub async fn merge<K: Object>(
        self,
        call: &'static str,
        manager: &str,
        name: &str,
        patch: Value,
    ) -> Result<(), Error> {
        let parameters = PatchParams { field_manager: Some(manager.into()), ..PatchParams::default() };
        let (objects, patch) = (self.objects::<K>(), Patch::Merge(patch));
        self.kube.change(call, objects.patch(name, &parameters, &patch)).await.map(drop)
    }

    /// Deletes this incarnation of an object, in the version that was just read.
    ///
    /// # Errors
    /// Fails if the object has changed since, or if the lease is not held.
    pub async fn delete<K: Object>(self, object: &K) -> Result<(), Error> {
        let preconditions = Preconditions { uid: object.uid(), resource_version: object.resource_version() };
        let parameters = DeleteParams::background().preconditions(preconditions);
        let (objects, name) = (self.objects::<K>(), object.name_any());
        self.kube.change("delete", objects.delete(&name, &parameters)).await.map(drop)
    }
}

/// Returns the kind and name of an object, for messages.
#[must_use]
pub fn described<K: Resource<DynamicType = ()>>(name: &str) -> String {
    format!("{} {name}", K::kind(&()))
}

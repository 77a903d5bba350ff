//! The pods that run kvctl for backups, restores and recoveries. Only they get the credentials of a destination.
//!
//! ```text
//!   pod      what such a pod looks like, and the objects that run it
//!   outcome  how it is doing, and what it has found
//!   tasks    the Jobs of a KvCluster, which the planner decides on
//! ```

mod outcome;
mod pod;
pub mod tasks;

use data_encoding::HEXLOWER;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::{Resource, ResourceExt};
use serde::Serialize;
use sha2::{Digest, Sha256};

pub use outcome::{OLD_IMAGE, Outcome, Summary, has_ended, has_failed, pods_of, refusal, running_since};
pub use pod::{Worker, backup_name, job_spec, pod_labels, secret_name};

/// Returns a short hash, to tell whether an object is still made from the same inputs.
pub fn hash(inputs: &impl Serialize) -> String {
    // The types of Kubernetes always serialize, with their maps in order.
    HEXLOWER.encode(&Sha256::digest(serde_json::to_vec(inputs).unwrap_or_default())[..8])
}

/// Returns an object as the controller of another one. It does not wait for that one's deletion, which would need a
/// further permission.
pub fn controller<K: Resource<DynamicType = ()>>(owner: &K) -> Option<Vec<OwnerReference>> {
    owner.owner_ref(&()).map(|owner| vec![OwnerReference { controller: Some(true), ..owner }])
}

/// Whether `owner` owns `object`.
pub fn owns(owner: &impl Resource, object: &impl Resource) -> bool {
    object.owner_references().iter().any(|found| Some(&found.uid) == owner.meta().uid.as_ref())
}

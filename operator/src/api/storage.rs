//! The volumes of members.

use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use kube::KubeSchema;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

/// The volume of each member.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
#[x_kube(
    validation = Rule::new("has(self.storageClassName) == has(oldSelf.storageClassName)").message(IMMUTABLE_CLASS),
    validation = Rule::new("has(self.accessMode) == has(oldSelf.accessMode)").message(IMMUTABLE_MODE),
)]
pub struct Storage {
    /// Size of the volume, as in `10Gi`. It holds the data, the log and a reserve. The reserve is 5 % of the volume, or
    /// more on volumes below 32Gi: 180Mi of 1Gi, and up to 544Mi of 8Gi. Increasing the size expands existing volumes
    /// if their storage class allows it. Volumes never shrink: a smaller size applies to new members, and cancels an
    /// expansion that has not happened yet.
    #[schemars(schema_with = "size")]
    #[x_kube(
        validation = Rule::new(
            "self.matches('^[0-9]+([.][0-9]+)?(Mi|Gi|Ti|Pi|M|G|T|P)?$') && \
             quantity(self).compareTo(quantity('512Mi')) >= 0"
        )
        .message("storage.size must be at least 512Mi: a number followed by Mi, Gi, Ti or Pi, as in 10Gi")
    )]
    pub size: Quantity,

    /// Storage class of the volume. Default: the default class of the Kubernetes cluster. It cannot be changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = Rule::new("self == oldSelf").message(IMMUTABLE_CLASS))]
    pub storage_class_name: Option<String>,

    /// Access mode of the volume. Default: ReadWriteOnce. It cannot be changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = Rule::new("self == oldSelf").message(IMMUTABLE_MODE))]
    pub access_mode: Option<AccessMode>,

    /// What happens to the volume claims of members that are removed, and to all claims when the KvCluster is deleted.
    /// Retain keeps them until somebody deletes them; no other member uses them. Delete deletes them, together with the
    /// volumes and their data, unless the storage class has the reclaim policy Retain.
    #[serde(default)]
    pub retention: Retention,
}

const IMMUTABLE_CLASS: &str = "storage.storageClassName cannot be changed, because existing volumes keep their class. \
                               To use another class, create a new cluster and copy the data";
const IMMUTABLE_MODE: &str = "storage.accessMode cannot be changed, because existing volumes keep their mode";

/// What happens to volume claims that are no longer used.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Retention {
    /// They are kept until somebody deletes them; no other member uses them.
    #[default]
    Retain,
    /// They are deleted. The reclaim policy of the storage class decides what happens to their volumes.
    Delete,
}

/// What to do with volumes left by an earlier KvCluster of the same name. If this is not set and there are such
/// volumes, the cluster does not start, and the condition RetainedVolumes explains why.
/// Adopt: run the earlier cluster again, on the volumes of the members that it had at the end.
/// StartNew: start an empty cluster and leave the volumes as they are.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Copy, Debug, PartialEq, Eq)]
pub enum RetainedVolumes {
    /// Runs the earlier cluster again, on the volumes of the members that it had at the end.
    Adopt,
    /// Starts an empty cluster and leaves the volumes as they are.
    StartNew,
}

/// Access mode of the volume. Default: ReadWriteOnce. It cannot be changed.
/// ReadWriteOnce: only one machine at a time can mount the volume.
/// ReadWriteOncePod: only one pod at a time can use the volume, so that no other pod can use it by mistake. This needs
/// a CSI driver.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Copy, Debug, PartialEq, Eq)]
pub enum AccessMode {
    /// Only one machine at a time can mount the volume. All provisioners support this.
    ReadWriteOnce,
    /// Only one pod at a time can use the volume, so that no other pod can use it by mistake. This needs a CSI driver.
    ReadWriteOncePod,
}

impl AccessMode {
    /// Returns the name that Kubernetes uses.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::ReadWriteOnce => "ReadWriteOnce",
            Self::ReadWriteOncePod => "ReadWriteOncePod",
        }
    }
}

pub(super) fn size(_: &mut SchemaGenerator) -> Schema {
    json_schema!({ "type": "string", "maxLength": 32 })
}

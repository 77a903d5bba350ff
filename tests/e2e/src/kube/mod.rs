//! Helpers for tests on Kubernetes. Every command has a time limit, waits use `kubectl wait` where possible, and errors
//! include the output of the command.

mod application;
mod audit;
mod bucket;
mod command;
mod helm;
mod kv_cluster;
mod load_pod;
mod local;
mod namespace;
mod placement;
mod scene;
mod usage;

pub use application::Credential;
pub use audit::AuditLog;
pub use command::{CommandError, NEXT_TAG, etcdctl, image, kubectl, kubectl_stdin, repository};
pub use helm::Operator;
pub use kv_cluster::KvCluster;
pub use load_pod::LoadPod;
pub use local::{LocalKube, Stopped};
pub use namespace::Namespace;
pub use placement::{Placement, Range, Share, Summary};
pub use scene::{Ended, scene, scene_of_release};
pub use usage::Usage;

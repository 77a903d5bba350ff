//! Manages KvBackups and KvBackupSchedules. Kubernetes runs their Jobs, so backups go on while no operator is active.
//!
//! ```text
//!   once      a pass over a KvBackup
//!   schedule  a pass over a KvBackupSchedule
//!   runs      the CronJobs and the Deployment of a schedule
//!   owned     reads and maintains these objects
//!   findings  what their pods have found, for the status
//!   ages      how old backups may be, and how long they are kept
//!   cron      how often the times of a run come
//! ```

mod ages;
mod cron;
mod findings;
pub mod once;
mod owned;
pub mod runs;
pub mod schedule;

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join, ready};
use futures_util::{Stream, StreamExt};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use k8s_openapi::jiff::Timestamp;
use kube::api::{Api, Patch, PatchParams};
use kube::runtime::controller::{self, Action as Next, Controller};
use kube::runtime::reflector::ObjectRef;
use kube::runtime::watcher;
use kube::{Resource, ResourceExt};
use operator_plan::{Kind, Truth};
use serde::Serialize;
use serde_json::json;

use crate::api::{Destination, KvBackup, KvBackupSchedule, KvCluster};
use crate::controller::Context;
use crate::error::Error;
use crate::live::{MANAGER, Object};
use crate::metrics::ClusterKey;
use crate::objects::names::{self, PEER_PORT};
use crate::status;
use crate::workers::{OLD_IMAGE, backup_name};

/// Pause between passes over an object that is not finished. Nothing but the object itself is watched.
const BETWEEN_PASSES: Duration = Duration::from_secs(10);
/// The most passes at a time, for each resource.
const CONCURRENCY: u16 = 4;
/// The flag that lets a cluster begin beside the backups of an unrelated one. kvctl names it when it refuses to.
const BESIDE_OTHERS: &str = "--beside-others";
const DECISION_NEEDED: &str = "DecisionNeeded";

/// Manages both resources in `scope`, or in all namespaces. The operator works without their definitions, and their
/// watches then keep retrying.
pub async fn run(context: Arc<Context>, scope: Option<&str>) {
    context.caches.filled().await;
    let backups = controller::<KvBackup>(&context, scope).run(
        async |backup, context| once::pass(&backup, &context).await,
        |_, _, _| Next::requeue(BETWEEN_PASSES),
        Arc::clone(&context),
    );
    let schedules = controller::<KvBackupSchedule>(&context, scope).run(
        async |schedule, context| schedule::pass(&schedule, &context).await,
        |_, _, _| Next::requeue(BETWEEN_PASSES),
        Arc::clone(&context),
    );
    let schedules = schedules.inspect(|ended| {
        if let Err(controller::Error::ObjectNotFound(gone)) = ended {
            let key = ClusterKey::new(gone.namespace.as_deref().unwrap_or_default(), &gone.name);
            context.metrics.schedules().forget(&key);
        }
    });
    join(log("kvbackups", backups), log("kvbackupschedules", schedules)).await;
}

fn controller<K: Object + Send + Sync + 'static>(context: &Context, scope: Option<&str>) -> Controller<K> {
    let client = context.kube.client();
    let api = scope.map_or_else(|| Api::all(client.clone()), |scope| Api::namespaced(client.clone(), scope));
    let config = controller::Config::default().concurrency(CONCURRENCY);
    Controller::new(api, watcher::Config::default().timeout(crate::caches::WATCH_SECONDS)).with_config(config)
}

async fn log<T>(
    resource: &str,
    passes: impl Stream<Item = Result<T, controller::Error<Error, watcher::Error>>>,
) {
    let log = |ended| {
        match ended {
            Err(controller::Error::ReconcilerFailed(error @ Error::Api { .. }, _)) if error.is_race() => {}
            Err(controller::Error::ReconcilerFailed(error, object)) => {
                tracing::warn!(%object, %error, "pass failed");
            }
            Err(controller::Error::QueueError(error)) => {
                tracing::warn!(resource, %error, "the watch failed and will be restarted");
            }
            _ => {}
        }
        ready(())
    };
    passes.for_each(log).await;
}

/// The reason and the message of the condition `Ready`.
struct State(&'static str, String);

/// Returns the cluster of a backup or a schedule, or what that has to wait for.
fn cluster(context: &Context, of: &impl Resource, name: &str) -> Result<KvCluster, State> {
    let cached =
        context.caches.clusters.get(&ObjectRef::new(name).within(&of.namespace().unwrap_or_default()));
    let cluster = cached.and_then(|cluster| cluster.0.as_ref().ok().cloned());
    match cluster.filter(|cluster| cluster.metadata.deletion_timestamp.is_none()) {
        None => Err(State("NoCluster", format!("there is no KvCluster {name} in this namespace"))),
        Some(cluster) if cluster.status.as_ref().is_some_and(|status| status.became_available) => Ok(cluster),
        Some(_) => Err(State("ClusterStarting", format!("waiting for KvCluster {name} to become available"))),
    }
}

/// Returns the id under which a cluster is backed up. A restore or a recovery changes it.
fn id_of(cluster: &KvCluster) -> Option<String> {
    status::recorded(cluster).id_of_nodes().map(ToString::to_string)
}

/// Returns the state if a run has failed because it would put the cluster with this id beside the real data.
fn decision(why: &str, id: &str) -> Option<State> {
    let message = format!(
        "nothing is backed up, because the destination has backups of an earlier cluster of this name, and this cluster was \
         not restored from the latest of them. To get that data back, delete this KvCluster and its volume claims, and \
         create it with spec.restoreFrom. To keep this cluster instead, choose another destination for backups and \
         restores, or set spec.besideOthers to \"{id}\""
    );
    (why.contains(BESIDE_OTHERS) && !why.contains(OLD_IMAGE)).then_some(State(DECISION_NEEDED, message))
}

/// Whether the user has chosen to keep this cluster although the destination has a later or unrelated one of its name.
fn may_begin_beside(cluster: &KvCluster, place: &Destination, chosen: Option<&str>) -> bool {
    let is_restored = status::recorded(cluster).recovery.restored.is_some();
    let from = cluster.spec.restore_from.as_ref().filter(|from| is_restored && from.place.is_same(place));
    // Both choices name a cluster, so that they do not count for the next one if they stay in a manifest.
    chosen.is_some_and(|chosen| id_of(cluster).as_deref() == Some(chosen))
        || from.is_some_and(|from| from.discard.is_some())
}

/// Returns the arguments that take a backup of a cluster, with further `flags`.
fn take(
    cluster: &KvCluster,
    place: &Destination,
    rate: Option<u64>,
    beside_others: Option<&str>,
    flags: &[&str],
) -> Vec<String> {
    let mut arguments = vec![
        "backup".to_owned(),
        place.url.clone(),
        format!("--name={}", backup_name(cluster)),
        format!("--endpoints={}:{}", names::service_host(cluster), names::CLIENT_PORT),
        format!("--admin-endpoint={}:{PEER_PORT}", names::peers_host(cluster)),
    ];
    arguments.extend(rate.map(|rate| format!("--bytes-per-second={rate}")));
    arguments.extend(may_begin_beside(cluster, place, beside_others).then(|| BESIDE_OTHERS.to_owned()));
    arguments.extend(flags.iter().map(|flag| (*flag).to_owned()));
    arguments
}

impl State {
    /// Returns the conditions that replace `before`.
    fn conditions(self, is_ready: bool, object: &impl Resource, before: &[Condition]) -> Vec<Condition> {
        let status = if is_ready { Truth::True } else { Truth::False };
        let ready = operator_plan::Condition { kind: Kind::Ready, status, reason: self.0, message: self.1 };
        let generation = object.meta().generation.unwrap_or_default();
        status::merged(before, &[ready], generation, generation, Timestamp::now())
    }
}

/// Replaces the status, unless the object has changed since it was read.
async fn write_status<K: Object>(
    context: &Context,
    object: &K,
    status: &impl Serialize,
) -> Result<(), Error> {
    let (name, namespace) = (object.name_any(), object.namespace().unwrap_or_default());
    let patch = Patch::Apply(json!({
        "apiVersion": K::api_version(&()),
        "kind": K::kind(&()),
        "metadata": { "name": name, "resourceVersion": object.resource_version() },
        "status": status,
    }));
    let (objects, parameters) =
        (Api::<K>::namespaced(context.kube.client(), &namespace), PatchParams::apply(MANAGER).force());
    context.kube.change("apply status", objects.patch_status(&name, &parameters, &patch)).await.map(drop)
}

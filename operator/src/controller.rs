//! Runs passes over clusters, when something has happened to them and at regular intervals.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use futures_util::{FutureExt, StreamExt};
use kube::runtime::controller::{Action as Next, Error as PassError};
use kube::runtime::{applier, controller, reflector::ObjectRef};
use kube::{Resource, ResourceExt};
use tracing::Instrument;

use crate::caches::{Caches, Written};
use crate::claim_labels;
use crate::clock;
use crate::crash::CrashSwitch;
use crate::error::Error;
use crate::events::Events;
use crate::kubernetes::Kube;
use crate::memory::Memory;
use crate::metrics::{ClusterKey, Metrics};
use crate::pass::Pass;
use crate::security::cleanup;
use crate::trigger::Triggers;

/// Pause after the authority of a deleted cluster could not be deleted.
const AFTER_FAILED_CLEANUP: Duration = Duration::from_secs(10);

/// The dependencies of passes.
pub struct Context {
    /// The API server, with changes guarded by the lease.
    pub kube: Kube,
    /// The cached objects.
    pub caches: Caches,
    /// The clusters that need a pass.
    pub triggers: Triggers,
    /// The metrics.
    pub metrics: Arc<Metrics>,
    /// The publisher of events.
    pub events: Events,
    /// The crash point for tests.
    pub crash: CrashSwitch,
    /// What is remembered of each cluster.
    pub memories: Mutex<BTreeMap<ClusterKey, Memory>>,
}

impl Context {
    fn take(&self, key: &ClusterKey) -> Memory {
        let mut memories = self.memories.lock().unwrap_or_else(PoisonError::into_inner);
        memories.remove(key).unwrap_or_default()
    }

    fn put(&self, key: ClusterKey, memory: Memory) {
        self.memories.lock().unwrap_or_else(PoisonError::into_inner).insert(key, memory);
    }

    fn forget(&self, key: &ClusterKey) {
        self.memories.lock().unwrap_or_else(PoisonError::into_inner).remove(key);
        self.metrics.clusters().forget(key);
    }
}

/// Manages all clusters until `stop`, and then waits for the passes in progress.
pub async fn run(
    context: Arc<Context>,
    concurrency: u16,
    stop: impl Future<Output = ()> + Clone + Send + 'static,
) {
    tokio::select! {
        () = context.caches.filled() => {}
        () = stop.clone() => return,
    }
    let clusters = context.caches.clusters.clone();
    let queue = context.triggers.stream().map(|key| key.map(reference)).take_until(stop);
    let passes = applier(
        |cluster, context| pass(cluster, context).boxed(),
        failed,
        Arc::clone(&context),
        clusters,
        queue,
        controller::Config::default().concurrency(concurrency),
    );
    let mut passes = pin!(passes);
    let mut labels = pin!(claim_labels::keep(&context.kube, &context.caches.claims));
    let deleted = Triggers::default();
    let mut cleanups = pin!(clean_up(&context.kube, &deleted));
    loop {
        let ended = tokio::select! {
            ended = passes.next() => ended,
            never = &mut labels => match never {},
            () = &mut cleanups => return,
        };
        let Some(ended) = ended else { return };
        match ended {
            Ok(_) | Err(PassError::ReconcilerFailed(..)) => {}
            Err(PassError::ObjectNotFound(gone)) => {
                let key = ClusterKey::new(gone.namespace.as_deref().unwrap_or_default(), &gone.name);
                context.forget(&key);
                deleted.pull(key);
            }
            Err(PassError::QueueError(never)) => match never {},
            Err(PassError::RunnerError(error)) => tracing::error!(%error, "the controller failed"),
        }
    }
}

/// Deletes the authorities of deleted clusters, one at a time.
async fn clean_up(kube: &Kube, deleted: &Triggers) {
    let mut clusters = pin!(deleted.stream());
    while let Some(Ok(cluster)) = clusters.next().await {
        let Err(error) = cleanup::run(kube, &cluster).await else { continue };
        tracing::warn!(%cluster, %error, "cannot delete the authority of a cluster that is gone");
        if matches!(error.kind(), "ApiUnreachable" | "ApiTimeout") {
            tokio::time::sleep(AFTER_FAILED_CLEANUP).await;
            deleted.pull(cluster);
        }
    }
}

fn reference(key: ClusterKey) -> ObjectRef<Written> {
    ObjectRef::new(&key.name).within(&key.namespace)
}

fn key(cluster: &Written) -> ClusterKey {
    ClusterKey::new(&cluster.namespace().unwrap_or_default(), &cluster.name_any())
}

/// Runs a pass, and remembers what later passes over the same cluster need to know about its failure.
///
/// # Errors
/// Fails if the pass ended early.
pub async fn pass(cluster: Arc<Written>, context: Arc<Context>) -> Result<Next, Error> {
    let key = key(&cluster);
    let span = tracing::info_span!("pass", cluster = %key);
    let mut memory = context.take(&key);
    let began = Instant::now();
    let result = Pass { context: &context, key: &key }.run(&cluster, &mut memory).instrument(span).await;
    context.metrics.passed(began.elapsed());
    match &result {
        Ok(_) => memory.last_failure = None,
        Err(error) => {
            memory.pause = memory.passes.failed(&error.failure(), clock::now(), rand::random());
            context.metrics.failed(error.kind());
            if error.is_race() {
                tracing::debug!(cluster = %key, %error, "pass ended early");
            } else {
                tracing::warn!(cluster = %key, %error, kind = error.kind(), "pass failed");
                // Only the first of consecutive failures of the same kind causes an event. All are in the metrics and
                // in the log.
                if memory.last_failure != Some(error.kind()) {
                    let about = cluster.object_ref(&());
                    context.events.warning(&about, error.kind(), &error.to_string()).await;
                }
                memory.last_failure = Some(error.kind());
            }
        }
    }
    context.put(key, memory);
    result
}

#[expect(clippy::needless_pass_by_value, reason = "the signature is the applier's")]
fn failed(cluster: Arc<Written>, _: &Error, context: Arc<Context>) -> Next {
    let memories = context.memories.lock().unwrap_or_else(PoisonError::into_inner);
    Next::requeue(memories.get(&key(&cluster)).map(|memory| memory.pause).unwrap_or_default())
}

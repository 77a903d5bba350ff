//! Caches of API server objects. Every resource has its own watch with its own back-off, so that a refused watch does
//! not stop the others.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::pin::pin;
use std::sync::Arc;

use futures_util::StreamExt;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod, PodSpec, Service};
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::core::{DeserializeGuard, NamespaceResourceScope};
use kube::runtime::reflector::{self, Store};
use kube::runtime::{WatchStreamExt, watcher};
use kube::{Api, Client, Resource, ResourceExt};
use serde::de::DeserializeOwned;

use crate::api::{KvAccess, KvCluster};
use crate::metrics::{ClusterKey, Metrics};
use crate::objects::labels;
use crate::readiness::Readiness;
use crate::trigger::Triggers;

/// A KvCluster as stored, or the reason why it cannot be parsed.
pub type Written = DeserializeGuard<KvCluster>;

/// Timeout after which the server ends a watch, in seconds. A dead connection is noticed within about this time.
pub(crate) const WATCH_SECONDS: u32 = 60;

/// The cached objects of all clusters.
#[derive(Clone, Debug)]
pub struct Caches {
    /// The KvClusters.
    pub clusters: Store<Written>,
    /// The StatefulSets, one for each member.
    pub sets: Store<StatefulSet>,
    /// The volume claims, one for each member.
    pub claims: Store<PersistentVolumeClaim>,
    /// The pods of the StatefulSets.
    pub pods: Store<Pod>,
    /// The Services.
    pub services: Store<Service>,
    /// The disruption budgets, one for each cluster with several voters.
    pub budgets: Store<PodDisruptionBudget>,
}

/// The dependencies of the watches.
#[derive(Clone)]
pub struct Watching {
    /// The client for watches. It must not retry by itself.
    pub client: Client,
    /// The namespace to watch. `None`: all namespaces.
    pub scope: Option<String>,
    /// Receives a trigger for every change.
    pub triggers: Triggers,
    /// Receives the state of the watches.
    pub metrics: Arc<Metrics>,
    /// Learns when the caches are filled.
    pub readiness: Arc<Readiness>,
}

impl Watching {
    /// Starts all watches. They run until the runtime ends.
    #[must_use]
    pub fn start(&self) -> Caches {
        // Do not select by the label that names the managing tool: other tools change it.
        let ours = watcher::Config::default().labels(labels::CLUSTER).timeout(WATCH_SECONDS);
        let every = watcher::Config::default().timeout(WATCH_SECONDS);
        // This watch only triggers passes. The operator works without it, and without its custom resource definition.
        let optional = Self { readiness: Arc::default(), ..self.clone() };
        optional.follow("kvaccesses", every.clone(), |one: &KvAccess| key(one, &one.spec.cluster), whole);
        Caches {
            clusters: self.follow(
                "kvclusters",
                every,
                |cluster: &Written| key(cluster, &cluster.name_any()),
                whole,
            ),
            sets: self.follow("statefulsets", ours.clone(), owner, whole),
            claims: self.follow("persistentvolumeclaims", ours.clone(), owner, whole),
            pods: self.follow("pods", ours.clone(), owner, only_machine),
            services: self.follow("services", ours.clone(), owner, whole),
            budgets: self.follow("poddisruptionbudgets", ours, owner, whole),
        }
    }

    fn follow<K>(
        &self,
        name: &'static str,
        config: watcher::Config,
        cluster_of: impl Fn(&K) -> Option<ClusterKey> + Send + 'static,
        trim: fn(&mut K),
    ) -> Store<K>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>,
        K: DeserializeOwned + Clone + Debug + Send + Sync + 'static,
    {
        let (reader, writer) = reflector::store();
        let api: Api<K> = match &self.scope {
            Some(namespace) => Api::namespaced(self.client.clone(), namespace),
            None => Api::all(self.client.clone()),
        };
        let Self { triggers, metrics, readiness, .. } = self.clone();
        readiness.wait_for(name);
        let events = watcher(api, config)
            .default_backoff()
            .modify(move |object| {
                // Usually the largest part of an object, and not needed here.
                object.meta_mut().managed_fields = None;
                trim(object);
            })
            .reflect(writer);
        tokio::spawn(async move {
            let mut events = pin!(events);
            let mut listed = BTreeSet::new();
            while let Some(event) = events.next().await {
                match event {
                    Ok(event) => {
                        metrics.watch_works(name);
                        match event {
                            watcher::Event::Init => listed.clear(),
                            // The object is not in the cache before the list is complete.
                            watcher::Event::InitApply(object) => listed.extend(cluster_of(&object)),
                            watcher::Event::InitDone => {
                                readiness.arrived(name);
                                std::mem::take(&mut listed).into_iter().for_each(|one| triggers.pull(one));
                            }
                            watcher::Event::Apply(object) | watcher::Event::Delete(object) => {
                                cluster_of(&object).into_iter().for_each(|one| triggers.pull(one));
                            }
                        }
                    }
                    Err(error) => {
                        metrics.watch_failed(name);
                        tracing::warn!(resource = name, %error, "the watch failed and will be restarted");
                    }
                }
            }
        });
        reader
    }
}

impl Caches {
    /// Waits until every cache has been filled once.
    pub async fn filled(&self) {
        // Errors are impossible: the watches run until the runtime ends.
        let _ = self.clusters.wait_until_ready().await;
        let _ = self.sets.wait_until_ready().await;
        let _ = self.claims.wait_until_ready().await;
        let _ = self.pods.wait_until_ready().await;
        let _ = self.services.wait_until_ready().await;
        let _ = self.budgets.wait_until_ready().await;
    }
}

/// Keeps the whole object, which is needed for comparisons or plans.
fn whole<K>(_: &mut K) {}

/// Drops the spec, except for the name of the machine. Otherwise, plans only need the status, the labels and the
/// annotations.
fn only_machine(pod: &mut Pod) {
    pod.spec = pod.spec.take().map(|spec| PodSpec { node_name: spec.node_name, ..PodSpec::default() });
}

fn key(object: &impl ResourceExt, cluster: &str) -> Option<ClusterKey> {
    object.namespace().map(|namespace| ClusterKey::new(&namespace, cluster))
}

/// Returns the cluster that an object belongs to.
fn owner(object: &impl ResourceExt) -> Option<ClusterKey> {
    key(object, object.labels().get(labels::CLUSTER)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cached_pod_knows_its_machine() {
        let machine = PodSpec { node_name: Some("left".to_owned()), ..PodSpec::default() };
        let spec = PodSpec { priority: Some(1), ..machine.clone() };
        let mut pod = Pod { spec: Some(spec), ..Pod::default() };
        only_machine(&mut pod);
        assert_eq!(pod.spec, Some(machine));
    }

    #[test]
    fn an_object_triggers_the_cluster_that_its_label_names() {
        let mut pod = Pod::default();
        pod.metadata.namespace = Some("ns".to_owned());
        assert_eq!(owner(&pod), None);
        pod.labels_mut().insert(labels::CLUSTER.to_owned(), "c".to_owned());
        assert_eq!(owner(&pod), Some(ClusterKey::new("ns", "c")));
    }
}

//! A KvCluster `kv` in the namespace `shop`, with its objects and nodes.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::core::DeserializeGuard;
use kube::runtime::controller::Action as Next;
use kube::runtime::reflector::{self, Store};
use kube::runtime::watcher;
use kube::{Client, Resource};
use operator::api::{KvCluster, Retention};
use operator::caches::Caches;
use operator::controller::Context;
use operator::crash::CrashSwitch;
use operator::error::Error;
use operator::events::Events;
use operator::kubernetes::Kube;
use operator::lease::Claim;
use operator::memory::Memory;
use operator::metrics::{ClusterKey, Metrics};
use operator::objects::{self, Platform, labels};
use operator::pass::Pass;
use operator::trigger::Triggers;
use serde::de::DeserializeOwned;
use serde_json::json;
use tokio::sync::watch;

use crate::pass::api::FakeApi;
use crate::pass::node::FakeNode;

pub const CLUSTER: &str = "/apis/kvcluster.dev/v1alpha1/namespaces/shop/kvclusters/kv";
pub const CLAIMS: &str = "/api/v1/namespaces/shop/persistentvolumeclaims";
pub const PODS: &str = "/api/v1/namespaces/shop/pods";
pub const SETS: &str = "/apis/apps/v1/namespaces/shop/statefulsets";
pub const SERVICES: &str = "/api/v1/namespaces/shop/services";
pub const BUDGETS: &str = "/apis/policy/v1/namespaces/shop/poddisruptionbudgets";
/// The random id of the cluster.
pub const ID: &str = "00ff00ff00ff00ff00ff00ff00ff00ff";

/// Returns a running cluster at generation 2.
pub fn cluster(spec: serde_json::Value) -> KvCluster {
    let mut cluster = json!({
        "apiVersion": "kvcluster.dev/v1alpha1", "kind": "KvCluster",
        "metadata": { "name": "kv", "namespace": "shop", "uid": "8f1d", "generation": 2 },
        "spec": { "image": "kv-node:1", "storage": { "size": "1Gi" } },
        "status": { "clusterId": ID, "bootstrapped": true, "becameAvailable": true }
    });
    cluster["spec"].as_object_mut().unwrap().extend(spec.as_object().unwrap().clone());
    serde_json::from_value(cluster).unwrap()
}

/// Returns the bound claim of a member, with the owner that the spec requires.
pub fn claim(cluster: &KvCluster, node: u64) -> PersistentVolumeClaim {
    let mut claim = objects::claim(cluster, node);
    if cluster.spec.storage.retention == Retention::Delete {
        claim.metadata.owner_references = objects::metadata::owner(cluster).map(|owner| vec![owner]);
    }
    claim.metadata.uid = Some(format!("claim-{node}"));
    claim.status = serde_json::from_value(json!({ "phase": "Bound" })).unwrap();
    claim
}

/// Stores the StatefulSet and the pod of a member, and its claim unless it exists.
pub fn member(api: &FakeApi, cluster: &KvCluster, number: u64, node: &FakeNode) {
    let path = format!("{CLAIMS}/kv-m{number}");
    if api.get(&path).is_none() {
        api.put(&path, &claim(cluster, number));
    }
    node.mount(api, format!("/api/v1/namespaces/shop/secrets/kv-m{number}-tls"));
    let mut set = objects::set(cluster, number, 1, Platform::default());
    set.metadata.uid = Some(format!("set-{number}"));
    let mut metadata = serde_json::to_value(&set.spec.as_ref().unwrap().template.metadata).unwrap();
    metadata["name"] = json!(format!("kv-m{number}-0"));
    metadata["namespace"] = json!("shop");
    metadata["uid"] = json!(format!("pod-{number}"));
    metadata["labels"][labels::ROLE] = json!(labels::VOTER);
    let ready = json!({ "type": "Ready", "status": "True" });
    let status = json!({ "phase": "Running", "podIP": node.ip.to_string(), "conditions": [ready] });
    api.put(&format!("{SETS}/kv-m{number}"), &set);
    api.put(&format!("{PODS}/kv-m{number}-0"), &json!({ "metadata": metadata, "status": status }));
}

/// A fake API server, and an operator that holds the lease.
pub struct World {
    pub api: FakeApi,
    client: Client,
    claim: Claim,
    _held_until: watch::Sender<Option<Instant>>,
}

impl World {
    pub async fn new() -> Self {
        let api = FakeApi::default();
        let client = api.serve().await;
        let (held_until, claim) = Claim::new();
        held_until.send_replace(Some(Instant::now() + Duration::from_secs(3_600)));
        Self { api, client, claim, _held_until: held_until }
    }

    pub fn kube(&self) -> Kube {
        Kube::new(self.client.clone(), self.claim.clone(), "operator")
    }

    /// Returns caches that are up to date.
    pub fn caches(&self) -> Caches {
        Caches {
            clusters: reflector::store().0,
            sets: self.cache(SETS),
            claims: self.cache(CLAIMS),
            pods: self.cache(PODS),
            services: self.cache(SERVICES),
            budgets: self.cache(BUDGETS),
        }
    }

    fn cache<K>(&self, path: &str) -> Store<K>
    where
        K: Resource<DynamicType = ()> + DeserializeOwned + Clone + 'static,
    {
        let (reader, mut writer) = reflector::store();
        for object in self.api.list(path) {
            writer.apply_watcher_event(&watcher::Event::Apply(object));
        }
        reader
    }

    pub async fn pass(&self, memory: &mut Memory) -> Result<Next, Error> {
        self.pass_with(self.caches(), memory).await
    }

    pub async fn pass_with(&self, caches: Caches, memory: &mut Memory) -> Result<Next, Error> {
        let cluster = serde_json::from_value(self.api.get(CLUSTER).unwrap()).unwrap();
        self.pass_on(cluster, caches, memory).await
    }

    pub fn context(&self, caches: Caches) -> Context {
        Context {
            kube: self.kube(),
            caches,
            triggers: Triggers::default(),
            metrics: Arc::new(Metrics::default()),
            events: Events::new(self.kube(), "test".to_owned()),
            crash: CrashSwitch::default(),
            memories: Mutex::default(),
        }
    }

    /// Runs a pass on a `KvCluster` as the cache has it.
    pub async fn pass_on(
        &self,
        cluster: KvCluster,
        caches: Caches,
        memory: &mut Memory,
    ) -> Result<Next, Error> {
        let context = self.context(caches);
        let pass = Pass { context: &context, key: &ClusterKey::new("shop", "kv") };
        // Boxed as in the controller: a test with many passes would overflow its stack.
        Box::pin(pass.run(&DeserializeGuard(Ok(cluster)), memory)).await
    }
}

//! Passes over clusters, with a fake API server and fake nodes.

mod api;
mod backups;
mod etcd;
mod node;
mod ranges;
mod regions;
mod schedules;
mod security;
mod sql;
mod world;

use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use kube::core::DeserializeGuard;
use kube::runtime::reflector;
use operator::act::Act;
use operator::api::KvCluster;
use operator::claim_labels;
use operator::clock;
use operator::controller;
use operator::error::Error;
use operator::live::Live;
use operator::memory::Memory;
use operator::objects::{annotations, labels};
use operator::observe::Observations;
use operator_plan::{Action, Change, NodeId, Observed, Uid, plan};
use proto::admin::v1::NodeStatusResponse;
use serde_json::{Value, json};

use api::FakeApi;
use node::{FakeNode, follower, leader};
use world::{CLAIMS, CLUSTER, ID, PODS, SERVICES, SETS, World, claim, cluster, member};

/// Sets up a cluster whose spec now requires larger volumes that are retained. Its claim is still deleted with the
/// `KvCluster`.
fn now_to_be_kept(api: &FakeApi) -> KvCluster {
    let before = cluster(json!({ "replicas": 1, "storage": { "size": "1Gi", "retention": "Delete" } }));
    let now = cluster(json!({ "replicas": 1, "storage": { "size": "2Gi", "retention": "Retain" } }));
    api.refuse(|path, patch| {
        let resized = path.starts_with(CLAIMS) && patch["spec"]["resources"].is_object();
        let why = "only dynamically provisioned pvc can be resized and the storageclass that provisions the \
                   pvc must support resize";
        resized.then_some((403, "Forbidden", why))
    });
    api.put(&format!("{CLAIMS}/kv-m1"), &claim(&before, 1));
    api.put(CLUSTER, &now);
    now
}

fn owners(claim: &Value) -> usize {
    claim["metadata"]["ownerReferences"].as_array().map_or(0, Vec::len)
}

fn condition(api: &FakeApi, kind: &str) -> Option<Value> {
    let cluster = api.get(CLUSTER)?;
    cluster["status"]["conditions"].as_array()?.iter().find(|one| one["type"] == kind).cloned()
}

/// Returns the generation for which `kubectl wait --for=condition=Available` returns.
fn available_at(api: &FakeApi) -> Option<i64> {
    let available = condition(api, "Available").filter(|available| available["status"] == "True")?;
    available["observedGeneration"].as_i64()
}

#[tokio::test]
async fn a_volume_that_cannot_grow_is_kept_before_the_change_is_said_to_be_complete() {
    let world = World::new().await;
    let (api, mut memory) = (&world.api, Memory::default());
    let now = now_to_be_kept(api);
    let removed = format!("{CLAIMS}/kv-m7");
    let mut left = claim(&cluster(json!({ "storage": { "size": "1Gi", "retention": "Delete" } })), 7);
    left.metadata.labels.as_mut().unwrap().insert(labels::REMOVED.into(), labels::TRUE.into());
    api.put(&removed, &left);
    member(api, &now, 1, &leader(&[1]).await);

    world.pass(&mut memory).await.unwrap();
    for path in [format!("{CLAIMS}/kv-m1"), removed] {
        assert_eq!(owners(&api.get(&path).unwrap()), 0, "{path} would be deleted with the KvCluster");
    }
    let changes = api.changes();
    let first = |wanted: &str| changes.iter().position(|change| change.contains(wanted)).unwrap();
    assert!(first("kv-m1") < first("kvclusters/kv/status"), "{changes:?}");
    assert!(first("kv-m7") < first("kvclusters/kv/status"), "{changes:?}");
    let claim = changes.iter().filter(|change| change.ends_with("persistentvolumeclaims/kv-m1"));
    assert_eq!(claim.count(), 2, "the owner and the size must be changed separately: {changes:?}");

    // The failure is now known, so the operator does not wait for a volume that cannot be expanded.
    memory.passes.status_written = None;
    world.pass(&mut memory).await.unwrap();
    assert_eq!(available_at(api), Some(2));
    api.changes();

    for _ in 0..3 {
        world.pass(&mut memory).await.unwrap();
    }
    assert_eq!(api.changes(), Vec::<String>::new(), "at rest, nothing is written and no request is repeated");
}

/// Refuses changes of owners like an API server with OwnerReferencesPermissionEnforcement, for example on OpenShift, if
/// the operator may not delete claims.
fn refuse_owners(api: &FakeApi) {
    api.refuse(|path, patch| {
        let why = "cannot set an ownerRef on a resource you can't delete: , <nil>";
        let changes_owners = patch["metadata"]["ownerReferences"].is_array();
        (path.starts_with(CLAIMS) && changes_owners).then_some((403, "Forbidden", why))
    });
}

#[tokio::test]
async fn a_claim_that_could_never_be_freed_again_gets_no_owner() {
    let world = World::new().await;
    let (api, mut memory) = (&world.api, Memory::default());
    let now = cluster(json!({ "replicas": 1, "storage": { "size": "1Gi", "retention": "Delete" } }));
    let path = format!("{CLAIMS}/kv-m1");
    let mut new = claim(&now, 1);
    new.metadata.owner_references = None;
    api.put(&path, &new);
    api.put(CLUSTER, &now);
    member(api, &now, 1, &leader(&[1]).await);
    refuse_owners(api);
    for _ in 0..2 {
        memory.passes.status_written = None;
        world.pass(&mut memory).await.unwrap();
    }
    assert_eq!(available_at(api), Some(2), "the operator does not wait for it");
    assert_eq!(owners(&api.get(&path).unwrap()), 0);
    api.changes();
    world.pass(&mut memory).await.unwrap();
    assert_eq!(api.changes(), Vec::<String>::new(), "the request is not repeated");

    // With the permission, and after a change of the spec.
    api.refuse(|_, _| None);
    let mut next = now.clone();
    next.metadata.generation = Some(3);
    api.put(CLUSTER, &next);
    world.pass(&mut memory).await.unwrap();
    assert_eq!(owners(&api.get(&path).unwrap()), 1);
}

#[tokio::test]
async fn a_volume_that_cannot_be_kept_is_told_with_the_right_that_is_missing() {
    let world = World::new().await;
    let now = now_to_be_kept(&world.api);
    member(&world.api, &now, 1, &leader(&[1]).await);
    refuse_owners(&world.api);
    world.pass(&mut Memory::default()).await.unwrap_err();
    assert_eq!(available_at(&world.api), Some(1), "a user who waits must not delete the KvCluster yet");
    let told = condition(&world.api, "Progressing").unwrap();
    assert!(told["message"].as_str().unwrap().contains("rbac.deleteClaims"), "{told}");
}

#[tokio::test]
async fn a_change_is_not_complete_before_the_volumes_have_grown() {
    let world = World::new().await;
    let (api, mut memory) = (&world.api, Memory::default());
    let path = format!("{CLAIMS}/kv-m1");
    let mut small = claim(&cluster(json!({})), 1);
    let status = json!({ "phase": "Bound", "capacity": { "storage": "1Gi" } });
    small.status = serde_json::from_value(status).unwrap();
    api.put(&path, &small);
    let now = cluster(json!({ "replicas": 1, "storage": { "size": "2Gi" } }));
    api.put(CLUSTER, &now);
    member(api, &now, 1, &leader(&[1]).await);

    for step in ["the claim requests the new size", "the storage is expanding the volume"] {
        memory.passes.status_written = None;
        world.pass(&mut memory).await.unwrap();
        assert_eq!(available_at(api), Some(1), "{step}");
    }
    let mut grown = api.get(&path).unwrap();
    assert_eq!(grown["spec"]["resources"]["requests"]["storage"], "2Gi");
    grown["status"]["capacity"]["storage"] = json!("2Gi");
    api.put(&path, &grown);
    memory.passes.status_written = None;
    world.pass(&mut memory).await.unwrap();
    assert_eq!(available_at(api), Some(2));
}

#[tokio::test]
async fn a_change_is_not_complete_while_a_volume_would_go_with_the_cluster() {
    let world = World::new().await;
    let now = now_to_be_kept(&world.api);
    member(&world.api, &now, 1, &leader(&[1]).await);
    world.api.refuse(|path, _| path.starts_with(CLAIMS).then_some((500, "InternalError", "no storage")));
    world.pass(&mut Memory::default()).await.unwrap_err();
    assert_eq!(available_at(&world.api), Some(1));
}

#[tokio::test]
async fn a_change_is_not_complete_while_the_service_for_clients_belongs_to_somebody_else() {
    let world = World::new().await;
    let now = cluster(json!({ "replicas": 1 }));
    world.api.put(CLUSTER, &now);
    member(&world.api, &now, 1, &leader(&[1]).await);
    // It has no label of the operator, so it is in no cache.
    let caches = world.caches();
    world.api.put(&format!("{SERVICES}/kv"), &json!({ "metadata": { "name": "kv", "uid": "theirs" } }));
    let taken = world.pass_with(caches, &mut Memory::default()).await;
    assert!(matches!(taken, Err(Error::NameTaken { .. })), "{taken:?}");
    assert_eq!(available_at(&world.api), None, "clients would reach something else");
    let told = condition(&world.api, "Progressing").unwrap();
    assert!(told["message"].as_str().unwrap().contains("Service kv exists"), "{told}");
}

/// Returns a cluster with one member, at rest.
async fn at_rest() -> (World, Memory) {
    let world = World::new().await;
    let now = cluster(json!({ "replicas": 1 }));
    world.api.put(CLUSTER, &now);
    member(&world.api, &now, 1, &leader(&[1]).await);
    let mut memory = Memory::default();
    world.pass(&mut memory).await.unwrap();
    memory.passes.status_written = None;
    (world, memory)
}

/// Adds a key to the selector of the client Service that no pod has.
fn mislead(api: &FakeApi) {
    let path = format!("{SERVICES}/kv");
    let mut service = api.get(&path).unwrap();
    service["spec"]["selector"]["extra"] = json!("x");
    api.put(&path, &service);
}

#[tokio::test]
async fn a_selector_with_another_key_is_put_right_and_who_insists_is_not_fought_for_ever() {
    let (world, mut memory) = at_rest().await;
    for _ in 0..3 {
        mislead(&world.api);
        world.pass(&mut memory).await.unwrap();
        let service = world.api.get(&format!("{SERVICES}/kv")).unwrap();
        assert_eq!(service["spec"]["selector"].get("extra"), None);
        assert_eq!(condition(&world.api, "Available").unwrap()["status"], "True");
    }
    mislead(&world.api);
    world.api.changes();
    memory.passes.status_written = None;
    let contested = world.pass(&mut memory).await;
    assert!(matches!(contested, Err(Error::Contested { .. })), "{contested:?}");
    assert!(world.api.changes().iter().all(|change| !change.contains("services")));
    let available = condition(&world.api, "Available").unwrap();
    assert_eq!((&available["status"], &available["reason"]), (&json!("False"), &json!("ClientsMisled")));
    assert!(available["message"].as_str().unwrap().contains("Service kv was changed: spec.selector"));
}

#[tokio::test]
async fn a_paused_cluster_says_what_clients_find_and_changes_nothing() {
    let (world, mut memory) = at_rest().await;
    mislead(&world.api);
    let mut paused = world.api.get(CLUSTER).unwrap();
    paused["spec"]["paused"] = json!(true);
    world.api.put(CLUSTER, &paused);
    world.api.changes();
    world.pass(&mut memory).await.unwrap();
    assert_eq!(condition(&world.api, "Available").unwrap()["reason"], "ClientsMisled");
    assert!(world.api.changes().iter().all(|change| !change.contains("services")));
}

#[tokio::test]
async fn a_statefulset_without_the_labels_by_which_it_is_found_gets_them_back() {
    let (world, mut memory) = at_rest().await;
    let path = "/apis/apps/v1/namespaces/shop/statefulsets/kv-m1";
    let right = world.api.get(path).unwrap()["metadata"]["labels"].clone();
    let mut unlabelled = world.api.get(path).unwrap();
    unlabelled["metadata"]["labels"].as_object_mut().unwrap().remove(labels::CLUSTER);
    world.api.put(path, &unlabelled);
    let mut caches = world.caches();
    caches.sets = reflector::store().0;
    world.pass_with(caches, &mut memory).await.unwrap();
    assert_eq!(world.api.get(path).unwrap()["metadata"]["labels"], right);
}

#[tokio::test]
async fn an_object_that_was_made_anew_since_it_was_seen_is_a_race_and_no_fault() {
    let (world, _) = at_rest().await;
    let (kube, cluster) = (world.kube(), cluster(json!({})));
    let live = Live { kube: &kube, cluster: &cluster };
    let patch = json!({ "metadata": { "uid": "earlier", "labels": {} } });
    let refused = live.merge::<Pod>("label pod", "test", "kv-m1-0", patch).await.unwrap_err();
    assert_eq!((refused.kind(), refused.is_race()), ("Conflict", true), "{refused}");
}

#[tokio::test]
async fn why_a_pod_is_not_created_is_in_the_status() {
    let (world, mut memory) = at_rest().await;
    world.api.remove(&format!("{PODS}/kv-m1-0"));
    let why = "pods \"kv-m1-0\" is forbidden: exceeded quota: small";
    let event = json!({ "metadata": { "name": "e" }, "deprecatedLastTimestamp": Timestamp::now().to_string(),
        "note": format!("create Pod kv-m1-0 in StatefulSet kv-m1 failed error: {why}") });
    world.api.put("/apis/events.k8s.io/v1/namespaces/shop/events/e", &event);
    memory.passes.lacks_pod(NodeId(1), clock::now() - Duration::from_secs(6));
    world.pass(&mut memory).await.unwrap();
    let degraded = condition(&world.api, "Degraded").unwrap();
    assert!(degraded["message"].as_str().unwrap().contains(why), "{degraded}");
}

#[tokio::test]
async fn how_much_a_member_has_copied_is_in_the_status_in_steps() {
    let world = World::new().await;
    let cluster = cluster(json!({ "replicas": 3 }));
    world.api.put(CLUSTER, &cluster);
    let third = follower(3).await;
    member(&world.api, &cluster, 1, &leader(&[1, 2, 3]).await);
    member(&world.api, &cluster, 2, &follower(2).await);
    member(&world.api, &cluster, 3, &third);
    let path = format!("{PODS}/kv-m3-0");
    let mut pod = world.api.get(&path).unwrap();
    pod["status"]["conditions"][0]["status"] = json!("False");
    world.api.put(&path, &pod);

    let mut memory = Memory::default();
    let mut copies = async |bytes| {
        third.change(|status| (status.snapshot_bytes, status.snapshot_expected_bytes) = (bytes, 2_000));
        memory.passes.status_written = None;
        world.api.changes();
        world.pass(&mut memory).await.unwrap();
        let message = condition(&world.api, "Progressing").unwrap()["message"].clone();
        (message, world.api.changes().len())
    };
    copies(0).await;
    let told = |percent| {
        json!(format!("waiting for member 3 to become ready: it has copied {percent} % of the data"))
    };
    assert_eq!(copies(900).await, (told(40), 1));
    assert_eq!(copies(999).await, (told(40), 0), "the share is rounded");
    assert_eq!(copies(1_000).await, (told(50), 1));
}

#[tokio::test]
async fn clients_are_let_in_before_the_status_says_that_they_are() {
    let world = World::new().await;
    let mut young = cluster(json!({ "replicas": 1 }));
    young.status.as_mut().unwrap().became_available = false;
    world.api.put(CLUSTER, &young);
    member(&world.api, &young, 1, &leader(&[1]).await);
    world.pass(&mut Memory::default()).await.unwrap();
    assert_eq!(world.api.get(CLUSTER).unwrap()["status"]["becameAvailable"], true);
    let pod = world.api.get(&format!("{PODS}/kv-m1-0")).unwrap();
    assert_eq!(pod["metadata"]["labels"][labels::SERVING], labels::TRUE);
    let changes = world.api.changes();
    let first = |wanted: &str| changes.iter().position(|change| change.contains(wanted)).unwrap();
    assert!(first("pods/kv-m1-0") < first("kvclusters/kv/status"), "{changes:?}");
}

#[tokio::test]
async fn nothing_is_done_while_the_custom_resource_lacks_what_is_recorded() {
    let world = World::new().await;
    let now = cluster(json!({ "replicas": 3 }));
    world.api.put(CLUSTER, &now);
    member(&world.api, &now, 1, &leader(&[1]).await);
    world.api.lack("configuration");
    // The node would refuse any request for an action.
    let old = world.pass(&mut Memory::default()).await;
    let Err(Error::OldCustomResource { missing }) = &old else { panic!("{old:?}") };
    assert_eq!(missing, ".status.configuration");
}

#[tokio::test]
async fn volumes_are_kept_without_a_leader_and_while_paused() {
    for paused in [false, true] {
        let world = World::new().await;
        let mut now = now_to_be_kept(&world.api);
        now.spec.paused = paused;
        world.api.put(CLUSTER, &now);
        world.pass(&mut Memory::default()).await.unwrap();
        let claim = world.api.get(&format!("{CLAIMS}/kv-m1")).unwrap();
        assert_eq!(owners(&claim), 0, "paused: {paused}");
    }
}

/// Kubernetes deletes objects whose only owner is gone.
#[tokio::test]
async fn a_deleted_kvcluster_never_becomes_an_owner() {
    let world = World::new().await;
    let (api, mut memory) = (&world.api, Memory::default());
    let now = cluster(json!({ "replicas": 1, "storage": { "size": "1Gi", "retention": "Delete" } }));
    api.put(CLUSTER, &now);
    member(api, &now, 1, &leader(&[1]).await);
    for _ in 0..2 {
        memory.passes.status_written = None;
        world.pass(&mut memory).await.unwrap();
    }
    // `kubectl delete --cascade=orphan`: the caches of claims and StatefulSets know of it, that of KvClusters does not.
    let cached: KvCluster = serde_json::from_value(api.get(CLUSTER).unwrap()).unwrap();
    let orphans = [format!("{CLAIMS}/kv-m1"), format!("{SETS}/kv-m1")];
    for path in &orphans {
        let mut object = api.get(path).unwrap();
        object["metadata"]["ownerReferences"] = json!([]);
        api.put(path, &object);
    }
    api.remove(CLUSTER);
    let ended = world.pass_on(cached, world.caches(), &mut memory).await;
    assert!(ended.is_err_and(|error| error.is_race()), "the next pass starts from the current state");
    for path in &orphans {
        assert_eq!(owners(&api.get(path).unwrap()), 0, "{path} would be deleted");
    }
}

/// Version 0.1.0 created claims like these, which Argo CD takes for objects of an application with the name of the
/// cluster.
#[tokio::test]
async fn claims_lose_the_label_of_an_earlier_version_whether_their_cluster_exists_or_not() {
    let world = World::new().await;
    let instance = "app.kubernetes.io/instance";
    let paths = [1, 2].map(|node| format!("{CLAIMS}/kv-m{node}"));
    for (path, node) in paths.iter().zip([1, 2]) {
        let mut old = claim(&cluster(json!({})), node);
        old.metadata.labels.as_mut().unwrap().insert(instance.to_owned(), "kv".to_owned());
        world.api.put(path, &old);
    }
    let caches = world.caches();
    world.api.refuse(|path, _| path.ends_with("kv-m1").then_some((500, "InternalError", "no storage")));
    claim_labels::clean(&world.kube(), &caches.claims).await.unwrap_err();
    let label = |path: &String| world.api.get(path).unwrap()["metadata"]["labels"][instance].clone();
    assert_eq!(
        paths.each_ref().map(label),
        [json!("kv"), Value::Null],
        "a refused change must not stop the others"
    );

    world.api.refuse(|_, _| None);
    claim_labels::clean(&world.kube(), &world.caches().claims).await.unwrap();
    for path in &paths {
        let (left, new) = (world.api.get(path).unwrap(), claim(&cluster(json!({})), 1));
        assert_eq!(left["metadata"]["labels"].as_object().unwrap().len(), new.labels().len(), "{left}");
    }
    world.api.changes();
    claim_labels::clean(&world.kube(), &world.caches().claims).await.unwrap();
    assert_eq!(world.api.changes(), Vec::<String>::new(), "no further changes");
}

/// Version 0.1.0 hashed quantities as they were written.
#[tokio::test]
async fn a_member_with_the_hash_of_the_first_operator_is_not_restarted() {
    const OLD: &str = "9b0bd1732b0a03cb";
    let world = World::new().await;
    let (api, mut memory) = (&world.api, Memory::default());
    let written =
        |cpu: Value, memory: &str| json!({ "requests": { "cpu": cpu }, "limits": { "memory": memory } });
    let now = cluster(json!({ "replicas": 1, "resources": written(json!("1000m"), "1.5Gi") }));
    api.put(CLUSTER, &now);
    member(api, &now, 1, &leader(&[1]).await);
    let (set, pod) = (format!("{SETS}/kv-m1"), format!("{PODS}/kv-m1-0"));
    let places = [(&set, "/metadata"), (&set, "/spec/template/metadata"), (&pod, "/metadata")];
    let place = |pointer: &str| format!("{pointer}/annotations/kvcluster.dev~1template-hash");
    for (path, pointer) in places {
        let mut object = api.get(path).unwrap();
        *object.pointer_mut(&place(pointer)).unwrap() = json!(OLD);
        api.put(path, &object);
    }
    for _ in 0..3 {
        world.pass(&mut memory).await.unwrap();
    }
    for (path, pointer) in places {
        assert_eq!(api.get(path).unwrap().pointer(&place(pointer)).unwrap(), OLD, "{path}{pointer}");
    }
    assert_eq!(condition(api, "Progressing").unwrap()["status"], "False");
}

#[tokio::test]
async fn no_cluster_begins_beside_a_volume_that_the_cache_has_not_heard_of() {
    let world = World::new().await;
    let mut young = cluster(json!({}));
    young.status = None;
    world.api.put(CLUSTER, &young);
    let caches = world.caches();
    world.api.put(&format!("{CLAIMS}/kv-m1"), &claim(&cluster(json!({})), 1));
    let late = world.pass_with(caches, &mut Memory::default()).await;
    assert!(matches!(late, Err(Error::Outdated { .. })), "{late:?}");
    assert_eq!(world.api.get(CLUSTER).unwrap()["status"], Value::Null);
    world.pass(&mut Memory::default()).await.unwrap();
    let status = &world.api.get(CLUSTER).unwrap()["status"];
    assert_eq!((&status["clusterId"], status["phase"].as_str()), (&Value::Null, Some("Starting")));
}

#[tokio::test]
async fn the_status_explains_why_an_action_was_refused() {
    const WHY: &str = "exceeded quota: small";
    let world = World::new().await;
    let mut young = cluster(json!({}));
    young.status = serde_json::from_value(json!({ "clusterId": ID })).unwrap();
    world.api.put(CLUSTER, &young);
    world.api.refuse(|path, _| path.starts_with(CLAIMS).then_some((403, "Forbidden", WHY)));
    let context = Arc::new(world.context(world.caches()));
    for is_known in [false, true] {
        let cached = serde_json::from_value(world.api.get(CLUSTER).unwrap()).unwrap();
        controller::pass(Arc::new(DeserializeGuard(Ok(cached))), Arc::clone(&context)).await.unwrap_err();
        let told = condition(&world.api, "Progressing").unwrap();
        assert_eq!(told["message"].as_str().unwrap().contains(WHY), is_known, "{told}");
    }
}

/// Here the nodes do not report their addresses.
#[tokio::test]
async fn a_leader_at_the_earlier_address_of_another_member_is_named_in_the_status() {
    let world = World::new().await;
    let cluster = cluster(json!({ "replicas": 3 }));
    world.api.put(CLUSTER, &cluster);
    let first = leader(&[1, 2, 3]).await;
    member(&world.api, &cluster, 1, &first);
    member(&world.api, &cluster, 2, &follower(2).await);
    member(&world.api, &cluster, 3, &first);
    world.pass(&mut Memory::default()).await.unwrap();
    let status = &world.api.get(CLUSTER).unwrap()["status"];
    assert_eq!((&status["leader"], &status["configuration"]["voters"]), (&json!(1), &json!([1, 2, 3])));
}

/// Restarts member 2, like a pass whose plan is based on `observed`.
async fn restart_second(act: Act<'_>, observed: &Observed) -> Result<(), Error> {
    let delete = Action::DeletePod { node: NodeId(2), uid: Uid("pod-2".to_owned()) };
    act.confirm(observed, &observed.preconditions(&delete)).await?;
    act.perform(&delete).await
}

#[tokio::test]
async fn a_voter_is_restarted_only_if_the_others_are_as_the_plan_saw_them() {
    let world = World::new().await;
    let cluster = cluster(json!({ "replicas": 3 }));
    world.api.put(CLUSTER, &cluster);
    let first = leader(&[1, 2, 3]).await;
    member(&world.api, &cluster, 1, &first);
    member(&world.api, &cluster, 2, &follower(2).await);

    let kube = world.kube();
    let observations = Observations::gather(&kube, &world.caches(), &cluster, &mut Memory::default()).await;
    assert_eq!(observations.leader(), Some(NodeId(1)));
    let act = Act { live: Live { kube: &kube, cluster: &cluster }, observations: &observations };
    let observed = observations.observed(&cluster);
    let healthy = first.status();

    first.change(|status| status.members[2].progress.as_mut().unwrap().answers = false);
    let silent = restart_second(act, &observed).await;
    assert!(matches!(silent, Err(Error::Outdated { .. })), "member 3 is silent: {silent:?}");
    first.change(|status| status.set_state(proto::admin::v1::NodeState::Follower));
    let deposed = restart_second(act, &observed).await;
    assert!(matches!(deposed, Err(Error::Outdated { .. })), "the leader was deposed: {deposed:?}");
    assert!(world.api.get(&format!("{PODS}/kv-m2-0")).is_some());

    first.change(|status| {
        *status = healthy;
        status.members[1].progress.as_mut().unwrap().answers = false;
    });
    restart_second(act, &observed).await.unwrap();
    assert!(world.api.get(&format!("{PODS}/kv-m2-0")).is_none(), "the restarted member itself may be silent");
}

#[tokio::test]
async fn no_pod_is_deleted_after_that_of_another_member_though_its_leader_still_hears_it() {
    let world = World::new().await;
    let cluster = cluster(json!({ "replicas": 3 }));
    world.api.put(CLUSTER, &cluster);
    member(&world.api, &cluster, 1, &leader(&[1, 2, 3]).await);
    member(&world.api, &cluster, 2, &follower(2).await);
    member(&world.api, &cluster, 3, &follower(3).await);

    let kube = world.kube();
    let observations = Observations::gather(&kube, &world.caches(), &cluster, &mut Memory::default()).await;
    let act = Act { live: Live { kube: &kube, cluster: &cluster }, observations: &observations };
    let observed = observations.observed(&cluster);

    let (own, other) = (format!("{PODS}/kv-m2-0"), format!("{PODS}/kv-m3-0"));
    let there = world.api.get(&other).unwrap();
    for (field, value) in [("deletionTimestamp", "2026-01-01T00:00:00Z"), ("uid", "the next one")] {
        let mut deleted = there.clone();
        deleted["metadata"][field] = json!(value);
        world.api.put(&other, &deleted);
        let late = restart_second(act, &observed).await;
        assert!(matches!(late, Err(Error::Outdated { .. })), "{field}: {late:?}");
        assert!(world.api.get(&own).is_some(), "{field}");
    }
    world.api.put(&other, &there);
    restart_second(act, &observed).await.unwrap();
    assert!(world.api.get(&own).is_none());
}

#[tokio::test]
async fn a_claim_that_was_made_anew_since_it_was_read_is_not_deleted() {
    let world = World::new().await;
    let (cluster, path) = (cluster(json!({})), format!("{CLAIMS}/kv-m1"));
    let kube = world.kube();
    let live = Live { kube: &kube, cluster: &cluster };
    let mut next = claim(&cluster, 1);
    next.metadata.uid = Some("the next one".to_owned());
    world.api.put(&path, &next);
    let next: PersistentVolumeClaim = live.read("kv-m1").await.unwrap().unwrap();
    // The resource version alone does not distinguish them.
    let mut earlier = next.clone();
    earlier.metadata.uid = Some("claim-1".to_owned());
    let late = live.delete(&earlier).await;
    assert!(late.as_ref().is_err_and(Error::is_race), "{late:?}");
    assert!(world.api.get(&path).is_some());
    live.delete(&next).await.unwrap();
    assert!(world.api.get(&path).is_none());
}

#[tokio::test]
async fn an_unused_claim_is_either_used_or_discarded() {
    let world = World::new().await;
    let (cluster, path) = (cluster(json!({})), format!("{CLAIMS}/kv-m1"));
    let mut unused = claim(&cluster, 1);
    unused.annotations_mut().insert(annotations::UNUSED.into(), labels::TRUE.into());
    world.api.put(&path, &unused);
    let kube = world.kube();
    let observations = Observations::gather(&kube, &world.caches(), &cluster, &mut Memory::default()).await;
    let act = Act { live: Live { kube: &kube, cluster: &cluster }, observations: &observations };
    let (node, uid) = (NodeId(1), Uid("claim-1".to_owned()));
    let delete = Action::DeleteClaim { node, uid: uid.clone(), unused: true };
    let remove = Action::MarkRemoved { node, uid: uid.clone(), unused: true };
    let mark = Action::MarkUsed { node, uid };

    for [first, second] in [[&mark, &delete], [&delete, &mark], [&mark, &remove], [&remove, &mark]] {
        world.api.put(&path, &unused);
        act.perform(first).await.unwrap();
        let before = world.api.get(&path);
        let late = act.perform(second).await;
        assert!(matches!(late, Err(Error::Outdated { .. })), "{second:?} after {first:?}: {late:?}");
        assert_eq!(world.api.get(&path), before);
    }

    // A pod keeps it from going away.
    unused.metadata.deletion_timestamp = Some(Timestamp::now().into());
    world.api.put(&path, &unused);
    let late = act.perform(&mark).await;
    assert!(matches!(late, Err(Error::Outdated { .. })), "it is being deleted: {late:?}");
    assert_eq!(world.api.get(&path).unwrap()["metadata"]["annotations"][annotations::UNUSED], labels::TRUE);
}

/// Returns a cluster with three voters whose leader has not heard from the third for a minute. `third` runs in that
/// member's pod.
async fn with_a_silent_member(third: &FakeNode) -> (World, KvCluster) {
    let world = World::new().await;
    let cluster = cluster(json!({ "replicas": 3 }));
    world.api.put(CLUSTER, &cluster);
    let first = leader(&[1, 2, 3]).await;
    first.change(|status| {
        let silent = status.members[2].progress.as_mut().unwrap();
        (silent.answers, silent.caught_up, silent.silent_millis) = (false, false, 60_000);
    });
    member(&world.api, &cluster, 1, &first);
    member(&world.api, &cluster, 2, &follower(2).await);
    member(&world.api, &cluster, 3, third);
    (world, cluster)
}

async fn removes_the_third(world: &World, cluster: &KvCluster) -> bool {
    let observations =
        Observations::gather(&world.kube(), &world.caches(), cluster, &mut Memory::default()).await;
    let action = plan(&observations.observed(cluster)).action;
    let removal = [Change::Remove(NodeId(3))];
    matches!(action, Some(Action::ChangeMembers { changes, .. }) if changes == removal)
}

#[tokio::test]
async fn a_member_is_not_removed_for_an_empty_pod_that_has_its_address_now() {
    let third = follower(3).await;
    let (world, cluster) = with_a_silent_member(&third).await;
    for (name, is_its_own) in [("db", false), ("kv", true)] {
        third.change(|status| {
            *status = NodeStatusResponse {
                disk_id: "another".to_owned(),
                peer_address: format!("{name}-m3-0.{name}-peers.shop.svc:7401"),
                ..NodeStatusResponse::default()
            };
        });
        assert_eq!(removes_the_third(&world, &cluster).await, is_its_own, "{name}");
    }
}

#[tokio::test]
async fn a_silent_member_whose_claim_has_lost_its_volume_is_removed() {
    let (world, cluster) = with_a_silent_member(&follower(3).await).await;
    let pod = format!("{PODS}/kv-m3-0");
    let mut pending = world.api.get(&pod).unwrap();
    pending["status"] = json!({ "phase": "Pending" });
    world.api.put(&pod, &pending);

    for (phase, is_gone) in [("Bound", false), ("Lost", true)] {
        let mut claim = claim(&cluster, 3);
        claim.status.as_mut().unwrap().phase = Some(phase.to_owned());
        world.api.put(&format!("{CLAIMS}/kv-m3"), &claim);
        assert_eq!(removes_the_third(&world, &cluster).await, is_gone, "{phase}");
    }
}

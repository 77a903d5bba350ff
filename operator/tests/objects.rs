//! The objects of a cluster.

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{Container, PersistentVolumeClaim, PodSpec};
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use k8s_openapi::jiff::Timestamp;
use kube::{Resource, ResourceExt};
use operator::api::{KvCluster, KvClusterStatus, Retention};
use operator::objects::{self, Platform, edits, labels, names, needs_apply, quantity, repair};
use operator::observe::spec;
use operator::status::recorded;
use operator_plan::Budget;
use operator_plan::{Uid, VolumeSize};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

fn cluster(spec: Value) -> KvCluster {
    let mut cluster: KvCluster = serde_json::from_value(json!({
        "apiVersion": "kvcluster.dev/v1alpha1", "kind": "KvCluster",
        "metadata": { "name": "kv", "namespace": "shop", "uid": "8f1d" },
        "spec": { "image": "kv-node:1", "storage": { "size": "1Gi" } }
    }))
    .unwrap();
    cluster.status =
        Some(KvClusterStatus { cluster_id: Some("00ff".repeat(8)), ..KvClusterStatus::default() });
    let mut merged = serde_json::to_value(&cluster).unwrap();
    merged["spec"].as_object_mut().unwrap().extend(spec.as_object().unwrap().clone());
    serde_json::from_value(merged).unwrap()
}

fn everything() -> KvCluster {
    cluster(json!({
        "resources": { "limits": { "memory": "4Gi" } },
        "raft": { "heartbeat": "200ms", "electionTimeout": "2s" },
        "readMode": "ReadIndex", "snapshotBytesPerSecond": 1_048_576, "imagePullPolicy": "Always",
        "imagePullSecrets": [{ "name": "pull" }], "priorityClassName": "high",
        "tolerations": [{ "key": "dedicated", "operator": "Exists" }],
        "affinity": { "nodeAffinity": {} }, "topologySpreadConstraints": [],
        "podAnnotations": { "a": "b" }, "podLabels": { "team": "x" }
    }))
}

fn pod(set: &StatefulSet) -> &PodSpec {
    set.spec.as_ref().unwrap().template.spec.as_ref().unwrap()
}

fn container(set: &StatefulSet) -> &Container {
    &pod(set).containers[0]
}

fn env<'a>(set: &'a StatefulSet, name: &str) -> Option<&'a str> {
    let env = container(set).env.as_ref().unwrap();
    env.iter().find(|variable| variable.name == name).and_then(|variable| variable.value.as_deref())
}

#[test]
fn a_member_looks_like_this() {
    let text = serde_yaml::to_string(&objects::set(&cluster(json!({})), 4, 1, Platform::default())).unwrap();
    let path = "tests/golden/statefulset.yaml";
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        std::fs::write(path, &text).unwrap();
    }
    assert_eq!(
        text,
        std::fs::read_to_string(path).unwrap_or_default(),
        "set UPDATE_GOLDEN=1 to update the file"
    );
}

/// These only change on purpose, because a new hash restarts every member of every cluster.
#[test]
fn the_template_hash_stays_as_it_was() {
    assert_eq!(objects::template_hash(&cluster(json!({})).spec), "b1f8400fd9fb8c1d");
    assert_eq!(objects::template_hash(&everything().spec), "89e1c6dfef8e1a80");
}

#[test]
fn regions_restart_no_member_but_a_round_trip_does() {
    let set = |spec| objects::set(&cluster(spec), 1, 1, Platform::default());
    let rules = json!([{ "prefix": "us/", "regions": ["us"] }]);
    assert_eq!(set(json!({ "regions": ["eu", "us"], "ranges": { "rules": rules } })), set(json!({})));
    let far = set(json!({ "raft": { "roundTrip": "150ms" } }));
    assert_ne!(far.annotations(), set(json!({})).annotations());
    let settings = ["ROUND_TRIP", "HEARTBEAT", "ELECTION_TIMEOUT", "PROMISE"];
    let passed = settings.map(|name| env(&far, &format!("KV_NODE_{name}")));
    assert_eq!(passed, [Some("150ms"), None, None, None], "the node derives the others");
}

#[test]
fn a_region_narrows_every_choice_of_machines() {
    let terms = |spec| {
        let mut set = objects::set(&cluster(spec), 1, 1, Platform::default());
        objects::region::confine(&mut set, "eu");
        let machines = pod(&set).affinity.clone().unwrap().node_affinity.unwrap();
        json!(machines.required_during_scheduling_ignored_during_execution.unwrap().node_selector_terms)
    };
    let region = json!({ "key": "topology.kubernetes.io/region", "operator": "In", "values": ["eu"] });
    assert_eq!(terms(json!({})), json!([{ "matchExpressions": [region] }]));
    let [ssd, nvme] = ["ssd", "nvme"].map(|key| json!({ "key": key, "operator": "Exists" }));
    let own = json!({ "nodeSelectorTerms": [{ "matchExpressions": [ssd] }, { "matchExpressions": [nvme] }] });
    let affinity = json!({ "nodeAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": own } });
    assert_eq!(
        terms(json!({ "affinity": affinity })),
        json!([{ "matchExpressions": [ssd, region] }, { "matchExpressions": [nvme, region] }])
    );
}

#[test]
fn the_service_of_a_region_has_a_valid_name_and_the_exact_label() {
    let service = objects::region::service(&cluster(json!({})), "Region_1.a");
    assert_eq!(service.name_any(), "kv-in-region-1-a");
    let selector = json!({ labels::CLUSTER: "kv", labels::SERVING: "true", labels::REGION: "Region_1.a" });
    assert_eq!(json!(service.spec.unwrap().selector), selector);
}

#[test]
fn splits_can_be_turned_off() {
    let plain = objects::template_hash(&cluster(json!({})).spec);
    for (field, name) in [
        ("splitBytes", "KV_NODE_SPLIT_BYTES"),
        ("splitRequestsPerSecond", "KV_NODE_SPLIT_REQUESTS_PER_SECOND"),
    ] {
        let cluster = cluster(json!({ field: 0 }));
        assert_ne!(objects::template_hash(&cluster.spec), plain, "{field}");
        let pod = objects::set(&cluster, 1, 1, Platform::default()).spec.unwrap().template.spec.unwrap();
        let variable = pod.containers[0].env.iter().flatten().find(|variable| variable.name == name);
        assert_eq!(variable.unwrap().value.as_deref(), Some("0"));
    }
}

#[test]
fn the_template_hash_follows_what_pods_are_made_from_and_nothing_else() {
    let hash = |spec| objects::template_hash(&cluster(spec).spec);
    let plain = hash(json!({}));
    for other in [
        json!({ "replicas": 7 }),
        json!({ "paused": true }),
        json!({ "storage": { "size": "2Gi", "retention": "Delete" } }),
        json!({ "retainedVolumes": "Adopt" }),
        json!({ "tls": { "mode": "Required" }, "access": "Enforced", "audit": true }),
        json!({ "replaceAfter": "1h" }),
        json!({ "raft": {} }),
        json!({ "podLabels": {}, "tolerations": [] }),
    ] {
        assert_eq!(hash(other.clone()), plain, "{other}");
    }
    let all = serde_json::to_value(everything().spec).unwrap();
    for (name, value) in all.as_object().unwrap() {
        if !["replicas", "storage", "image", "raft"].contains(&name.as_str()) && *value != json!({}) {
            assert_ne!(hash(json!({ name: value })), plain, "{name}");
        }
    }
    assert_ne!(hash(json!({ "image": "kv-node:2" })), plain);
    assert_ne!(hash(json!({ "raft": { "heartbeat": "1s" } })), plain);
    let second = hash(json!({ "raft": { "heartbeat": "1000ms" } }));
    assert_eq!(second, hash(json!({ "raft": { "heartbeat": "1s" } })));
}

/// Neither another notation for the same quantity nor a hash from version 0.1.0 restarts a member.
#[test]
fn numbers_count_by_their_value() {
    let spec = |cpu: Value, memory: &str| {
        cluster(json!({ "resources": { "requests": { "cpu": cpu }, "limits": { "memory": memory } } })).spec
    };
    let hash = objects::template_hash(&spec(json!("1"), "1536Mi"));
    for (cpu, memory) in [
        (json!("1000m"), "1536Mi"),
        (json!(1), "1.5Gi"),
        (json!("1.0"), "1610612736"),
        (json!("1e0"), "1572864Ki"),
    ] {
        assert_eq!(objects::template_hash(&spec(cpu.clone(), memory)), hash, "{cpu} {memory}");
    }
    assert_ne!(objects::template_hash(&spec(json!("1001m"), "1536Mi")), hash);

    let (written, of_0_1_0) = (spec(json!("1000m"), "1.5Gi"), "9b0bd1732b0a03cb");
    assert!(objects::is_current(&written, of_0_1_0) && objects::is_current(&written, &hash));
    assert!(!objects::is_current(&spec(json!("2"), "1.5Gi"), of_0_1_0));
}

#[test]
fn a_member_is_configured_by_its_environment() {
    let plain = objects::set(&cluster(json!({})), 12, 1, Platform::default());
    assert_eq!(env(&plain, "KV_NODE_PEER_ADVERTISE"), Some("kv-m12-0.kv-peers.shop.svc:7401"));
    assert_eq!(env(&plain, "KV_NODE_CLIENT_ADVERTISE"), Some("kv-m12-0.kv-peers.shop.svc:7400"));
    assert_eq!(env(&plain, "KV_NODE_PEER_ADDRESS_TEMPLATE"), Some("kv-m{node}-0.kv-peers.shop.svc:7401"));
    for name in ["HEARTBEAT", "ELECTION_TIMEOUT", "PROMISE", "READ_MODE", "SNAPSHOT_BYTES_PER_SECOND"] {
        assert_eq!(env(&plain, &format!("KV_NODE_{name}")), None, "kv-node has its own default");
    }
    let all = objects::set(&everything(), 12, 1, Platform::default());
    assert_eq!(env(&all, "KV_NODE_HEARTBEAT"), Some("200ms"));
    assert_eq!(env(&all, "KV_NODE_ELECTION_TIMEOUT"), Some("2000ms"));
    assert_eq!(env(&all, "KV_NODE_PROMISE"), Some("2000ms"));
    assert_eq!(env(&all, "KV_NODE_READ_MODE"), Some("read_index"));
    assert_eq!(env(&all, "KV_NODE_SNAPSHOT_BYTES_PER_SECOND"), Some("1048576"));
}

#[test]
fn a_member_keeps_to_the_restricted_pod_security_standard() {
    for cluster in [cluster(json!({})), everything()] {
        let set = objects::set(&cluster, 1, 1, Platform::default());
        let security = pod(&set).security_context.as_ref().unwrap();
        assert_eq!(security.run_as_non_root, Some(true));
        assert!(security.run_as_user.unwrap() > 0);
        assert_eq!(security.seccomp_profile.as_ref().unwrap().type_, "RuntimeDefault");
        let container = container(&set).security_context.as_ref().unwrap();
        assert_eq!(container.allow_privilege_escalation, Some(false));
        assert_eq!(container.read_only_root_filesystem, Some(true));
        let capabilities = container.capabilities.as_ref().unwrap();
        assert_eq!((capabilities.drop.as_deref(), &capabilities.add), (Some(&["ALL".to_owned()][..]), &None));
        assert_eq!(pod(&set).automount_service_account_token, Some(false));
        let [data, certificates] = pod(&set).volumes.as_deref().unwrap() else { panic!("other volumes") };
        assert!(data.persistent_volume_claim.is_some() && certificates.secret.is_some());
        let host = [pod(&set).host_network, pod(&set).host_pid, pod(&set).host_ipc];
        assert_eq!(host, [None; 3]);
        assert!(self::container(&set).ports.iter().flatten().all(|port| port.host_port.is_none()));
    }
}

#[test]
fn ids_are_left_to_a_platform_that_assigns_them_and_to_the_user() {
    let ids = |spec: Value, api_group: &str| {
        let platform = Platform::of(["apps", api_group].into_iter(), None);
        let set = objects::set(&cluster(spec), 1, 1, platform);
        let security = pod(&set).security_context.clone().unwrap();
        assert_eq!(security.run_as_non_root, Some(true));
        assert_eq!(security.seccomp_profile.unwrap().type_, "RuntimeDefault");
        [security.run_as_user, security.run_as_group, security.fs_group]
    };
    assert_eq!(ids(json!({}), "policy"), [Some(65532); 3]);
    assert_eq!(ids(json!({}), "security.openshift.io"), [None; 3]);
    let named = json!({ "podSecurityContext": { "fsGroup": 7 } });
    assert_eq!(ids(named, "security.openshift.io"), [None, None, Some(7)]);
    assert_eq!(ids(json!({ "podSecurityContext": {} }), "policy"), [None; 3]);
}

#[test]
fn members_listen_where_the_kubelet_sends_its_probes() {
    let listen = |pod_ip: &str| {
        let platform = Platform::of(std::iter::empty(), pod_ip.parse().ok());
        let set = objects::set(&cluster(json!({})), 1, 1, platform);
        ["CLIENT", "PEER", "HTTP"]
            .map(|port| env(&set, &format!("KV_NODE_{port}_LISTEN")).unwrap().to_owned())
    };
    for ip in ["10.0.0.7", ""] {
        assert_eq!(listen(ip), ["0.0.0.0:7400", "0.0.0.0:7401", "0.0.0.0:7402"], "{ip}");
    }
    assert_eq!(listen("fd00::7"), ["[::]:7400", "[::]:7401", "[::]:7402"]);
}

/// A container without a limit sees the memory of the whole machine.
#[test]
fn the_memory_of_a_member_is_always_bounded() {
    let memory = |resources: Value| {
        let set = objects::set(&cluster(json!({ "resources": resources })), 1, 1, Platform::default());
        let resources = serde_json::to_value(container(&set).resources.as_ref().unwrap()).unwrap();
        let named = |list: &str| resources[list]["memory"].as_str().map(str::to_owned);
        (named("requests"), named("limits"), env(&set, "KV_NODE_MEMORY_BYTES").map(str::to_owned))
    };
    let text = |text: &str| Some(text.to_owned());
    let default = (text("512Mi"), text("512Mi"), None);
    for resources in [json!({ "requests": { "cpu": "10m" } }), json!({ "limits": { "cpu": "1" } }), json!({})]
    {
        assert_eq!(memory(resources.clone()), default, "{resources}");
    }
    assert_eq!(memory(json!({ "limits": { "memory": "2Gi" } })), (None, text("2Gi"), None));
    let requested = |size: &str| memory(json!({ "requests": { "memory": size } }));
    assert_eq!(requested("2Gi"), (text("2Gi"), None, text("2147483648")));
    assert_eq!(requested("64Mi"), (text("64Mi"), None, text("201326592")), "the minimum of kv-node");
}

#[test]
fn users_cannot_take_the_labels_of_the_operator() {
    let own = json!({ "podLabels": { labels::NODE_ID: "9", "team": "x" } });
    let set = objects::set(&cluster(own), 1, 1, Platform::default());
    let labels = set.spec.unwrap().template.metadata.unwrap().labels.unwrap();
    assert_eq!(labels[labels::NODE_ID], "1");
    assert_eq!(labels["team"], "x");
}

fn budget(min_available: u32, protects_learners: bool) -> PodDisruptionBudget {
    objects::budget(&cluster(json!({})), Budget { min_available, protects_learners, protects_unready: false })
}

fn anti_affinity(spec: Value) -> Value {
    let set = objects::set(&cluster(spec), 1, 1, Platform::default());
    let affinity = pod(&set).affinity.as_ref();
    serde_json::to_value(affinity.and_then(|affinity| affinity.pod_anti_affinity.as_ref())).unwrap()
}

/// Spread constraints have no effect on nodes without a zone.
#[test]
fn members_prefer_different_machines_unless_the_user_says_otherwise() {
    let ours = json!({ "matchLabels": { labels::CLUSTER: "kv" } });
    let another_machine = json!({ "topologyKey": "kubernetes.io/hostname", "labelSelector": ours });
    let preferred = json!({ "preferredDuringSchedulingIgnoredDuringExecution":
        [{ "weight": 100, "podAffinityTerm": another_machine }] });
    let zones = json!([{ "maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": "DoNotSchedule" }]);
    for spec in [
        json!({}),
        json!({ "affinity": { "nodeAffinity": {} } }),
        json!({ "topologySpreadConstraints": zones }),
    ] {
        assert_eq!(anti_affinity(spec.clone()), preferred, "{spec}");
    }
    assert_eq!(anti_affinity(json!({ "topologySpreadConstraints": [] })), json!(null));

    let demanded = |term: &Value| json!({ "requiredDuringSchedulingIgnoredDuringExecution": [term] });
    let theirs = json!({ "topologyKey": "rack", "labelSelector": { "matchLabels": { "a": "b" } } });
    let own = |term| json!({ "affinity": { "podAntiAffinity": demanded(term) } });
    assert_eq!(anti_affinity(own(&theirs)), demanded(&theirs));
    let whose = json!({ "topologyKey": "kubernetes.io/hostname" });
    assert_eq!(
        anti_affinity(own(&whose)),
        demanded(&another_machine),
        "without a selector, the term would match no pods"
    );
}

#[test]
fn pods_are_spread_softly_unless_the_user_says_how() {
    let soft = objects::set(&cluster(json!({})), 1, 1, Platform::default());
    let constraints = pod(&soft).topology_spread_constraints.clone().unwrap();
    assert_eq!(constraints.len(), 1);
    assert!(constraints.iter().all(|constraint| constraint.when_unsatisfiable == "ScheduleAnyway"));
    assert_eq!(
        pod(&objects::set(&everything(), 1, 1, Platform::default())).topology_spread_constraints,
        None
    );
    let own = json!([{ "maxSkew": 1, "topologyKey": "rack", "whenUnsatisfiable": "DoNotSchedule" }]);
    let hard = objects::set(&cluster(json!({ "topologySpreadConstraints": own })), 1, 1, Platform::default());
    let constraint = &pod(&hard).topology_spread_constraints.as_ref().unwrap()[0];
    let selected = constraint.label_selector.as_ref().unwrap().match_labels.as_ref().unwrap();
    assert_eq!(selected[labels::CLUSTER], "kv");
    for constraint in [constraint, &constraints[0]] {
        let further = &constraint.label_selector.as_ref().unwrap().match_expressions;
        assert_eq!(json!(further), json!([{ "key": labels::OUTGOING, "operator": "DoesNotExist" }]));
    }
}

#[test]
fn members_are_found_before_they_are_ready_and_clients_find_only_pods_that_serve() {
    let cluster = cluster(json!({}));
    let peers = objects::peer_service(&cluster).spec.unwrap();
    assert_eq!(peers.publish_not_ready_addresses, Some(true));
    assert_eq!(peers.cluster_ip.as_deref(), Some("None"));
    let clients = objects::client_service(&cluster).spec.unwrap();
    assert_eq!(clients.publish_not_ready_addresses, None);
    assert_eq!(clients.selector.unwrap()[labels::SERVING], "true");
}

fn available(cluster: &KvCluster) -> KvCluster {
    let mut cluster = cluster.clone();
    cluster.status.as_mut().unwrap().became_available = true;
    cluster
}

/// Applies a JSON merge patch.
fn merge(live: &mut Value, patch: &Value) {
    let Some(fields) = patch.as_object() else {
        *live = patch.clone();
        return;
    };
    for (name, field) in fields {
        match field {
            Value::Null => _ = live.as_object_mut().and_then(|live| live.remove(name)),
            field => merge(&mut live[name], field),
        }
    }
}

fn merged<T: Serialize + DeserializeOwned>(live: &T, patch: &Value) -> T {
    let mut value = serde_json::to_value(live).unwrap();
    merge(&mut value, patch);
    serde_json::from_value(value).unwrap()
}

#[test]
fn pods_that_are_made_while_no_operator_runs_serve_once_the_cluster_was_available() {
    let young = cluster(json!({}));
    let served = |set: &StatefulSet| {
        let template = set.spec.as_ref().unwrap().template.metadata.as_ref().unwrap();
        template.labels.as_ref().unwrap().get(labels::SERVING).cloned()
    };
    let mut live = objects::set(&young, 1, 1, Platform::default());
    assert_eq!(served(&live), None);
    assert_eq!(objects::set::labelling(&young, &live, None), None, "the cluster has never been available");

    let open = available(&young);
    let wanted = objects::set(&open, 1, 1, Platform::default());
    assert_eq!(served(&wanted).as_deref(), Some("true"));
    let hash = |set: &StatefulSet| set.metadata.annotations.clone().unwrap();
    assert_eq!(hash(&wanted), hash(&live), "this must not cause a rollout");

    live.metadata.uid = Some("u1".into());
    let patch = objects::set::labelling(&open, &live, None).unwrap();
    assert_eq!(patch["metadata"], json!({ "uid": "u1" }));
    let labelled = merged(&live, &patch);
    assert_eq!(labelled.spec, wanted.spec, "only the label changes");
    assert_eq!(objects::set::labelling(&open, &labelled, None), None, "no further patch");

    let mut foreign = live.clone();
    foreign.metadata.owner_references.as_mut().unwrap()[0].uid = "another".into();
    assert_eq!(objects::set::labelling(&open, &foreign, None), None);
}

#[test]
fn pods_that_are_made_while_no_operator_acts_are_voters_to_the_disruption_budget() {
    let open = available(&cluster(json!({})));
    let live = objects::set(&open, 1, 1, Platform::default());
    let role = |set: &StatefulSet| {
        let template = set.spec.as_ref().unwrap().template.metadata.as_ref().unwrap();
        template.labels.as_ref().unwrap().get(labels::ROLE).cloned()
    };
    assert_eq!(objects::set::labelling(&open, &live, None), None, "the role is not known");
    let voter = merged(&live, &objects::set::labelling(&open, &live, Some(labels::VOTER)).unwrap());
    assert_eq!(role(&voter).as_deref(), Some(labels::VOTER));
    assert_eq!(voter.metadata, live.metadata, "this must not cause a rollout");
    assert_eq!(objects::set::labelling(&open, &voter, Some(labels::VOTER)), None, "no further patch");
    assert_eq!(objects::set::labelling(&open, &voter, None), None, "the label is kept without a leader");
    let learner = merged(&voter, &objects::set::labelling(&open, &voter, Some(labels::LEARNER)).unwrap());
    assert_eq!(role(&learner).as_deref(), Some(labels::LEARNER));
}

#[test]
fn scaling_touches_nothing_but_the_number_of_pods() {
    let mut live = objects::set(&cluster(json!({ "image": "kv-node:bad" })), 3, 1, Platform::default());
    (live.metadata.uid, live.metadata.resource_version) = (Some("u3".into()), Some("9".into()));
    let patch = objects::set::scaling(&live, 0);
    let expected = json!({ "metadata": { "uid": "u3", "resourceVersion": "9" }, "spec": { "replicas": 0 } });
    assert_eq!(patch, expected);
    let mut wanted = live.clone();
    wanted.spec.as_mut().unwrap().replicas = Some(0);
    assert_eq!(merged(&live, &patch), wanted);
}

#[test]
fn the_budget_counts_voters_and_never_keeps_a_sick_pod() {
    let budget = budget(4, false).spec.unwrap();
    assert_eq!(serde_json::to_value(budget.min_available).unwrap(), json!(4));
    assert_eq!(budget.selector.unwrap().match_labels.unwrap()[labels::ROLE], "voter");
    assert_eq!(budget.unhealthy_pod_eviction_policy.as_deref(), Some("AlwaysAllow"));
}

#[test]
fn names_lead_back_to_members() {
    let cluster = cluster(json!({}));
    assert_eq!(names::node_of(&cluster, &names::member(&cluster, 17)), Some(17));
    for other in
        ["kv-m0", "kv-m07", "kv-m", "kv-m1-0", "kv-peers", "kv2-m1", "kv-m18446744073709551616", "kv-m+1"]
    {
        assert_eq!(names::node_of(&cluster, other), None, "{other}");
    }
}

/// The API server of OpenShift lets an operator that may not delete claims create one with an owner, but not remove the
/// owner again.
#[test]
fn a_claim_is_made_without_an_owner() {
    for retention in ["Retain", "Delete"] {
        let cluster = cluster(json!({ "storage": { "size": "1Gi", "retention": retention } }));
        assert_eq!(objects::claim(&cluster, 1).metadata.owner_references, None, "{retention}");
    }
}

/// Argo CD deletes objects that have the name of an application in this label, have no owner, and are not in its
/// repository.
#[test]
fn no_tool_takes_a_claim_for_its_own() {
    let cluster = cluster(json!({}));
    let claim = objects::claim(&cluster, 1);
    assert_eq!(claim.labels().get("app.kubernetes.io/instance"), None);
    assert_eq!(objects::claim::unlabelling(&claim), None);
    for found_by in [labels::CLUSTER, labels::CLUSTER_ID, labels::NODE_ID, labels::MANAGED_BY, labels::NAME] {
        assert!(claim.labels().contains_key(found_by), "{found_by}");
    }

    let labelled = |value: &str| {
        let mut claim = claim.clone();
        claim.labels_mut().insert("app.kubernetes.io/instance".into(), value.into());
        objects::claim::unlabelling(&claim)
    };
    let patch = json!({ "metadata": { "labels": { "app.kubernetes.io/instance": null } } });
    assert_eq!(labelled("kv"), Some(patch), "set by version 0.1.0");
    assert_eq!(labelled("shop"), None, "set by somebody else");
}

#[test]
fn a_claim_is_owned_as_the_spec_says_whatever_its_size() {
    let cluster = |retention: &str| cluster(json!({ "storage": { "size": "9Gi", "retention": retention } }));
    let (keep, delete) = (cluster("Retain"), cluster("Delete"));
    let owners = |patch: Option<Value>| {
        let patch = patch?;
        assert_eq!(patch.as_object().unwrap().len(), 1, "only metadata may change: {patch}");
        let owners = patch["metadata"]["ownerReferences"].as_array().unwrap().clone();
        Some(owners.iter().map(|owner| owner["uid"].as_str().unwrap().to_owned()).collect::<Vec<_>>())
    };
    let owned = |by: &str| {
        let mut claim = stored(&objects::claim(&delete, 1), "1Gi");
        let mut owner = objects::metadata::owner(&delete).unwrap();
        owner.uid = by.into();
        claim.metadata.owner_references = Some(vec![owner]);
        claim
    };
    let free = stored(&objects::claim(&keep, 1), "1Gi");
    let ownership = |cluster: &KvCluster, claim: &PersistentVolumeClaim| {
        let (spec, recorded) = (spec(cluster), recorded(cluster));
        let next = objects::claim::owners(claim).next(&Uid(cluster.uid().unwrap()), &spec, &recorded);
        owners(next.map(|retention| objects::claim::owning(cluster, claim, retention)))
    };
    assert_eq!((ownership(&keep, &free), ownership(&delete, &owned("8f1d"))), (None, None));
    assert_eq!(ownership(&keep, &owned("8f1d")), Some(vec![]));
    assert_eq!(
        ownership(&keep, &owned("earlier")),
        Some(vec![]),
        "the garbage collector would delete the claim"
    );
    assert_eq!(ownership(&delete, &free), Some(vec!["8f1d".to_owned()]));

    let mut removed = owned("8f1d");
    removed.labels_mut().insert(labels::REMOVED.into(), labels::TRUE.into());
    assert_eq!(ownership(&keep, &removed), Some(vec![]), "this includes removed members");
    let mut kept = free.clone();
    kept.labels_mut().insert(labels::REMOVED.into(), labels::TRUE.into());
    assert_eq!(ownership(&delete, &kept), None, "claims that were retained stay");

    let mut paused = keep.clone();
    paused.spec.paused = true;
    assert_eq!(ownership(&paused, &owned("8f1d")), Some(vec![]), "also while paused");
    paused.spec.storage.retention = Retention::Delete;
    assert_eq!(ownership(&paused, &free), None);

    let mut foreign = owned("8f1d");
    foreign.labels_mut().insert(labels::CLUSTER_ID.into(), "another".into());
    assert_eq!(ownership(&keep, &foreign), None);
    let mut others = owned("8f1d");
    let mut backup = others.metadata.owner_references.as_ref().unwrap()[0].clone();
    (backup.kind, backup.uid) = ("Backup".into(), "b".into());
    others.metadata.owner_references.as_mut().unwrap().push(backup);
    assert_eq!(ownership(&keep, &others), Some(vec!["b".to_owned()]), "owners of other kinds stay");
}

/// Returns the patch that changes the size that a claim requests.
fn resize(cluster: &KvCluster, claim: &PersistentVolumeClaim) -> Option<Value> {
    let size = objects::claim::volume(claim).next_request(spec(cluster).volume_size)?;
    Some(objects::claim::resizing(cluster, claim, size))
}

#[test]
fn a_volume_grows_and_never_shrinks() {
    let cluster = cluster(json!({ "storage": { "size": "2Gi" } }));
    let of = |size: &str, phase: &str| {
        let mut claim = stored(&objects::claim(&cluster, 1), size);
        claim.status = serde_json::from_value(json!({ "phase": phase })).unwrap();
        resize(&cluster, &claim)
    };
    let patch = of("1Gi", "Bound").unwrap();
    assert_eq!(patch["spec"], json!({ "resources": { "requests": { "storage": "2Gi" } } }));
    assert_eq!(of("2048Mi", "Bound"), None);
    assert_eq!(of("3Gi", "Bound"), None, "somebody else expanded it");
    assert_eq!(of("1Gi", "Pending"), None, "only bound volumes can be expanded");
}

#[test]
fn a_volume_grows_until_it_has_its_size_or_the_storage_gives_up() {
    let cluster = cluster(json!({ "storage": { "size": "2Gi" } }));
    let size = |requested: &str, has: &str, progress: &str, is_refused| {
        let mut claim = stored(&objects::claim(&cluster, 1), requested);
        let status = json!({ "phase": "Bound", "capacity": { "storage": has },
            "allocatedResourceStatuses": { "storage": progress } });
        claim.status = serde_json::from_value(status).unwrap();
        objects::claim::volume(&claim).compare(spec(&cluster).volume_size, is_refused)
    };
    assert_eq!(size("1Gi", "1Gi", "", false), VolumeSize::Grows, "not requested yet");
    assert_eq!(size("1Gi", "1Gi", "", true), VolumeSize::Fixed);
    assert_eq!(size("2Gi", "1Gi", "NodeResizePending", false), VolumeSize::Grows);
    assert_eq!(size("2Gi", "1Gi", "ControllerResizeInfeasible", false), VolumeSize::Fixed);
    assert_eq!(size("2Gi", "2Gi", "", false), VolumeSize::Enough);
    assert_eq!(size("3Gi", "2Gi", "NodeResizePending", false), VolumeSize::Enough);
}

/// Returns a claim as the API server stores it: with defaults, and with quantities in canonical form.
fn stored(claim: &PersistentVolumeClaim, size: &str) -> PersistentVolumeClaim {
    let mut stored = claim.clone();
    stored.metadata.uid = Some("1".into());
    stored.metadata.labels.as_mut().unwrap().insert("added/by".into(), "somebody".into());
    stored.metadata.finalizers = Some(vec!["kubernetes.io/pvc-protection".into()]);
    let spec = stored.spec.as_mut().unwrap();
    spec.volume_mode = Some("Filesystem".into());
    spec.storage_class_name = Some("standard".into());
    spec.resources
        .as_mut()
        .unwrap()
        .requests
        .as_mut()
        .unwrap()
        .insert("storage".into(), Quantity(size.into()));
    stored
}

#[test]
fn what_others_add_is_no_reason_to_write() {
    let wanted = objects::claim(&cluster(json!({ "storage": { "size": "1024Mi" } })), 1);
    assert!(!needs_apply(&stored(&wanted, "1Gi"), &wanted));
    assert!(needs_apply(&stored(&wanted, "1023Mi"), &wanted));
    let mut unlabelled = stored(&wanted, "1Gi");
    unlabelled.metadata.labels = None;
    assert!(needs_apply(&unlabelled, &wanted));

    let wanted = objects::peer_service(&cluster(json!({})));
    let mut live = wanted.clone();
    let spec = live.spec.as_mut().unwrap();
    spec.session_affinity = Some("None".into());
    spec.ip_families = Some(vec!["IPv4".into()]);
    assert!(!needs_apply(&live, &wanted));
    live.spec.as_mut().unwrap().ports.as_mut().unwrap().pop();
    assert!(needs_apply(&live, &wanted));
}

/// Applies a repair like the API server, and checks that nothing is left to repair.
fn repaired<T: Resource<DynamicType = ()> + Serialize + DeserializeOwned>(live: &Value, wanted: &T) -> Value {
    let read = |object: &Value| serde_json::from_value::<T>(object.clone()).unwrap();
    let mut object = live.clone();
    merge(&mut object, &repair(&read(live), wanted).unwrap());
    assert_eq!(repair(&read(&object), wanted), None, "no further patch");
    object
}

#[test]
fn a_service_that_somebody_changed_is_put_right_once_and_keeps_what_was_added() {
    let wanted = objects::client_service(&cluster(json!({})));
    let right = serde_json::to_value(&wanted).unwrap();
    let change = |path: &str, value: Value| {
        let mut live = right.clone();
        *live.pointer_mut(path).unwrap() = value;
        live
    };
    let selector =
        change("/spec/selector", json!({ labels::CLUSTER: "kv", labels::SERVING: "true", "extra": "x" }));
    assert_eq!(repaired(&selector, &wanted)["spec"]["selector"], right["spec"]["selector"]);
    let client = |port: u16| json!({ "name": "client", "port": port, "targetPort": "client", "protocol": "TCP", "nodePort": 30_000 });
    let moved = repaired(&change("/spec/ports", json!([client(7_500)])), &wanted);
    assert_eq!(moved["spec"]["ports"], json!([client(7_400)]), "values assigned by Kubernetes are kept");
    let metrics = json!({ "name": "http", "port": 7_402, "targetPort": "http", "protocol": "TCP" });
    let more = change("/spec/ports", json!([metrics, client(7_400)]));
    assert!(!needs_apply(&serde_json::from_value(more).unwrap(), &wanted), "an additional port is allowed");
    let taken = json!({ "name": "other", "port": 7_400, "protocol": "TCP" });
    let taken = repaired(&change("/spec/ports", json!([taken, metrics])), &wanted);
    let names = taken["spec"]["ports"].as_array().unwrap().iter().map(|port| port["name"].clone());
    assert_eq!(names.collect::<Vec<_>>(), ["client", "http"]);
}

#[test]
fn after_a_split_the_budget_covers_every_pod_with_a_role() {
    let [before, after] = [false, true].map(|is_split| budget(2, is_split));
    let patch = repair(&before, &after).unwrap();
    let has_role = json!([{ "key": labels::ROLE, "operator": "Exists" }]);
    let selector = json!({ "matchLabels": { labels::ROLE: null }, "matchExpressions": has_role });
    assert_eq!(patch["spec"], json!({ "selector": selector }));
}

#[test]
fn a_disruption_budget_has_no_second_limit() {
    let wanted = budget(2, false);
    let mut live = serde_json::to_value(&wanted).unwrap();
    live["spec"]["maxUnavailable"] = json!(1);
    live["spec"].as_object_mut().unwrap().remove("minAvailable");
    live["spec"]["selector"]["matchExpressions"] = json!([{ "key": "extra", "operator": "Exists" }]);
    let spec = &repaired(&live, &wanted)["spec"];
    assert_eq!((&spec["minAvailable"], spec.get("maxUnavailable")), (&json!(2), None));
    assert_eq!(spec["selector"].get("matchExpressions"), None);
}

#[test]
fn what_others_change_in_a_statefulset_is_seen_and_what_they_add_stays() {
    let cluster = cluster(json!({ "resources": { "limits": { "memory": "1024Mi" } } }));
    let now = Timestamp::from_second(1_000).unwrap();
    let mut wanted = objects::set(&cluster, 1, 1, Platform::default());
    edits::note(&mut wanted, None, now);
    let mut live = serde_json::to_value(&wanted).unwrap();
    let container = "/spec/template/spec/containers/0";
    // The API server stores quantities in canonical form.
    *live.pointer_mut(&format!("{container}/resources/limits/memory")).unwrap() = json!("1Gi");
    let read = |live: &Value| serde_json::from_value::<StatefulSet>(live.clone()).unwrap();
    let is_edited = |path: &str, value: Value| {
        let mut live = live.clone();
        *live.pointer_mut(path).unwrap() = value;
        edits::are_in(&read(&live))
    };
    assert!(!edits::are_in(&read(&live)));
    assert!(is_edited(&format!("{container}/image"), json!("kv-node:other")));
    assert!(is_edited(&format!("{container}/resources"), json!({})));
    assert!(
        is_edited("/spec/updateStrategy/type", json!("RollingUpdate")),
        "Kubernetes would restart pods by itself"
    );
    let mut more = live.clone();
    more["spec"]["template"]["metadata"]["annotations"]["restartedAt"] = json!("now");
    more["spec"]["template"]["spec"]["nodeSelector"] = json!({ "disk": "ssd" });
    more.pointer_mut(&format!("{container}/env"))
        .unwrap()
        .as_array_mut()
        .unwrap()
        .push(json!({ "name": "TZ", "value": "UTC" }));
    assert!(!edits::are_in(&read(&more)));

    // Version 0.1.0 recorded nothing, and a webhook may have changed the image. An upgrade must not restart members
    // because of that.
    let mut old = objects::set(&cluster, 1, 1, Platform::default());
    old.spec.as_mut().unwrap().template.spec.as_mut().unwrap().containers[0].image = Some("mirror/kv".into());
    assert!(!edits::are_in(&old));
}

#[test]
fn what_a_webhook_makes_of_a_statefulset_is_accepted_once() {
    let cluster = cluster(json!({}));
    let mut stored = objects::set(&cluster, 1, 1, Platform::default());
    edits::note(&mut stored, None, Timestamp::now());
    assert_eq!(edits::acceptance(&stored), None);
    stored.spec.as_mut().unwrap().template.spec.as_mut().unwrap().containers[0].image =
        Some("mirror/kv-node:1".into());
    let accepted = merged(&stored, &edits::acceptance(&stored).unwrap());
    assert!(!edits::are_in(&accepted));
}

#[test]
fn a_pod_that_was_made_from_a_changed_template_is_known_after_that_was_put_right() {
    let cluster = cluster(json!({}));
    let mut live = objects::set(&cluster, 1, 1, Platform::default());
    edits::note(&mut live, None, Timestamp::from_second(1_000).unwrap());
    live.spec.as_mut().unwrap().template.spec.as_mut().unwrap().containers[0].image = Some("other".into());
    live.metadata.generation = Some(2);
    let status = |observations: i64| json!({ "replicas": 1, "observedGeneration": observations, "updateRevision": "kv-m1-b" });
    live.status = serde_json::from_value(status(2)).unwrap();
    let pod = |revision: &str| {
        let labels = json!({ "controller-revision-hash": revision });
        serde_json::from_value(json!({ "metadata": { "labels": labels } })).unwrap()
    };
    assert!(edits::made(&pod("kv-m1-b"), &live));
    assert!(!edits::made(&pod("kv-m1-a"), &live), "created before the change");
    let mut next = objects::set(&cluster, 1, 1, Platform::default());
    edits::note(&mut next, Some(&live), Timestamp::from_second(2_000).unwrap());
    assert!(!edits::are_in(&next));
    next.status = serde_json::from_value(json!({ "replicas": 1, "updateRevision": "kv-m1-c" })).unwrap();
    assert!(edits::made(&pod("kv-m1-b"), &next) && !edits::made(&pod("kv-m1-a"), &next));
    assert_eq!(edits::template_millis(&next, Timestamp::from_second(2_005).unwrap()), Some(5_000));
    let mut same = objects::set(&cluster, 1, 1, Platform::default());
    edits::note(&mut same, Some(&next), Timestamp::from_second(3_000).unwrap());
    assert_eq!(edits::template_millis(&same, Timestamp::from_second(3_000).unwrap()), Some(1_000_000));
    same.status = next.status.clone();
    assert!(edits::made(&pod("kv-m1-b"), &same), "until the pod is recreated");
    same.status = serde_json::from_value(json!({ "replicas": 1, "updateRevision": "kv-m1-b" })).unwrap();
    assert!(!edits::made(&pod("kv-m1-b"), &same), "the change did not affect pods");
}

#[test]
fn a_growth_that_is_not_wanted_any_more_is_taken_back_if_it_has_not_happened() {
    let of = |size: &str| cluster(json!({ "storage": { "size": size } }));
    let asked = |wanted: &KvCluster, has: &str| {
        let mut small = stored(&objects::claim(&of("20Gi"), 1), "20Gi");
        small.status =
            serde_json::from_value(json!({ "phase": "Bound", "capacity": { "storage": "20Gi" } })).unwrap();
        let mut claim = merged(&small, &resize(&of("200Gi"), &small).unwrap());
        claim.status =
            serde_json::from_value(json!({ "phase": "Bound", "capacity": { "storage": has } })).unwrap();
        resize(wanted, &claim).map(|patch| {
            let lowered: PersistentVolumeClaim = merged(&claim, &patch);
            assert_eq!(resize(wanted, &lowered), None, "no further patch");
            patch["spec"]["resources"]["requests"]["storage"].clone()
        })
    };
    assert_eq!(asked(&of("200Gi"), "20Gi"), None, "the size is still required");
    assert_eq!(asked(&of("30Gi"), "20Gi"), Some(json!("30Gi")));
    assert_eq!(asked(&of("20Gi"), "20Gi"), Some(json!("20481Mi")), "the minimum that Kubernetes allows");
    assert_eq!(asked(&of("20Gi"), "200Gi"), None, "already expanded");
    let mut theirs = stored(&objects::claim(&of("20Gi"), 1), "50Gi");
    theirs.status =
        serde_json::from_value(json!({ "phase": "Bound", "capacity": { "storage": "20Gi" } })).unwrap();
    assert_eq!(resize(&of("20Gi"), &theirs), None, "requested by a person");
}

#[test]
fn quantities_are_compared_by_value() {
    let value = |text: &str| quantity::thousandths(&Quantity(text.into()));
    for (one, other) in [
        ("1Gi", "1024Mi"),
        ("1.5Gi", "1536Mi"),
        ("1", "1000m"),
        ("1k", "1e3"),
        ("0.5", "500m"),
        ("2E", "2E18"),
    ] {
        assert_eq!(value(one), value(other));
        assert!(value(one).is_some());
    }
    for wrong in ["", "Gi", "-1", "1.2.3", "1 Gi", "+1m", "1e", "1e-3", "e3", "1e99"] {
        assert_eq!(value(wrong), None, "{wrong}");
    }
}

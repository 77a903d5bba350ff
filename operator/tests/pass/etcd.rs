//! etcd's port, and the verbs for its keys.

use operator::objects::{self, Platform, template_hash};
use proto::admin::v1::Verb;
use serde_json::{Value, json};

use crate::pass::condition;
use crate::pass::security::{GRANTS, edit, one_member, pass};
use crate::pass::world::{CLUSTER, PODS, SERVICES, World, cluster};

/// Returns the container of a member.
fn container(spec: Value) -> Value {
    let set = objects::set(&cluster(spec), 1, 1, Platform::default());
    json!(set)["spec"]["template"]["spec"]["containers"][0].take()
}

fn setting(container: &Value, name: &str) -> Option<Value> {
    let variables = container["env"].as_array().unwrap();
    variables.iter().find(|variable| variable["name"] == name).map(|variable| variable["value"].clone())
}

fn ports(world: &World, service: &str) -> Vec<u64> {
    let service = world.api.get(&format!("{SERVICES}/{service}")).unwrap();
    service["spec"]["ports"].as_array().unwrap().iter().map(|port| port["port"].as_u64().unwrap()).collect()
}

#[test]
fn members_change_only_if_the_spec_asks_for_something() {
    let hash = |spec| template_hash(&cluster(spec).spec);
    for etcd in [json!({}), json!({ "enabled": false })] {
        assert_eq!(container(json!({ "etcd": etcd })), container(json!({})));
        assert_eq!(hash(json!({ "etcd": etcd })), hash(json!({})));
    }
    let retaining = |time| json!({ "etcd": { "enabled": true, "retention": time } });
    let specs = [json!({}), json!({ "etcd": { "enabled": true } }), retaining("0s"), retaining("1h")];
    assert_eq!(std::collections::BTreeSet::from(specs.map(hash)).len(), 4);
    assert_eq!(hash(retaining("1h")), hash(retaining("60m")));
}

#[test]
fn members_get_the_port_and_the_settings() {
    let open = container(json!({ "etcd": { "enabled": true } }));
    assert_eq!(open["ports"][3], json!({ "name": "etcd", "containerPort": 2379, "protocol": "TCP" }));
    assert_eq!(setting(&open, "KV_NODE_ETCD_LISTEN"), Some(json!("0.0.0.0:2379")));
    assert_eq!(setting(&open, "KV_NODE_ETCD_RETENTION"), None);
    // History is kept as long as before while the port is closed.
    let closed = container(json!({ "etcd": { "retention": "0s" } }));
    assert_eq!(setting(&closed, "KV_NODE_ETCD_LISTEN"), None);
    assert_eq!(setting(&closed, "KV_NODE_ETCD_RETENTION"), Some(json!("0ms")));
}

#[tokio::test]
async fn the_port_of_the_services_comes_and_goes_with_the_spec() {
    let (world, _node) = one_member(json!({ "regions": ["eu"] })).await;
    let all = || ["kv", "kv-in-eu", "kv-peers"].map(|service| ports(&world, service));
    let enable = async |is_enabled: bool| {
        edit(&world, CLUSTER, |cluster| cluster["spec"]["etcd"] = json!({ "enabled": is_enabled }));
        pass(&world).await;
        pass(&world).await;
    };
    enable(false).await;
    assert!(world.api.get(&format!("{PODS}/kv-m1-0")).is_some(), "the pod was restarted");
    edit(&world, &format!("{SERVICES}/kv"), |service| {
        service["spec"]["ports"].as_array_mut().unwrap().push(json!({ "name": "theirs", "port": 80 }));
    });
    enable(true).await;
    assert_eq!(all(), [vec![7400, 2379, 80], vec![7400, 2379], vec![7401, 7400, 7402, 2379]]);
    enable(false).await;
    assert_eq!(all(), [vec![7400, 80], vec![7400], vec![7401, 7400, 7402]]);
}

#[tokio::test]
async fn a_paused_cluster_stays_available_without_the_port() {
    let (world, _node) = one_member(json!({})).await;
    pass(&world).await;
    edit(&world, CLUSTER, |cluster| {
        (cluster["spec"]["paused"], cluster["spec"]["etcd"]) = (json!(true), json!({ "enabled": true }));
    });
    pass(&world).await;
    assert_eq!(ports(&world, "kv"), [7400]);
    assert_eq!(condition(&world.api, "Available").unwrap()["status"], "True");
}

#[tokio::test]
async fn the_verbs_wait_for_a_cluster_that_knows_them() {
    let (world, node) = one_member(json!({ "access": "Report" })).await;
    for (name, verbs) in [("both", ["read", "etcd-read"]), ("etcd", ["etcd-read", "etcd-write"])] {
        let spec = json!({ "cluster": "kv", "subjects": ["anonymous"], "prefixes": ["a/"], "verbs": verbs });
        world.api.put(&format!("{GRANTS}/{name}"), &json!({ "metadata": { "name": name }, "spec": spec }));
    }
    let granted = || -> Vec<Vec<Verb>> {
        node.policy.lock().unwrap().grants.iter().map(|grant| grant.verbs().collect()).collect()
    };
    let ready = |name| world.api.get(&format!("{GRANTS}/{name}")).unwrap()["status"]["conditions"][0].take();
    node.change(|status| status.cluster_version = 11);
    pass(&world).await;
    assert_eq!(granted(), [[Verb::Read]]);
    for ready in ["both", "etcd"].map(ready) {
        assert_eq!(ready["reason"], "Pending");
        assert!(ready["message"].as_str().unwrap().ends_with("upgrade spec.image"), "{ready}");
    }
    node.change(|status| status.cluster_version = 12);
    pass(&world).await;
    assert_eq!(granted(), [[Verb::Read, Verb::EtcdRead], [Verb::EtcdRead, Verb::EtcdWrite]]);
    assert_eq!(["both", "etcd"].map(|name| ready(name)["reason"].take()), ["Granted", "Granted"]);
}

//! A cluster in regions: its rules, its Services, and the regions of old and new members.

use operator::memory::Memory;
use operator::objects::labels;
use proto::admin::v1::rule_status::State;
use proto::admin::v1::{Layout, MemberRegion, Rule, RuleStatus, SetRegionsRequest, Site};
use serde_json::{Value, json};

use crate::pass::condition;
use crate::pass::node::FakeNode;
use crate::pass::ranges::{layout, running};
use crate::pass::security::edit;
use crate::pass::world::{CLAIMS, CLUSTER, PODS, SERVICES, SETS, World};

async fn pass(world: &World) {
    world.pass(&mut Memory::default()).await.unwrap();
}

fn placed(world: &World) -> Value {
    condition(&world.api, "Placed").unwrap()["reason"].take()
}

fn label_machine(world: &World, labels: &Value) {
    world.api.put("/api/v1/nodes/left", &json!({ "metadata": { "name": "left", "labels": labels } }));
}

/// Returns three members that were created without regions, on a machine in `eu`.
async fn on_one_machine(spec: Value) -> (World, [FakeNode; 3]) {
    let (world, nodes) = running(spec).await;
    label_machine(&world, &json!({ labels::MACHINE_REGION: "eu" }));
    for node in 1..=3 {
        let spec = json!({ "nodeName": "left", "containers": [] });
        edit(&world, &format!("{PODS}/kv-m{node}-0"), |pod| pod["spec"] = spec);
    }
    let sites = (1..=3).map(|node| Site { node, zone: String::new(), host: "left".into() }).collect();
    nodes[0].change(|status| status.layout = Some(Layout { sites, ..layout() }));
    (world, nodes)
}

#[tokio::test]
async fn the_cluster_gets_the_rules_once_its_version_knows_them() {
    let wanted =
        json!([{ "prefix": "FF73", "hex": true, "regions": ["us"], "readers": ["eu"], "local": true }]);
    let (world, nodes) =
        on_one_machine(json!({ "regions": ["eu", "us"], "ranges": { "rules": wanted } })).await;
    nodes[0].change(|status| status.cluster_version = 10);
    pass(&world).await;
    assert_eq!((nodes[0].regions.lock().unwrap().take(), placed(&world)), (None, json!("NeedsUpgrade")));

    nodes[0].change(|status| {
        status.cluster_version = 11;
        status.layout.as_mut().unwrap().rules = vec![Rule { prefix: "by hand".into(), ..Rule::default() }];
    });
    pass(&world).await;
    let (eu, us) = ("eu".to_owned(), "us".to_owned());
    let members: Vec<_> = (1..=3).map(|node| MemberRegion { node, region: eu.clone() }).collect();
    let rules = vec![
        Rule { regions: vec![eu.clone(), us.clone()], ..Rule::default() },
        Rule { prefix: b"\xffs"[..].into(), regions: vec![us], readers: vec![eu], local: true },
    ];
    let expected = SetRegionsRequest {
        members: members.clone(),
        rules: rules.clone(),
        removed_rules: vec!["by hand".into()],
    };
    assert_eq!(nodes[0].regions.lock().unwrap().take(), Some(expected));

    nodes[0].change(|status| {
        let (prefix, reason) = (rules[1].prefix.clone(), "us has no member".to_owned());
        status.rules =
            vec![RuleStatus { prefix, state: State::Unmet.into(), reason, ..RuleStatus::default() }];
        let layout = status.layout.as_mut().unwrap();
        (layout.regions, layout.rules) = (members, rules);
    });
    pass(&world).await;
    assert_eq!(nodes[0].regions.lock().unwrap().take(), None);
    let message = condition(&world.api, "Placed").unwrap()["message"].take();
    assert_eq!(message, r#"the rule for "\xffs" is not met: us has no member"#);
    assert_eq!(world.api.get(CLUSTER).unwrap()["status"]["members"][2]["region"], "eu");
}

#[tokio::test]
async fn services_and_labels_come_and_go_with_the_regions() {
    let (world, _nodes) = on_one_machine(json!({ "regions": ["eu", "us"] })).await;
    let has = |region: &str| world.api.get(&format!("{SERVICES}/kv-in-{region}")).is_some();
    let label =
        || world.api.get(&format!("{PODS}/kv-m2-0")).unwrap()["metadata"]["labels"][labels::REGION].take();
    pass(&world).await;
    assert_eq!((has("eu"), has("us"), label()), (true, true, json!("eu")));
    assert_eq!(condition(&world.api, "Ready").unwrap()["status"], "True", "no pod is restarted");

    label_machine(&world, &json!({}));
    edit(&world, CLUSTER, |cluster| cluster["spec"]["regions"] = json!(["eu"]));
    pass(&world).await;
    assert_eq!((has("eu"), has("us"), placed(&world)), (true, false, json!("RegionUnknown")));

    label_machine(&world, &json!({ labels::MACHINE_REGION: "eu" }));
    edit(&world, CLUSTER, |cluster| cluster["spec"]["regions"] = json!([]));
    pass(&world).await;
    assert_eq!((has("eu"), label(), condition(&world.api, "Placed")), (false, Value::Null, None));
}

#[tokio::test]
async fn a_new_member_is_confined_to_the_region_of_its_claim() {
    let (world, nodes) = on_one_machine(json!({ "replicas": 4, "regions": ["eu", "us"] })).await;
    nodes[0].change(|status| status.reserved = 4);
    let (claim, set) = (format!("{CLAIMS}/kv-m4"), format!("{SETS}/kv-m4"));
    let allowed = || {
        let machines =
            world.api.get(&set).unwrap()["spec"]["template"]["spec"]["affinity"]["nodeAffinity"].take();
        let terms = &machines["requiredDuringSchedulingIgnoredDuringExecution"]["nodeSelectorTerms"];
        terms[0]["matchExpressions"][0]["values"].clone()
    };
    pass(&world).await;
    assert_eq!(world.api.get(&claim).unwrap()["metadata"]["labels"][labels::REGION], "us");
    pass(&world).await;
    assert_eq!(allowed(), json!(["us"]));
    edit(&world, &claim, |claim| claim["metadata"]["labels"][labels::REGION] = json!("eu"));
    pass(&world).await;
    assert_eq!(allowed(), json!(["eu"]));
    edit(&world, &claim, |claim| claim["metadata"]["labels"][labels::REGION] = json!(""));
    pass(&world).await;
    assert_eq!(allowed(), Value::Null);
}

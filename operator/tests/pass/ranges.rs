//! A cluster that knows ranges: its status, its layout, and the removal of its members.

use operator::memory::Memory;
use operator::objects::{annotations, labels};
use proto::admin::v1::range_move::Reason;
use proto::admin::v1::set_layout_request::{Keys, Sites};
use proto::admin::v1::{
    DrainNodeRequest, FaultTolerance, Layout, NeededMember, NodeShare, NodeState, Placement, RangeCounts,
    RangeMove, SetLayoutRequest, Site,
};
use serde_json::{Value, json};

use crate::pass::node::{FakeNode, follower, leader};
use crate::pass::world::{BUDGETS, CLUSTER, PODS, SETS, World, cluster, member};

/// Returns three released members, of which the first leads.
pub async fn running(spec: Value) -> (World, [FakeNode; 3]) {
    let (world, kv) = (World::new().await, cluster(spec));
    world.api.put(CLUSTER, &kv);
    let nodes = [leader(&[1, 2, 3]).await, follower(2).await, follower(3).await];
    (1..).zip(&nodes).for_each(|(id, node)| member(&world.api, &kv, id, node));
    (world, nodes)
}

/// Returns the layout that the default spec asks for.
pub fn layout() -> Layout {
    Layout { replication: 3, merges: true, ..Layout::default() }
}

#[tokio::test]
async fn the_status_says_where_ranges_are_and_why_they_move() {
    let (world, nodes) = running(json!({})).await;
    let status = async || {
        world.pass(&mut Memory::default()).await.unwrap();
        world.api.get(CLUSTER).unwrap()["status"].clone()
    };
    let one = json!({ "total": 1, "leaderless": 0, "shortOfCopies": 0 });
    assert_eq!(status().await["ranges"], one, "released nodes report no ranges");
    assert_eq!(*nodes[0].layout.lock().unwrap(), None, "and get no layout");

    let counts = RangeCounts { split: true, total: 50, replicas: 50, leaderless: 1, ..Default::default() };
    for (node, behind) in nodes.iter().zip([0, 0, 7]) {
        node.change(|status| status.ranges = Some(RangeCounts { behind, ..counts }));
    }
    let step = |reason: Reason| RangeMove { reason: reason.into(), ..RangeMove::default() };
    let placement = Placement {
        replication: 3,
        short_of_copies: 7,
        moving: 9,
        blocked: 2,
        seconds_left: Some(40),
        moves: [Reason::Drain, Reason::Repair, Reason::Drain, Reason::Load, Reason::Rule].map(step).into(),
        nodes: vec![NodeShare { node: 2, replicas: 48, led: 0, bytes: (5 << 20) + 1 }],
        ..Placement::default()
    };
    nodes[0].change(|status| {
        (status.layout, status.placement) = (Some(Layout { draining: vec![2], ..layout() }), Some(placement));
    });
    let split = status().await;
    let expected = json!({
        "total": 50, "replication": 3, "leaderless": 1, "shortOfCopies": 7, "unavailable": 0,
        "moving": 9, "movingFor": ["repair", "drain", "rule", "load"], "blocked": 2, "secondsLeft": 40
    });
    assert_eq!(split["ranges"], expected);
    assert_eq!(split["members"][2]["ready"], false);
    let share =
        |status: &Value| json!(["replicas", "bytes", "draining"].map(|field| &status["members"][1][field]));
    assert_eq!(share(&split), json!([48, 5 << 20, true]));

    nodes[0].change(|status| status.set_state(NodeState::Candidate));
    let unled = status().await;
    assert_eq!((&unled["ranges"], share(&unled)), (&json!({ "total": 50 }), share(&split)));
}

#[tokio::test]
async fn the_layout_gets_the_spec_and_the_sites_of_the_pods() {
    let (world, nodes) = running(json!({ "replication": 5, "ranges": { "splitAt": ["b/", "a/"] } })).await;
    nodes[0].change(|status| status.layout = Some(Layout { replication: 0, ..layout() }));
    let path = format!("{PODS}/kv-m2-0");
    let mut pod = world.api.get(&path).unwrap();
    pod["spec"] = json!({ "nodeName": "left", "containers": [] });
    world.api.put(&path, &pod);
    let machine =
        json!({ "metadata": { "name": "left", "labels": { "topology.kubernetes.io/zone": "east" } } });
    world.api.put("/api/v1/nodes/left", &machine);

    let expected = SetLayoutRequest {
        replication: Some(3),
        merges: None,
        split_keys: Some(Keys { keys: vec!["a/".into(), "b/".into()] }),
        sites: Some(Sites { sites: vec![Site { node: 2, zone: "east".into(), host: "left".into() }] }),
    };
    world.pass(&mut Memory::default()).await.unwrap();
    assert_eq!(*nodes[0].layout.lock().unwrap(), Some(expected.clone()));

    world.api.hide(Some("/nodes"));
    world.pass(&mut Memory::default()).await.unwrap();
    let without_sites = SetLayoutRequest { sites: None, ..expected };
    assert_eq!(*nodes[0].layout.lock().unwrap(), Some(without_sites), "a failed look-up changes no site");
}

#[tokio::test]
async fn the_removal_of_a_member_that_is_needed_is_called_off() {
    let (world, nodes) = running(json!({})).await;
    nodes[0]
        .change(|status| status.layout = Some(Layout { draining: vec![2], leaving: vec![3], ..layout() }));
    world.pass(&mut Memory::default()).await.unwrap();
    assert_eq!(*nodes[0].drain.lock().unwrap(), Some(DrainNodeRequest { node: 3, cancel: true }));
}

#[tokio::test]
async fn a_member_whose_disk_is_lost_is_removed_as_gone() {
    let (world, nodes) = running(json!({})).await;
    nodes[2].change(|status| status.set_state(NodeState::LostDisk));
    world.pass(&mut Memory::default()).await.unwrap_err();
    let request = nodes[0].changes.lock().unwrap().clone().unwrap();
    assert!(request.gone && !request.accept_data_loss, "{request:?}");
}

#[tokio::test]
async fn the_status_and_the_budget_follow_what_the_leader_needs() {
    let (world, nodes) = running(json!({})).await;
    let pass = async |tolerance| {
        nodes[0].change(|status| status.tolerance = Some(tolerance));
        world.pass(&mut Memory::default()).await.unwrap();
        let budget = world.api.get(&format!("{BUDGETS}/kv")).unwrap();
        (world.api.get(CLUSTER).unwrap()["status"].clone(), budget["spec"]["minAvailable"].clone())
    };
    let limited_by = "the cluster has 3 voters".to_owned();
    let needed_zones = vec!["east".to_owned()];
    let (status, min_available) =
        pass(FaultTolerance { failures: 1, limited_by, needed_zones, ..FaultTolerance::default() }).await;
    let expected = json!({ "failures": 1, "limitedBy": "the cluster has 3 voters", "neededZones": ["east"] });
    assert_eq!((&status["faultTolerance"], min_available), (&expected, json!(2)));

    let needed = vec![NeededMember { node: 2, ranges: None }];
    let (status, min_available) = pass(FaultTolerance { needed, ..FaultTolerance::default() }).await;
    assert_eq!((&status["faultTolerance"], min_available), (&json!({ "failures": 0 }), json!(3)));
    assert_eq!(json!([0, 1].map(|at| &status["members"][at]["needed"])), json!([null, true]));
}

#[tokio::test]
async fn the_pod_of_a_member_is_marked_while_it_is_being_replaced() {
    let (world, _nodes) = running(json!({})).await;
    let path = format!("{SETS}/kv-m2");
    for (replace, marks) in [("true", json!([null, "true"])), ("false", json!([null, null]))] {
        let mut set = world.api.get(&path).unwrap();
        set["metadata"]["annotations"][annotations::REPLACE] = json!(replace);
        world.api.put(&path, &set);
        // The leader refuses to reserve an id.
        let passed = world.pass(&mut Memory::default()).await;
        assert_eq!(passed.is_err(), replace == "true");
        let mark = |node| {
            world.api.get(&format!("{PODS}/kv-m{node}-0")).unwrap()["metadata"]["labels"][labels::OUTGOING]
                .clone()
        };
        assert_eq!(json!([1, 2].map(mark)), marks);
    }
}

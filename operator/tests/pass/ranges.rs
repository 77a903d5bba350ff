//! The status of a cluster that has been split.

use operator::memory::Memory;
use proto::admin::v1::{NodeState, RangeCounts};
use serde_json::json;

use crate::node::{follower, leader};
use crate::world::{CLAIMS, CLUSTER, World, claim, cluster, member};

#[tokio::test]
async fn the_status_combines_what_all_members_know_of_the_ranges() {
    let world = World::new().await;
    let (api, kv) = (&world.api, cluster(json!({ "replicas": 3, "storage": { "size": "1Gi" } })));
    api.put(CLUSTER, &kv);
    let nodes = [leader(&[1, 2, 3]).await, follower(2).await, follower(3).await];
    for (id, node) in (1..).zip(&nodes) {
        api.put(&format!("{CLAIMS}/kv-m{id}"), &claim(&kv, id));
        member(api, &kv, id, node);
    }
    let status = async || {
        world.pass(&mut Memory::default()).await.unwrap();
        api.get(CLUSTER).unwrap()["status"].clone()
    };
    let one = json!({ "total": 1, "leaderless": 0, "shortOfCopies": 0, "adapting": 0 });
    assert_eq!(status().await["ranges"], one, "released nodes report no ranges");

    let counts = RangeCounts {
        split: true,
        total: 50,
        leaderless: 1,
        adapting: 2,
        has_all_keys: true,
        ..Default::default()
    };
    for (node, behind) in nodes.iter().zip([0, 0, 7]) {
        node.change(|status| status.ranges = Some(RangeCounts { behind, ..counts }));
    }
    let split = status().await;
    assert_eq!(split["ranges"], json!({ "total": 50, "leaderless": 1, "shortOfCopies": 7, "adapting": 2 }));
    assert_eq!(split["members"][2]["ready"], false);

    nodes[0].change(|status| status.set_state(NodeState::Candidate));
    assert_eq!(status().await["ranges"], json!({ "total": 50 }));
}

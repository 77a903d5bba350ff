use std::time::Duration;

use kvcluster::Watch;
use testing::wait_until;

use crate::cluster::three;

#[tokio::test]
async fn a_client_that_is_dropped_closes_all_its_connections() {
    let (cluster, client) = three().await;
    let open =
        || -> u64 { cluster.nodes.iter().map(|node| node.metric("kvcluster_connections").unwrap()).sum() };
    let mut watcher = client.watch(Watch::key("k")).await.unwrap();
    client.put("k", "v").await.unwrap();
    watcher.next().await.unwrap();
    let lock = client.lock("lock", "me", Duration::from_secs(10)).await.unwrap();
    assert!(open() >= 2, "calls and watches have connections of their own");

    drop((client, watcher, lock));
    wait_until("all connections are closed", async || (open() == 0).then_some(())).await;
}

//! Leases whose leader dies.

use std::time::{Duration, Instant};

use process_tests::calls::{keep_alive, put_with_ttl};
use proto::v1::GetRequest;
use testing::wait_until;

use crate::faults::{alone, three};

const TTL_MILLIS: u64 = 3_000;

#[tokio::test]
async fn only_a_lease_that_is_kept_alive_outlasts_its_leader() {
    let _alone = alone().await;
    let mut cluster = three().await;
    let leader = cluster.leader().await.node;
    let mut kv = cluster.node(leader % 3 + 1).kv();
    // This one is older, so without its keep-alives it would end no later than the other.
    let kept = kv.write(put_with_ttl("kept", TTL_MILLIS)).await.unwrap().into_inner().timestamp;
    let sent = Instant::now();
    kv.write(put_with_ttl("abandoned", TTL_MILLIS)).await.unwrap();
    cluster.node_mut(leader).kill();

    wait_until("the abandoned lease ends", async || {
        let abandoned = kv.get(GetRequest { key: "abandoned".into(), ..GetRequest::default() }).await.ok()?;
        let renewed = kv.keep_alive(keep_alive("kept", kept)).await.ok()?.into_inner();
        assert!(renewed.alive, "a lease has ended although it was kept alive");
        abandoned.into_inner().value.is_none().then_some(())
    })
    .await;
    assert!(sent.elapsed() >= Duration::from_millis(TTL_MILLIS), "a lease has ended early");
}

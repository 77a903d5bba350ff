use futures_util::TryStreamExt;
use kvcluster::{ConditionFailure, Consistency, Error, ReadFrom, Scan, Test, Unsettled, Write};
use proto::v1::{Attempt, OpenSessionRequest, PutRequest};

use crate::cluster::faults::under_load;
use crate::cluster::three;

#[tokio::test]
async fn reads_and_writes_cross_splits() {
    let (cluster, client) = three().await;
    client.write(Write::new().put("a", "1").put("m", "1").put("z", "1")).await.unwrap();
    for key in ["c", "d", "m", "zz"] {
        cluster.split(key).await;
    }
    let write = Write::new().when("z", Test::Exists).when("b", Test::Absent).put("e", "").put("b", "");
    assert_eq!(client.write(write.clone()).await.unwrap().failure, None);
    let ConditionFailure { index, current, .. } = client.write(write).await.unwrap().failure.unwrap();
    assert!(index == 1 && current.is_some());
    assert_eq!(client.delete_range("b", "m").await.unwrap().deleted, 2);

    for from in [ReadFrom::Leader, ReadFrom::Nearest] {
        let client = client.with_reads_from(from);
        let version = client.put("z", "2").await.unwrap().timestamp;
        // The timestamp of a read in one range includes what was written to another.
        let then = client.with_consistency(Consistency::Snapshot(client.get("a").await.unwrap().timestamp));
        let mut pages = client.pages(Scan::all());
        assert_eq!(pages.next().await.unwrap().unwrap().rows.len(), 1);
        client.put("z", "3").await.unwrap();
        assert_eq!(client.value("z").await.unwrap().unwrap().value, "3");
        assert_eq!(then.value("z").await.unwrap().unwrap().version, version);
        let rest: Vec<_> = pages.rows().map_ok(|row| row.value).try_collect().await.unwrap();
        assert_eq!(rest, ["1", "2"]);
        let down = client.pages(Scan::all().reverse().limit(3)).rows().map_ok(|row| row.key);
        assert_eq!(down.try_collect::<Vec<_>>().await.unwrap(), ["z", "m", "a"]);
    }
}

#[tokio::test]
async fn writes_are_settled_in_the_range_of_their_key() {
    let (cluster, client) = three().await;
    cluster.split("c").await;
    let mut kv = cluster.nodes[0].kv();
    let session = kv.open_session(OpenSessionRequest::default()).await.unwrap().into_inner().session;
    let put = |number| {
        let attempt = Some(Attempt { session, number, acknowledged_below: 1, retry: false });
        PutRequest { key: "z".into(), attempt, ..PutRequest::default() }
    };
    let version = testing::wait_until("the write is done", async || kv.put(put(1)).await.ok())
        .await
        .into_inner()
        .timestamp;
    cluster.split("m").await;
    let settle = |number, key: &'static str| client.settle(Unsettled { session, number, key: key.into() });
    assert_eq!(settle(1, "z").await.unwrap().unwrap().timestamp, version);
    assert!(matches!(settle(1, "").await, Err(Error::Invalid { .. })));
    assert_eq!(settle(2, "z").await, Ok(None));
    kv.put(put(2)).await.unwrap_err();
}

#[tokio::test]
async fn no_write_is_lost_or_done_twice_when_ranges_are_split_and_a_leader_is_killed() {
    let (mut cluster, client) = three().await;
    under_load(&client, async || {
        for key in ["w1", "w15", "w2", "w25", "w3", "w35", "w4", "w45", "w5"] {
            cluster.split(key).await;
        }
        let leader = cluster.leader().await.node;
        cluster.node_mut(leader).kill();
        cluster.leader().await;
        cluster.node_mut(leader).start();
    })
    .await;
}

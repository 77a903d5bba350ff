//! Which calls may be answered from stale data, and how the others are confirmed.

use etcd_proto::etcdserverpb::request_op::Request;
use etcd_proto::etcdserverpb::*;
use process_tests::Proxies;
use tonic::Code;

use super::calls::*;

/// Returns a transaction without operations, which succeeds if the key `k` has this value.
fn has_value(value: &'static str) -> TxnRequest {
    let compare = Compare {
        key: "k".into(),
        target: compare::CompareTarget::Value.into(),
        target_union: Some(compare::TargetUnion::Value(value.into())),
        ..Compare::default()
    };
    TxnRequest { compare: vec![compare], ..TxnRequest::default() }
}

#[tokio::test]
async fn a_node_that_is_cut_off_answers_a_transaction_only_if_its_reads_allow_stale_data() {
    let mut cluster = start(3, &["--deadline=1s"]).await;
    let proxies = Proxies::between(&mut cluster).await;
    let leader = cluster.leader().await.node;
    let follower = leader % 3 + 1;
    let cut_off = cluster.node(follower).etcd();
    cut_off.put("k", "old").await;
    assert!(cut_off.kv().txn(has_value("old")).await.unwrap().into_inner().succeeded);
    proxies.cut_to(follower, true);
    cluster.node(leader).etcd().put("k", "new").await;

    assert_eq!(cut_off.kv().txn(has_value("old")).await.unwrap_err().code(), Code::Unavailable);
    let success = vec![operation(Request::RequestRange(RangeRequest { serializable: true, ..get("k") }))];
    assert!(
        cut_off.kv().txn(TxnRequest { success, ..has_value("old") }).await.unwrap().into_inner().succeeded
    );
}

#[tokio::test]
async fn no_call_relies_on_the_lease_of_the_leader() {
    let cluster = start(3, &[]).await;
    let leader = cluster.node(cluster.leader().await.node);
    leader.etcd().put("k", "v").await;
    let lease = leader.etcd().grant(600).await;
    let by_lease = || leader.metric("kvcluster_raft_lease_reads_total").unwrap();
    let before = by_lease();
    for etcd in cluster.nodes.iter().map(testing::NodeProcess::etcd) {
        assert!(etcd.get("k").await.is_some());
        let fails = TxnRequest { compare: has_value("other").compare, ..put_all([put("k", "w")]) };
        assert!(!etcd.kv().txn(fails).await.unwrap().into_inner().succeeded);
        time_to_live(&etcd, lease).await;
    }
    assert_eq!(by_lease(), before);
}

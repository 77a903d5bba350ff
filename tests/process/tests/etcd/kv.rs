//! Reads, writes, transactions and compaction.

use etcd_proto::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use etcd_proto::etcdserverpb::request_op::Request;
use etcd_proto::etcdserverpb::response_op::Response;
use etcd_proto::etcdserverpb::*;
use proto::v1::GetRequest;
use testing::Etcd;
use tonic::Code;

use super::calls::*;

async fn read(etcd: &Etcd, request: RangeRequest) -> Vec<String> {
    etcd.kv().range(request).await.unwrap().into_inner().kvs.iter().map(shown).collect()
}

#[tokio::test]
async fn a_follower_of_a_split_cluster_answers_as_etcd_does() {
    let cluster = start(3, &[]).await;
    let follower = cluster.leader().await.node % 3 + 1;
    let (etcd, other) = (cluster.node(follower).etcd(), cluster.node(follower % 3 + 1).etcd());
    assert_eq!(revision(etcd.all().await.header), 1);
    assert_eq!([etcd.put("a", "1").await, etcd.put("z", "1").await], [2, 3]);

    // The keyspace has nothing to do with the native keys and their ranges.
    cluster.split("m").await;
    cluster.lead_range("m", follower).await;
    let native = cluster.node(follower).kv();
    let found = native.clone().get(GetRequest { key: "a".into(), ..Default::default() }).await;
    assert_eq!(found.unwrap().into_inner().value, None);
    native.clone().put(proto::v1::PutRequest { key: "z".into(), ..Default::default() }).await.unwrap();

    let changed = etcd.kv().put(PutRequest { prev_kv: true, ..put("z", "2") }).await.unwrap().into_inner();
    assert_eq!((revision(changed.header), shown(&changed.prev_kv.unwrap())), (4, "z=1@3".into()));
    let found = other.get("z").await.unwrap();
    assert_eq!((found.create_revision, found.mod_revision, found.version), (3, 4, 2));
    assert_eq!(read(&other, RangeRequest { revision: 3, ..get("z") }).await, ["z=1@3"]);

    transactions(&etcd).await;
    assert_eq!(other.all().await.kvs.iter().map(shown).collect::<Vec<_>>(), ["b=1@5", "z=2@4"]);
    invalid_requests(&etcd).await;
    compaction(&etcd).await;
}

async fn transactions(etcd: &Etcd) {
    let is_unchanged = Compare {
        key: "a".into(),
        result: CompareResult::Equal.into(),
        target: CompareTarget::Mod.into(),
        target_union: Some(TargetUnion::ModRevision(2)),
        ..Default::default()
    };
    let success = [
        Request::RequestDeleteRange(delete(get("a"))),
        Request::RequestTxn(put_all([put("b", "1")])),
        Request::RequestRange(get("b")),
    ];
    let txn = TxnRequest {
        compare: vec![is_unchanged],
        success: success.map(operation).to_vec(),
        failure: vec![operation(Request::RequestRange(get("z")))],
    };
    for (succeeds, responses, last) in [(true, 3, "b=1@5"), (false, 1, "z=2@4")] {
        let mut done = etcd.kv().txn(txn.clone()).await.unwrap().into_inner();
        assert_eq!((done.succeeded, revision(done.header), done.responses.len()), (succeeds, 5, responses));
        let read = done.responses.pop().unwrap().response;
        assert!(
            matches!(&read, Some(Response::ResponseRange(read)) if shown(&read.kvs[0]) == last),
            "{read:?}"
        );
    }
    let nothing = etcd.kv().delete_range(delete(get("a"))).await.unwrap().into_inner();
    assert_eq!((nothing.deleted, revision(nothing.header)), (0, 5));
}

async fn invalid_requests(etcd: &Etcd) {
    let (mut kv, invalid) = (etcd.kv(), Code::InvalidArgument);
    assert_refused(kv.range(get("")).await, invalid, "etcdserver: key is not provided");
    for (request, code, text) in [
        (put("", ""), invalid, "etcdserver: key is not provided"),
        (PutRequest { ignore_value: true, ..put("a", "") }, invalid, "etcdserver: key not found"),
        (PutRequest { ignore_value: true, ..put("z", "3") }, invalid, "etcdserver: value is provided"),
        (PutRequest { lease: 7, ..put("a", "") }, Code::NotFound, NO_LEASE),
        (put("a", vec![0; 1_600_000]), invalid, "etcdserver: request is too large"),
    ] {
        assert_refused(kv.put(request).await, code, text);
    }
    let twice = put_all([put("a", "1"), put("a", "2")]);
    assert_refused(kv.txn(twice).await, invalid, "etcdserver: duplicate key given in txn request");
    let long = put_all((0..129).map(|key| put(&key.to_string(), "")));
    assert_refused(kv.txn(long).await, invalid, "etcdserver: too many operations in txn request");
    assert_eq!(revision(etcd.all().await.header), 5);
}

async fn compaction(etcd: &Etcd) {
    let compacted = "etcdserver: mvcc: required revision has been compacted";
    let future = "etcdserver: mvcc: required revision is a future revision";
    compact(etcd, 4).await.unwrap();
    assert_eq!(read(etcd, RangeRequest { revision: 4, ..get("a") }).await, ["a=1@2"]);
    for (revision, text) in [(3, compacted), (6, future)] {
        assert_refused(etcd.kv().range(RangeRequest { revision, ..get("a") }).await, Code::OutOfRange, text);
        assert_refused(compact(etcd, revision).await, Code::OutOfRange, text);
    }
}

#[tokio::test]
async fn a_long_list_comes_in_pages_or_as_a_stream() {
    let cluster = start(1, &[]).await;
    let etcd = cluster.node(1).etcd();
    for hundred in 0..10 {
        let puts = (0..100).map(|key| put(&format!("pods/{hundred}{key:02}"), [7; 5_000]));
        etcd.kv().txn(put_all(puts)).await.unwrap();
    }
    let whole = etcd.kv().range(list("pods")).await.unwrap().into_inner();
    assert_eq!((whole.kvs.len(), whole.count, whole.more), (1_000, 1_000, false));

    // As Kubernetes does it, while keys change.
    let mut request = RangeRequest { limit: 300, revision: revision(whole.header), ..list("pods") };
    let mut paged = Vec::new();
    for (count, more) in [(1_000, true), (700, true), (400, true), (100, false)] {
        let page = etcd.kv().range(request.clone()).await.unwrap().into_inner();
        assert_eq!((page.count, page.more), (count, more));
        paged.extend(page.kvs);
        request.key = [&paged.last().unwrap().key[..], b"\0"].concat().into();
        etcd.put(&format!("pods/new-{count}"), "").await;
    }
    assert!(paged == whole.kvs);
    let counted =
        etcd.kv().range(RangeRequest { count_only: true, ..list("pods") }).await.unwrap().into_inner();
    assert_eq!((counted.count, counted.kvs.len()), (1_004, 0));

    let request = RangeRequest { limit: 900, ..list("pods") };
    let mut stream = etcd.kv().range_stream(request).await.unwrap().into_inner();
    let mut chunks = Vec::new();
    while let Some(chunk) = stream.message().await.unwrap() {
        chunks.push(chunk.range_response.unwrap());
    }
    assert!(chunks.len() > 1 && chunks.iter().flat_map(|chunk| &chunk.kvs).eq(&whole.kvs[..900]));
    let last = chunks.pop().unwrap();
    assert_eq!((last.count, last.more, revision(last.header)), (1_004, true, revision(counted.header)));
}

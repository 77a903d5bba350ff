//! The keys of SQL are only written by requests that name each of them.

use bytes::Bytes;
use proto::v1::kv_client::KvClient;
use proto::v1::operation::Kind;
use proto::v1::*;
use testing::{Cluster, Options};
use tonic::Code;
use tonic::transport::Channel;

use crate::api::rig::{deleting_range, one, putting};

const SQL: [&[u8]; 2] = [b"\xffsql/", b"\xffsql/t1"];
const ALL: [&[u8]; 6] = [b"zebra", b"\xffsql", SQL[0], SQL[1], b"\xffsql0", b"\xff\xff"];

fn putting_bytes(key: &'static [u8]) -> Operation {
    Operation { kind: Some(Kind::Put(PutOperation { key: key.into(), value: Bytes::new() })) }
}

async fn write(kv: &mut KvClient<Channel>, operations: Vec<Operation>) -> u64 {
    kv.write(WriteRequest { operations, ..Default::default() }).await.unwrap().into_inner().deleted
}

async fn keys(kv: &mut KvClient<Channel>) -> Vec<Bytes> {
    let page = kv.scan(ScanRequest::default()).await.unwrap().into_inner();
    page.rows.into_iter().map(|row| row.key).collect()
}

#[tokio::test]
async fn a_range_delete_spares_them() {
    let cluster = Cluster::start(3, Options::default()).await;
    let leader = cluster.leader().await.node;
    type Key = &'static [u8];
    let cases: [(Key, Key, &[Key]); 8] = [
        (b"", b"", &SQL),
        (b"zebra", b"", &SQL),
        (b"\xffsql", b"\xffsqm", &[ALL[0], SQL[0], SQL[1], ALL[5]]),
        (b"zebra", b"\xffsql/u", &ALL[2..]),
        (b"zebra", b"\xffsql0", &ALL[2..]),
        (b"\xffsql/", b"\xffsql0", &ALL),
        (b"\xffsql/t", b"\xffsql/u", &ALL),
        (b"\xffsql/t", b"", &ALL[..4]),
    ];
    // A follower forwards the request.
    for mut kv in [leader, leader % 3 + 1].map(|node| cluster.node(node).kv()) {
        for (start, end, left) in cases {
            write(&mut kv, ALL.map(putting_bytes).into()).await;
            let (start, end) = (Bytes::copy_from_slice(start), Bytes::copy_from_slice(end));
            let request = DeleteRangeRequest { start, end, ..Default::default() };
            let deleted = kv.delete_range(request.clone()).await.unwrap().into_inner().deleted;
            assert_eq!(keys(&mut kv).await, left, "{request:?}");
            assert_eq!(deleted, (ALL.len() - left.len()) as u64, "{request:?}");
        }
    }
}

#[tokio::test]
async fn a_write_spares_them_and_a_retry_gets_the_first_answer() {
    let (_cluster, mut kv) = one().await;
    write(&mut kv, ALL.map(putting_bytes).into()).await;
    assert_eq!(write(&mut kv, vec![deleting_range("zebra", ""), putting("a", "")]).await, 4);
    assert_eq!(keys(&mut kv).await, [b"a", SQL[0], SQL[1]]);

    let session = kv.open_session(OpenSessionRequest::default()).await.unwrap().into_inner().session;
    let attempt = Some(Attempt { session, number: 1, ..Default::default() });
    let request = DeleteRangeRequest { attempt, ..Default::default() };
    let first = kv.delete_range(request.clone()).await.unwrap().into_inner();
    assert_eq!(first.deleted, 1);
    assert_eq!(kv.delete_range(request).await.unwrap().into_inner(), first);
}

#[tokio::test]
async fn only_they_may_be_set_with_the_promise_to_free_space() {
    let (_cluster, mut kv) = one().await;
    let freeing =
        |operation| WriteRequest { operations: vec![operation], frees_space: true, ..Default::default() };
    kv.write(freeing(putting_bytes(SQL[1]))).await.unwrap();
    assert_eq!(kv.write(freeing(putting("zebra", ""))).await.unwrap_err().code(), Code::InvalidArgument);
}

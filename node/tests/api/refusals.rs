//! Refused requests, and their errors.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use h2::SendStream;
use h2::client::{ResponseFuture, SendRequest};
use prost::Message;
use proto::admin::v1::ReserveMemberRequest;
use proto::v1::batch_item::Request as ProtoRequest;
use proto::v1::batch_result::Result as ProtoResult;
use proto::v1::consistency::Level;
use proto::v1::error_detail::Kind;
use proto::v1::{
    BatchItem, BatchRequest, Consistency, DeleteRangeRequest, HoldRequest, Operation, ScanRequest, TooLarge,
    WriteRequest,
};
use rustix::process::Signal;
use testing::{Cluster, Options};
use tokio::net::TcpStream;
use tokio::task::JoinHandle;
use tonic::{Code, Status};

use crate::api::rig::{batches, deleting_range, detail, get, get_at, item, kind, one, put, putting};

fn invalid(refused: &Status, what: &str) {
    assert_eq!(refused.code(), Code::InvalidArgument);
    assert!(matches!(kind(refused), Kind::Invalid(_)), "{refused:?}");
    assert!(refused.message().contains(what), "{refused:?}");
}

#[tokio::test]
async fn errors_explain_what_is_wrong_with_a_request() {
    let (_cluster, mut kv) = one().await;
    invalid(&kv.get(get("")).await.unwrap_err(), "a key is empty");
    invalid(&kv.put(put("", "value")).await.unwrap_err(), "a key is empty");
    let mut request = put("key", "value");
    request.keyspace = "mine".into();
    invalid(&kv.put(request).await.unwrap_err(), "leave it empty");
    invalid(&kv.write(WriteRequest::default()).await.unwrap_err(), "the write is empty");
    for (operations, what) in [
        (vec![putting("a", "1"), putting("b", "1"), putting("a", "2")], "a key occurs in two operations"),
        (vec![deleting_range("a", "c"), putting("b", "1")], "overlaps with another operation"),
    ] {
        let request = WriteRequest { operations, ..Default::default() };
        invalid(&kv.write(request).await.unwrap_err(), what);
    }
    let span = ScanRequest { start: "b".into(), end: "a".into(), ..Default::default() };
    invalid(&kv.scan(span).await.unwrap_err(), "ends before its start");
    let span = DeleteRangeRequest { start: "b".into(), end: "a".into(), ..Default::default() };
    invalid(&kv.delete_range(span).await.unwrap_err(), "ends before its start");
    invalid(&kv.get(get_at("key", Level::StaleWithinMillis(600_001))).await.unwrap_err(), "at most 600000");
    let mut request = get("key");
    request.consistency = Some(Consistency { level: None });
    invalid(&kv.get(request).await.unwrap_err(), "no level");
    let written = kv.put(put("key", "value")).await.unwrap().into_inner().timestamp;
    let refused = kv.get(get_at("key", Level::SnapshotTimestamp(u64::MAX))).await.unwrap_err();
    assert_eq!(refused.code(), Code::OutOfRange);
    let Kind::InTheFuture(future) = kind(&refused) else { panic!("{refused:?}") };
    assert!(future.latest >= written && future.latest < u64::MAX);
}

#[tokio::test]
async fn requests_at_a_limit_succeed_and_errors_name_the_limit() {
    let (_cluster, mut kv) = one().await;
    let large = |refused: &Status| match kind(refused) {
        Kind::TooLarge(TooLarge { size, limit, .. }) => (size, limit),
        other => panic!("{other:?}"),
    };
    let key = |bytes| "k".repeat(bytes);
    kv.put(put(&key(4_096), &"v".repeat(1 << 20))).await.unwrap();
    assert_eq!(large(&kv.put(put(&key(4_097), "")).await.unwrap_err()), (4_097, 4_096));
    assert_eq!(large(&kv.get(get(&key(4_097))).await.unwrap_err()), (4_097, 4_096));
    let refused = kv.put(put("key", &"v".repeat((1 << 20) + 1))).await.unwrap_err();
    assert_eq!(large(&refused), ((1 << 20) + 1, 1 << 20));
    let write = |count| {
        let operations = (0..count).map(|number| putting(&format!("key {number}"), "")).collect();
        WriteRequest { operations, ..Default::default() }
    };
    kv.write(write(10_000)).await.unwrap();
    assert_eq!(large(&kv.write(write(10_001)).await.unwrap_err()), (10_001, 10_000));
    let megabyte = "v".repeat(1 << 20);
    let operations = (0..5).map(|number| putting(&number.to_string(), &megabyte)).collect();
    let refused = kv.write(WriteRequest { operations, ..Default::default() }).await.unwrap_err();
    assert_eq!(large(&refused), ((5 << 20) + 5, 4 << 20));
    // Each operation is two bytes in the message and dozens when decoded, so the message is refused before that.
    let operations = vec![Operation::default(); 300_000];
    let refused = kv.write(WriteRequest { operations, ..Default::default() }).await.unwrap_err();
    assert_eq!(large(&refused).1, 16 << 20);
    // Messages that are too large to be received get the same error.
    for bytes in [16 << 20, 17 << 20] {
        let mut request = put("key", "");
        request.value = Bytes::from(vec![0; bytes]);
        let size = request.encoded_len() as u64;
        assert_eq!(large(&kv.put(request).await.unwrap_err()), (size, 16 << 20));
    }
}

#[tokio::test]
async fn a_busy_node_says_when_to_try_again() {
    let (_cluster, mut kv) = one().await;
    let timestamp = kv.put(put("k", "v")).await.unwrap().into_inner().timestamp;
    let hold = HoldRequest { timestamp, duration_millis: 60_000, ..HoldRequest::default() };
    for _ in 0..100 {
        kv.hold(hold.clone()).await.unwrap();
    }
    let refused = kv.hold(hold).await.unwrap_err();
    assert_eq!(refused.code(), Code::ResourceExhausted);
    let (detail, retry) = detail(&refused);
    let Some(Kind::Busy(busy)) = detail.kind else { panic!("{detail:?}") };
    assert_eq!(Some(busy.retry_after_millis), retry);
    assert!(busy.retry_after_millis > 0);
}

#[tokio::test]
async fn without_a_majority_writes_time_out_until_the_leader_steps_down() {
    let flags = ["--election-timeout", "3s", "--promise", "1s"].map(str::to_owned).to_vec();
    let mut cluster = Cluster::start(2, Options { flags, ..Options::default() }).await;
    let leader = cluster.leader().await.node;
    cluster.node_mut(3 - leader).kill();
    let mut kv = cluster.node(leader).kv();
    // The leader has not noticed yet.
    let request = Some(ProtoRequest::Put(put("key", "1")));
    let (responses, _) =
        batches(&mut kv, vec![vec![BatchItem { id: 7, deadline_millis: 300, request }]]).await;
    let Some(ProtoResult::Error(error)) = responses.get(&7) else { panic!("{responses:?}") };
    assert!(matches!(error.kind, Some(Kind::DeadlineExceeded(_))), "{error:?}");
    let noticed = testing::wait_until("the leader notices", async || {
        let mut request = tonic::Request::new(get("key"));
        request.set_timeout(Duration::from_secs(1));
        // Its lease may still be valid for a moment.
        let refused = kv.get(request).await.err()?;
        (refused.code() == Code::Unavailable).then_some(refused)
    })
    .await;
    assert!(matches!(kind(&noticed), Kind::NoLeader(_)), "{noticed:?}");
}

/// An HTTP/2 client that is controlled by a test.
struct Raw {
    sender: SendRequest<Bytes>,
    connection: JoinHandle<Result<(), h2::Error>>,
}

impl Raw {
    async fn connect(cluster: &Cluster) -> Self {
        Self::connect_to(cluster.node(1).client_address()).await
    }

    async fn connect_to(address: SocketAddr) -> Self {
        let socket = TcpStream::connect(address).await.unwrap();
        let (sender, connection) = h2::client::handshake(socket).await.unwrap();
        Self { connection: tokio::spawn(connection), sender: sender.ready().await.unwrap() }
    }

    /// Starts a call.
    fn call(
        &mut self,
        method: &str,
        sent: impl Into<Bytes>,
        ends: bool,
    ) -> (ResponseFuture, SendStream<Bytes>) {
        self.call_within("1H", &format!("kvcluster.v1.Kv/{method}"), sent, ends)
    }

    /// Starts a call with a timeout that only the node enforces.
    fn call_within(
        &mut self,
        timeout: &str,
        path: &str,
        sent: impl Into<Bytes>,
        ends: bool,
    ) -> (ResponseFuture, SendStream<Bytes>) {
        let head = http::Request::post(format!("http://node/{path}"))
            .header("content-type", "application/grpc")
            .header("grpc-timeout", timeout);
        let (response, mut body) = self.sender.send_request(head.body(()).unwrap(), false).unwrap();
        body.send_data(sent.into(), ends).unwrap();
        (response, body)
    }
}

#[tokio::test]
async fn a_stalled_connection_blocks_only_large_requests_until_it_closes() {
    let cluster = Cluster::start(1, Options::default()).await;
    let mut raw = Raw::connect(&cluster).await;
    // The prefixes announce almost 16 MiB each, none of which are sent. Each call takes a quarter of the room.
    let _begun = [0; 4].map(|_| raw.call("Put", vec![0, 0, 0xff, 0xff, 0xff, 0], false));

    let mut kv = cluster.node(1).kv();
    let mut put_large = async || {
        let mut request = tonic::Request::new(put("large", &"v".repeat(1 << 20)));
        request.set_timeout(Duration::from_secs(1));
        kv.put(request).await
    };
    testing::wait_until("a large request waits", async || put_large().await.err()).await;
    cluster.node(1).kv().put(put("small", "value")).await.unwrap();
    raw.connection.abort();
    testing::wait_until("there is room again", async || put_large().await.ok()).await;
}

/// Encodes a message with its gRPC prefix.
fn framed(message: &impl Message) -> Bytes {
    let length = u32::try_from(message.encoded_len()).unwrap().to_be_bytes();
    [&[0], &length[..], &message.encode_to_vec()].concat().into()
}

/// Waits for the head of the response to a call.
async fn answered(response: ResponseFuture) -> http::Response<h2::RecvStream> {
    let timeout = Duration::from_secs(10);
    tokio::time::timeout(timeout, response)
        .await
        .expect("the call should be answered in time")
        .expect("the connection should stay open")
}

#[tokio::test]
async fn many_small_messages_on_a_stream_do_not_close_its_connection() {
    let cluster = Cluster::start(1, Options::default()).await;
    let mut raw = Raw::connect(&cluster).await;
    let message = |id| framed(&BatchRequest { items: vec![item(id, ProtoRequest::Get(get("k")))] });
    let (response, mut requests) = raw.call("Batch", message(0), false);
    // Each message is a frame of its own, as from a client in Go.
    (1..20_000).for_each(|id| requests.send_data(message(id), id == 19_999).unwrap());
    let mut responses = answered(response).await.into_body();
    let mut read = 0;
    while let Some(part) = responses.data().await {
        let part = part.unwrap();
        read += part.len();
        responses.flow_control().release_capacity(part.len()).unwrap();
    }
    assert!(read > 20_000, "{read}");
}

#[tokio::test]
async fn an_unread_stream_does_not_block_other_calls_on_its_connection() {
    let (cluster, mut kv) = one().await;
    kv.put(put("large", &"v".repeat(1 << 20))).await.unwrap();
    let mut raw = Raw::connect(&cluster).await;
    let message = |id| framed(&BatchRequest { items: vec![item(id, ProtoRequest::Get(get("large")))] });
    let (response, mut requests) = raw.call("Batch", message(0), false);
    // More than the node reads ahead.
    (1..10_000).for_each(|id| requests.send_data(message(id), false).unwrap());
    let _unread = answered(response).await;
    for _ in 0..10 {
        let (response, _) = raw.call("Put", framed(&put("small", &"v".repeat(10_000))), true);
        assert!(answered(response).await.headers().get("grpc-status").is_none_or(|status| status == "0"));
    }
}

#[tokio::test]
async fn idle_readers_take_no_memory_from_others() {
    let (cluster, mut kv) = one().await;
    kv.put(put("large", &"v".repeat(1 << 20))).await.unwrap();
    let mut raw = Raw::connect(&cluster).await;
    // A node with 256 MiB of memory has 8 MiB for unread responses.
    let mut response_memory = Vec::new();
    let refused = testing::wait_until("its share is full", async || {
        let (response, _) = raw.call("Get", framed(&get("large")), true);
        let response = answered(response).await;
        let refused = response.headers().get("grpc-status").cloned();
        response_memory.push(response);
        refused
    })
    .await;
    assert_eq!(refused, (Code::ResourceExhausted as i32).to_string());
    for _ in 0..20 {
        kv.get(get("large")).await.unwrap();
    }
    raw.connection.abort();
    testing::wait_until("the memory is released", async || {
        let (_, page) = testing::get(cluster.node(1).http_address(), "/metrics").unwrap();
        page.contains("\nkvcluster_unread_answer_bytes 0.0\n").then_some(())
    })
    .await;
}

#[tokio::test]
async fn calls_that_were_cancelled_during_a_pause_do_not_close_their_connection() {
    let cluster = Cluster::start(1, Options::default()).await;
    let mut raw = Raw::connect(&cluster).await;
    answered(raw.call("Get", framed(&get("k")), true).0).await;
    cluster.node(1).signal(Signal::STOP);
    for _ in 0..1_000 {
        let (_, mut call) = raw.call("Get", framed(&get("k")), true);
        // Lets the connection send the call, and then the reset.
        tokio::task::yield_now().await;
        call.send_reset(h2::Reason::CANCEL);
        tokio::task::yield_now().await;
    }
    let (response, _) = raw.call("Put", framed(&put("k", "v")), true);
    cluster.node(1).signal(Signal::CONT);
    assert_eq!(answered(response).await.headers().get("grpc-status"), None);
}

#[tokio::test]
async fn an_expired_deadline_has_its_detail_and_warns_only_of_writes() {
    let flags = ["--election-timeout", "3s", "--promise", "1s"].map(str::to_owned).to_vec();
    let cluster = Cluster::start(2, Options { flags, ..Options::default() }).await;
    testing::wait_until("a write succeeds", async || cluster.node(1).kv().put(put("k", "v")).await.ok())
        .await;
    let mut raw = Raw::connect(&cluster).await;
    let mut expired = async |method, message, ends| {
        let (response, _open) = raw.call_within("400m", &format!("kvcluster.v1.Kv/{method}"), message, ends);
        let status = Status::from_header_map(answered(response).await.headers())?;
        assert_eq!(status.code(), Code::DeadlineExceeded, "{status:?}");
        assert!(matches!(kind(&status), Kind::DeadlineExceeded(_)), "{status:?}");
        Some(status.message().contains("may still take effect"))
    };
    // The request never arrives in full.
    assert_eq!(expired("Put", framed(&put("k", "v")).slice(..6), false).await, Some(false));

    // Node 1 forwards the requests, or leads without a majority.
    cluster.node(2).signal(Signal::STOP);
    assert_eq!(expired("Put", framed(&put("k", "v")), true).await, Some(true));
    let read = async || expired("Get", framed(&get("k")), true).await;
    assert!(!testing::wait_until("the lease has ended", read).await);
    let request = Some(ProtoRequest::Get(get("k")));
    let item = BatchItem { id: 7, deadline_millis: 100, request };
    let (responses, _) = batches(&mut cluster.node(1).kv(), vec![vec![item]]).await;
    let Some(ProtoResult::Error(error)) = responses.get(&7) else { panic!("{responses:?}") };
    assert!(!error.message.contains("write"), "{error:?}");
}

#[tokio::test]
async fn an_expired_deadline_warns_of_administrative_changes() {
    let flags = ["--election-timeout", "3s", "--promise", "1s"].map(str::to_owned).to_vec();
    let cluster = Cluster::start(2, Options { flags, ..Options::default() }).await;
    testing::wait_until("a write succeeds", async || cluster.node(1).kv().put(put("k", "v")).await.ok())
        .await;
    let leader = cluster.leader().await;
    let mut raw = Raw::connect_to(cluster.node(leader.node).peer_address()).await;
    let mut warns = async |method, message, ends| {
        let (response, _open) =
            raw.call_within("400m", &format!("kvcluster.admin.v1.{method}"), message, ends);
        let status = Status::from_header_map(answered(response).await.headers()).unwrap();
        assert_eq!(status.code(), Code::DeadlineExceeded, "{status:?}");
        status.message().contains("may still take effect")
    };
    let reserve = framed(&ReserveMemberRequest { planned_on: leader.configuration_at, abandon: 0 });
    // The request never arrives in full.
    assert!(!warns("Ranges/ListRanges", reserve.slice(..1), false).await);
    cluster.node(3 - leader.node).signal(Signal::STOP);
    assert!(warns("Admin/ReserveMember", reserve, true).await);
}

//! Writes that are repeated, abandoned and settled.

use proto::v1::condition::Test;
use proto::v1::error_detail::Kind;
use proto::v1::kv_client::KvClient;
use proto::v1::{
    Attempt, CloseSessionRequest, OpenSessionRequest, PutRequest, SettleRequest, SettleResponse,
};
use rustix::process::Signal;
use testing::{Cluster, Options};
use tonic::transport::Channel;

use crate::api::rig::{get, kind, one, put, put_if};

async fn open(kv: &mut KvClient<Channel>) -> u64 {
    kv.open_session(OpenSessionRequest::default()).await.unwrap().into_inner().session
}

async fn close(kv: &mut KvClient<Channel>, session: u64) -> Result<(), tonic::Status> {
    let request = CloseSessionRequest { session, ..CloseSessionRequest::default() };
    kv.close_session(request).await.map(drop)
}

fn numbered(put: PutRequest, session: u64, number: u64) -> PutRequest {
    let attempt = Some(Attempt { session, number, acknowledged_below: 1, retry: false });
    PutRequest { attempt, ..put }
}

async fn settle(kv: &mut KvClient<Channel>, write: &PutRequest) -> SettleResponse {
    let request = SettleRequest { attempt: write.attempt, ..SettleRequest::default() };
    kv.settle(request).await.unwrap().into_inner()
}

#[tokio::test]
async fn a_delayed_write_is_not_executed_after_it_was_settled() {
    let cluster = Cluster::start(3, Options::default()).await;
    let leader = cluster.leader().await.node;
    let follower = cluster.node(leader % 3 + 1);
    let (mut kv, mut hangs) = (cluster.node(leader).kv(), follower.kv());
    let session = open(&mut hangs).await;
    follower.signal(Signal::STOP);
    let old = numbered(put("key", "old"), session, 1);
    let late = tokio::spawn({
        let old = old.clone();
        async move { hangs.put(old).await }
    });
    // The write was not executed, and never will be.
    assert_eq!(settle(&mut kv, &old).await.answer, None);
    let new = kv.put(put("key", "new")).await.unwrap().into_inner();
    follower.signal(Signal::CONT);
    let refused = late.await.unwrap().unwrap_err();
    assert!(matches!(kind(&refused), Kind::GivenUp(_)), "{refused:?}");
    let found = kv.get(get("key")).await.unwrap().into_inner().value.unwrap();
    assert_eq!((found.version, &found.value[..]), (new.timestamp, &b"new"[..]));
}

#[tokio::test]
async fn settling_an_executed_write_returns_its_answer() {
    let (_cluster, mut kv) = one().await;
    let session = open(&mut kv).await;
    let write = numbered(put("key", "1"), session, 1);
    let done = kv.put(write.clone()).await.unwrap().into_inner();
    assert_eq!(settle(&mut kv, &write).await.answer.unwrap().timestamp, done.timestamp);
    // Using the same number for another write is a mistake.
    let refused = kv.put(numbered(put("key", "2"), session, 1)).await.unwrap_err();
    assert!(
        matches!(kind(&refused), Kind::Invalid(_)) && refused.message().contains("number"),
        "{refused:?}"
    );
    close(&mut kv, session).await.unwrap();
    close(&mut kv, session).await.unwrap();
    let refused = kv.put(numbered(put("key", "2"), session, 2)).await.unwrap_err();
    assert!(matches!(kind(&refused), Kind::SessionExpired(_)), "{refused:?}");
}

#[tokio::test]
async fn abandoned_sessions_do_not_displace_active_ones() {
    let flags = ["--sessions", "10"].map(str::to_owned).to_vec();
    let cluster = Cluster::start(1, Options { flags, ..Options::default() }).await;
    let mut kv = cluster.node(1).kv();
    let session = open(&mut kv).await;
    for number in 1..=2 {
        kv.put(numbered(put("key", "mine"), session, number)).await.unwrap();
    }
    for _ in 0..30 {
        let left = open(&mut kv).await;
        kv.put(numbered(put("key", "theirs"), left, 1)).await.unwrap();
    }
    kv.put(numbered(put("key", "mine"), session, 3)).await.unwrap();
}

#[tokio::test]
async fn a_repeated_write_is_executed_once_and_gets_the_same_answer() {
    let (_cluster, mut kv) = one().await;
    let opened = kv.open_session(OpenSessionRequest::default()).await.unwrap().into_inner();
    assert_eq!(opened.expires_after_millis, 3_600_000);
    let session = opened.session;
    let attempt =
        |number, acknowledged_below, retry| Some(Attempt { session, number, acknowledged_below, retry });

    let mut first = put("key", "1");
    first.attempt = attempt(1, 1, false);
    let response = kv.put(first.clone()).await.unwrap().into_inner();
    let between = kv.put(put("key", "2")).await.unwrap().into_inner();
    first.attempt = attempt(1, 1, true);
    assert_eq!(kv.put(first.clone()).await.unwrap().into_inner(), response);
    let got = kv.get(get("key")).await.unwrap().into_inner().value.unwrap();
    assert_eq!((got.version, &got.value[..]), (between.timestamp, &b"2"[..]), "it was not executed again");

    // If the condition failed the first time, it fails every time.
    let mut second = put_if("key", "3", Test::Exists(false));
    second.attempt = attempt(2, 2, false);
    let failed = kv.conditional_put(second.clone()).await.unwrap().into_inner();
    assert_eq!(failed.failure.as_ref().unwrap().index, 0);
    kv.delete(crate::api::rig::delete("key")).await.unwrap();
    let again = kv.conditional_put(second).await.unwrap().into_inner();
    assert_eq!(again.failure.unwrap().index, 0);

    // Write 1 was acknowledged by write 2.
    let refused = kv.put(first.clone()).await.unwrap_err();
    assert!(matches!(kind(&refused), Kind::AlreadyAcknowledged(_)), "{refused:?}");
    first.attempt = Some(Attempt { session: session + 1, number: 1, acknowledged_below: 1, retry: false });
    let refused = kv.put(first).await.unwrap_err();
    assert!(matches!(kind(&refused), Kind::SessionExpired(_)), "{refused:?}");
}

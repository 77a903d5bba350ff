use std::sync::Mutex;
use std::time::Duration;

use kvcluster::Error;
use proto::v1::batch_item::Request as Item;
use proto::v1::batch_result::Result as Answer;
use proto::v1::error_detail::Kind;
use proto::v1::{
    Attempt, Busy, NoLeader, NotLeader, PutResponse, SessionExpired, SettleResponse, WriteResponse,
};
use testing::wait_until;

use crate::wire::node::{Act, Node, attempt, done, error};

/// Returns the session, the number, `acknowledged_below` and `retry` of each attempt.
fn numbers(attempts: &[Attempt]) -> Vec<(u64, u64, u64, bool)> {
    attempts.iter().map(|a| (a.session, a.number, a.acknowledged_below, a.retry)).collect()
}

#[tokio::test]
async fn writes_are_numbered_and_acknowledge_earlier_ones() {
    let node = Node::start(|_, _| done()).await;
    let client = node.builder().connect().await.unwrap();
    for _ in 0..3 {
        assert_eq!(client.put("k", "v").await.unwrap().timestamp, 9);
    }
    let sent = node.seen(|seen| numbers(&seen.attempts()));
    assert_eq!(sent, [(1, 1, 1, false), (1, 2, 2, false), (1, 3, 3, false)]);
}

#[tokio::test]
async fn lost_writes_are_retried_with_the_same_number() {
    let node = Node::start(|before, _| if before == 0 { Act::Break } else { done() }).await;
    let client = node.builder().connect().await.unwrap();
    client.put("k", "v").await.unwrap();
    let sent = node.seen(|seen| numbers(&seen.attempts()));
    assert_eq!(sent, [(1, 1, 1, false), (1, 1, 1, true)]);
}

#[tokio::test]
async fn refused_writes_are_not_marked_as_retries() {
    let refusals = [Kind::NoLeader(NoLeader {}), Kind::Busy(Busy { retry_after_millis: 1 })];
    let node =
        Node::start(move |before, _| refusals.get(before).map_or_else(done, |kind| error(kind.clone())))
            .await;
    let client = node.builder().connect().await.unwrap();
    client.put("k", "v").await.unwrap();
    let sent = node.seen(|seen| numbers(&seen.attempts()));
    assert_eq!(sent, [(1, 1, 1, false); 3]);
}

#[tokio::test]
async fn unanswered_writes_have_an_unknown_outcome() {
    let node = Node::start(|_, _| Act::Silence).await;
    let (attempt, deadline) = (Duration::from_millis(50), Duration::from_millis(400));
    let client = node.builder().attempt_timeout(attempt).deadline(deadline).connect().await.unwrap();
    let failed = client.put("k", "v").await.unwrap_err();
    assert!(failed.outcome_unknown(), "{failed:?}");
    let sent = node.seen(|seen| numbers(&seen.attempts()));
    assert!(sent.len() > 1, "{sent:?}");
    assert!(sent[1..].iter().all(|&sent| sent == (1, 1, 1, true)), "{sent:?}");
    // A read has no outcome that could be unknown.
    assert_eq!(client.get("k").await.unwrap_err(), Error::DeadlineExceeded);
}

/// Makes a write to a node that does not answer writes, and that reacts to `Settle` as given.
async fn settled_as(settled: Act) -> (Node, Result<PutResponse, Error>) {
    let settled = Mutex::new(Some(settled));
    let script = move |_: usize, item: &Item| match item {
        Item::Settle(_) => settled.lock().unwrap().take().unwrap_or(Act::Silence),
        _ => Act::Silence,
    };
    let node = Node::start(script).await;
    let builder = node.builder().attempt_timeout(Duration::from_millis(100));
    let client = builder.deadline(Duration::from_secs(1)).connect().await.unwrap();
    let written = client.put("k", "v").await;
    (node, written)
}

#[tokio::test]
async fn writes_are_settled_before_their_outcome_is_called_unknown() {
    let response = Some(WriteResponse { timestamp: 7, ..WriteResponse::default() });
    let (node, done) = settled_as(Act::Answer(Answer::Settle(SettleResponse { answer: response }))).await;
    assert_eq!(done.unwrap().timestamp, 7);
    let asked = node.seen(|seen| {
        seen.items.iter().find_map(|item| match item {
            Item::Settle(settle) => settle.attempt,
            _ => None,
        })
    });
    assert_eq!(numbers(&asked.into_iter().collect::<Vec<_>>()), [(1, 1, 1, true)]);

    let (_, never) = settled_as(Act::Answer(Answer::Settle(SettleResponse { answer: None }))).await;
    assert_eq!(never.unwrap_err(), Error::DeadlineExceeded, "the write is known not to be done");
    let (_, gone) = settled_as(error(Kind::SessionExpired(SessionExpired {}))).await;
    assert_eq!(gone.unwrap_err(), Error::SessionExpired);
    let (_, silent) = settled_as(Act::Silence).await;
    assert!(matches!(silent.unwrap_err(), Error::CommitUnknown { .. }));
}

#[tokio::test]
async fn sessions_are_closed_with_the_client() {
    let node = Node::start(|_, _| done()).await;
    let closed = |node: &Node| {
        let session =
            |item: &Item| if let Item::CloseSession(close) = item { Some(close.session) } else { None };
        node.seen(|seen| seen.items.iter().filter_map(session).collect::<Vec<_>>())
    };
    let client = node.builder().connect().await.unwrap();
    client.put("k", "v").await.unwrap();
    client.close().await;
    assert_eq!(closed(&node), [1]);
    // The client can still be used.
    client.put("k", "v").await.unwrap();
    drop(client);
    wait_until("the second session is closed", async || (closed(&node) == [1, 2]).then_some(())).await;
}

#[tokio::test]
async fn slow_answers_are_awaited_by_longer_attempts() {
    let put = Answer::Put(PutResponse { timestamp: 9 });
    let node = Node::start(move |_, _| Act::Late(Duration::from_millis(300), put.clone())).await;
    let (attempt, deadline) = (Duration::from_millis(50), Duration::from_secs(20));
    let client = node.builder().attempt_timeout(attempt).deadline(deadline).connect().await.unwrap();
    assert_eq!(client.put("k", "v").await.unwrap().timestamp, 9);
}

#[tokio::test]
async fn deadlines_can_be_unlimited() {
    let node = Node::start(|_, _| done()).await;
    let builder = node.builder().attempt_timeout(Duration::MAX).deadline(Duration::MAX);
    let client = builder.connect().await.unwrap().with_deadline(Duration::MAX);
    client.put("k", "v").await.unwrap();
}

#[tokio::test]
async fn calls_fail_after_the_runtime_has_ended() {
    let node = Node::start(|_, _| done()).await;
    let builder = node.builder();
    let connect = || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(builder.connect()).unwrap().with_deadline(Duration::from_millis(200))
    };
    let client = tokio::task::spawn_blocking(connect).await.unwrap();
    let put = tokio::time::timeout(Duration::from_secs(20), client.put("k", "v"));
    let failed = put.await.expect("the call hangs").unwrap_err();
    assert!(matches!(failed, Error::Unavailable { .. }), "{failed:?}");
    // With this many calls, some pause for longer than intended before their last attempt. They must fail as well.
    let gets = (0..500).map(|_| client.get("k"));
    for failed in futures_util::future::join_all(gets).await {
        assert!(matches!(failed, Err(Error::Unavailable { .. })), "{failed:?}");
    }
}

#[tokio::test]
async fn writes_move_to_a_new_session_if_theirs_has_expired() {
    let expired = |item: &_| attempt(item).is_some_and(|attempt| attempt.session == 1);
    let script = move |_, item: &_| match expired(item) {
        true => error(Kind::SessionExpired(SessionExpired {})),
        false => done(),
    };
    let node = Node::start(script).await;
    let client = node.builder().connect().await.unwrap();
    client.put("k", "v").await.unwrap();
    let sent = node.seen(|seen| numbers(&seen.attempts()));
    assert_eq!(sent, [(1, 1, 1, false), (2, 1, 1, false)]);
}

#[tokio::test]
async fn lost_write_in_an_expired_session_has_an_unknown_outcome() {
    let script = |before, _: &_| match before {
        0 => Act::Break,
        _ => error(Kind::SessionExpired(SessionExpired {})),
    };
    let node = Node::start(script).await;
    let client = node.builder().connect().await.unwrap();
    assert_eq!(client.put("k", "v").await.unwrap_err(), Error::SessionExpired);
}

#[tokio::test]
async fn leader_is_found_and_followed() {
    let leader = Node::start(|_, _| done()).await;
    let address = leader.address.to_string();
    let redirect = move |_: usize, _: &_| {
        let leader_address = address.clone();
        error(Kind::NotLeader(NotLeader { leader_node: 2, leader_address }))
    };
    // The only hint to the leader is the response of a follower.
    let follower = Node::start(redirect).await;
    let client = follower.builder().connect().await.unwrap();
    // After a redirection the client asks all nodes for the members. Neither node may answer that there is no leader.
    follower.says_nothing();
    leader.says_nothing();
    client.put("k", "v").await.unwrap();
    assert_eq!(follower.seen(|seen| seen.items.len()), 2);
    assert_eq!(leader.seen(|seen| seen.attempts().len()), 1);
    // The response to `GetCluster` names the leader.
    let follower = Node::start(|_, _| Act::Silence).await;
    follower.says(1, 2, &[(1, follower.address), (2, leader.address)]);
    let client = follower.builder().connect().await.unwrap();
    client.put("k", "v").await.unwrap();
    assert_eq!(follower.seen(|seen| seen.items.len()), 0);
}

#[tokio::test]
async fn leader_that_now_belongs_to_another_cluster_executes_nothing() {
    let (here, there) = (Node::start(|_, _| done()).await, Node::start(|_, _| done()).await);
    here.says_of("a", 1, 2, &[(1, here.address), (2, there.address)]);
    there.says_of("b", 9, 2, &[(2, there.address)]);
    let client = here.builder().connect().await.unwrap();
    client.put("k", "v").await.unwrap();
    assert_eq!(there.seen(|seen| seen.items.len()), 0);
    // The client knows that, so the attempt is not marked as a retry.
    assert_eq!(here.seen(|seen| numbers(&seen.attempts())), [(1, 1, 1, false)]);
}

#[tokio::test]
async fn client_follows_a_new_cluster_at_its_endpoints() {
    let script = |before, _: &_| if before == 0 { done() } else { error(Kind::NoLeader(NoLeader {})) };
    let endpoint = Node::start(script).await;
    endpoint.says_of("a", 7, 1, &[(1, endpoint.address)]);
    let client = endpoint.builder().connect().await.unwrap();
    client.put("k", "v").await.unwrap();
    // Session 1 of the new cluster belongs to another client, and the session of this client does not exist there.
    let script = |before, _: &_| match before {
        1 => error(Kind::SessionExpired(SessionExpired {})),
        _ => done(),
    };
    let leader = Node::start(script).await;
    leader.builder().connect().await.unwrap().put("k", "v").await.unwrap();
    for node in [&endpoint, &leader] {
        node.says_of("b", 1, 2, &[(1, endpoint.address), (2, leader.address)]);
    }
    client.put("k", "v").await.unwrap();
    let sent = leader.seen(|seen| numbers(&seen.attempts()));
    assert_eq!(sent[1..], [(1, 2, 2, false), (2, 1, 1, false)]);
}

#[tokio::test]
async fn other_nodes_are_asked_if_one_does_not_answer() {
    let script = |_: usize, _: &_| done();
    let (dead, alive) = (Node::start(|_, _| Act::Silence).await, Node::start(script).await);
    for node in [&dead, &alive] {
        node.says(1, 1, &[(1, dead.address), (2, alive.address)]);
    }
    let client = dead.builder().attempt_timeout(Duration::from_millis(50)).connect().await.unwrap();
    client.put("k", "v").await.unwrap();
    assert_eq!(numbers(&dead.seen(|seen| seen.attempts())), [(1, 1, 1, false)]);
    assert_eq!(numbers(&alive.seen(|seen| seen.attempts())), [(1, 1, 1, true)]);
}

#[tokio::test]
async fn silent_leader_is_reached_through_other_nodes() {
    let endpoint = Node::start(|_, _| done()).await;
    // The operating system accepts connections to these addresses, but nothing answers them.
    let silent = [(); 2].map(|()| std::net::TcpListener::bind("127.0.0.1:0").unwrap());
    let [leader, other] = silent.each_ref().map(|listener| listener.local_addr().unwrap());
    endpoint.says(1, 2, &[(1, endpoint.address), (2, leader), (3, other)]);
    let client = endpoint.builder().connect().await.unwrap();
    // Only the first write has to wait for a timeout. If each one did, this would take longer than a test may run.
    for _ in 0..1_000 {
        client.put("k", "v").await.unwrap();
    }
    assert!(endpoint.seen(|seen| seen.attempts().iter().all(|attempt| !attempt.retry)));
}

#[tokio::test]
async fn connection_error_names_the_endpoint() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    drop(listener);
    let builder = kvcluster::Client::builder([address.clone()]).deadline(Duration::from_millis(100));
    match builder.connect().await.unwrap_err() {
        Error::Unavailable { address: named, message } => {
            assert_eq!(named, address);
            assert!(message.contains("refused"), "{message}");
        }
        other => panic!("{other:?}"),
    }
}

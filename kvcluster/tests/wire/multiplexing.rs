use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use kvcluster::Error;

use crate::wire::node::{Act, Node, attempt, done};

#[tokio::test]
async fn concurrent_writes_share_messages_and_sessions() {
    let node = Node::start(|_, _| done()).await;
    let client = node.builder().connect().await.unwrap();
    for response in join_all((0..1_000).map(|key| client.put(format!("{key}"), "v"))).await {
        response.unwrap();
    }
    node.seen(|seen| {
        assert!(seen.messages.len() < 50, "{:?}", seen.messages);
        let attempts = seen.attempts();
        assert_eq!(attempts.len(), 1_000);
        let distinct: BTreeSet<_> = attempts.iter().map(|a| (a.session, a.number)).collect();
        assert_eq!(distinct.len(), 1_000);
        assert!(attempts.iter().all(|a| a.session <= 4 && a.number - a.acknowledged_below < 256));
    });
}

#[tokio::test]
async fn hanging_write_does_not_block_others() {
    let hangs = |item: &_| attempt(item).is_some_and(|attempt| (attempt.session, attempt.number) == (1, 1));
    let node = Node::start(move |_, item| if hangs(item) { Act::Silence } else { done() }).await;
    let client = node.builder().connect().await.unwrap();
    let mut hanging = Box::pin(client.put("k", "v"));
    let others = async {
        for _ in 0..600 {
            client.put("k", "v").await.unwrap();
        }
    };
    tokio::select! {
        biased;
        done = &mut hanging => panic!("{done:?}"),
        () = others => {}
    }
    // Dropping the call acknowledges its number, so that the session has room again.
    drop(hanging);
    client.put("k", "v").await.unwrap();
    let last = node.seen(|seen| seen.attempts().pop().unwrap());
    assert_eq!((last.session, last.number, last.acknowledged_below), (1, 257, 257));
}

#[tokio::test]
async fn request_that_is_too_large_fails_without_affecting_others() {
    let node = Node::start(|before, _| if before == 0 { Act::Silence } else { done() }).await;
    let client = node.builder().connect().await.unwrap();
    let mut waits = Box::pin(client.put("k", "v"));
    tokio::select! {
        biased;
        done = &mut waits => panic!("{done:?}"),
        failed = client.put("k", vec![0; 16 << 20]) => {
            assert!(matches!(failed.unwrap_err(), Error::TooLarge { size, .. } if size > 16 << 20));
        }
    }
    // There was a single stream, and each write was sent once.
    client.put("k", vec![0; (16 << 20) - 100]).await.unwrap();
    assert_eq!(node.seen(|seen| (seen.streams, seen.attempts().len())), (1, 2));
}

#[tokio::test]
async fn number_of_concurrent_attempts_is_limited() {
    let node = Node::start(|before, _| if before < 2 { Act::Silence } else { done() }).await;
    let builder = node.builder().under_way(2).attempt_timeout(Duration::from_millis(200));
    let client = builder.connect().await.unwrap();
    let (first, second, third) = (client.get("a"), client.get("b"), client.get("c"));
    let looks = async {
        tokio::time::sleep(Duration::from_millis(100)).await;
        node.seen(|seen| seen.items.len())
    };
    tokio::select! {
        biased;
        looked = looks => assert_eq!(looked, 2),
        _ = futures_util::future::join3(first, second, third) => panic!("all three were answered"),
    }
}

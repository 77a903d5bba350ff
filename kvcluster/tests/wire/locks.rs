use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use kvcluster::{Error, Test, Write};
use proto::v1::batch_item::Request as Item;
use proto::v1::batch_result::Result as Answer;
use proto::v1::{ConditionFailure, KeepAliveResponse, SettleResponse, WriteResponse, condition};
use testing::wait_until;

use crate::wire::node::{Act, Node};

const TTL: Duration = Duration::from_secs(2);
const TOKEN: u64 = 7;

fn written(failed: Option<u32>) -> WriteResponse {
    let failure = failed.map(|index| ConditionFailure { index, ..ConditionFailure::default() });
    WriteResponse { failure, timestamp: TOKEN, deleted: 0 }
}

fn alive(alive: bool) -> Answer {
    Answer::KeepAlive(KeepAliveResponse { alive, ttl_millis: if alive { 2_000 } else { 0 } })
}

fn is_fenced(item: &Item) -> bool {
    let Item::Write(write) = item else { return false };
    write.conditions[0].key == "lock" && write.conditions[0].test == Some(condition::Test::Version(TOKEN))
}

#[tokio::test]
async fn a_late_answer_to_the_put_is_only_trusted_after_a_renewal() {
    let acquired = async |is_alive| {
        let node = Node::start(move |_, item| match item {
            Item::Write(_) => Act::Late(TTL, Answer::Write(written(None))),
            _ => Act::Answer(alive(is_alive)),
        })
        .await;
        let client = node.builder().attempt_timeout(2 * TTL).deadline(10 * TTL).connect().await.unwrap();
        client.try_lock("lock", "", TTL).await.unwrap().map(|lock| lock.is_held())
    };
    assert_eq!(tokio::join!(acquired(true), acquired(false)), (Some(true), None));
}

#[tokio::test]
async fn a_late_answer_to_a_keep_alive_counts_from_its_request() {
    let (ttl, arrived) = (2 * TTL, Arc::new(OnceLock::new()));
    let script = {
        let arrived = Arc::clone(&arrived);
        move |before, _: &Item| match before {
            0 => Act::Answer(Answer::Write(written(None))),
            1 => {
                arrived.get_or_init(Instant::now);
                Act::Late(ttl / 6, alive(true))
            }
            _ => Act::Silence,
        }
    };
    let node = Node::start(script).await;
    let client = node.builder().attempt_timeout(ttl).connect().await.unwrap();
    let lock = client.lock("lock", "", ttl).await.unwrap();
    // The clock is read first, so a delay of this test can only make the result earlier.
    let held_until = || Instant::now() + lock.remaining();
    let at_first = lock.remaining();
    let at_first = Instant::now() + at_first;
    let renewed =
        wait_until("the lock is renewed", async || Some(held_until()).filter(|end| *end > at_first)).await;
    // A lock is relied on for less than nine tenths of its TTL.
    assert!(renewed <= *arrived.get().unwrap() + ttl * 9 / 10);
    lock.lost().await;
    assert!(!lock.is_held());
}

#[tokio::test]
async fn the_write_of_a_holder_that_has_not_noticed_the_loss_fails() {
    let node =
        Node::start(|before, _| Act::Answer(Answer::Write(written([None, Some(1), Some(0)][before])))).await;
    let client = node.builder().connect().await.unwrap();
    let lock = client.lock("lock", "", 100 * TTL).await.unwrap();
    let write = Write::new().when("k", Test::Absent).put("k", "v");
    // The caller's conditions keep their numbers.
    assert_eq!(lock.write(write.clone()).await.unwrap().failure.unwrap().index, 0);
    assert!(lock.is_held());
    assert_eq!(lock.write(write).await, Err(Error::LockLost { key: "lock".into(), token: TOKEN }));
    assert!(!lock.is_held());
    assert_eq!(node.seen(|seen| seen.items.iter().filter(|item| is_fenced(item)).count()), 2);
}

#[tokio::test]
async fn a_lock_that_was_acquired_unknowingly_is_released() {
    let is_back = Arc::new(AtomicBool::new(false));
    let answers = is_back.clone();
    let node = Node::start(move |_, item| match item {
        _ if !answers.load(Ordering::Relaxed) => Act::Break,
        Item::Settle(_) => Act::Answer(Answer::Settle(SettleResponse { answer: Some(written(None)) })),
        _ => Act::Answer(Answer::Write(written(None))),
    })
    .await;
    let client = node.builder().connect().await.unwrap().with_deadline(TTL / 2);
    assert!(client.lock("lock", "", 100 * TTL).await.unwrap_err().outcome_unknown());
    is_back.store(true, Ordering::Relaxed);
    wait_until("it is released", async || node.seen(|seen| seen.items.iter().any(is_fenced)).then_some(()))
        .await;
}

use std::time::Duration;

use futures_util::FutureExt;
use kvcluster::{Changes, Error, Watch};
use proto::v1::error_detail::Kind;
use proto::v1::{Event, TooOld, WatchResponse};
use testing::wait_until;
use tonic::Status;

use crate::wire::node::{Act, Node, Watched, status};

fn puts(events: &[(&'static str, u64)], checkpoint: u64) -> Watched {
    let put = |&(key, version): &(&'static str, u64)| Event { key: key.into(), version, ..Event::default() };
    Ok(WatchResponse { events: events.iter().map(put).collect(), checkpoint })
}

fn keys(changes: &Changes) -> Vec<Vec<&[u8]>> {
    changes.transactions().map(|events| events.iter().map(|event| &event.key[..]).collect()).collect()
}

#[tokio::test]
async fn a_stream_that_breaks_within_a_transaction_is_resumed_before_it() {
    let node = Node::start(|_, _| Act::Silence).await;
    node.streams([puts(&[], 10), puts(&[("a", 11), ("b", 20)], 19), Err(Status::unavailable("broken"))]);
    let too_old = status(Kind::TooOld(TooOld { oldest: 30 }), "too old");
    node.streams([puts(&[("b", 20)], 19), puts(&[("c", 20), ("d", 21)], 21), puts(&[], 25), Err(too_old)]);
    let client = node.builder().connect().await.unwrap();
    let mut watcher = client.watch(Watch::prefix("")).await.unwrap();
    assert_eq!(watcher.checkpoint(), 10);
    assert_eq!(keys(&watcher.next().await.unwrap()), [[b"a"]]);
    // Calls that are dropped at once lose nothing, and still get the watch further.
    let changes = wait_until("the watch has resumed", async || watcher.next().now_or_never()).await.unwrap();
    assert_eq!(keys(&changes), [vec![b"b", b"c"], vec![b"d"]]);
    for _ in 0..2 {
        assert_eq!(watcher.next().await, Err(Error::TooOld { oldest: 30 }));
    }
    assert_eq!(watcher.checkpoint(), 25);
    assert_eq!(
        node.seen(|seen| Vec::from_iter(seen.watches.iter().map(|watch| watch.after))),
        [None, Some(19)]
    );
}

#[tokio::test]
async fn checkpoints_without_events_are_yielded_on_request() {
    let node = Node::start(|_, _| Act::Silence).await;
    node.streams([puts(&[], 7), puts(&[], 9)]);
    let client = node.builder().connect().await.unwrap();
    let mut watcher = client.watch(Watch::key("k").after(7).with_checkpoints()).await.unwrap();
    for checkpoint in [7, 9] {
        assert_eq!(watcher.next().await.unwrap().checkpoint, checkpoint);
    }
    let sent = node.seen(|seen| seen.watches[0].clone());
    assert_eq!((sent.start, sent.end, sent.after), ("k".into(), "k\0".into(), Some(7)));
}

#[tokio::test]
async fn a_node_that_does_not_know_a_call_asks_for_an_upgrade() {
    let node = Node::start(|_, _| Act::Silence).await;
    let client = node.builder().connect().await.unwrap().with_deadline(Duration::from_secs(1));
    let error = client.watch(Watch::key("k")).await.unwrap_err();
    assert!(
        matches!(&error, Error::NeedsUpgrade { message } if message.contains("upgrade all members")),
        "{error}"
    );
}

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use kvcluster::{Error, Transaction};
use proto::v1::batch_item::Request as Item;
use proto::v1::batch_result::Result as Answer;
use proto::v1::consistency::Level;
use proto::v1::error_detail::Kind;
use proto::v1::*;
use testing::wait_until;

use crate::wire::node::{Act, Node, error};

/// Answers with the position of the request as the timestamp, starting at 1.
fn serve(before: usize, item: &Item) -> Act {
    let timestamp = before as u64 + 1;
    Act::Answer(match item {
        Item::Begin(_) => Answer::Begin(BeginResponse { timestamp }),
        Item::Get(_) => Answer::Get(GetResponse { timestamp, ..GetResponse::default() }),
        Item::Claim(_) => Answer::Claim(ClaimResponse { timestamp, resume: None }),
        Item::ReleaseClaims(_) => Answer::ReleaseClaims(ReleaseClaimsResponse {}),
        Item::Write(_) => Answer::Write(WriteResponse { timestamp, ..WriteResponse::default() }),
        _ => Answer::Error(ErrorDetail::default()),
    })
}

/// Starts a node on which the first writes fail.
async fn failing(writes: usize, failure: fn() -> Act) -> Node {
    let seen = AtomicUsize::new(0);
    Node::start(move |before, item| match item {
        Item::Write(_) if seen.fetch_add(1, Ordering::Relaxed) < writes => failure(),
        Item::Claim(claim) if claim.key == "denied" => {
            Act::Answer(Answer::Error(ErrorDetail { denied: Some(Box::default()), ..ErrorDetail::default() }))
        }
        _ => serve(before, item),
    })
    .await
}

fn conflict() -> Act {
    let conflict = Some(Conflict { key: "a".into(), version: 7 });
    let failure = Some(ConditionFailure { conflict, ..ConditionFailure::default() });
    Act::Answer(Answer::Write(WriteResponse { failure, ..WriteResponse::default() }))
}

fn calls(node: &Node) -> String {
    let call = |item: &Item| {
        Some(match item {
            Item::Begin(_) => "begin".to_owned(),
            Item::Get(get) => match get.consistency.and_then(|consistency| consistency.level) {
                Some(Level::SnapshotTimestamp(at)) => format!("get at {at}"),
                _ => "get".to_owned(),
            },
            Item::Claim(claim) if claim.shared => format!("share {}", claim.key.escape_ascii()),
            Item::Claim(claim) => format!("claim {}", claim.key.escape_ascii()),
            Item::ReleaseClaims(release) => format!("release {}", release.key.escape_ascii()),
            Item::Write(write) => format!("write aged {}", write.priority?.age),
            _ => return None,
        })
    };
    node.seen(|seen| Vec::from_iter(seen.items.iter().filter_map(call)).join(", "))
}

async fn until_last(node: &Node, call: &str) {
    wait_until(call, async || calls(node).ends_with(call).then_some(())).await;
}

async fn update(t: &mut Transaction) -> Result<(), Error> {
    t.get("a").await?;
    t.put("a", "");
    Ok(())
}

#[tokio::test]
async fn third_try_claims_and_unused_claims_are_released() {
    let node = failing(3, conflict).await;
    let client = node.builder().connect().await.unwrap();
    let tries = AtomicUsize::new(0);
    let done = client.transaction(async |t| {
        t.get(["b", "b", "denied", "denied"][tries.load(Ordering::Relaxed)]).await?;
        t.put(["a", "a", "a", "z"][tries.fetch_add(1, Ordering::Relaxed)], "");
        Ok(())
    });
    assert_eq!(done.await.unwrap().tries, 4);
    until_last(&node, "release a").await;
    let expected = "get, write aged 1, get, write aged 1, claim a, share b, get at 6, write aged 1, \
                    release b, claim a, share denied, get at 10, write aged 1, release a";
    assert_eq!(calls(&node), expected);
}

#[tokio::test]
async fn transaction_without_a_closure_claims_and_commits_with_its_priority() {
    let node = Node::start(serve).await;
    let client = node.builder().connect().await.unwrap();
    let priority = Priority { age: 7, id: 1 };
    assert_eq!(client.claim(priority, "a", None, false).await.unwrap().timestamp, 1);
    client.claim(priority, "b", Some("c".into()), true).await.unwrap();
    client.commit(Some(priority), kvcluster::Write::new().put("a", "")).await.unwrap();
    client.release_claims(priority, "b").await.unwrap();
    assert_eq!(calls(&node), "claim a, share b, write aged 7, release b");
}

#[tokio::test]
async fn claims_are_released_without_a_commit() {
    let node = Node::start(serve).await;
    let client = node.builder().connect().await.unwrap();
    assert_eq!(client.transaction(async |t| t.get_for_update("a").await).await.unwrap().timestamp, 2);
    until_last(&node, "release a").await;

    let failed = client.try_transaction::<(), Box<dyn std::error::Error>>(async |t| {
        t.get("a").await?;
        t.get_for_update("b").await?;
        t.put("b", "");
        Err("no".into())
    });
    assert_eq!(failed.await.unwrap_err().to_string(), "no");
    until_last(&node, "release b").await;

    let stuck = client.transaction::<()>(async |t| {
        t.get_for_update("c").await?;
        std::future::pending().await
    });
    tokio::select! {
        ended = stuck => panic!("{ended:?}"),
        () = until_last(&node, "get at 10") => {}
    }
    until_last(&node, "release c").await;
    let expected = "begin, claim a, get at 2, release a, get, claim b, get at 5, release b, begin, claim c, get at 10, release c";
    assert_eq!(calls(&node), expected);
}

#[tokio::test]
async fn conflicts_end_at_the_deadline() {
    let node = failing(usize::MAX, conflict).await;
    let client = node.builder().connect().await.unwrap().with_deadline(Duration::from_secs(1));
    assert_eq!(client.transaction(update).await, Err(Error::Conflict { key: "a".into(), version: 7 }));
}

#[tokio::test]
async fn closure_is_only_repeated_if_it_needs_a_new_snapshot() {
    let tries = async |failure: fn() -> Act| {
        let client = failing(1, failure).await.builder().connect().await.unwrap();
        client.transaction(update).await.map(|done| done.tries)
    };
    assert_eq!(tries(|| error(Kind::TooOld(TooOld::default()))).await, Ok(2));
    assert_eq!(tries(|| error(Kind::NeedsUpgrade(NeedsUpgrade::default()))).await, Ok(1));
    assert_eq!(tries(|| Act::Break).await, Ok(1));
    assert!(
        tries(|| Act::Answer(Answer::Error(ErrorDetail::default()))).await.unwrap_err().outcome_unknown()
    );

    let script = |before, item: &Item| {
        if before == 1 { error(Kind::TooOld(TooOld::default())) } else { serve(before, item) }
    };
    let client = Node::start(script).await.builder().connect().await.unwrap();
    let read = client.read_transaction(async |t| Ok(t.get_many(["a", "b"]).await.is_ok())).await.unwrap();
    assert_eq!((read.value, read.tries, read.timestamp), (true, 2, 3));
}

#[tokio::test]
async fn each_unknown_commit_is_named_by_its_own_error() {
    let node = Node::start(|_, _| Act::Silence).await;
    let client = node.builder().connect().await.unwrap().with_deadline(Duration::from_millis(300));
    let commit = async |value: &'static str| {
        let done = client.transaction(async |t| {
            t.put("a", value);
            Ok(())
        });
        let Err(Error::CommitUnknown { write, .. }) = done.await else { panic!("the outcome is known") };
        let is_own = |item: &Item| match item {
            Item::Write(sent) if sent.attempt.is_some_and(|of| of.number == write.number) => {
                matches!(&sent.operations[0].kind, Some(operation::Kind::Put(put)) if put.value == value)
            }
            _ => false,
        };
        assert!(node.seen(|seen| seen.items.iter().any(is_own)), "{write}");
    };
    tokio::join!(commit("one"), commit("two"));
}

#[tokio::test]
async fn many_keys_are_read_a_few_hundred_at_a_time() {
    let node = Node::start(|before, item| {
        let is_answered = before == 0 || matches!(item, Item::Get(get) if get.key == "-");
        if is_answered { serve(before, item) } else { Act::Silence }
    })
    .await;
    let client = node.builder().connect().await.unwrap();
    let keys = || (0..1_000).map(|number| format!("{number:03}"));
    let all_have_arrived = async {
        wait_until("the first gets arrive", async || node.seen(|seen| seen.items.len() > 256).then_some(()))
            .await;
        // On the stream, this one comes after all that were sent.
        client.get("-").await.unwrap();
    };
    tokio::select! {
        read = client.read_transaction(async |t| t.get_many(keys()).await) => panic!("{read:?}"),
        () = all_have_arrived => {}
    }
    let is_late = |item: &Item| matches!(item, Item::Get(get) if get.key > "256");
    assert!(node.seen(|seen| !seen.items.iter().any(is_late)));
}

#[tokio::test]
async fn only_a_conflict_leaves_claims_to_release() {
    let node = failing(1, || error(Kind::TooLarge(TooLarge::default()))).await;
    let client = node.builder().connect().await.unwrap();
    client.transaction(update).await.unwrap_err();
    client.transaction(update).await.unwrap();
    assert_eq!(calls(&node), "get, write aged 1, get, write aged 3");

    let node = failing(1, conflict).await;
    let (client, tries) = (node.builder().connect().await.unwrap(), AtomicUsize::new(0));
    let once = async |t: &mut Transaction| match tries.fetch_add(1, Ordering::Relaxed) {
        0 => update(t).await,
        _ => Err(Error::NoLeader),
    };
    client.transaction(once).await.unwrap_err();
    until_last(&node, "release a").await;
}

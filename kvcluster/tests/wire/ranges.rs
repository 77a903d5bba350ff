use std::time::Duration;

use kvcluster::{Client, Error, Write};
use proto::v1::batch_item::Request as Item;
use proto::v1::batch_result::Result as Answer;
use proto::v1::error_detail::Kind;
use proto::v1::{ErrorDetail, GetResponse, Invalid, NoLeader, PutResponse, SettleResponse, SpansRanges};
use testing::wait_until;
use tokio::task::JoinSet;

use crate::wire::node::{Act, Node, done, error};

/// Starts nodes 1 and 2. They answer a put with their id as the timestamp, except that of the key `stuck`.
async fn two(routes: &[(&'static str, u64)]) -> [Node; 2] {
    let start = |timestamp| {
        Node::start(move |_, item| match item {
            Item::Put(put) if put.key != "stuck" => Act::Answer(Answer::Put(PutResponse { timestamp })),
            _ => Act::Silence,
        })
    };
    let nodes = [start(1).await, start(2).await];
    for node in &nodes {
        node.says(1, 1, &[(1, nodes[0].address), (2, nodes[1].address)]);
        node.routes(routes);
    }
    nodes
}

async fn served_by(client: &Client, key: &'static str) -> u64 {
    client.put(key, "").await.unwrap().timestamp
}

async fn until_served_by(client: &Client, key: &'static str, node: u64) {
    wait_until("the route is known", async || (served_by(client, key).await == node).then_some(())).await;
}

#[tokio::test]
async fn requests_follow_the_leader_of_their_key() {
    let nodes = two(&[("", 1), ("m", 2), ("x", 77)]).await;
    let client = nodes[0].builder().connect().await.unwrap();
    until_served_by(&client, "m", 2).await;
    // The route of "x" names a node that is not a member.
    for (key, node) in [("a", 1), ("l", 1), ("n", 2), ("x", 1)] {
        assert_eq!(served_by(&client, key).await, node, "{key}");
    }
    // The routes heal although no call fails.
    nodes.iter().for_each(|node| node.routes(&[("", 2), ("m", 1)]));
    until_served_by(&client, "a", 2).await;
    assert_eq!(served_by(&client, "m").await, 1);
    assert!(nodes.iter().all(|node| node.seen(|seen| seen.attempts().iter().all(|of| of.session == 1))));
}

#[tokio::test]
async fn routes_of_a_single_range_are_never_asked_for() {
    let node =
        Node::start(|before, _| if before < 3 { error(Kind::NoLeader(NoLeader {})) } else { done() }).await;
    node.routes(&[("", 1)]);
    node.builder().connect().await.unwrap().put("k", "v").await.unwrap();
    assert_eq!(node.seen(|seen| seen.route_questions), 0);
}

#[tokio::test]
async fn range_without_a_leader_holds_up_no_other() {
    let nodes = two(&[("", 2), ("s", 0)]).await;
    let client = nodes[0].builder().under_way(8).attempt_timeout(Duration::MAX).connect().await.unwrap();
    until_served_by(&client, "a", 2).await;
    // These are more than fit on the links, and more than fit into the sessions of a lane.
    let mut stuck = JoinSet::new();
    for _ in 0..17_000 {
        let patient = client.with_deadline(Duration::MAX);
        stuck.spawn(async move { patient.put("stuck", "").await });
    }
    let sessions = || {
        nodes[0].seen(|seen| seen.items.iter().filter(|item| matches!(item, Item::OpenSession(_))).count())
    };
    wait_until("the sessions are full", async || (sessions() == 64).then_some(())).await;
    for _ in 0..20 {
        served_by(&client, "a").await;
    }
    assert!(stuck.try_join_next().is_none());
}

#[tokio::test]
async fn only_reads_that_return_a_timestamp_ask_for_one() {
    let node = Node::start(|_, _| Act::Answer(Answer::Get(GetResponse::default()))).await;
    let client = node.builder().connect().await.unwrap();
    client.get("k").await.unwrap();
    client.value("k").await.unwrap();
    let omits = |item: &Item| matches!(item, Item::Get(get) if get.omit_timestamp);
    assert_eq!(node.seen(|seen| seen.items.iter().map(omits).collect::<Vec<_>>()), [false, true]);
}

#[tokio::test]
async fn lost_write_that_meets_a_split_is_settled_under_its_lowest_key() {
    let script = |before, item: &Item| match item {
        _ if before == 0 => Act::Break,
        Item::Settle(settle) if settle.key == "a" => Act::Answer(Answer::Settle(SettleResponse::default())),
        _ => Act::Answer(Answer::Error(ErrorDetail {
            kind: Some(Kind::Invalid(Invalid {})),
            spans_ranges: Some(Box::new(SpansRanges { boundary: "m".into() })),
            ..ErrorDetail::default()
        })),
    };
    let client = Node::start(script).await.builder().connect().await.unwrap();
    let refused = client.write(Write::new().put("z", "").put("a", "")).await.unwrap_err();
    assert_eq!(refused, Error::SpansRanges { boundary: "m".into() });
}

#[tokio::test]
async fn unsettled_writes_remember_their_key() {
    let node = Node::start(|_, item| match item {
        Item::Settle(_) => error(Kind::Invalid(Invalid {})),
        _ => Act::Answer(Answer::Error(ErrorDetail::default())),
    })
    .await;
    let client = node.builder().connect().await.unwrap();
    assert!(client.put("k", "v").await.unwrap_err().outcome_unknown());
    let name = client.unsettled()[0].to_string();
    assert_eq!(name, "1-1-6b");
    client.settle(name.parse().unwrap()).await.unwrap_err();
    assert!(node.seen(|seen| matches!(seen.items.last(), Some(Item::Settle(settle)) if settle.key == "k")));
}

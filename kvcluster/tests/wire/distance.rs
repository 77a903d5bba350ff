//! Nodes behind proxies that delay.

use std::net::SocketAddr;
use std::time::Duration;

use kvcluster::{Client, Error};
use proto::v1::PutResponse;
use proto::v1::batch_result::Result as Answer;
use testing::network::{Distances, Network, Region};
use testing::wait_until;

use crate::wire::node::{Act, Node, done};

/// Clients are in A.
fn network(millis: u64) -> Network {
    Network::new(Distances([Duration::from_millis(millis); 3])).unwrap()
}

/// Returns the address of a node that is far from the clients.
fn far(network: &Network, node: &Node) -> SocketAddr {
    network.for_clients(node.address, Region::B).unwrap()
}

/// Starts a node that answers puts with this timestamp.
async fn answering(timestamp: u64) -> Node {
    Node::start(move |_, _| Act::Answer(Answer::Put(PutResponse { timestamp }))).await
}

async fn until_served_by(client: &Client, key: &'static str, node: u64) {
    let is_served = async || client.put(key, "").await.ok().filter(|put| put.timestamp == node);
    wait_until(&format!("node {node} gets the puts"), is_served).await;
}

#[tokio::test]
async fn a_near_node_is_asked_in_place_of_a_far_leader_while_it_knows_one() {
    let (network, leader, near) = (network(150), answering(1).await, answering(2).await);
    let members = [(1, far(&network, &leader)), (2, near.address)];
    [&leader, &near].into_iter().for_each(|node| node.says(1, 1, &members));
    let client = Client::connect([members[0].1.to_string()]).await.unwrap();
    until_served_by(&client, "k", 2).await;
    near.says(1, 0, &members);
    until_served_by(&client, "k", 1).await;
}

#[tokio::test]
async fn nodes_and_routes_are_found_beyond_the_timeouts_for_near_ones() {
    let (network, nodes) = (network(600), [answering(1).await, answering(2).await]);
    let members = [(1, far(&network, &nodes[0])), (2, far(&network, &nodes[1]))];
    for node in &nodes {
        node.says(1, 1, &members);
        node.routes(&[("", 1), ("m", 2)]);
    }
    let builder = Client::builder([members[0].1.to_string()]).deadline(Duration::from_secs(20));
    let client = builder.connect().await.unwrap();
    wait_until("each key goes to its leader", async || {
        for (key, node) in [("m", 2), ("m", 2), ("a", 1), ("a", 1)] {
            client.put(key, "").await.ok().filter(|put| put.timestamp == node)?;
        }
        Some(())
    })
    .await;
}

#[tokio::test]
async fn only_the_default_timeout_of_an_attempt_grows() {
    let put = Answer::Put(PutResponse { timestamp: 9 });
    let node = Node::start(move |_, _| Act::Late(Duration::from_secs(1), put.clone())).await;
    let network = network(150);
    let builder = Client::builder([far(&network, &node).to_string()]);
    let is_done_at_first_attempt = async |client: &Client| {
        let before = node.seen(|seen| seen.attempts().len());
        client.put("k", "v").await.is_ok() && node.seen(|seen| seen.attempts().len()) == before + 1
    };
    let set = builder.clone().attempt_timeout(Duration::from_secs(1)).connect().await.unwrap();
    let default = builder.connect().await.unwrap();
    wait_until("an attempt is long enough", async || is_done_at_first_attempt(&default).await.then_some(()))
        .await;
    assert!(!is_done_at_first_attempt(&set).await);
}

#[tokio::test]
async fn a_put_of_a_mebibyte_does_not_outlast_its_attempt() {
    let (network, endpoint, leader) =
        (network(150), Node::start(|_, _| Act::Silence).await, Node::start(|_, _| done()).await);
    // The client only hears of the leader from another node, and has not measured it when the put begins.
    let members = [(1, far(&network, &leader)), (2, far(&network, &endpoint))];
    [&leader, &endpoint].into_iter().for_each(|node| node.says(1, 1, &members));
    let builder = Client::builder([members[1].1.to_string()]).deadline(Duration::from_secs(30));
    let client = builder.connect().await.unwrap();
    client.put("k", vec![7; 1 << 20]).await.unwrap();
    let attempts = [&leader, &endpoint].map(|node| node.seen(|seen| seen.attempts()));
    assert!(matches!(&attempts[0][..], [only] if !only.retry) && attempts[1].is_empty(), "{attempts:?}");
}

#[tokio::test]
async fn a_far_endpoint_of_another_cluster_is_noticed() {
    let (network, here, there) = (network(200), answering(1).await, answering(2).await);
    here.says_of("a", 1, 1, &[(1, here.address)]);
    there.says_of("b", 1, 1, &[(1, there.address)]);
    let refused = Client::connect([here.address, far(&network, &there)].map(|at| at.to_string())).await;
    assert!(matches!(&refused, Err(Error::Invalid { message }) if message.contains("the same cluster")));
}

//! Tests of the client against real nodes.

mod connections;
mod examples;
mod faults;
mod holds;
mod leases;
mod ranges;
mod reads;
mod strangers;
mod transactions;
mod watches;
mod writes;

use std::time::Duration;

use kvcluster::Client;
use testing::{Cluster, Options};

/// Starts three nodes, and a client that knows the address of only one of them.
async fn three() -> (Cluster, Client) {
    let cluster = Cluster::start(3, Options::default()).await;
    let endpoint = cluster.nodes[0].client_address().to_string();
    let client = Client::builder([endpoint]).deadline(Duration::from_secs(20)).connect().await.unwrap();
    (cluster, client)
}

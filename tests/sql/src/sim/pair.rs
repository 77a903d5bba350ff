//! Two gateways without faults, for schedules that are written by hand.

use std::pin::pin;
use std::time::Duration;

use futures_util::future::select;

use super::client::{Client, Response, start_gateway};
use super::store::Cluster;
use super::{maintain, stored};

/// Runs statements that must succeed, and returns the rows of the last.
pub(super) async fn rows(client: &mut Client, sql: &str) -> Vec<String> {
    match client.run(sql, None).await {
        Response::Done(lines) => lines.split_last().unwrap().1.to_vec(),
        Response::Failed(state) => panic!("{sql}: {state}"),
    }
}

pub(super) fn failed(state: &str) -> Response {
    Response::Failed(state.into())
}

/// Runs a test with a client of each of two gateways, and then checks the indexes.
pub(super) fn with_two_gateways(test: impl AsyncFnOnce(&Cluster, Client, Client)) {
    let cluster = Cluster::new(0);
    let [(database_a, a), (database_b, b)] = [1, 2].map(|id| start_gateway(&cluster, id));
    let test = test(&cluster, Client::connect(&cluster, &a), Client::connect(&cluster, &b));
    let later = async {
        cluster.clock.sleep(Duration::from_secs(5)).await;
        maintain(&cluster, &database_b, &b).await;
    };
    cluster.clock.run(select(pin!(test), select(pin!(maintain(&cluster, &database_a, &a)), pin!(later))));
    let data = &cluster.state().data;
    assert_eq!(stored::check_indexes(data, [data.latest].into_iter()), Ok(()));
}

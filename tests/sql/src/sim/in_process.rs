//! One gateway on the model of the cluster, without faults, for tests that need no processes.

use std::pin::pin;
use std::sync::Arc;

use futures_util::future::{Either, join, select};
use sql_session::Gateway;
use sql_txn::Database;
use sql_types::Budget;

use super::client::Client;
use super::maintain;
use super::store::{Cluster, Link};

/// Runs a test against a new gateway with a memory budget and a scratch space.
/// The test gets a function that opens a session.
pub fn run_in_process<T>(
    budget_bytes: usize,
    scratch: sql_spill::Limits,
    test: impl AsyncFnOnce(&dyn Fn() -> Client) -> T,
) -> T {
    let cluster = Cluster::new(0);
    cluster.state().scratch = scratch;
    let database = Database::new(Arc::new(Link::new(&cluster)), cluster.new_scratch(), 1 << 32);
    let gateway = Gateway::new(database.clone(), Budget::new(budget_bytes), 16 << 20, 100);
    let connect = || Client::postgres(&cluster, &gateway);
    let (test, background) =
        (pin!(test(&connect)), pin!(join(maintain(&cluster, &database, &gateway), gateway.serve())));
    match cluster.clock.run(select(test, background)) {
        Either::Left((result, _)) => result,
        Either::Right(_) => unreachable!("the background work of a gateway never ends"),
    }
}

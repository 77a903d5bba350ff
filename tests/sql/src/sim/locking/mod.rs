//! Locks, and the levels below SERIALIZABLE. No serial order explains those, so they get invariants and schedules.

mod advisory;
mod deadlocks;
mod rows;
mod tables;
pub mod workload;

use std::pin::pin;
use std::time::Duration;

use futures_util::future::{Either, join, select};

use super::client::{Client, Response};
use super::pair::rows;
use super::site::{Site, with_site};

/// Each panics if it finds a bug.
pub const SCHEDULES: &[fn()] = &[
    rows::changed_row_is_rechecked,
    rows::moved_row_is_found_again,
    rows::parent_and_child_wait_for_each_other,
    rows::cascade_keeps_concurrent_change,
    rows::upsert_waits_for_the_row,
    rows::lost_lock_fails_its_transaction,
    rows::serializable_waiter_sees_what_the_holder_has_committed,
    tables::schema_change_waits_for_users,
    tables::writer_notices_schema_change_that_took_no_lock,
    tables::validation_goes_on_beside_writers_that_know_the_constraint,
    tables::table_lock_stops_writers_of_every_level,
    tables::lost_table_lock_fails_its_transaction,
    advisory::replay_neither_releases_nor_repeats_a_lock,
    advisory::session_that_has_lost_its_lock_cannot_commit,
    deadlocks::one_member_of_a_cycle_fails,
    deadlocks::wait_that_has_ended_makes_no_cycle,
];

/// Runs a test with a client of each gateway, in a new database with a table `t` of the rows 1 to 3, whose `n` is 0.
fn with_clients(test: impl AsyncFnOnce(&Site, [Client; 3])) {
    with_site(async |site| {
        rows(&mut site.gateways[0].login("postgres").await, "CREATE DATABASE app").await;
        let [a, b, c] = &site.gateways;
        let mut clients = [a.login("app").await, b.login("app").await, c.login("app").await];
        rows(
            &mut clients[0],
            "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0), (2, 0), (3, 0)",
        )
        .await;
        let has_ended =
            matches!(select(pin!(test(site, clients)), pin!(site.sleep(60))).await, Either::Left(_));
        assert!(has_ended, "a statement waits for ever");
        site.sleep(5).await;
        assert_eq!(Vec::from_iter(site.cluster.state().row_locks.keys().cloned()), [""; 0], "locks are left");
    });
}

/// Runs a statement that has to wait until another client has run some, and returns its response.
async fn behind(
    site: &Site,
    (waiter, sql): (&mut Client, &str),
    (holder, release): (&mut Client, &str),
) -> Response {
    let mut waiting = pin!(waiter.run(sql, None));
    if let Either::Left((response, _)) = select(&mut waiting, pin!(site.sleep(3))).await {
        panic!("{sql} has not waited: {response:?}");
    }
    join(waiting, rows(holder, release)).await.0
}

/// Runs a statement after some milliseconds.
async fn later(site: &Site, millis: u64, client: &mut Client, sql: &str) -> Response {
    site.cluster.clock.sleep(Duration::from_millis(millis)).await;
    client.run(sql, None).await
}

fn done(lines: &[&str]) -> Response {
    Response::Done(lines.iter().map(|line| (*line).to_owned()).collect())
}

#[test]
fn schedules_pass() {
    SCHEDULES.iter().for_each(|schedule| schedule());
}

//! Schedules with `LISTEN` and `NOTIFY`.

use std::time::Duration;

use futures_util::future::{join, join_all};
use sql_catalog::keys;

use super::client::{Client, Response};
use super::pair::{failed, rows};
use super::site::with_site;

/// Each panics if it finds a bug.
pub const SCHEDULES: &[fn()] = &[
    listener_gets_only_later_notifications,
    notifications_come_once_and_in_the_order_of_commits,
    only_what_commits_counts,
    listener_that_misses_a_notification_ends,
];

/// Returns what a silent client gets within three seconds.
async fn heard(client: &mut Client) -> Vec<String> {
    match client.listen(Duration::from_secs(3)).await {
        Response::Done(lines) => lines,
        Response::Failed(state) => panic!("the listener has ended with {state}"),
    }
}

fn listener_gets_only_later_notifications() {
    with_site(async |site| {
        let [first, second, _] = &site.gateways;
        let (mut sender, mut early, mut late) =
            (first.login("postgres").await, second.login("postgres").await, second.login("postgres").await);
        let mut elsewhere = second.login("template1").await;
        rows(&mut early, "LISTEN c").await;
        rows(&mut elsewhere, "LISTEN c").await;
        site.cluster.state().watches.delay = Duration::from_secs(1);
        rows(&mut sender, "NOTIFY c, '1'; NOTIFY other").await;
        rows(&mut late, "LISTEN c").await;
        rows(&mut sender, "NOTIFY c, '2'").await;
        assert_eq!(heard(&mut early).await, ["c: 1", "c: 2"]);
        assert_eq!(heard(&mut late).await, ["c: 2"]);
        assert_eq!(heard(&mut elsewhere).await, [""; 0]);

        // The watch ends with the last listener, and begins again with the next.
        join_all([early, late, elsewhere].map(Client::close)).await;
        site.sleep(40).await;
        assert_eq!(site.count(keys::NOTIFICATIONS), 0);
        let mut next = second.login("postgres").await;
        let own = next.run("LISTEN c; NOTIFY c, 'own'", None).await;
        assert_eq!(own, Response::Done(["LISTEN", "NOTIFY", "c: own"].map(String::from).into()));
    });
}

fn notifications_come_once_and_in_the_order_of_commits() {
    with_site(async |site| {
        let mut listener = site.gateways[0].login("postgres").await;
        rows(&mut listener, "CREATE TABLE t AS SELECT 0 n; LISTEN c").await;
        let senders = site.gateways.iter().map(async |gateway| {
            let mut sender = gateway.login("postgres").await;
            for _ in 0..10 {
                site.cluster.state().watches.breaks = 1;
                rows(&mut sender, "WITH next AS (UPDATE t SET n = n + 1 RETURNING n) SELECT pg_notify('c', n::text) FROM next").await;
            }
        });
        let (_, got) = join(join_all(senders), heard(&mut listener)).await;
        assert!(site.cluster.state().replays > 0);
        assert_eq!(got, Vec::from_iter((1..=30).map(|n| format!("c: {n}"))));

        // This commit takes many keys, and is staged.
        site.cluster.state().limits.operations = 6;
        site.cluster.state().limits.value_bytes = 1024;
        rows(
            &mut site.gateways[1].login("postgres").await,
            "SELECT pg_notify('c', n::text) FROM generate_series(1, 1000) n",
        )
        .await;
        assert_eq!(heard(&mut listener).await, Vec::from_iter((1..=1000).map(|n| format!("c: {n}"))));
        assert_eq!(site.cluster.state().locks.ended[0], 1);
    });
}

fn only_what_commits_counts() {
    with_site(async |site| {
        let (mut a, mut b) =
            (site.gateways[0].login("postgres").await, site.gateways[1].login("postgres").await);
        rows(
            &mut b,
            "BEGIN; LISTEN c; SAVEPOINT s; LISTEN d; ROLLBACK TO s; COMMIT; BEGIN; UNLISTEN *; ROLLBACK",
        )
        .await;
        rows(&mut a, "BEGIN; NOTIFY c, 'rolled back'; ROLLBACK; NOTIFY d").await;
        assert_eq!(a.run("NOTIFY c, 'failed'; SELECT 1 / 0", None).await, failed("22012"));
        rows(&mut a, "BEGIN; NOTIFY c, '1'; SAVEPOINT s; NOTIFY c, 'undone'; NOTIFY c, '2'; NOTIFY c, '1'; ROLLBACK TO s").await;
        assert_eq!(heard(&mut b).await, [""; 0]);
        rows(&mut b, "BEGIN").await;
        rows(&mut a, "NOTIFY c, '2'; NOTIFY c, '1'; COMMIT").await;
        assert_eq!(heard(&mut b).await, [""; 0], "a transaction has got a notification");
        assert_eq!(
            b.run("COMMIT", None).await,
            Response::Done(["COMMIT", "c: 1", "c: 2"].map(String::from).into())
        );
        rows(&mut b, "DISCARD ALL").await;
        rows(&mut a, "NOTIFY c").await;
        assert_eq!(heard(&mut b).await, [""; 0]);
    });
}

fn listener_that_misses_a_notification_ends() {
    with_site(async |site| {
        let (mut a, mut b) =
            (site.gateways[0].login("postgres").await, site.gateways[1].login("postgres").await);
        rows(&mut b, "LISTEN c").await;
        site.gateways[1].link.stall(Duration::from_secs(2));
        rows(&mut a, "NOTIFY c").await;
        let latest = site.cluster.state().data.latest;
        site.cluster.state().data.oldest = latest;
        assert_eq!(b.listen(Duration::from_secs(3)).await, failed("57P01"));
    });
}

#[test]
fn schedules_pass() {
    SCHEDULES.iter().for_each(|schedule| schedule());
}

#[test]
fn notifications_take_bounded_memory() {
    with_site(async |site| {
        let (mut a, mut b) =
            (site.gateways[0].login("postgres").await, site.gateways[1].login("postgres").await);
        let megabytes = |count: usize| {
            format!(
                "SELECT count(pg_notify('c', repeat('x', 7990) || n)) FROM generate_series(1, {count} * 128) n"
            )
        };
        assert_eq!(a.run(&megabytes(17), None).await, failed("54000"));
        rows(&mut b, "LISTEN c").await;
        rows(&mut b, "BEGIN").await;
        for _ in 0..3 {
            rows(&mut a, &megabytes(12)).await;
        }
        site.sleep(1).await;
        rows(&mut b, "COMMIT").await;
        assert_eq!(b.listen(Duration::from_secs(1)).await, failed("54000"));
    });
}

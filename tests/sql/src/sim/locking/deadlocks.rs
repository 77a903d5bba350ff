//! Schedules with cycles of waits.

use std::time::Duration;

use futures_util::future::{join, join3};

use super::{done, later, with_clients};
use crate::sim::pair::{failed, rows};

pub fn one_member_of_a_cycle_fails() {
    with_clients(async |site, [mut a, mut b, mut c]| {
        rows(&mut a, "CREATE TABLE u ()").await;
        rows(&mut a, "BEGIN; UPDATE t SET n = 1 WHERE id = 1").await;
        rows(&mut b, "BEGIN; SELECT pg_advisory_xact_lock(1)").await;
        rows(&mut c, "BEGIN; LOCK u").await;
        // While the victim is slow to release its locks, the others must not take themselves for victims.
        let began = site.cluster.clock.now();
        let responses = join3(
            later(site, 0, &mut a, "SELECT FROM pg_advisory_xact_lock(1); COMMIT"),
            later(site, 1, &mut b, "TABLE u; COMMIT"),
            later(site, 20, &mut c, "UPDATE t SET n = 2 WHERE id = 1"),
        );
        let (first, second, third) = responses.await;
        assert_eq!((first.is_failure(), second.is_failure(), third), (false, false, failed("40P01")));
        assert!(site.cluster.clock.now() - began < Duration::from_secs(3));
    });
}

pub fn wait_that_has_ended_makes_no_cycle() {
    with_clients(async |site, [mut a, mut b, _]| {
        rows(&mut a, "SET deadlock_timeout = 10; BEGIN; UPDATE t SET n = 1 WHERE id = 1").await;
        rows(&mut b, "BEGIN; UPDATE t SET n = 2 WHERE id = 2; SAVEPOINT s").await;
        // Its wait ends, but its gateway cannot take back what it has published.
        site.gateways[1].kill();
        assert_eq!(
            b.run("SET LOCAL lock_timeout = 2000; DELETE FROM t WHERE id = 1", None).await,
            failed("55P03")
        );
        let (waiter, _) =
            join(a.run("UPDATE t SET n = 1 WHERE id = 2", None), later(site, 3000, &mut b, "ROLLBACK")).await;
        assert_eq!(waiter, done(&["UPDATE 1"]));
        site.sleep(10).await;
    });
}

#[test]
fn default_database_reports_a_deadlock_as_a_conflict() {
    with_clients(async |site, _| {
        let (mut a, mut b) =
            (site.gateways[0].login("postgres").await, site.gateways[1].login("postgres").await);
        rows(&mut a, "BEGIN; SELECT pg_advisory_xact_lock(1)").await;
        rows(&mut b, "BEGIN; SELECT pg_advisory_xact_lock(2)").await;
        let both = join(
            later(site, 0, &mut a, "SELECT FROM pg_advisory_xact_lock(2)"),
            later(site, 50, &mut b, "SELECT pg_advisory_xact_lock(1)"),
        );
        assert_eq!(both.await.1, failed("40001"));
    });
}

//! Schedules with advisory locks.

use super::with_clients;
use crate::sim::pair::rows;

pub fn replay_neither_releases_nor_repeats_a_lock() {
    with_clients(async |site, [mut a, mut b, _]| {
        let attempt = "SELECT pg_try_advisory_xact_lock(1)";
        rows(
            &mut a,
            "BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT pg_advisory_lock(1); UPDATE t SET n = n + 1",
        )
        .await;
        rows(&mut b, "UPDATE t SET n = n + 1").await;
        let replays = site.cluster.state().replays;
        rows(&mut a, "COMMIT").await;
        assert!(site.cluster.state().replays > replays);
        assert_eq!(rows(&mut b, attempt).await, ["f"]);
        assert_eq!(rows(&mut a, "SELECT pg_advisory_unlock(1)").await, ["t"]);
        assert_eq!(rows(&mut b, attempt).await, ["t"]);
    });
}

pub fn session_that_has_lost_its_lock_cannot_commit() {
    with_clients(async |site, [mut a, mut b, _]| {
        rows(&mut a, "SELECT pg_advisory_lock(1)").await;
        site.gateways[0].kill();
        rows(&mut b, "SELECT pg_advisory_lock(1)").await;
        rows(&mut a, "BEGIN ISOLATION LEVEL SERIALIZABLE; UPDATE t SET n = 1").await;
        assert!(a.run("COMMIT", None).await.is_fault());
        assert_eq!(a.signals().first(), Some(&sql_session::Signal::Terminate));
        assert_eq!(rows(&mut b, "SELECT sum(n) FROM t").await, ["0"]);
        a.close().await;
    });
}

#[test]
fn locks_are_listed_on_every_gateway() {
    with_clients(async |site, [mut a, mut b, mut c]| {
        let holder =
            rows(&mut a, "SELECT pg_backend_pid() FROM pg_advisory_lock_shared(7, 8)").await.remove(0);
        let waiter = rows(&mut b, "SELECT pg_backend_pid()").await.remove(0);
        let look = async {
            site.sleep(1).await;
            let locks = "SELECT pid, classid, objid, mode, granted FROM pg_locks WHERE locktype = 'advisory' ORDER BY granted";
            assert_eq!(
                rows(&mut c, locks).await,
                [format!("{waiter}|7|8|ExclusiveLock|f"), format!("{holder}|7|8|ShareLock|t")]
            );
            let blocked =
                "SELECT pid, pg_blocking_pids(pid) FROM pg_stat_activity WHERE wait_event_type = 'Lock'";
            assert_eq!(rows(&mut c, blocked).await, [format!("{waiter}|{{{holder}}}")]);
            rows(&mut c, &format!("SELECT pg_cancel_backend({waiter})")).await;
        };
        assert_eq!(
            futures_util::future::join(b.run("SELECT pg_advisory_lock(7, 8)", None), look).await.0,
            crate::sim::pair::failed("57014")
        );
        rows(&mut a, "DISCARD ALL").await;
        assert_eq!(rows(&mut c, "SELECT pg_try_advisory_lock(7, 8)").await, ["t"]);
    });
}

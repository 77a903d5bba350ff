//! Schedules in which gateways ask each other about their sessions.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::{join, join_all};
use sql_catalog::keys;
use sql_session::Signal;

use super::client::Client;
use super::pair::{failed, rows};
use super::site::{SECRET, with_site};

/// Each panics if it finds a bug.
pub const SCHEDULES: &[fn()] = &[
    process_ids_are_unique,
    gateway_that_has_lost_its_number_ends_its_sessions,
    slow_gateway_keeps_its_database,
    sessions_of_other_gateways_are_seen_and_stopped,
    dead_gateway_delays_nobody_for_long,
];

async fn process_id(client: &mut Client) -> i32 {
    rows(client, "SELECT pg_backend_pid()").await[0].parse().unwrap()
}

fn process_ids_are_unique() {
    with_site(async |site| {
        let logins = site.gateways.iter().flat_map(|gateway| [gateway; 2]);
        let ids =
            join_all(logins.map(async |gateway| process_id(&mut gateway.login("postgres").await).await))
                .await;
        assert_eq!(BTreeSet::from_iter(&ids).len(), 6, "{ids:?}");
        site.sleep(60).await;
        assert_eq!(site.count(keys::PEERS), 3);
        site.gateways[0].kill();
        site.gateways[0].gateway.leave().await.unwrap();
        assert_eq!(site.count(keys::PEERS), 2);
    });
}

fn gateway_that_has_lost_its_number_ends_its_sessions() {
    with_site(async |site| {
        let [first, second, _] = &site.gateways;
        let mut old = first.login("postgres").await;
        let id = process_id(&mut old).await;
        // Nobody wants the number during the first outage.
        first.link.stall(Duration::from_secs(20));
        site.sleep(30).await;
        assert_eq!((site.count(keys::PEERS), old.signals()), (1, vec![]));
        first.link.stall(Duration::from_secs(20));
        site.sleep(15).await;
        assert_eq!(process_id(&mut second.login("postgres").await).await, id);
        site.sleep(15).await;
        assert_eq!(old.signals(), [Signal::Terminate]);
        assert_ne!(process_id(&mut first.login("postgres").await).await >> 20, id >> 20);
    });
}

fn slow_gateway_keeps_its_database() {
    with_site(async |site| {
        let mut a = site.gateways[0].login("postgres").await;
        rows(&mut a, "CREATE DATABASE shop").await;
        let _b = site.gateways[1].login("shop").await;
        site.gateways[1].link.stall(Duration::from_secs(6));
        assert_eq!(a.run("DROP DATABASE shop", None).await, failed("55006"));
    });
}

fn sessions_of_other_gateways_are_seen_and_stopped() {
    with_site(async |site| {
        // The answer then takes several parts.
        site.cluster.state().limits.value_bytes = 512;
        let [first, second, third] = &site.gateways;
        let mut a = first.login("postgres").await;
        rows(&mut a, "CREATE USER app; CREATE USER guest").await;
        let (mut b, mut guest) = (
            second.try_login("app", "template1").await.unwrap(),
            third.try_login("guest", "postgres").await.unwrap(),
        );
        let (id, calls) = (process_id(&mut b).await, site.cluster.state().log_entries);
        rows(&mut b, "BEGIN; SELECT 1").await;
        assert_eq!(site.cluster.state().log_entries, calls, "a statement has cost a write");
        let activity = format!(
            "SELECT usename, datname, state, query, xact_start IS NULL FROM pg_stat_activity WHERE pid = {id}"
        );
        assert_eq!(rows(&mut a, &activity).await, ["app|template1|idle in transaction|BEGIN; SELECT 1|f"]);
        assert_eq!(rows(&mut guest, &activity).await, ["app|template1|NULL|<insufficient privilege>|t"]);
        assert_eq!(guest.run(&format!("SELECT pg_cancel_backend({id})"), None).await, failed("42501"));
        third.gateway.cancel(id, SECRET + 1).await.unwrap();
        assert_eq!(
            rows(&mut a, &format!("SELECT pg_terminate_backend({id} + 1), pg_cancel_backend(-1)")).await,
            ["f|f"]
        );
        assert_eq!(b.signals(), []);

        rows(&mut b, "COMMIT").await;
        let cancel = format!("SELECT pg_cancel_backend({id})");
        assert_eq!(
            join(b.run("SELECT pg_sleep(60)", None), rows(&mut a, &cancel)).await,
            (failed("57014"), vec!["t".into()])
        );
        assert_eq!(
            join(b.run("SELECT pg_sleep(60)", None), third.gateway.cancel(id, SECRET)).await,
            (failed("57014"), Ok(()))
        );
        rows(&mut a, &format!("SELECT pg_terminate_backend({id})")).await;
        assert_eq!(b.signals(), [Signal::Cancel, Signal::Cancel, Signal::Terminate]);
        site.sleep(15).await;
        assert_eq!(site.count(keys::MAIL), 0);
    });
}

fn dead_gateway_delays_nobody_for_long() {
    with_site(async |site| {
        let (mut a, mut b) =
            (site.gateways[0].login("postgres").await, site.gateways[1].login("postgres").await);
        let id = process_id(&mut b).await;
        site.gateways[1].kill();
        for (sql, row, longest) in [
            ("SELECT count(*) FROM pg_stat_activity".to_owned(), "1", 3),
            (format!("SELECT pg_terminate_backend({id})"), "f", 10),
            ("SELECT count(*) FROM pg_stat_activity".to_owned(), "1", 1),
        ] {
            let start = site.cluster.clock.now();
            assert_eq!(rows(&mut a, &sql).await, [row]);
            assert!(site.cluster.clock.now() - start < Duration::from_secs(longest), "{sql}");
        }
    });
}

#[test]
fn schedules_pass() {
    SCHEDULES.iter().for_each(|schedule| schedule());
}

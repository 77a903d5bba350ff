//! Schedules in which several gateways use one sequence, and what its values cost.

use std::time::Duration;

use futures_util::future::{join, join_all};
use sql_catalog::keys;

use super::client::{Client, start_gateway};
use super::pair::{failed, rows, with_two_gateways};
use super::store::Cluster;

const NEXT: &str = "SELECT nextval('s')";

#[test]
fn prefetched_values_save_writes_and_are_returned() {
    with_two_gateways(async |cluster, mut a, mut b| {
        rows(&mut a, "CREATE SEQUENCE s").await;
        for value in 1..=200 {
            let before = cluster.state().data.latest;
            assert_eq!(rows(&mut a, "SELECT nextval('s')").await, [value.to_string()]);
            assert!(!(140..160).contains(&value) || cluster.state().data.latest == before);
        }
        cluster.clock.sleep(Duration::from_secs(3)).await;
        assert_eq!(rows(&mut b, "SELECT nextval('s')").await, ["201"]);
    });
}

#[test]
fn setval_to_the_last_prefetched_value_discards_the_others() {
    with_two_gateways(async |cluster, mut a, mut b| {
        cluster.state().limits.solo_draws = 0;
        rows(&mut a, "CREATE SEQUENCE s").await;
        assert_eq!(rows(&mut a, "SELECT nextval('s')").await, ["1"]);
        rows(&mut b, "SELECT setval('s', 33)").await;
        assert_eq!(rows(&mut a, "SELECT nextval('s')").await, ["34"]);
    });
}

#[test]
fn sequence_goes_on_after_the_block_of_an_older_gateway() {
    with_two_gateways(async |cluster, mut a, _| {
        cluster.state().limits.solo_draws = 0;
        rows(&mut a, "CREATE SEQUENCE s").await;
        let key = keys::sequence(rows(&mut a, "SELECT 's'::regclass::oid").await[0].parse().unwrap());
        assert_eq!(rows(&mut a, "SELECT nextval('s')").await, ["1"]);
        // Version 0.2.0 adds the size of its block to what it finds.
        let changes = vec![(key, Some((33_i64 + 32).to_be_bytes().to_vec().into()))];
        cluster.state().data.write(&sql_txn::Write { changes, ..Default::default() });
        cluster.clock.sleep(Duration::from_secs(3)).await;
        assert_eq!(rows(&mut a, "SELECT nextval('s')").await, ["66"]);
    });
}

#[test]
fn setval_counts_at_once_in_either_direction() {
    for (set, next) in [("20", "21"), ("20, false", "20"), ("1, false", "1"), ("99", "100")] {
        with_two_gateways(async |cluster, mut a, mut b| {
            cluster.state().limits.solo_draws = 0;
            rows(&mut a, "CREATE SEQUENCE s").await;
            // The values up to 33 are now prefetched values of the first gateway.
            assert_eq!(rows(&mut a, NEXT).await, ["1"]);
            rows(&mut b, &format!("BEGIN; SELECT setval('s', {set})")).await;
            assert_eq!(rows(&mut a, NEXT).await, [next]);
            rows(&mut b, "ROLLBACK").await;
            assert_eq!(rows(&mut a, "SELECT nextval('s') - 1").await, [next]);
        });
    }
}

#[test]
fn setval_after_a_restart_is_rolled_back_with_it() {
    with_two_gateways(async |_, mut a, mut b| {
        rows(&mut a, "CREATE SEQUENCE s").await;
        let restart = "BEGIN; ALTER SEQUENCE s RESTART; SELECT setval('s', 50); SELECT nextval('s')";
        assert_eq!(rows(&mut a, restart).await.last().unwrap(), "51");
        rows(&mut a, "ROLLBACK").await;
        assert_eq!(rows(&mut b, NEXT).await, ["1"]);
    });
}

#[test]
fn setval_after_new_options_is_rolled_back_with_them() {
    with_two_gateways(async |_, mut a, mut b| {
        rows(&mut a, "CREATE SEQUENCE s START 99; SELECT nextval('s')").await;
        for (alter, set, next) in [("MINVALUE -100", "-50", "100"), ("INCREMENT 10", "101, false", "101")] {
            rows(&mut a, &format!("BEGIN; ALTER SEQUENCE s {alter}; SELECT setval('s', {set}); ROLLBACK"))
                .await;
            assert_eq!(rows(&mut b, NEXT).await, [next], "{alter}");
        }
        rows(&mut a, "BEGIN; ALTER SEQUENCE s INCREMENT 10; SELECT setval('s', 200); COMMIT").await;
        assert_eq!(rows(&mut b, NEXT).await, ["210"]);
    });
}

#[test]
fn replay_does_not_draw_from_a_sequence_that_its_first_try_has_set_back() {
    with_two_gateways(async |cluster, mut a, mut b| {
        rows(
            &mut a,
            "CREATE SEQUENCE s START 50; CREATE TABLE t (id bigint); CREATE TABLE hot AS SELECT 0 n",
        )
        .await;
        let slow = "INSERT INTO t VALUES (nextval('s')); SELECT setval('s', 1); UPDATE hot SET n = n + 1; \
                    SELECT pg_sleep(1)";
        let conflict = async {
            cluster.clock.sleep(Duration::from_millis(500)).await;
            rows(&mut b, "UPDATE hot SET n = n + 1").await;
        };
        join(rows(&mut a, slow), conflict).await;
        assert_eq!(rows(&mut b, "SELECT id, n, nextval('s') FROM t, hot").await, ["50|2|2"]);
    });
}

#[test]
fn value_that_setval_has_named_as_the_next_survives_new_options() {
    with_two_gateways(async |cluster, mut a, mut b| {
        rows(&mut a, "CREATE SEQUENCE s INCREMENT 50").await;
        for (set, alter, next) in [
            ("setval('s', 1000, false)", "INCREMENT 1", "1000"),
            ("setval('s', 500, false)", "MINVALUE 500 START 500", "500"),
            ("setval('s', 600, false), nextval('s')", "INCREMENT 10", "610"),
            ("setval('s', 710, false), setval('s', 700)", "INCREMENT 2", "702"),
        ] {
            rows(&mut a, &format!("SELECT {set}")).await;
            rows(&mut b, &format!("ALTER SEQUENCE s {alter}")).await;
            assert_eq!(rows(&mut a, NEXT).await, [next], "{set}");
        }
        rows(&mut a, "DROP SEQUENCE s").await;
        let data = &cluster.state().data;
        assert_eq!(data.with_prefix(keys::SEQUENCES, data.latest).len(), 0);
    });
}

#[test]
fn sequence_that_has_ended_goes_on_after_setval_on_another_gateway() {
    with_two_gateways(async |_, mut a, mut b| {
        rows(&mut a, "CREATE SEQUENCE s MAXVALUE 2").await;
        rows(&mut a, "SELECT nextval('s'), nextval('s')").await;
        assert_eq!(a.run(NEXT, None).await, failed("2200H"));
        rows(&mut b, "SELECT setval('s', 1)").await;
        assert_eq!(rows(&mut a, NEXT).await, ["2"]);
    });
}

#[test]
fn unused_values_are_not_taken_back_after_setval_has_handed_them_out_again() {
    let cluster = Cluster::new(0);
    let (_, gateway) = start_gateway(&cluster, 1);
    let [mut a, mut b] = [(); 2].map(|()| Client::connect(&cluster, &gateway));
    cluster.clock.run(async {
        rows(&mut a, "CREATE SEQUENCE s").await;
        // It takes the values up to 4, and uses only two of them.
        let slow = rows(&mut a, "SELECT nextval('s'), pg_sleep(n) FROM generate_series(0, 1) n");
        let set_back = async {
            cluster.clock.sleep(Duration::from_millis(500)).await;
            assert_eq!(rows(&mut b, "SELECT setval('s', 3), nextval('s')").await, ["3|4"]);
        };
        join(slow, set_back).await;
        assert_eq!(rows(&mut b, NEXT).await, ["5"]);
    });
}

/// Returns the round trips and the log entries that 100 inserts take for their `serial` keys, on average.
fn cost_of_keys(gateways: u64, clients: usize) -> [usize; 2] {
    const INSERTS: usize = 1600;
    let cluster = Cluster::new(0);
    let gateways = Vec::from_iter((1..=gateways).map(|id| start_gateway(&cluster, id).1));
    let connect = |gateway| Client::connect(&cluster, gateway);
    let mut all = Vec::from_iter(gateways.iter().cycle().take(clients).map(connect));
    cluster.clock.run(async {
        rows(&mut all[0], "CREATE TABLE t (id serial PRIMARY KEY)").await;
        for client in &mut all {
            rows(client, "INSERT INTO t DEFAULT VALUES").await;
        }
        (cluster.state().round_trips, cluster.state().log_entries) = (0, 0);
        let insert = async |client: &mut Client| {
            for _ in 0..INSERTS / clients {
                rows(client, "INSERT INTO t DEFAULT VALUES").await;
            }
        };
        join_all(all.iter_mut().map(insert)).await;
    });
    let state = cluster.state();
    // Each insert takes one of each for its commit.
    [state.round_trips, state.log_entries].map(|count| (count - INSERTS) * 100 / INSERTS)
}

#[test]
fn serial_keys_take_few_round_trips_and_log_entries() {
    let cases = [(1, 1), (1, 16), (2, 2), (2, 4), (2, 16)];
    let costs = cases.map(|(gateways, clients)| cost_of_keys(gateways, clients));
    println!("round trips and log entries for {cases:?}: {costs:?}");
    let limits = [[101, 9], [23, 2], [300, 101], [200, 90], [66, 30]];
    let is_within = |(cost, limit): (&[usize; 2], [usize; 2])| cost[0] <= limit[0] && cost[1] <= limit[1];
    assert!(costs.iter().zip(limits).all(is_within), "{costs:?}");
}

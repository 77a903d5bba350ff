//! What applications do at READ COMMITTED: counters, idempotency keys, mutexes and a queue of jobs.

use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use sql_catalog::keys;

use super::{Client, Failed, Site};

const SCHEMA: &str = "ALTER DATABASE postgres SET kv.minimum_isolation = 'read committed';
    CREATE TABLE counters (id int PRIMARY KEY, n int); INSERT INTO counters SELECT generate_series(0, 9), 0;
    CREATE TABLE events (id bigserial PRIMARY KEY, counter int REFERENCES counters, n int, UNIQUE (counter, n));
    CREATE TABLE requests (key bigint PRIMARY KEY); CREATE TABLE answers (key bigint);
    CREATE TABLE jobs (id bigserial PRIMARY KEY, state text); CREATE INDEX ON jobs (state, id);
    CREATE TABLE runs (job bigint)";

const CHANGES: [&str; 2] =
    ["CREATE TABLE IF NOT EXISTS unrelated (n int UNIQUE)", "DROP TABLE IF EXISTS unrelated"];

/// Each has to return no row.
const INVARIANTS: [&str; 4] = [
    "SELECT * FROM counters c WHERE n <> (SELECT count(*) FROM events WHERE counter = c.id)",
    "SELECT key FROM answers GROUP BY key HAVING count(*) > 1",
    "SELECT job FROM runs GROUP BY job HAVING count(*) > 1",
    "SELECT * FROM jobs WHERE (state = 'done') <> (id IN (TABLE runs))",
];

/// What the clients see of each other.
#[derive(Default)]
struct Board {
    is_taken: AtomicBool,
    overlaps: AtomicU64,
    failures: AtomicU64,
}

#[tokio::test]
async fn clients_that_never_retry_see_no_error_during_maintenance() {
    let (clients, length): (usize, u64) =
        if std::env::var_os("KVCLUSTER_FULL_LENGTH").is_some() { (64, 600) } else { (16, 0) };
    let (mut site, board) = (Site::start(SCHEMA).await, Board::default());
    let mut admin = site.gateways[0].connect().await;
    let client = |number| Client { shared: site.shared.clone(), gateway: number % 2, open: None };
    let clients = join_all(Vec::from_iter((0..clients).map(|number| work(client(number), &board))));
    let maintenance = async {
        let counters =
            admin.rows("SELECT 'counters'::regclass::oid, 'counters_pkey'::regclass::oid").await.remove(0);
        let (table, index) = counters.split_once('|').unwrap();
        let (began, rows) =
            (Instant::now(), keys::storage_prefix(table.parse().unwrap(), index.parse().unwrap()));
        for round in (0_u8..).take_while(|round| *round < 3 || began.elapsed() < Duration::from_secs(length))
        {
            let node = u64::from(round % 3) + 1;
            // The keys of small integers follow each other from this byte on.
            let start = [&rows[..], &[0x11 + round % 9]].concat();
            site.cluster.split(&start).await;
            site.more_commits().await;
            site.cluster.lead_range(&start, node).await;
            for change in CHANGES {
                admin.rows(change).await;
                site.more_commits().await;
            }
            assert!(site.cluster.node_mut(node).stop().await.success());
            site.more_commits().await;
            site.cluster.node_mut(node).start();
            site.cluster.node_mut(node).wait_live().await;
            site.more_commits().await;
            tokio::time::sleep(Duration::from_secs(length / 100)).await;
        }
        site.shared.stop.store(true, SeqCst);
    };
    tokio::join!(clients, maintenance);
    println!("{} commits", site.shared.commits.load(SeqCst));
    assert_eq!([&board.failures, &board.overlaps].map(|count| count.load(SeqCst)), [0, 0]);
    check(&site).await;
}

#[tokio::test]
async fn kills_lose_no_increment_and_repeat_no_job() {
    let (mut site, board) = (Site::start(SCHEMA).await, Board::default());
    let clients = join_all(Vec::from_iter(site.clients().map(|client| work(client, &board))));
    tokio::join!(clients, site.suffer(&CHANGES));
    check(&site).await;
}

async fn check(site: &Site) {
    let mut connection = site.gateways[0].connect().await;
    for invariant in INVARIANTS {
        assert_eq!(connection.rows(invariant).await, [""; 0], "{invariant}");
    }
    assert_eq!(connection.rows("SELECT count(*) > 10 FROM runs").await, ["t"]);
    connection.rows("CALL kv_check()").await;
}

async fn work(mut client: Client, board: &Board) {
    while client.is_running() {
        match transact(&mut client, board).await {
            Ok(()) => client.shared.commits.fetch_add(1, SeqCst),
            Err(_) => board.failures.fetch_add(1, SeqCst),
        };
    }
}

async fn transact(client: &mut Client, board: &Board) -> Result<(), Failed> {
    let key = client.shared.commits.load(SeqCst) / 16;
    let mut run = async |sql: &str| Ok(client.run(sql).await?.lines().pop());
    run("BEGIN").await?;
    match rand::random_range(0..5) {
        0 => {
            let id = rand::random_range(1..10);
            let n =
                run(&format!("UPDATE counters SET n = n + 1 WHERE id = {id} RETURNING n")).await?.unwrap();
            run(&format!("INSERT INTO events (counter, n) VALUES ({id}, {n})")).await?;
        }
        1 => {
            run("SELECT FROM counters WHERE id = 0 FOR UPDATE").await?;
            board.overlaps.fetch_add(board.is_taken.swap(true, SeqCst).into(), SeqCst);
            let n = run("SELECT count(*) + 1 FROM events WHERE counter = 0").await;
            board.is_taken.store(false, SeqCst);
            let n = n?.unwrap();
            // With a lost lock, another client may have taken the number.
            run(&format!("INSERT INTO events (counter, n) VALUES (0, {n}) ON CONFLICT DO NOTHING")).await?;
            run(&format!("UPDATE counters SET n = {n} WHERE id = 0")).await?;
        }
        2 => {
            if run(&format!("INSERT INTO requests VALUES ({key}) ON CONFLICT DO NOTHING RETURNING key"))
                .await?
                .is_some()
            {
                run(&format!("INSERT INTO answers VALUES ({key})")).await?;
            }
        }
        3 => drop(run("INSERT INTO jobs (state) VALUES ('new')").await?),
        _ => {
            if let Some(id) =
                run("SELECT id FROM jobs WHERE state = 'new' ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED")
                    .await?
            {
                run(&format!("INSERT INTO runs VALUES ({id})")).await?;
                run(&format!("UPDATE jobs SET state = 'done' WHERE id = {id}")).await?;
            }
        }
    }
    run("COMMIT").await.map(drop)
}

//! The limits of statements and connections, and the memory of a gateway that clients try to exhaust.

use futures_util::future::join_all;
use rustix::process::{Pid, Resource, Rlimit, prlimit};
use sql_tests::{Connection, Gateway, Oracle, Protocol};
use testing::{Cluster, wait_until};

use crate::protocol::script::{converse, encode, encode_all, message};

const MEMORY_MIB: u64 = 256;
const ENDLESS: &str = "generate_series(1, 1000000000) g";

/// Returns a figure of `/proc/PID/status`, in MiB.
fn status(gateway: &Gateway, name: &str) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{}/status", gateway.id())).unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix(name)).unwrap();
    line.trim_matches(|letter: char| !letter.is_ascii_digit()).parse::<u64>().unwrap() >> 10
}

/// Starts a gateway that dies if it maps much more than its memory.
async fn capped() -> (Cluster, Gateway) {
    let flags = ["--memory-bytes", &format!("{MEMORY_MIB}MiB"), "--scratch-bytes", "100MiB"];
    let (cluster, gateway) = Gateway::with_node(&flags).await;
    // Stacks and the reserve of the allocator count too, although they are hardly used.
    let cap = Some((status(&gateway, "VmData") + 2 * MEMORY_MIB) << 20);
    prlimit(Pid::from_raw(gateway.id().cast_signed()), Resource::Data, Rlimit { current: cap, maximum: cap })
        .unwrap();
    (cluster, gateway)
}

fn assert_within_memory(gateway: &Gateway, after: &str) {
    let peak = status(gateway, "VmHWM");
    assert!(peak <= MEMORY_MIB, "{peak} MiB after {after:.200}");
}

fn list(count: usize, item: impl Fn(usize) -> String) -> String {
    Vec::from_iter((0..count).map(item)).join(", ")
}

#[tokio::test]
async fn large_statements_are_refused_within_the_memory() {
    let (_cluster, gateway) = capped().await;
    let mut connection = gateway.connect().await;
    let values = list(60, |n| format!("repeat('x', 9000000 + g + {n})"));
    let wide = format!("SELECT repeat('x', 1000) || g AS s FROM {ENDLESS}");
    let chain = list(900, |n| format!("a{} AS MATERIALIZED (SELECT x + 1 AS x FROM a{n})", n + 1));
    for (sql, state) in [
        (format!("{wide} ORDER BY 1"), "53400"),
        (format!("{wide} GROUP BY 1"), "53400"),
        (format!("SELECT count(*) FROM ({wide}) a JOIN ({wide}) b USING (s)"), "53400"),
        (format!("SELECT count(DISTINCT s) FROM ({wide}) a"), "53400"),
        (format!("DECLARE c CURSOR WITH HOLD FOR {wide}"), "53400"),
        (format!("SELECT string_agg(s, ',') FROM ({wide}) a"), "54000"),
        (format!("SELECT array_agg(s) FROM ({wide}) a"), "54000"),
        (format!("SELECT {values} FROM {ENDLESS}"), "53200"),
        (format!("SELECT concat({values}) FROM {ENDLESS}"), "53200"),
        (format!("SELECT {}", values.replace("+ g", "")), "53200"),
        (format!("SELECT 1 IN ({}1)", "1,".repeat(500_000)), "53200"),
        ("SELECT repeat('x', 2000000000)".to_owned(), "54000"),
        ("SELECT repeat('[', 1000000)::jsonb".to_owned(), "54001"),
        ("SELECT 'a' ~ '((a{200}){200}){200}'".to_owned(), "54001"),
        ("SELECT 10::numeric ^ 1e9".to_owned(), "22003"),
        (format!("SELECT {}1{}", "(".repeat(15_000), ")".repeat(15_000)), "54001"),
        (format!("WITH a0 AS (SELECT 0 AS x), {chain} TABLE a900"), "54001"),
        (format!("SELECT 1{}", "+1".repeat(15_000)), "54001"),
        (format!("SELECT '{}'", "x".repeat(17 << 20)), "54000"),
    ] {
        assert_eq!(connection.query(&sql).await.state(), Some(state), "{sql:.200}");
        assert_within_memory(&gateway, &sql);
    }
    // Values that are gone no longer count, and a result may be larger than the memory.
    assert_eq!(
        connection
            .rows("SELECT sum(octet_length(repeat('x', 1000000 + g))) FROM generate_series(1, 300) g")
            .await,
        ["300045150"]
    );
    assert_eq!(
        connection.query("SELECT repeat('x', 1000000) FROM generate_series(1, 300)").await.rows.len(),
        300
    );
    assert_within_memory(&gateway, "all");
}

#[tokio::test]
async fn long_inserts_and_scripts_fit_into_the_memory() {
    let (_cluster, gateway) = capped().await;
    let mut connection = gateway.connect().await;
    connection.rows("CREATE TABLE t (id int PRIMARY KEY, a int, b int)").await;
    connection.rows(&format!("INSERT INTO t VALUES {}", list(30_000, |n| format!("({n},1,1)")))).await;
    assert_eq!(connection.rows("SELECT count(*), sum(id) FROM t").await, ["30000|449985000"]);
    let script = "INSERT INTO t SELECT 1, 1, 1 WHERE false;".repeat(10_000);
    assert_eq!(connection.query(&script).await.tags.len(), 10_000);
    assert_within_memory(&gateway, "the script");
    for sql in [format!("INSERT INTO t VALUES {}", list(200_000, |_| "(1)".into())), script.repeat(8)] {
        assert_eq!(connection.query(&sql).await.state(), Some("53200"));
        assert_within_memory(&gateway, &sql);
    }
}

/// Such a statement is parsed in pieces, which must not show.
#[tokio::test]
async fn a_long_insert_behaves_as_on_postgresql() {
    let oracle = Oracle::start().await;
    let mut pair = oracle.fresh().await;
    pair.compare("CREATE TABLE t (id int PRIMARY KEY, s text DEFAULT 'd')", Protocol::Simple).await.unwrap();
    let rows = list(700, |n| format!("({n}, /* ), */ 'é;)' || {n})"));
    for end in [
        "(-1, DEFAULT) RETURNING *",
        "(1, 'again') ON CONFLICT DO NOTHING RETURNING id; SELECT count(*) FROM t",
        "(-1, (SELECT 'x')) RETURNING s",
        "(-1, 'x') ORDER BY 1 LIMIT 2 RETURNING id",
        "(-1, missing)",
        "(-1, 'x') RETURNING missing",
        "(-1, 'x' 'y' +)",
        "(-1)",
        "('x', 'y')",
    ] {
        let sql = format!("INSERT INTO t VALUES {rows}, {end}");
        let [expected, got] = pair.responses(&sql, Protocol::Simple).await.map(|response| {
            (
                response.rows,
                response.tags,
                response.failure.map(|failure| (failure.message, failure.position)),
            )
        });
        assert!(got == expected, "{end}: {:?}, and not {:?}", got.2, expected.2);
        pair.compare("TRUNCATE t", Protocol::Simple).await.unwrap();
    }
}

/// Each statement has over 60,000 tokens. With a whole parse tree, 44,000 would use up the session's budget.
#[tokio::test]
async fn long_lists_fit_into_the_memory() {
    let (_cluster, gateway) = capped().await;
    let mut connection = gateway.connect().await;
    connection.rows("CREATE TABLE t (id int PRIMARY KEY, s text); INSERT INTO t VALUES (7, ';')").await;
    let (rows, numbers) = (list(11_000, |n| format!("({n},';')")), list(32_000, |n| n.to_string()));
    let insert = format!("INSERT INTO t VALUES {rows} ON CONFLICT (id) DO UPDATE SET s = ';' WHERE false");
    for (sql, expected) in [
        (format!("SELECT count(*) FROM (VALUES {rows}) v"), "11000"),
        (format!("SELECT count(*) FROM t WHERE id + 0 IN ({numbers})"), "1"),
        (format!("SELECT count(*) FROM t WHERE id + 0 = ANY (ARRAY[{numbers}])"), "1"),
        (format!("SELECT count(*) FROM t WHERE (id + 0, s) IN ({rows})"), "1"),
        (format!("WITH new AS ({insert} RETURNING id) SELECT count(*) FROM new"), "10999"),
    ] {
        assert_eq!(connection.rows(&sql).await, [expected], "{sql:.60}");
        assert_within_memory(&gateway, &sql);
    }
}

/// Errors in a list that is parsed in pieces have the same positions, even if they are found after the list.
#[tokio::test]
async fn long_lists_behave_as_on_postgresql() {
    let oracle = Oracle::start().await;
    let mut pair = oracle.fresh().await;
    pair.compare("CREATE TABLE t AS SELECT 3 AS id", Protocol::Simple).await.unwrap();
    let (rows, numbers) = (list(300, |n| format!("({n} /* é), */)")), list(600, |n| format!("{n} -- é,\n")));
    for item in ["-1", "NULL", "id", "(SELECT -1)", "'x'", "missing", "1 +", "DEFAULT", "1 IN (2, $0)::int"] {
        for sql in [
            format!("SELECT sum(x), count(*) FROM t, LATERAL (VALUES {rows}, ({item}), {rows}) v (x)"),
            format!("SELECT -1 IN ({numbers}, {item}, {numbers}), 599 NOT IN ({numbers}) FROM t"),
            format!("SELECT count(*), 1 IN ({numbers}, {item}, {numbers}) FROM t"),
            format!("SELECT ARRAY[{numbers}, {item}, {numbers}] FROM t"),
        ] {
            let [expected, got] = pair.responses(&sql, Protocol::Simple).await.map(|response| {
                (response.rows, response.failure.map(|failure| (failure.message, failure.position)))
            });
            assert!(got == expected, "{item} in {sql:.40}: {:?}, and not {:?}", got.1, expected.1);
        }
    }
}

/// Creates 100 rows of 500 kB, after 100 narrow ones that make the gateway expect more of those.
async fn create_wide_rows(gateway: &Gateway) {
    let mut connection = gateway.connect().await;
    connection.rows("CREATE TABLE w (id int PRIMARY KEY, n int UNIQUE, s text)").await;
    for first in (0..200).step_by(5) {
        let row = "g, g, repeat('x', g / 100 * 500000 + g)";
        connection
            .rows(&format!("INSERT INTO w SELECT {row} FROM generate_series({first}, {first} + 4) g"))
            .await;
    }
}

#[tokio::test]
async fn clients_look_up_wide_rows_side_by_side() {
    let (_cluster, gateway) = capped().await;
    create_wide_rows(&gateway).await;
    let joined = "SELECT id, octet_length(s) FROM generate_series(0, 209) g JOIN w ON";
    let queries = [
        "SELECT id, octet_length(s) FROM w WHERE n >= 0 ORDER BY n".to_owned(),
        "SELECT * FROM (SELECT id, octet_length(s) FROM w WHERE n < 200 ORDER BY n DESC LIMIT 999) r ORDER BY 1".to_owned(),
        format!("SELECT id, octet_length(s) FROM w WHERE id IN ({}) ORDER BY id", list(210, |n| n.to_string())),
        format!("SELECT id, octet_length(s) FROM w WHERE n IN ({}) ORDER BY n", list(210, |n| n.to_string())),
        format!("{joined} id = g ORDER BY g"),
        format!("{joined} n = g ORDER BY g"),
    ];
    let expected = Vec::from_iter((0..200).map(|id| format!("{id}|{}", id / 100 * 500_000 + id)));
    let check =
        async |sql: &String| assert_eq!(gateway.connect().await.rows(sql).await, expected, "{sql:.99}");
    join_all(queries.iter().map(check)).await;
    // Keys repeat, are missing and are NULL.
    let outer = "SELECT count(*), count(id), sum(octet_length(s) % 500000 - id) \
        FROM generate_series(1, 60) g LEFT JOIN w ON id = nullif(g % 20, 7) * 5 + 110";
    assert_eq!(gateway.connect().await.rows(outer).await, ["60|51|0"]);
    assert_within_memory(&gateway, "the lookups");
}

#[tokio::test]
async fn idle_cursors_keep_little_memory() {
    let (_cluster, gateway) = capped().await;
    create_wide_rows(&gateway).await;
    let mut idle = Vec::new();
    for query in [
        "SELECT id, s FROM w WHERE n >= 100 ORDER BY n".to_owned(),
        "SELECT id, s FROM w WHERE id >= 100 ORDER BY id FOR UPDATE".to_owned(),
        format!("SELECT id, s FROM w WHERE id IN ({}) ORDER BY id", list(100, |n| (100 + n).to_string())),
        "SELECT id, s FROM generate_series(100, 199) g JOIN w ON id = g".to_owned(),
    ] {
        // Each session may use 64 MiB, and all together twice that.
        let mut connection = gateway.connect().await;
        connection.rows("BEGIN").await;
        for cursor in 0..5 {
            connection.rows(&format!("DECLARE c{cursor} CURSOR FOR {query}; MOVE c{cursor}")).await;
        }
        idle.push(connection);
    }
    let scan = "SELECT sum(octet_length(s)) FROM w WHERE n >= 100";
    assert_eq!(gateway.connect().await.rows(scan).await, ["50014950"]);
    assert_within_memory(&gateway, "the scan");
}

#[tokio::test]
async fn views_are_expanded_within_the_memory() {
    let (_cluster, gateway) = capped().await;
    let mut connection = gateway.connect().await;
    let items = list(5000, |n| format!("g + {n}"));
    connection.rows(&format!("CREATE VIEW v AS SELECT g IN ({items}) FROM generate_series(1, 2) g")).await;
    let sql = ["TABLE v"; 25].join(" UNION ALL ");
    assert_eq!(connection.query(&sql).await.state(), Some("53200"));
    assert_within_memory(&gateway, &sql);
}

#[tokio::test]
async fn what_a_session_keeps_is_limited() {
    let (_cluster, gateway) = capped().await;
    let text = "x".repeat(1 << 20);
    let kinds: [&dyn Fn(usize) -> String; 6] = [
        &|n| format!("Parse s{n} | SELECT '{text}'"),
        &|n| format!("Bind p{n} | s | {text}"),
        &|n| format!("Query SELECT set_config('my.s{n}', repeat('x', 1000000), false) IS NULL"),
        &|n| format!("Query SAVEPOINT s{n}; SELECT set_config('my.s', repeat('x', 1000000), true) IS NULL"),
        &|n| {
            format!("Query DECLARE c{n} CURSOR FOR SELECT repeat('x', 1000000 + g) FROM {ENDLESS}; MOVE c{n}")
        },
        &|n| {
            format!(
                "Query DECLARE c{n} CURSOR FOR SELECT string_to_table(repeat('x', 200000), NULL); MOVE c{n}"
            )
        },
    ];
    for line in kinds {
        let mut connection = gateway.connect().await;
        connection.rows("BEGIN; PREPARE s AS SELECT $1").await;
        let mut failure = None;
        for n in 0..100 {
            let line = line(n);
            let end = if line.starts_with("Query") { "Flush" } else { "Sync" };
            failure = connection.exchange(&encode_all(&[&line, end])).await.unwrap().failure;
            if failure.is_some() {
                break;
            }
        }
        assert_eq!(failure.map(|failure| failure.state).as_deref(), Some("53200"), "{:.50}", line(0));
        connection.rows("ROLLBACK").await;
        connection.rows("DISCARD ALL").await;
        assert_within_memory(&gateway, &line(0));
    }
}

#[tokio::test]
async fn transaction_that_is_too_long_to_replay_still_commits() {
    let (_cluster, gateway) = capped().await;
    let mut connection = gateway.connect().await;
    connection.rows("BEGIN; CREATE TABLE t (id int); PREPARE s AS SELECT $1 = ''").await;
    let request = encode_all(&[&format!("Bind | s | {}", "x".repeat(4 << 20)), "Execute", "Sync"]);
    for _ in 0..80 {
        assert_eq!(connection.exchange(&request).await.unwrap().failure, None);
    }
    assert_eq!(connection.rows("COMMIT; SELECT count(*) FROM t").await, ["0"]);
    assert_within_memory(&gateway, "the commit");
}

#[tokio::test]
async fn many_large_messages_fit_or_are_refused() {
    let (_cluster, gateway) = capped().await;
    let mut stalled = join_all((0..40).map(|_| gateway.connect())).await;
    for connection in &mut stalled {
        connection.write(b"Q\x00\xff\x00\x00SELECT").await;
    }
    let bind = format!("Run SELECT octet_length($1) | 25 | {}", "x".repeat((16 << 20) - 100));
    let request = encode_all(&[&bind, "Sync"]);
    assert_eq!(gateway.connect().await.exchange(&request).await.unwrap().lines(), ["16777116"]);

    let mut connections = join_all((0..30).map(|_| gateway.connect())).await;
    for response in join_all(connections.iter_mut().map(|connection| connection.exchange(&request))).await {
        assert!(matches!(response.unwrap().state(), None | Some("53200")));
    }
    assert_eq!(connections[0].rows("SELECT 1").await, ["1"]);
    assert_within_memory(&gateway, "the messages");
    let garbage = [encode(crate::protocol::START), b"Q\x7f\xff\xff\xff".into(), message(b"X", b"")].concat();
    assert_eq!(converse(gateway.address, &garbage).await.last().unwrap(), "E FATAL 08P01");
}

#[tokio::test]
async fn connections_are_limited() {
    let (_cluster, gateway) = Gateway::with_node(&["--connections", "2"]).await;
    let (_first, mut second) = (gateway.connect().await, gateway.connect().await);
    assert_eq!(converse(gateway.address, &encode(crate::protocol::START)).await, ["E FATAL 53300"]);
    // A client that vanishes gives up its place even while its statement runs.
    second.write(&encode(&format!("Query SELECT count(*) FROM {ENDLESS}"))).await;
    drop(second);
    wait_until("there is a place", async || Connection::open(gateway.address).await.ok()).await;
}

/// A client whose machine has vanished closes nothing. Without probes, it would keep its place for good.
#[tokio::test]
async fn idle_connections_are_probed() {
    let (_cluster, gateway) = Gateway::with_node(&[]).await;
    let _connection = gateway.connect().await;
    let port = format!(":{:04X}", gateway.address.port());
    let timer = async || {
        let sockets = std::fs::read_to_string("/proc/net/tcp").unwrap();
        sockets.lines().find_map(|line| {
            let [_, local, _, state, _, timer, ..] = Vec::from_iter(line.split_whitespace())[..] else {
                return None;
            };
            // State 1 is an open connection, and timer 2 its keep-alive, in hundredths of a second.
            let left = timer.strip_prefix("02:").filter(|_| local.ends_with(&port) && state == "01")?;
            u64::from_str_radix(left, 16).ok()
        })
    };
    assert!(wait_until("a probe is due", timer).await <= 60 * 100);
}

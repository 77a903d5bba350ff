//! Runs the schedules in `tests/sql/schedules` with PostgreSQL's `isolationtester`. Both servers must print the same, which
//! includes who waits for whom.

use std::fs::File;
use std::net::SocketAddr;
use std::path::Path;

use sql_tests::{Oracle, program};
use tokio::process::Command;

async fn output(schedule: &Path, server: SocketAddr) -> String {
    let mut tester = Command::new(program("../lib/pgxs/src/test/isolation/isolationtester"));
    let output =
        tester.arg(format!("postgres://postgres@{server}/app")).stdin(File::open(schedule).unwrap()).output();
    let output = output.await.unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

#[tokio::test]
async fn sessions_wait_and_see_as_in_postgresql() {
    let oracle = Oracle::start().await;
    oracle.postgres.connect().await.rows("CREATE DATABASE app").await;
    oracle.gateway.connect().await.rows("CREATE DATABASE app").await;
    for entry in Path::new("schedules").read_dir().unwrap() {
        let schedule = entry.unwrap().path();
        let (expected, got) = tokio::join!(
            output(&schedule, oracle.postgres.address),
            output(&schedule, oracle.gateway.address)
        );
        assert!(expected.contains("<waiting ...>"), "{expected}");
        for (expected, got) in expected.split("starting permutation").zip(got.split("starting permutation")) {
            assert!(expected == got, "{}\nPostgreSQL{expected}kv-sql{got}", schedule.display());
        }
    }
}

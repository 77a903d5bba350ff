//! The loads on the tables of pgbench. Each runs on one server.

use std::net::SocketAddr;
use std::process::Command;
use std::time::{Duration, Instant};

use tempfile::NamedTempFile;

use super::{number_after, output};
use crate::Connection;
use crate::postgres::program;

pub const ACCOUNTS: i64 = 1_000_000;
/// The scale that has so many.
const SCALE: &str = "10";
/// The script of `-N`, for 16 clients that each have their own accounts. Two that share one may fail each other.
const SEPARATE_UPDATES: &str = r"
\set aid 16 * random(0, 62499) + :client_id + 1
\set delta random(-5000, 5000)
BEGIN;
UPDATE pgbench_accounts SET abalance = abalance + :delta WHERE aid = :aid;
SELECT abalance FROM pgbench_accounts WHERE aid = :aid;
INSERT INTO pgbench_history (tid, bid, aid, delta, mtime) VALUES (1, 1, :aid, :delta, CURRENT_TIMESTAMP);
END;
";

/// A worker takes a job from a queue, and adds another one.
const QUEUE: &str = r"
BEGIN;
SELECT id FROM jobs WHERE state = 'new' ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED \gset
UPDATE jobs SET state = 'done' WHERE id = :id;
INSERT INTO jobs (state) VALUES ('new');
END;
";

/// pgbench on a server.
#[derive(Clone, Copy)]
pub struct Pgbench {
    pub server: SocketAddr,
    /// The length of a run.
    pub seconds: u32,
}

impl Pgbench {
    fn command(self, flags: &str) -> Command {
        let mut command = Command::new(program("pgbench"));
        command.arg(format!("postgres://postgres@{}/postgres", self.server)).args(flags.split(' '));
        command
    }

    fn run(self, flags: &str) -> Command {
        self.command(&format!("{flags} -n -T {}", self.seconds))
    }

    /// Returns the transactions per second.
    pub fn rate(self, flags: &str) -> f64 {
        number_after("tps = ", &output(&mut self.run(flags)))
    }

    /// Returns the transactions per second of a script.
    pub fn script_rate(self, flags: &str, text: &str) -> f64 {
        let script = NamedTempFile::new().unwrap();
        std::fs::write(&script, text).unwrap();
        number_after("tps = ", &output(self.run(flags).arg("-f").arg(script.path())))
    }

    /// Returns the jobs per second that 32 workers take from a new queue.
    pub fn queue_rate(self) -> f64 {
        let setup = "DROP TABLE IF EXISTS jobs; CREATE TABLE jobs (id bigserial PRIMARY KEY, state text); \
            CREATE INDEX ON jobs (state, id); INSERT INTO jobs (state) SELECT 'new' FROM generate_series(1, 1000); ANALYZE jobs";
        output(
            Command::new(program("psql"))
                .arg(format!("postgres://postgres@{}/postgres", self.server))
                .args(["-c", setup]),
        );
        self.script_rate("-c 32 -M prepared", QUEUE)
    }

    /// Returns the transactions per second in serializable mode, and the percentage that fails.
    pub fn serializable(self, flags: &str) -> [f64; 2] {
        let text = output(self.run(flags).env("PGOPTIONS", "-c default_transaction_isolation=serializable"));
        let [done, failed] =
            ["actually processed:", "failed transactions:"].map(|label| number_after(label, &text));
        [number_after("tps = ", &text), 100.0 * failed / (done + failed)]
    }

    /// Fills the tables, and returns the seconds.
    pub fn initialize(self) -> f64 {
        let start = Instant::now();
        output(self.command("-i -q -s").arg(SCALE));
        start.elapsed().as_secs_f64()
    }

    /// Runs statements, and returns the seconds.
    pub async fn time(self, sql: &str) -> f64 {
        let mut connection = Connection::open(self.server).await.unwrap();
        let start = Instant::now();
        connection.rows(sql).await;
        start.elapsed().as_secs_f64()
    }

    /// Runs a statement beside writers, none of which may fail. Returns its seconds and their transactions per second.
    pub async fn time_beside(self, sql: &str) -> [f64; 2] {
        let mut connection = Connection::open(self.server).await.unwrap();
        let mut count = async || -> f64 {
            let sql = "SELECT count(*) FROM pgbench_history";
            connection.rows(sql).await[0].parse().unwrap()
        };
        let errors = NamedTempFile::new().unwrap();
        let script = NamedTempFile::new().unwrap();
        std::fs::write(&script, SEPARATE_UPDATES).unwrap();
        let mut command = Self { seconds: 3600, ..self }.run("-c 16 -M prepared --verbose-errors");
        command.arg("-f").arg(script.path());
        let mut writers =
            command.stdout(std::process::Stdio::null()).stderr(errors.reopen().unwrap()).spawn().unwrap();
        let idle = count().await;
        while count().await <= idle {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        let (start, before) = (Instant::now(), count().await);
        let seconds = self.time(sql).await;
        let elapsed = start.elapsed().as_secs_f64();
        writers.kill().and_then(|()| writers.wait()).unwrap();
        assert_eq!(std::fs::read_to_string(errors).unwrap(), "");
        [seconds, (count().await - before) / elapsed]
    }
}

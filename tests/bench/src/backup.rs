//! Measures backups, restores and a forced recovery, as `kvctl` does them.

use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use clap::{Args, ValueEnum};
use serde::Serialize;
use tokio::time::sleep;

use crate::arguments::{Servers, positive};
use crate::bed::{Bed, Placement};
use crate::cluster::{POLL, Server, Setup, System};
use crate::disk;
use crate::error::BenchError;
use crate::json::save;
use crate::link::Protocol;
use crate::load::{Load, Outcome, run_during};
use crate::process::{Usage, until_calm};
use crate::workload::Workload;

const RANGES: usize = 8;
const RECOVERED_RANGES: usize = 1_000;
/// The rate of the base that runs beside clients, in bytes per second, and their operations per second.
const LIMITED: &str = "20000000";
const PACED: f64 = 2_000.0;
/// How long clients are measured beside a base, and beside the log. The log stores two layers in that time.
const BESIDE_BASE: Duration = Duration::from_secs(5);
const BESIDE_LOG: Duration = Duration::from_secs(21);
/// How often that is done, in turns with and without a backup.
const ROUNDS: usize = 3;
const MB: f64 = 1e6;

/// Settings of the `backup` command.
#[derive(Debug, Args)]
pub struct BackupOptions {
    #[command(flatten)]
    pub servers: Servers,
    /// Size of all values, in MiB.
    #[arg(long, default_value_t = 200, value_parser = positive)]
    mebibytes: usize,
    /// Size of each value.
    #[arg(long, default_value_t = 4096, value_parser = positive)]
    value_bytes: usize,
    /// Folder for the backups that run beside clients, such as one on another disk. By default, the nodes' own.
    #[arg(long)]
    place: Option<PathBuf>,
    /// Measurements to leave out, separated by commas.
    #[arg(long, value_delimiter = ',')]
    skip: Vec<Part>,
}

/// A measurement that follows the base and its restore.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum Part {
    /// The latency of clients beside a base.
    Latency,
    /// Their throughput beside a continuous backup.
    Log,
    /// A forced recovery.
    Recovery,
}

/// Speeds are in MB/s of values. Pairs are without a backup and with one, for each round.
#[derive(Debug, Default, Serialize)]
struct Figures {
    disk_speed: f64,
    base_speed: f64,
    restore_speed: f64,
    /// The highest resident memory of `kvctl`.
    worker_mebibytes: u64,
    p99_micros_beside_base: Vec<[u64; 2]>,
    puts_per_second_beside_log: Vec<[f64; 2]>,
    /// The highest age of the newest state that could be restored.
    log_lag_seconds: u64,
    recovery_seconds: f64,
}

/// A run of the `kvctl` beside `kv-node`. It is killed when this is dropped.
struct Kvctl {
    child: Child,
    started: Instant,
}

impl Kvctl {
    fn start(server: &Server, arguments: &[&str]) -> Result<Self, BenchError> {
        let program = server.plan.program.with_file_name("kvctl");
        let mut command = Command::new(&program);
        command.args(arguments).args([
            "--endpoints",
            &server.plan.client,
            "--admin-endpoint",
            &server.plan.peer,
        ]);
        command.env("KVCTL_UNENCRYPTED", "true");
        let child = command.stdout(Stdio::null()).spawn().map_err(BenchError::file(program))?;
        Ok(Self { child, started: Instant::now() })
    }

    /// Waits for it to succeed. Returns its seconds, and raises `mebibytes` to its memory.
    async fn end(mut self, mebibytes: &mut u64) -> Result<f64, BenchError> {
        loop {
            *mebibytes = (Usage::of(self.child.id()).rss_most_bytes >> 20).max(*mebibytes);
            match self.child.try_wait() {
                Ok(None) => sleep(POLL).await,
                Ok(Some(status)) if status.success() => return Ok(self.started.elapsed().as_secs_f64()),
                ended => return Err(BenchError::Unable(format!("kvctl has failed: {ended:?}"))),
            }
        }
    }
}

impl Drop for Kvctl {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.child.kill().and_then(|()| self.child.wait());
    }
}

/// Runs a load for as long as `work` takes.
async fn during<T>(
    bed: &Bed,
    load: &Load,
    work: impl Future<Output = T>,
) -> Result<(Outcome, T), BenchError> {
    let links = bed.links(Protocol::Batch, Placement::Leader, 3, 0)?;
    Ok(run_during(work, links, Arc::clone(&bed.keys), load, &[]).await)
}

/// Returns a file or a folder that is deleted with the cluster.
fn scratch(server: &Server, name: &str) -> String {
    server.plan.log.with_file_name(name).display().to_string()
}

impl BackupOptions {
    /// Runs the measurements and prints the results.
    ///
    /// # Errors
    /// Fails if a cluster does not start, or a command fails.
    pub async fn run(&self, setup: &Setup, seed: u64) -> Result<(), BenchError> {
        if setup.tls.is_some() {
            return Err(BenchError::Unable("backup does not support TLS: leave out --tls".to_owned()));
        }
        let mut figures = Figures::default();
        let mut bed = self.filled(setup, self.servers.ranges.unwrap_or(RANGES), seed).await?;
        figures.disk_speed = disk::speed(&setup.folder, self.mebibytes << 20).await? / MB;
        self.copy(&mut bed, &mut figures).await?;
        let places =
            self.place.as_ref().unwrap_or(&setup.folder).join(format!("places-{}", std::process::id()));
        std::fs::create_dir(&places).map_err(BenchError::file(&places))?;
        let place = |name: String| places.join(name).display().to_string();
        for round in (0..ROUNDS).filter(|_| !self.skip.contains(&Part::Latency)) {
            beside_base(&bed, &place(format!("base-{round}")), seed, &mut figures).await?;
        }
        for round in (0..ROUNDS).filter(|_| !self.skip.contains(&Part::Log)) {
            beside_log(&bed, &place(format!("log-{round}")), seed, &mut figures).await?;
        }
        bed.cluster.stop().await;
        std::fs::remove_dir_all(&places).map_err(BenchError::file(&places))?;
        if !self.skip.contains(&Part::Recovery) {
            figures.recovery_seconds = recover(self.filled(setup, RECOVERED_RANGES, seed).await?).await?;
        }
        say!("seed {seed}\n{figures:#.1?}");
        save(self.servers.common.json.as_deref(), &figures)
    }

    async fn filled(&self, setup: &Setup, ranges: usize, seed: u64) -> Result<Bed, BenchError> {
        let keys = ((self.mebibytes << 20) / self.value_bytes).max(ranges);
        let mut bed = Bed::start(System::Ours, &Setup { ranges, ..setup.clone() }, keys).await?;
        bed.fill(self.value_bytes, seed).await?;
        until_calm(&bed.cluster.pids()).await;
        bed.find_leaders().await.map(|()| bed)
    }

    /// Takes a base, and restores it into one node.
    async fn copy(&self, bed: &mut Bed, figures: &mut Figures) -> Result<(), BenchError> {
        let (empty, megabytes) =
            (bed.cluster.start_another("restored").await?, (self.mebibytes << 20) as f64 / MB);
        let (first, memory) = (&bed.cluster.servers[0], &mut figures.worker_mebibytes);
        let place = scratch(first, "place");
        figures.base_speed = megabytes / Kvctl::start(first, &["backup", &place])?.end(memory).await?;
        figures.restore_speed = megabytes / Kvctl::start(&empty, &["restore", &place])?.end(memory).await?;
        end_backup(first, &place).await
    }
}

/// Ends the bookmarks of a place, which would otherwise be the oldest.
async fn end_backup(server: &Server, place: &str) -> Result<(), BenchError> {
    Kvctl::start(server, &["backup", "end", place])?.end(&mut 0).await.map(drop)
}

fn puts(rate: Option<f64>, seed: u64) -> Load {
    Load { rate, warm_up: Duration::from_secs(1), ..Load::closed(Workload::Put, 64, 256, BESIDE_LOG, seed) }
}

async fn beside_base(bed: &Bed, place: &str, seed: u64, figures: &mut Figures) -> Result<(), BenchError> {
    let (paced, first) = (puts(Some(PACED), seed), &bed.cluster.servers[0]);
    let p99 = |(outcome, ()): (Outcome, ())| outcome.recorder.latencies.value_at_quantile(0.99);
    until_calm(&bed.cluster.pids()).await;
    let alone = p99(during(bed, &paced, sleep(BESIDE_BASE)).await?);
    let base = Kvctl::start(first, &["backup", place, "--bytes-per-second", LIMITED])?;
    figures.p99_micros_beside_base.push([alone, p99(during(bed, &paced, sleep(BESIDE_BASE)).await?)]);
    drop(base);
    end_backup(first, place).await
}

async fn beside_log(bed: &Bed, place: &str, seed: u64, figures: &mut Figures) -> Result<(), BenchError> {
    let (puts, first) = (puts(None, seed), &bed.cluster.servers[0]);
    // Both runs follow a base, and begin with no compactions left from the one before.
    let settle = async |options: &[&str], mebibytes: &mut u64| {
        Kvctl::start(first, &[&["backup", place], options].concat())?.end(mebibytes).await?;
        until_calm(&bed.cluster.pids()).await;
        Ok::<_, BenchError>(())
    };
    settle(&["--standalone"], &mut figures.worker_mebibytes).await?;
    let (alone, ()) = during(bed, &puts, sleep(BESIDE_LOG)).await?;
    settle(&[], &mut figures.worker_mebibytes).await?;
    let log = Kvctl::start(first, &["backup", place, "--continuous"])?;
    let age = async || first.metric("kvcluster_bookmark_age_seconds").await.unwrap_or(0);
    while age().await > 5 {
        sleep(POLL).await;
    }
    let watch_lag = async {
        let (start, mut lag) = (Instant::now(), 0);
        while start.elapsed() < BESIDE_LOG {
            lag = age().await.max(lag);
            sleep(Duration::from_millis(500)).await;
        }
        lag
    };
    let (beside, lag) = during(bed, &puts, watch_lag).await?;
    figures.worker_mebibytes = (Usage::of(log.child.id()).rss_most_bytes >> 20).max(figures.worker_mebibytes);
    figures.puts_per_second_beside_log.push([alone.rate(), beside.rate()]);
    figures.log_lag_seconds = lag.max(figures.log_lag_seconds);
    drop(log);
    end_backup(first, place).await
}

/// Kills all nodes but the first. Returns the seconds from asking for the plan until all ranges serve.
async fn recover(mut bed: Bed) -> Result<f64, BenchError> {
    let lost: Vec<_> = (2..=bed.cluster.servers.len()).map(|node| node.to_string()).collect();
    for server in &mut bed.cluster.servers[1..] {
        server.kill().await;
    }
    let (first, start) = (&bed.cluster.servers[0], Instant::now());
    let file = scratch(first, "plan.json");
    Kvctl::start(first, &["recover", "plan", "--lost", &lost.join(","), "--summary-file", &file])?
        .end(&mut 0)
        .await?;
    let plan: serde_json::Value =
        serde_json::from_slice(&std::fs::read(&file).map_err(BenchError::file(&file))?).unwrap_or_default();
    Kvctl::start(first, &["recover", "apply", plan["hash"].as_str().unwrap_or_default()])?
        .end(&mut 0)
        .await?;
    Ok(start.elapsed().as_secs_f64())
}

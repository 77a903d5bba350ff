//! Checks kv-sql against PostgreSQL. It starts the servers that it needs.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Instant;

use clap::Parser;
use sql_tests::{Oracle, Postgres, Protocol, bench, corpus, generate, recording, script, sim};

/// The failures of one file of the corpus that are shown.
const SHOWN: usize = 10;

/// Checks kv-sql against PostgreSQL.
#[derive(Parser)]
enum Command {
    /// Measures the speed of both, with pgbench and sysbench.
    Bench(bench::Settings),
    /// Runs SQL scripts on both, and prints the differences.
    Compare {
        /// The scripts.
        #[arg(required = true)]
        files: Vec<PathBuf>,
        /// Uses the extended protocol, with binary results.
        #[arg(long)]
        binary: bool,
    },
    /// Runs generated statements on both, and prints the differences.
    Generate {
        /// The first seed.
        #[arg(long, default_value_t = 0)]
        first: u64,
        /// The number of seeds. Each has 1,000 statements.
        #[arg(long, default_value_t = 1000)]
        seeds: u64,
    },
    /// Runs files of SQLite's sqllogictest. kv-sql must pass 99 % of what PostgreSQL passes.
    Corpus {
        /// A .test or .test.gz file, or a folder with such files.
        path: PathBuf,
    },
    /// Records PostgreSQL's responses beside scripts, for "dev/sql test".
    Record {
        /// The scripts. The default is all scripts in tests/sql/cases.
        files: Vec<PathBuf>,
    },
    /// Simulates three gateways under faults, and checks them against a serial execution. It needs no servers.
    Simulate {
        /// The first seed.
        #[arg(long, default_value_t = 0)]
        first: u64,
        /// The number of seeds. Each has 60 transactions.
        #[arg(long, default_value_t = 1000)]
        seeds: u64,
        /// Plants the known bug with this name.
        #[arg(long, value_parser = sim::Bug::named)]
        mutant: Option<sim::Bug>,
    },
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let passed = match Command::parse() {
        Command::Bench(settings) => {
            bench::run(&settings).await;
            true
        }
        Command::Compare { files, binary } => {
            compare(&files, if binary { Protocol::Binary } else { Protocol::Simple }).await
        }
        Command::Generate { first, seeds } => generate(first, seeds).await,
        Command::Corpus { path } => corpus(&path).await,
        Command::Record { files } => {
            record(if files.is_empty() { script::all() } else { files }).await;
            true
        }
        Command::Simulate { first, seeds, mutant } => simulate(first, seeds, mutant),
    };
    if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

async fn compare(files: &[PathBuf], protocol: Protocol) -> bool {
    let (oracle, mut total) = (Oracle::start().await, 0);
    for file in files {
        let differences = script::run(&oracle, file, protocol).await;
        differences.iter().for_each(|difference| println!("{difference}"));
        total += differences.len();
    }
    println!("{total} differences");
    total == 0
}

async fn record(scripts: Vec<PathBuf>) {
    let postgres = Postgres::start().await;
    for script in scripts {
        recording::update(&postgres, &script).await;
    }
}

async fn generate(first: u64, seeds: u64) -> bool {
    let (oracle, mut total) = (Oracle::start().await, generate::Tally::default());
    for seed in first..first.saturating_add(seeds) {
        let shown = total.differences.len();
        generate::run(&oracle, seed, &mut total).await;
        total.differences[shown..].iter().for_each(|difference| println!("{difference}"));
    }
    println!("{total}");
    total.differences.is_empty()
}

async fn corpus(path: &Path) -> bool {
    let files = corpus::files(path);
    if files.is_empty() {
        println!("sqllogictest: SKIPPED, there are no .test or .test.gz files in {}", path.display());
        return true;
    }
    let (oracle, mut counted, mut failed) = (Oracle::start().await, 0, 0);
    for file in files {
        let began = Instant::now();
        let score = corpus::run(&oracle, &file).await;
        score.failures.iter().take(SHOWN).for_each(|failure| println!("{failure}"));
        let (passed, seconds) = (score.counted - score.failures.len(), began.elapsed().as_secs());
        let uncounted = score.records - score.counted;
        println!(
            "{}: {passed} of {} in {seconds} s (PostgreSQL fails {uncounted} more)",
            file.display(),
            score.counted
        );
        (counted, failed) = (counted + score.counted, failed + score.failures.len());
    }
    println!("kv-sql passes {} of the {counted} records that PostgreSQL passes", counted - failed);
    failed * 100 <= counted
}

fn simulate(first: u64, seeds: u64, bug: Option<sim::Bug>) -> bool {
    let (mut total, mut failed) = (sim::Tally::default(), 0);
    for seed in first..first.saturating_add(seeds) {
        if let Err(failure) = sim::run(seed, bug, &mut total) {
            println!("seed {seed}: {failure}");
            failed += 1;
        }
    }
    println!("{failed} of {seeds} seeds failed: {total}");
    failed == 0
}

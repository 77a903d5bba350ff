//! `sim run`.

use std::sync::Mutex;

use crate::kit::coverage::Table;
use crate::kit::run::{Job, Report, Simulation};
use crate::kit::shrink::shrink;

use super::pool::{for_all, now};
use super::replay_command;

/// With this many seeds, every rare path has to be reached by at least one of them.
const ENOUGH_FOR_COVERAGE: usize = 1_000;
/// One seed in this many runs twice, to compare the traces.
const TWICE: u64 = 50;

#[derive(clap::Args)]
pub struct Arguments {
    /// The first seed.
    #[arg(long, default_value_t = 0)]
    first_seed: u64,
    /// Number of seeds.
    #[arg(long, default_value_t = 1_000, value_parser = parse_count)]
    seeds: usize,
    /// Number of runs in parallel.
    #[arg(long, default_value_t = 1)]
    jobs: usize,
    /// Continue after a failing seed, and list all seeds that fail.
    #[arg(long)]
    keep_going: bool,
}

fn parse_count(text: &str) -> Result<usize, String> {
    match text.parse() {
        Ok(0) => Err("at least one seed is required".to_owned()),
        Ok(count) => Ok(count),
        Err(error) => Err(format!("{error}")),
    }
}

#[derive(Default)]
struct Totals {
    seeds: u64,
    events: u64,
    simulated: u64,
    operations: u64,
    checked: u64,
    injected: u64,
    /// The sum of all trace hashes, which does not depend on the order in which the seeds finish.
    traces: u64,
    coverage: Table,
    failed: Vec<(u64, Report)>,
}

impl Totals {
    fn add(&mut self, seed: u64, mut report: Report) {
        self.seeds += 1;
        self.events += report.events;
        self.simulated += report.simulated;
        self.operations += report.operations;
        self.checked += report.checked;
        self.injected += report.injected;
        self.traces = self.traces.wrapping_add(report.hash);
        self.coverage.add(std::mem::take(&mut report.coverage));
        if report.violation.is_some() {
            self.failed.push((seed, report));
        }
    }
}

/// Returns true if every seed passes and, taken together, they reach all required paths.
pub fn run<S: Simulation>(arguments: &Arguments) -> bool {
    let began = now();
    let totals = Mutex::new(Totals::default());
    for_all("seeds", arguments.seeds, arguments.jobs, |number| {
        let seed = arguments.first_seed + number as u64;
        let report = run_checked::<S>(seed);
        let passed = report.violation.is_none();
        if let Ok(mut totals) = totals.lock() {
            totals.add(seed, report);
        }
        passed || arguments.keep_going
    });
    let mut totals = totals.into_inner().unwrap_or_default();
    totals.failed.sort_by_key(|(seed, _)| *seed);
    print_coverage(&totals.coverage);
    let holes = totals.coverage.holes();
    print_totals(&totals, began.elapsed().as_secs_f64());
    if !totals.failed.is_empty() {
        explain::<S>(&totals.failed);
        return false;
    }
    if arguments.seeds < ENOUGH_FOR_COVERAGE {
        return true;
    }
    if holes > 0 {
        println!("\n{holes} faults or paths in the table were never reached, so they are no longer tested");
    }
    let (operations, faults) = S::LEAST;
    let idle = totals.checked < totals.seeds * operations || totals.injected < totals.seeds * faults;
    if idle {
        println!("\nseeds must average at least {operations} checked operations and {faults} faults");
    }
    holes == 0 && !idle
}

/// Runs a seed. Some seeds run twice, and both runs must produce the same trace.
fn run_checked<S: Simulation>(seed: u64) -> Report {
    let mut report = S::run(&Job::of(seed));
    if seed.is_multiple_of(TWICE) && report.violation.is_none() {
        let again = S::run(&Job::of(seed));
        if again.hash != report.hash {
            let detail = format!("trace {:016x}, then {:016x}", report.hash, again.hash);
            report.violation = Some(crate::kit::Violation::new("two runs of a seed are equal", detail));
        }
    }
    report
}

fn print_totals(totals: &Totals, seconds: f64) {
    let seeds = totals.seeds.max(1) as f64;
    println!("\nseeds run                    {:>12}   in {seconds:.1} s", totals.seeds);
    println!(
        "events                       {:>12}   {:.0} per second",
        totals.events,
        totals.events as f64 / seconds
    );
    println!("simulated seconds            {:>12}", totals.simulated / 1_000_000_000);
    println!(
        "client operations            {:>12}   {:.0} per seed",
        totals.operations,
        totals.operations as f64 / seeds
    );
    println!(
        "client operations checked    {:>12}   {:.0} per seed",
        totals.checked,
        totals.checked as f64 / seeds
    );
    println!(
        "faults injected              {:>12}   {:.1} per seed",
        totals.injected,
        totals.injected as f64 / seeds
    );
    println!("violations                   {:>12}", totals.failed.len());
    println!("hash of all traces       {:016x}", totals.traces);
}

fn print_coverage(coverage: &Table) {
    println!("\n{:<60} {:>12}", "faults injected and paths reached", "times");
    for (what, count, required) in &coverage.0 {
        println!("{what:<60} {count:>12}{}", if *required && *count == 0 { "   <- never" } else { "" });
    }
}

fn explain<S: Simulation>(failed: &[(u64, Report)]) {
    for (seed, report) in failed.iter().skip(1) {
        if let Some(violation) = &report.violation {
            let first_line = violation.detail.lines().next().unwrap_or_default();
            println!("seed {seed}: {}: {first_line}", violation.invariant);
        }
    }
    let Some((seed, report)) = failed.first() else { return };
    let Some(violation) = &report.violation else { return };
    println!("\nseed {seed} violates: {}\n{}", violation.invariant, violation.detail);
    println!("\nreplay it:   {}", replay_command(&Job::<S>::of(*seed)));
    println!("shrinking the fault schedule ...");
    let small = shrink(&Job::<S>::of(*seed));
    let (few, all) = (small.faults().len(), S::faults(*seed).len());
    println!("{few} of {all} faults still reproduce it:");
    for fault in small.faults() {
        println!("  at {} ms {:?}", fault.at / 1_000_000, fault.kind);
    }
    println!("replay that: {}", replay_command(&small));
}

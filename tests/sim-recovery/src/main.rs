//! `sim-recovery`: while [whole nodes](sim::nodes) run under faults, drills copy the disks of some of them, as if all
//! others were lost at that moment, and found a new cluster on the copies.
//!
//! Surveys and plans are protobuf messages, and `sim` must not depend on protobuf. So this is a program of its own.
//!
//! ```text
//!   drill  surveys the copies, plans, and carries the plan out
//!   check  compares the result with everything that the old cluster has applied
//!   etcd   does both for the etcd keyspace
//!   serve  starts the new cluster, and uses each of its ranges
//! ```

mod check;
mod drill;
mod etcd;
mod serve;

use std::process::ExitCode;

use clap::Parser;
use recovery::mutant as of_plan;
use recovery_disk::mutant as of_disk;
use sim::cli::Command;
use sim::kit::coverage::{Counts, Table};
use sim::kit::run::{Job, Report, Simulation, guarded};
use sim::kit::{Fault, Rng, Trace, Violation};
use sim::marks;
use sim::nodes::plan::Plan;
use sim::nodes::world::World;

/// Simulates forced recoveries from the disks of some nodes.
#[derive(Parser)]
#[command(version, arg_required_else_help = true)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

fn main() -> ExitCode {
    sim::kit::run::catch_panics();
    if Arguments::parse().command.run::<Recoveries>() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// The average number of drills in a run.
const DRILLS: u64 = 24;
/// The stream of random numbers for the drills, which the world does not use.
const STREAM: u64 = 0xd1;

marks! {
    /// A drill found nothing to recover.
    Unneeded => "drills in which every range had its majority",
    /// A span was intact although nodes were lost.
    Intact => "intact spans",
    /// A span was possibly behind.
    Behind => "spans that were possibly behind",
    /// A span was lost.
    Lost => "lost spans",
    /// A lock was committed.
    Committed => "locks that a recovery committed",
    /// A transaction was doubtful.
    Doubtful => "doubtful transactions",
    /// A commit had parts in damaged spans.
    Torn => "commits with parts in damaged spans",
    /// A new cluster began with intents.
    Intents => "recovered clusters that resolved intents",
    /// A key of the etcd keyspace was compared.
    EtcdKey => "etcd keys that were kept",
    /// A new cluster was started.
    Served => "recovered clusters that served all ranges",
}

/// A bug in the plan of a recovery, or in what a node does for it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Mutant {
    /// In the plan.
    Plan(of_plan::Mutant),
    /// On the disk.
    Disk(of_disk::Mutant),
}

fn is_of_staging(mutant: Mutant) -> bool {
    matches!(
        mutant,
        Mutant::Plan(of_plan::Mutant::IntentsDropped | of_plan::Mutant::DoubtfulIntentsNotReported)
    )
}

/// Recoveries from the disks of whole nodes.
#[derive(Debug)]
struct Recoveries;

impl Simulation for Recoveries {
    type Mutant = Mutant;

    const COMMAND: &str = "recovery ";
    const LEAST: (u64, u64) = (100, 5);
    const MOST_SEEDS: u64 = 5_000;

    fn mutants() -> Vec<(&'static str, Mutant)> {
        let of_plan = of_plan::Mutant::ALL.iter().map(|of| (of.name(), Mutant::Plan(*of)));
        of_plan.chain(of_disk::Mutant::ALL.iter().map(|of| (of.name(), Mutant::Disk(*of)))).collect()
    }

    fn is_hunted_in(mutant: Mutant, seed: u64) -> bool {
        !is_of_staging(mutant) || Plan::has_staging(seed) && Plan::splits(seed)
    }

    fn faults(seed: u64) -> Vec<Fault> {
        Plan::draw(seed).faults
    }

    fn run(job: &Job<Self>) -> Report {
        let _planted = match job.mutant {
            Some(Mutant::Plan(mutant)) => (Some(of_plan::Planted::new(Some(mutant))), None),
            Some(Mutant::Disk(mutant)) => (None, Some(of_disk::Planted::new(Some(mutant)))),
            None => (None, None),
        };
        let (mut report, mut counts, mut checked) = (Report::default(), Counts::default(), 0);
        let mut plan = Plan { faults: job.faults(), ..Plan::draw(job.seed) };
        // Its clients would only slow down the hunt for planted bugs.
        if Plan::has_etcd(job.seed) && job.mutant.is_none() {
            plan.add_etcd(job.seed);
        }
        if Plan::has_staging(job.seed) && job.mutant.is_none_or(is_of_staging) {
            plan.add_staging(job.seed);
        }
        match guarded(|| World::new(plan, job.seed, Trace::new(job.keep_text))) {
            Ok(mut world) => {
                report.violation = guarded(|| run(&mut world, job.seed, &mut counts, &mut checked)).err();
                world.report(&mut report);
            }
            Err(violation) => report.violation = Some(violation),
        }
        Report { checked, coverage: Table(counts.lines().collect()), ..report }
    }
}

/// Runs the world until its faults end, with drills in between. `checked` counts the keys that they compare.
fn run(world: &mut World, seed: u64, counts: &mut Counts<Mark>, checked: &mut u64) -> Result<(), Violation> {
    let mut rng = Rng::new(seed, STREAM);
    let mut next = 0;
    world.start()?;
    while world.now < world.plan.end {
        world.step()?;
        // The moments between the steps of a split, a merge or a commit are short.
        if world.now >= next || world.monitor.is_between_steps() && rng.per_mille(2) {
            next = world.now + rng.below(2 * world.plan.end / DRILLS);
            let Some(mut drill) = drill::Drill::run(world, &mut rng)? else { continue };
            drill.count(counts);
            counts.add(Mark::EtcdKey, etcd::check(&world.monitor, &drill)?);
            if drill.plan.ranges.iter().any(|range| !range.intents.is_empty()) {
                serve::resolve_intents(&mut drill, &mut rng)?;
                counts.hit(Mark::Intents);
            }
            *checked += check::check(&world.monitor, &drill)?;
            if rng.below(DRILLS) == 0 {
                serve::serve(drill, &mut rng)?;
                counts.hit(Mark::Served);
            }
        }
    }
    Ok(())
}

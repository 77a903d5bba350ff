//! `sim mutants`.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Mutex;

use crate::kit::run::{Job, Simulation};

use super::mutant_asked;
use super::pool::{for_all, now};
use super::seeds::{self, Seeds};

/// The first seed of each attempt, far from the seeds that `sim run` uses by default.
const BASES: [u64; 5] = [1_000_000, 2_000_000, 3_000_000, 4_000_000, 5_000_000];

#[derive(clap::Args)]
pub struct Arguments {
    /// Number of runs in parallel.
    #[arg(long, default_value_t = 1)]
    jobs: usize,
    /// Give up on a bug after this many seeds [default: 3,000 for groups, 20,000 for whole nodes, 2,000 for
    /// clusters under the planner].
    #[arg(long)]
    most_seeds: Option<u64>,
    /// Search for each bug from this many starting seeds.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u8).range(1..=5))]
    starts: u8,
    /// Plant only this bug.
    #[arg(long, value_name = "NAME")]
    mutant: Option<String>,
    /// A table of the seeds that have caught each bug before. A bug is only searched for if its seed no longer catches
    /// it.
    #[arg(long, value_name = "FILE")]
    seeds: Option<PathBuf>,
    /// Write the seeds that have caught the bugs to that table.
    #[arg(long, requires = "seeds")]
    record: bool,
}

/// The result of hunting one bug from one base seed.
struct Found {
    mutant: &'static str,
    /// The seed that caught the bug, and the number of seeds it took; `None` if the bug was not found.
    caught: Option<(u64, u64)>,
    /// The invariant that was violated.
    by: String,
}

/// Returns true if every planted bug is caught by its recorded seed, or else found from every base seed.
pub fn mutants<S: Simulation>(arguments: &Arguments) -> bool {
    check_all::<S>(arguments).unwrap_or_else(|error| {
        eprintln!("{error}");
        false
    })
}

fn check_all<S: Simulation>(arguments: &Arguments) -> Result<bool, String> {
    let began = now();
    let Some(asked) = mutant_asked::<S>(arguments.mutant.as_deref()) else { return Ok(false) };
    let recorded = arguments.seeds.as_deref().map(seeds::read).transpose()?.unwrap_or_default();
    let mut planted = S::mutants();
    planted.retain(|(_, mutant)| asked.is_none_or(|asked| asked == *mutant));

    let mut found = in_parallel("recorded seeds", planted.len(), arguments.jobs, |number| {
        let seed = *recorded.get(planted[number].0)?;
        Some(hunt::<S>(planted[number], [seed])).filter(|found| found.caught.is_some())
    });
    let missed: Vec<_> =
        planted.iter().filter(|(name, _)| found.iter().all(|of| of.mutant != *name)).collect();
    let (starts, most_seeds) = (usize::from(arguments.starts), arguments.most_seeds.unwrap_or(S::MOST_SEEDS));
    found.extend(in_parallel("planted bugs", missed.len() * starts, arguments.jobs, |number| {
        let (name, mutant) = *missed[number / starts];
        let seeds = (BASES[number % starts]..).filter(|seed| S::is_hunted_in(mutant, *seed));
        Some(hunt::<S>((name, mutant), (0..most_seeds).zip(seeds).map(|(_, seed)| seed)))
    }));

    println!("\n{:<26} {:>14} {:>8}  found by", "planted bug", "seeds (median)", "max");
    let caught = planted.iter().filter(|(name, _)| print_row(name, &found)).count();
    println!(
        "\nmutants caught: {caught} of {} planted, in {:.0} s",
        planted.len(),
        began.elapsed().as_secs_f64()
    );
    match &arguments.seeds {
        Some(path) if arguments.record => seeds::write(path, &updated::<S>(recorded, &found))?,
        Some(path) if !missed.is_empty() => {
            println!("{} bugs needed a search: add --record to update {}", missed.len(), path.display());
        }
        _ => {}
    }
    Ok(caught == planted.len())
}

fn in_parallel(
    what: &str,
    count: usize,
    jobs: usize,
    work: impl Fn(usize) -> Option<Found> + Sync,
) -> Vec<Found> {
    let found = Mutex::new(Vec::new());
    for_all(what, count, jobs, |number| {
        let result = work(number);
        if let Ok(mut found) = found.lock() {
            found.extend(result);
        }
        true
    });
    found.into_inner().unwrap_or_default()
}

/// Runs seeds until one of them fails.
fn hunt<S: Simulation>(
    (mutant, planted): (&'static str, S::Mutant),
    seeds: impl IntoIterator<Item = u64>,
) -> Found {
    for (number, seed) in (1..).zip(seeds) {
        let report = S::run(&Job { mutant: Some(planted), ..Job::of(seed) });
        if let Some(violation) = report.violation {
            // The planted bug is not what was found if the seed also fails without it.
            if let Some(real) = S::run(&Job::of(seed)).violation {
                let by = format!("seed {seed} fails without it: {}", real.invariant);
                return Found { mutant, caught: None, by };
            }
            return Found { mutant, caught: Some((seed, number)), by: violation.invariant };
        }
    }
    Found { mutant, caught: None, by: String::new() }
}

/// Returns the table with the lowest seed that has just caught each bug, and without the bugs that no longer exist.
fn updated<S: Simulation>(mut recorded: Seeds, found: &[Found]) -> Seeds {
    let seed = |name: &str| {
        let of_it = found.iter().filter(|found| found.mutant == name);
        let lowest = of_it.filter_map(|found| Some(found.caught?.0)).min();
        Some((name.to_owned(), lowest.or(recorded.remove(name))?))
    };
    S::mutants().into_iter().map(|(name, _)| name).filter_map(seed).collect()
}

fn print_row(mutant: &str, found: &[Found]) -> bool {
    let of_it: Vec<&Found> = found.iter().filter(|found| found.mutant == mutant).collect();
    let mut seeds: Vec<u64> =
        of_it.iter().map(|found| found.caught.map_or(u64::MAX, |(_, seeds)| seeds)).collect();
    seeds.sort_unstable();
    let number = |seeds: u64| if seeds == u64::MAX { "not found".to_owned() } else { seeds.to_string() };
    let (median, most) = (seeds[seeds.len() / 2], seeds[seeds.len() - 1]);
    let by: BTreeSet<&str> = of_it.iter().map(|f| f.by.as_str()).filter(|by| !by.is_empty()).collect();
    let by: Vec<&str> = by.into_iter().collect();
    println!("{:<26} {:>14} {:>8}  {}", mutant, number(median), number(most), by.join("; "));
    most != u64::MAX
}

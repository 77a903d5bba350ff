//! `sim mutants`.

use std::collections::BTreeSet;
use std::sync::Mutex;

use crate::kit::run::{Job, Simulation};

use super::mutant_asked;
use super::pool::{for_all, now};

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
}

/// The result of hunting one bug from one base seed.
struct Found {
    mutant: &'static str,
    /// The number of seeds it took; `None` if the bug was not found.
    seeds: Option<u64>,
    /// The invariant that was violated.
    by: String,
}

/// Returns true if every planted bug is found from every base seed.
pub fn mutants<S: Simulation>(arguments: &Arguments) -> bool {
    let began = now();
    let Some(asked) = mutant_asked::<S>(arguments.mutant.as_deref()) else { return false };
    let mut planted = S::mutants();
    planted.retain(|(_, mutant)| asked.is_none_or(|asked| asked == *mutant));
    let starts = usize::from(arguments.starts);
    let found = Mutex::new(Vec::new());
    for_all("planted bugs", planted.len() * starts, arguments.jobs, |number| {
        let (mutant, base) = (planted[number / starts], BASES[number % starts]);
        let result = hunt::<S>(mutant, base, arguments.most_seeds.unwrap_or(S::MOST_SEEDS));
        if let Ok(mut found) = found.lock() {
            found.push(result);
        }
        true
    });
    let found = found.into_inner().unwrap_or_default();
    println!("\n{:<26} {:>14} {:>8}  found by", "planted bug", "seeds (median)", "max");
    let caught = planted.iter().filter(|(name, _)| print_row(name, &found)).count();
    println!(
        "\nmutants caught: {caught} of {} planted, in {:.0} s",
        planted.len(),
        began.elapsed().as_secs_f64()
    );
    caught == planted.len()
}

/// Runs seeds from `base` on until one of them fails.
fn hunt<S: Simulation>((name, planted): (&'static str, S::Mutant), base: u64, most_seeds: u64) -> Found {
    let mutant = name;
    let seeds = (base..).filter(|seed| S::is_hunted_in(planted, *seed));
    for (number, seed) in (0..most_seeds).zip(seeds) {
        let report = S::run(&Job { mutant: Some(planted), ..Job::of(seed) });
        if let Some(violation) = report.violation {
            // The planted bug is not what was found if the seed also fails without it.
            if let Some(real) = S::run(&Job::of(seed)).violation {
                let by = format!("seed {seed} fails without it: {}", real.invariant);
                return Found { mutant, seeds: None, by };
            }
            return Found { mutant, seeds: Some(number + 1), by: violation.invariant };
        }
    }
    Found { mutant, seeds: None, by: String::new() }
}

fn print_row(mutant: &str, found: &[Found]) -> bool {
    let of_it: Vec<&Found> = found.iter().filter(|found| found.mutant == mutant).collect();
    let mut seeds: Vec<u64> = of_it.iter().map(|found| found.seeds.unwrap_or(u64::MAX)).collect();
    seeds.sort_unstable();
    let number = |seeds: u64| if seeds == u64::MAX { "not found".to_owned() } else { seeds.to_string() };
    let (median, most) = (seeds[seeds.len() / 2], seeds[seeds.len() - 1]);
    let by: BTreeSet<&str> = of_it.iter().map(|f| f.by.as_str()).filter(|by| !by.is_empty()).collect();
    let by: Vec<&str> = by.into_iter().collect();
    println!("{:<26} {:>14} {:>8}  {}", mutant, number(median), number(most), by.join("; "));
    most != u64::MAX
}

//! `sim replay`.

use std::fmt::Write as _;

use crate::kit::run::{Job, Simulation};

use super::mutant_asked;

#[derive(clap::Args)]
pub struct Arguments {
    /// The seed to replay.
    seed: u64,
    /// Plant this bug.
    #[arg(long, value_name = "NAME")]
    mutant: Option<String>,
    /// Inject only these faults of the schedule: comma-separated numbers, or "none".
    #[arg(long, value_name = "NUMBERS")]
    faults: Option<String>,
    /// Print only the result.
    #[arg(long)]
    quiet: bool,
}

/// Returns true if the seed passes.
pub fn replay<S: Simulation>(arguments: &Arguments) -> bool {
    let only = match arguments.faults.as_deref() {
        None => None,
        Some("none") => Some(Vec::new()),
        Some(numbers) => match numbers.split(',').map(str::parse).collect::<Result<Vec<usize>, _>>() {
            Ok(numbers) => Some(numbers),
            Err(error) => {
                eprintln!("--faults {numbers:?}: {error}; expected numbers such as 0,3,7 or \"none\"");
                return false;
            }
        },
    };
    let Some(mutant) = mutant_asked::<S>(arguments.mutant.as_deref()) else { return false };
    let job = Job::<S> { seed: arguments.seed, mutant, only, keep_text: !arguments.quiet };
    let report = S::run(&job);
    let mut end = String::new();
    let _ = writeln!(
        end,
        "{} events, {} ms simulated, {} operations, {} faults, trace {:016x}",
        report.events,
        report.simulated / 1_000_000,
        report.operations,
        report.injected,
        report.hash
    );
    match &report.violation {
        Some(violation) => {
            let _ = writeln!(end, "violated: {}\n{}", violation.invariant, violation.detail);
        }
        None => end.push_str("all invariants hold\n"),
    }
    print!("{}{end}", report.text.unwrap_or_default());
    report.violation.is_none()
}

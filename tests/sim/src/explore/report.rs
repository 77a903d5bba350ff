//! Runs all explorations and prints the results: a row for each model, a row for each planted bug, and the
//! steps that lead to each violation.

use std::io::{self, Write};

use raft::RestoreError;

use super::model::Model;
use super::replica::Input;
use super::search::{End, Search, Step};

/// Maximum number of states in a model, which keeps memory below two gigabytes.
const MOST_STATES: usize = 20_000_000;

/// Explores every model completely, then looks for the planted bugs, and prints the results. `clock` returns
/// seconds since an arbitrary moment. Returns false if a model violates a property or has too many states, or
/// if a planted bug is not found.
///
/// # Errors
/// Fails if `out` cannot be written to.
pub fn run_all(out: &mut impl Write, clock: &dyn Fn() -> f64) -> io::Result<bool> {
    let models = Model::all();
    let mut good = true;
    writeln!(out, "{:<15} {:>9} {:>11} {:>6} {:>8}  ", "model", "states", "transitions", "depth", "seconds")?;
    for model in &models {
        let begun = clock();
        let mut search = Search::new(model, None);
        let end = search.run(MOST_STATES, |_, _| {});
        let (states, transitions, depth) = (search.states(), search.transitions(), search.depth());
        let (name, about, seconds) = (model.name, model.about, clock() - begun);
        writeln!(out, "{name:<15} {states:>9} {transitions:>11} {depth:>6} {seconds:>8.1}  {about}")?;
        good &= print_end(out, &search, &end)?;
    }
    writeln!(out, "{:<24} {:<15} {:>9} {:>6}  ", "planted bug", "model", "states", "steps")?;
    for (mutant, name) in Model::MUTANTS {
        let Some(model) = models.iter().find(|model| model.name == *name) else {
            writeln!(out, "{:<24} {name:<15} NO SUCH MODEL", mutant.name())?;
            good = false;
            continue;
        };
        let mut search = Search::new(model, Some(*mutant));
        let end = search.run(MOST_STATES, |_, _| {});
        let found = match &end {
            Ok(End::Violated(steps, wrong)) => format!("{:>6}  {wrong}", steps.len()),
            Ok(End::Exhausted | End::GivenUp) | Err(_) => "NOT FOUND".into(),
        };
        good &= matches!(end, Ok(End::Violated(..)));
        writeln!(out, "{:<24} {name:<15} {:>9} {found}", mutant.name(), search.states())?;
    }
    Ok(good)
}

/// Prints what went wrong with a model, if anything. Returns true if the model passed.
fn print_end(out: &mut impl Write, search: &Search<'_>, end: &Result<End, RestoreError>) -> io::Result<bool> {
    match end {
        Ok(End::Exhausted) => return Ok(true),
        Ok(End::GivenUp) => writeln!(out, "GIVEN UP: more than {MOST_STATES} states")?,
        Ok(End::Violated(steps, wrong)) => {
            writeln!(out, "VIOLATED: {wrong}")?;
            for step in steps {
                writeln!(out, "  {}", in_words(*step, &search.input(*step)))?;
            }
        }
        Err(error) => writeln!(out, "BROKEN: a node cannot start: {error}")?,
    }
    Ok(false)
}

/// Describes a step in one line.
fn in_words(step: Step, input: &Input) -> String {
    let what = match input {
        Input::WriteDone => "its oldest write becomes durable".into(),
        Input::Campaign => "campaigns".into(),
        Input::Heartbeat => "its heartbeat is due".into(),
        Input::Silence => "an election timeout passes in silence".into(),
        Input::Crash(kept) => format!("crashes, keeps {kept} of its writes in flight, and restarts"),
        Input::Propose(number) => format!("proposes command {number}"),
        Input::Change(change) => format!("proposes the change {change:?}"),
        Input::Transfer(to) => format!("transfers its leadership to {to}"),
        Input::Read(must_see) => format!("receives a read while {must_see} entries are committed"),
        Input::Deliver(letter) => {
            let (from, message) = (letter.header.from, &letter.message);
            let (node, boot, term) = (from.node, from.boot.counter, message.term);
            format!("receives from {node}, boot {boot}, term {term}: {:?}", message.body)
        }
    };
    format!("node {}: {what}", step.node)
}

//! Running one seed, from its plan to the verdict.

use std::cell::{Cell, RefCell};
use std::fmt::Debug;
use std::panic::{AssertUnwindSafe, catch_unwind};

use super::Violation;
use super::coverage::Table;
use super::fault::Fault;

/// A kind of simulation.
pub trait Simulation: 'static {
    /// The bugs that can be planted.
    type Mutant: Copy + PartialEq + Debug + Send + Sync + 'static;

    /// What stands between `dev/sim` and the name of a command.
    const COMMAND: &str;
    /// The minimum per seed, on average: operations checked, and faults injected.
    const LEAST: (u64, u64);
    /// Every planted bug has to be found within this many seeds.
    const MOST_SEEDS: u64;

    /// Returns all bugs that can be planted, with their names on the command line.
    fn mutants() -> Vec<(&'static str, Self::Mutant)>;

    /// Returns whether a seed is of the kind that is searched for this bug.
    fn is_hunted_in(_mutant: Self::Mutant, _seed: u64) -> bool {
        true
    }

    /// Returns the fault schedule of a seed.
    fn faults(seed: u64) -> Vec<Fault>;

    /// Runs a job. The result depends on nothing but the job, and a panic counts as a violation.
    fn run(job: &Job<Self>) -> Report;
}

/// A run to perform.
#[derive(Debug)]
pub struct Job<S: Simulation + ?Sized> {
    /// The seed that everything is drawn from.
    pub seed: u64,
    /// The bug to plant, if any.
    pub mutant: Option<S::Mutant>,
    /// If set, only these faults of the schedule are injected, by number.
    pub only: Option<Vec<usize>>,
    /// Whether to keep the trace as text.
    pub keep_text: bool,
}

impl<S: Simulation + ?Sized> Clone for Job<S> {
    fn clone(&self) -> Self {
        let Self { seed, mutant, only, keep_text } = self;
        Self { seed: *seed, mutant: *mutant, only: only.clone(), keep_text: *keep_text }
    }
}

impl<S: Simulation + ?Sized> Job<S> {
    /// Returns the job that runs `seed` with all of its faults.
    #[must_use]
    pub fn of(seed: u64) -> Self {
        Self { seed, mutant: None, only: None, keep_text: false }
    }

    /// Returns the faults to inject.
    #[must_use]
    pub fn faults(&self) -> Vec<Fault> {
        let all = S::faults(self.seed);
        match &self.only {
            Some(only) => only.iter().filter_map(|number| all.get(*number).copied()).collect(),
            None => all,
        }
    }
}

/// The result of a run.
#[derive(Clone, Debug, Default)]
pub struct Report {
    /// The invariant that was violated, if any.
    pub violation: Option<Violation>,
    /// Events handled.
    pub events: u64,
    /// Simulated time in nanoseconds.
    pub simulated: u64,
    /// Client operations started.
    pub operations: u64,
    /// Client operations whose outcome was checked.
    pub checked: u64,
    /// Faults that found a victim.
    pub injected: u64,
    /// The faults injected and the paths reached.
    pub coverage: Table,
    /// Hash of the whole trace.
    pub hash: u64,
    /// The trace as text, if the job asked for it.
    pub text: Option<String>,
}

thread_local! {
    /// True while this thread runs a job, so that its panics become violations.
    static GUARDED: Cell<bool> = const { Cell::new(false) };
    /// Source location of the last panic.
    static PLACE: RefCell<String> = const { RefCell::new(String::new()) };
}

/// Installs a panic hook. A panic inside a run is no longer printed but becomes a violation that names its
/// location; all other panics are still printed.
pub fn catch_panics() {
    std::panic::set_hook(Box::new(|panic| {
        if GUARDED.get() {
            PLACE.set(panic.location().map(ToString::to_string).unwrap_or_default());
        } else {
            eprintln!("{panic}");
        }
    }));
}

/// Runs `act` and turns a panic into a violation.
pub fn guarded<T>(act: impl FnOnce() -> Result<T, Violation>) -> Result<T, Violation> {
    GUARDED.set(true);
    let ended = catch_unwind(AssertUnwindSafe(act));
    GUARDED.set(false);
    ended.unwrap_or_else(|panic| {
        let text = panic.downcast_ref::<String>().cloned();
        let text = text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()));
        Err(Violation::new("no panic", format!("{} at {}", text.unwrap_or_default(), PLACE.take())))
    })
}

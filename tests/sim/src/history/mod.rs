//! Checks histories for linearizability: every operation must appear to take effect at one instant between
//! its invocation and its completion.
//!
//! Operation A precedes operation B if A completed before B was invoked. Operations that touch at the same
//! instant overlap. A failed operation never took effect. One with an unknown outcome may take effect at any
//! time after its invocation, or never.
//!
//! Keys are checked one by one, since a history is linearizable if and only if it is for each key. For each
//! key, `resolve` settles the unknown outcomes, `search` looks for an order and `replay` confirms it. If
//! there is none, `shrink` and `violation` explain why, with as few records as possible.

mod cache;
mod record;
mod replay;
mod resolve;
mod search;
mod shrink;
pub mod text;
mod timeline;
mod violation;

pub use record::{Flaw, History, OpId, Operation, Outcome, Record};
pub use violation::{Explanation, Verdict, Violation};

use search::Found;

/// Resource limits of a check.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// Maximum number of search steps over all keys. A check that needs more fails.
    pub steps: u64,
    /// Maximum size of the configuration cache in bytes. Beyond it, entries are evicted, which costs steps.
    pub cache_bytes: usize,
}

impl Limits {
    /// Returns limits with this number of steps and a cache of 16 MiB.
    #[must_use]
    pub fn steps(steps: u64) -> Self {
        Self { steps, cache_bytes: 16 << 20 }
    }
}

/// Statistics of a check.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct CheckReport {
    /// Number of operations in the history.
    pub operations: usize,
    /// Number of keys.
    pub keys: usize,
    /// Number of search steps.
    pub steps: u64,
}

/// A record with its number in the history.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Numbered {
    /// Its position in [`History::records`].
    pub number: usize,
    /// The record.
    pub record: Record,
}

/// Checks every key, with at most `budget` search steps in total. The result depends only on the arguments.
///
/// # Errors
/// Returns the first malformed record, or the first key that is not linearizable or exhausted the budget.
pub fn check(history: &History, budget: u64) -> Result<CheckReport, Violation> {
    check_within(history, &Limits::steps(budget))
}

/// Like [`check`], with a limit on memory as well.
///
/// # Errors
/// See [`check`].
pub fn check_within(history: &History, limits: &Limits) -> Result<CheckReport, Violation> {
    if let Some((flaw, numbers)) = history.flaw() {
        return Err(Violation::malformed(history, flaw, &numbers));
    }
    let mut records: Vec<Numbered> =
        history.records().iter().enumerate().map(|(number, r)| Numbered { number, record: *r }).collect();
    records.sort_by_key(|n| (n.record.key, n.record.invoked));
    let mut report = CheckReport { operations: records.len(), ..CheckReport::default() };
    for of_key in records.chunk_by(|a, b| a.record.key == b.record.key) {
        report.keys += 1;
        let left = Limits { steps: limits.steps.saturating_sub(report.steps), ..*limits };
        match find_order(of_key, &left, &mut report.steps) {
            Found::Order(_) => {}
            Found::Nothing(longest) => return Err(Violation::not_linearizable(of_key, &longest)),
            Found::Exhausted(longest) => return Err(Violation::exhausted(of_key, &longest, limits.steps)),
        }
    }
    Ok(report)
}

/// Searches for an order of the records of one key and confirms it.
fn find_order(records: &[Numbered], limits: &Limits, steps: &mut u64) -> Found {
    let problem = resolve::resolve(records);
    let found = search::search(&problem, limits, steps);
    if let Found::Order(order) = &found {
        assert_eq!(replay::confirm(records, order), Ok(()), "the checker contradicts itself");
    }
    found
}

//! Finds a minimal part of a key's history that is still not linearizable, for people to read.

use std::collections::BTreeSet;
use std::ops::Range;

use super::search::Found;
use super::{Limits, Numbered, Operation, Outcome, Record, find_order};

/// Maximum number of steps for one attempt. A candidate that needs more is treated as linearizable, so it is
/// not shrunk further.
const STEPS_PER_TRY: u64 = 200_000;
/// Maximum number of steps for all attempts.
const STEPS: u64 = 20_000_000;

/// Shrinks `records`, which are not linearizable, to a small subset that is not linearizable either. Also
/// returns the number of the record whose completion broke linearizability.
pub(super) fn shrink(records: &[Numbered]) -> (Vec<Numbered>, Option<usize>) {
    let mut steps = 0;
    let mut core = cut_where_it_breaks(records, &mut steps);
    // Try large parts first, starting at the end: the cause usually comes shortly before the record that
    // broke.
    let mut size = core.len() / 2;
    while size > 0 {
        let before = core.len();
        let mut end = core.len();
        while end > 0 && steps <= STEPS {
            let start = end.saturating_sub(size);
            let smaller = without(&core, start..end);
            if smaller.len() < core.len() && is_broken(&smaller, &mut steps) {
                core = smaller;
            }
            end = start.min(core.len());
        }
        if size > 1 || core.len() == before {
            size /= 2;
        }
    }
    let known = core.iter().filter(|n| !matches!(n.record.outcome, Outcome::Unknown | Outcome::Failed));
    let stuck = known.max_by_key(|n| n.record.completed).map(|n| n.number);
    add_writers(records, &mut core);
    (core, stuck)
}

fn is_broken(records: &[Numbered], steps: &mut u64) -> bool {
    matches!(find_order(records, &Limits::steps(STEPS_PER_TRY), steps), Found::Nothing(_))
}

/// Returns the history as it was known at the first instant at which it could not be explained. Operations
/// that were still running then have an unknown outcome. (If a history is linearizable, so is its state at
/// every earlier instant.)
fn cut_where_it_breaks(records: &[Numbered], steps: &mut u64) -> Vec<Numbered> {
    let mut times: Vec<u64> = records.iter().filter_map(|n| n.record.completed).collect();
    times.sort_unstable();
    times.dedup();
    let broken_at = times.partition_point(|time| !is_broken(&known_at(records, *time), steps));
    match times.get(broken_at).map(|time| known_at(records, *time)) {
        Some(cut) if is_broken(&cut, steps) => cut,
        _ => records.to_vec(),
    }
}

fn known_at(records: &[Numbered], time: u64) -> Vec<Numbered> {
    let mut known: Vec<_> = records.iter().copied().filter(|n| n.record.invoked <= time).collect();
    for Numbered { record, .. } in &mut known {
        if record.completed.is_some_and(|at| at > time) && record.outcome != Outcome::Failed {
            record.completed = None;
            record.outcome = Outcome::Unknown;
        }
    }
    known
}

/// Removes the records in `part`, except where that could break a linearizable history. Removing a write also
/// removes everything that depends on its value. A delete is kept if it may explain an absence.
fn without(records: &[Numbered], part: Range<usize>) -> Vec<Numbered> {
    let is_delete = |at: usize| records[at].record.operation == Operation::Delete;
    let mut gone: Vec<bool> = (0..records.len()).map(|at| part.contains(&at) && !is_delete(at)).collect();
    let mut values = BTreeSet::new();
    let mut count = usize::MAX;
    while count != values.len() {
        count = values.len();
        for (Numbered { record, .. }, gone) in records.iter().zip(&mut gone) {
            *gone |= needs(record).flatten().is_some_and(|value| values.contains(&value));
            values.extend(record.written().filter(|_| *gone));
        }
    }
    let left: Vec<_> = records.iter().zip(&gone).filter(|(_, gone)| !**gone).map(|(n, _)| *n).collect();
    for at in part.filter(|at| is_delete(*at)) {
        gone[at] = !may_explain(&records[at].record, &left);
    }
    records.iter().zip(&gone).filter(|(_, gone)| !**gone).map(|(n, _)| *n).collect()
}

/// Returns the value that the key must hold for the record to take effect, if it matters.
fn needs(record: &Record) -> Option<Option<u64>> {
    match (record.operation, record.outcome) {
        (Operation::CompareAndSet { expected, .. }, Outcome::Unknown) => Some(expected),
        _ => record.observed(),
    }
}

/// Returns whether one of `records` may have observed the absence that `delete` caused.
fn may_explain(delete: &Record, records: &[Numbered]) -> bool {
    let later = |n: &&Numbered| n.record.written().is_some() && is_before(delete, &n.record);
    let known = |n: &Numbered| n.record.completed.filter(|_| n.record.outcome != Outcome::Unknown);
    let overwritten = records.iter().filter(later).filter_map(known).min().unwrap_or(u64::MAX);
    let may_find = |r: &Record| needs(r) == Some(None) && !is_before(r, delete) && r.invoked <= overwritten;
    delete.outcome != Outcome::Failed && records.iter().any(|n| may_find(&n.record))
}

fn is_before(a: &Record, b: &Record) -> bool {
    a.outcome != Outcome::Unknown && a.completed.is_some_and(|at| at < b.invoked)
}

/// Adds the writers of observed values to the core, even those that failed or came too late, since a reader
/// will look for them.
fn add_writers(records: &[Numbered], core: &mut Vec<Numbered>) {
    core.retain(|n| n.record.outcome != Outcome::Failed);
    let is_there = |value: &u64| core.iter().any(|n| n.record.written() == Some(*value));
    let observed = core.iter().filter_map(|n| n.record.observed().flatten());
    let unexplained: Vec<u64> = observed.filter(|value| !is_there(value)).collect();
    let writes =
        |n: &&Numbered| n.record.operation.written().is_some_and(|value| unexplained.contains(&value));
    core.extend(records.iter().filter(writes));
    core.sort_by_key(|n| (n.record.invoked, n.number));
}

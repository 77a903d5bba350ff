//! Turns the records of one key into a search problem without unknown outcomes.
//!
//! Values are unique, so an operation that observes a value proves that the writer of that value took effect before
//! the observer completed. This settles almost all unknown outcomes before the search begins:
//!
//! - An unknown write or compare-and-set whose value is observed *must* take effect, by a known deadline.
//! - One whose value is never observed can be left out. In any order that contains it, nothing finds its value
//!   before the next change, so the order is just as valid without it. (A later unknown compare-and-set might then
//!   match, but that one can be left out as well.)
//! - Only unknown deletes stay optional, because absence does not tell who caused it.

use super::{Numbered, Operation, Outcome};

/// The state of a key: [`ABSENT`], or one more than the position of the [`Op`] that wrote the value.
pub(super) type State = usize;
/// The key is absent, which is also the initial state.
pub(super) const ABSENT: State = 0;

/// An operation that takes effect once, at one instant.
#[derive(Clone, Copy, Debug)]
pub(super) struct Op {
    /// Position of its record among the records that were resolved.
    pub record: usize,
    /// The earliest time at which it takes effect.
    pub invoked: u64,
    /// The latest time at which it takes effect; `None` if it may also never do so.
    pub deadline: Option<u64>,
    /// The state in which it takes effect; `None` for any state.
    pub needs: Option<State>,
    /// The state that it leaves behind; `None` if it changes nothing.
    pub sets: Option<State>,
}

/// The problem: find an order of these operations in which each one finds the state it needs.
#[derive(Debug)]
pub(super) struct Problem {
    /// The operations, in the order of their invocations.
    pub ops: Vec<Op>,
    /// Upper bound (exclusive) of the state numbers, including the state that is never reached.
    pub states: usize,
}

/// An operation whose required value has not been traced to its writer yet.
struct Draft {
    record: usize,
    deadline: Option<u64>,
    needs: Option<Option<u64>>,
    /// The outcome contradicts itself, so the operation can never be placed.
    absurd: bool,
}

/// Converts the records of one key.
pub(super) fn resolve(records: &[Numbered]) -> Problem {
    let mut drafts: Vec<Draft> = (0..records.len()).filter_map(|at| draft(records, at)).collect();
    drafts.sort_by_key(|d| records[d.record].record.invoked);

    let mut writers: Vec<(u64, usize)> = (drafts.iter().enumerate())
        .filter_map(|(at, d)| Some((records[d.record].record.written()?, at)))
        .collect();
    writers.sort_unstable();
    let writer = |value: u64| {
        let at = writers.binary_search_by_key(&value, |w| w.0).ok()?;
        Some(writers[at].1)
    };

    set_deadlines(&mut drafts, writer);
    let is_delete = |d: &Draft| matches!(records[d.record].record.operation, Operation::Delete);
    let absence_matters = drafts.iter().any(|d| d.deadline.is_some() && d.needs == Some(None));
    let keep = |d: &Draft| d.deadline.is_some() || (is_delete(d) && absence_matters);

    // States are numbered by the position of their writer among the operations that are kept.
    let mut kept = 0;
    let state_of: Vec<State> = drafts
        .iter()
        .map(|d| {
            kept += usize::from(keep(d));
            kept
        })
        .collect();
    let never = kept + 1;
    let needed = |d: &Draft| match d.needs? {
        _ if d.absurd => Some(never),
        None => Some(ABSENT),
        Some(value) => Some(writer(value).map_or(never, |at| state_of[at])),
    };
    let ops = (drafts.iter().enumerate())
        .filter(|(_, d)| keep(d))
        .map(|(at, d)| Op {
            record: d.record,
            invoked: records[d.record].record.invoked,
            deadline: d.deadline,
            needs: needed(d),
            sets: if is_delete(d) { Some(ABSENT) } else { changes(records, d).then(|| state_of[at]) },
        })
        .collect();
    Problem { ops, states: never + 1 }
}

fn changes(records: &[Numbered], draft: &Draft) -> bool {
    records[draft.record].record.written().is_some()
}

/// Returns `None` if the record carries no information.
fn draft(records: &[Numbered], at: usize) -> Option<Draft> {
    let record = &records[at].record;
    let (deadline, needs) = match (record.outcome, record.operation) {
        (Outcome::Failed, _) | (Outcome::Unknown, Operation::Read) => return None,
        (Outcome::Unknown, Operation::CompareAndSet { expected, .. }) => (None, Some(expected)),
        (Outcome::Unknown, _) => (None, None),
        _ => (record.completed, record.observed()),
    };
    let absurd = match (record.outcome, record.operation) {
        (Outcome::CasFailed { actual }, Operation::CompareAndSet { expected, .. }) => actual == expected,
        _ => false,
    };
    Some(Draft { record: at, deadline, needs, absurd })
}

/// Propagates deadlines: the writer of a value took effect before each observer of that value completed.
fn set_deadlines(drafts: &mut [Draft], writer: impl Fn(u64) -> Option<usize>) {
    for start in 0..drafts.len() {
        let Some(limit) = drafts[start].deadline else { continue };
        let mut at = start;
        while let Some(before) = drafts[at].needs.flatten().and_then(&writer) {
            if drafts[before].deadline.is_some_and(|deadline| deadline <= limit) {
                break;
            }
            drafts[before].deadline = Some(limit);
            at = before;
        }
    }
}

//! Replays an order against a plain register. Every order that the search finds is confirmed here, by code
//! that does not know how it was found.

use super::{Numbered, Operation, Outcome};

/// Replays `order`, which lists positions in `records`, and returns the final value of the key. Returns an
/// error if the outcome of an operation contradicts the state, or if the order contradicts real time.
pub(super) fn replay(records: &[Numbered], order: &[usize]) -> Result<Option<u64>, String> {
    let mut held: Option<u64> = None;
    let mut latest_call = 0;
    for Numbered { number, record } in order.iter().map(|at| &records[*at]) {
        latest_call = latest_call.max(record.invoked);
        let known = record.outcome != Outcome::Unknown;
        if known && record.completed.is_none_or(|at| at < latest_call) {
            return Err(format!("record {number} completed before an earlier one was invoked"));
        }
        let (matches, after) = match record.operation {
            Operation::Write { value } => (!known || record.outcome == Outcome::Written, Some(value)),
            Operation::Delete => (!known || record.outcome == Outcome::Written, None),
            Operation::Read => (record.outcome == Outcome::Value(held), held),
            Operation::CompareAndSet { expected, new } if held == expected => {
                (!known || record.outcome == Outcome::Swapped, Some(new))
            }
            Operation::CompareAndSet { .. } => {
                (!known || record.outcome == Outcome::CasFailed { actual: held }, held)
            }
        };
        if !matches {
            return Err(format!("record {number} contradicts the state {held:?}"));
        }
        held = after;
    }
    Ok(held)
}

/// Like [`replay`], and also checks that every operation with a known outcome is placed and that none is
/// placed twice.
pub(super) fn confirm(records: &[Numbered], order: &[usize]) -> Result<(), String> {
    let mut placed = vec![false; records.len()];
    for at in order {
        if std::mem::replace(&mut placed[*at], true) {
            return Err(format!("record {} is placed twice", records[*at].number));
        }
    }
    let must = |n: &Numbered| !matches!(n.record.outcome, Outcome::Failed | Outcome::Unknown);
    match records.iter().zip(&placed).find(|(n, placed)| must(n) && !**placed) {
        Some((n, _)) => Err(format!("record {} is not placed", n.number)),
        None => replay(records, order).map(drop),
    }
}

//! Metrics of what the leaders on a node have done for transactions.

use std::fmt;

use store::command::transaction::TransactionCounters;

use super::page::{Labels, Page};

pub(super) fn write(page: &mut Page<'_>, counters: &TransactionCounters) -> fmt::Result {
    let commits = [("one", counters.commits_in_one_range), ("several", counters.commits_across_ranges)];
    let commits = commits.map(|(ranges, value)| (vec![("ranges", ranges.to_owned())], value as f64));
    page.counters("transaction_commits", "Proposed writes that depend on reads or span ranges", commits)?;
    let events = [
        ("conflicts", "Writes that failed because a key had changed since it was read", counters.conflicts),
        (
            "repeats",
            "Commits whose snapshot is newer than their age: repeats, and those after a locking read",
            counters.repeats,
        ),
        ("restarts", "Commits over several ranges that started over inside the cluster", counters.restarts),
        ("waits", "Times that a request began to wait for a lock or a claim", counters.waits),
        ("timeouts", "Requests refused as busy after waiting for three election timeouts", counters.timeouts),
        ("locks_left", "Locks that stayed so long that their range asked about them", counters.locks_left),
        ("locks_cleared", "Locks that were resolved after they had been left", counters.locks_cleared),
        ("claims_expired", "Claims that nobody released in time", counters.claims_expired),
        ("intents_staged", "Locks and changes of single keys that were staged", counters.intents_staged),
        ("intents_committed", "Staged changes that were turned into versions", counters.intents_committed),
        ("intents_discarded", "Intents that were removed without a version", counters.intents_discarded),
        (
            "locked_out",
            "Requests refused because of a row lock, or of the staged lock of an open transaction",
            counters.locked_out,
        ),
        ("rows_locked", "Row locks that were granted", counters.rows_locked),
        (
            "row_locks_expired",
            "Row locks that nobody renewed or released in time",
            counters.row_locks_expired,
        ),
    ];
    events.into_iter().try_for_each(|(name, help, value)| {
        page.counters(&format!("transaction_{name}"), help, [(Labels::new(), value as f64)])
    })
}

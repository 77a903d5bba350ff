//! Changes materialized views along with their table.

use sql_functions::Environment;
use sql_ir::ViewRules;
use sql_txn::Transaction;
use sql_types::{Result, Value};

/// Replaces what the first of two whole rows contributes to a view by what the second does.
pub fn maintain_view(
    view: &ViewRules,
    rows: [Option<&[Value]>; 2],
    transaction: &mut Transaction,
    environment: &dyn Environment,
) -> Result<()> {
    let [old, new] = rows.map(|row| row.map_or(Ok(None), |row| view.entry(row, environment)));
    let (old, new) = (old?, new?);
    if old == new {
        return Ok(());
    }
    for (entry, is_old) in [(old, true), (new, false)] {
        match entry {
            None => {}
            Some((group, counters)) if view.is_grouped => {
                transaction.add_to_group(&group, &counters, is_old)?
            }
            Some((key, _)) if is_old => transaction.delete(key)?,
            Some((key, value)) => transaction.put(key, value)?,
        }
    }
    Ok(())
}

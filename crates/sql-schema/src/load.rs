//! Gives a table the rows that a large `COPY` has loaded.

use std::sync::Arc;

use sql_exec::Runtime;
use sql_txn::Load;
use sql_types::Result;

use crate::Request;
use crate::change::Change;
use crate::rows::Scan;

/// Returns false if the table has changed since the load began, or has got rows.
pub async fn adopt_load(load: &Arc<Load>, runtime: &mut Runtime<'_>) -> Result<bool> {
    if !runtime.transaction.adopt_load(load).await? {
        return Ok(false);
    }
    let (table, mut notices) = (load.table(), Vec::new());
    let mut change = Change::new(Request::default(), runtime, &mut notices);
    change.draft.move_storage(&*change.table(table.id)?, table.primary.storage)?;
    change.draft.flush(change.transaction)?;
    let _hold = change.transaction.hold().await?;
    for key in &table.foreign_keys {
        change.test_foreign_key(table, key, Scan::new(&change, table).untested()).await?;
    }
    Ok(true)
}

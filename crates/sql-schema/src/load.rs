//! Gives a table the rows that a large `COPY` has loaded.

use std::sync::Arc;

use sql_exec::Runtime;
use sql_txn::Load;
use sql_types::Result;

use crate::change::SchemaChange;
use crate::rows::{Reading, Scan};
use crate::{Request, foreign_key};

/// Returns false if the table has changed since the load began, or has got rows.
pub async fn adopt_load(load: &Arc<Load>, runtime: &mut Runtime<'_>) -> Result<bool> {
    if !runtime.transaction.adopt_load(load).await? {
        return Ok(false);
    }
    let (table, mut notices) = (load.table(), Vec::new());
    let change = &mut SchemaChange::new(Request::default(), runtime, &mut notices);
    let old = change.table(table.id)?;
    change.draft_mut().move_storage(&old, table.primary.storage)?;
    change.flush()?;
    for key in &table.foreign_keys {
        foreign_key::test_foreign_key(change, table, key, Scan::new(change, table).with(Reading::Loaded))
            .await?;
    }
    Ok(true)
}

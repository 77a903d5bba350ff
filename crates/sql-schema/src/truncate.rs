//! `TRUNCATE`, which takes the same time for any number of rows.

use std::collections::BTreeSet;

use pg_query::NodeEnum as N;
use pg_query::protobuf::{DropBehavior, TruncateStmt};
use sql_catalog::Privileges;
use sql_types::{Result, error};

use crate::change::SchemaChange;
use crate::sequence::owned_by;
use crate::syntax::malformed;
use crate::{lookup, owner, rows, sequence};

pub(crate) async fn truncate(change: &mut SchemaChange<'_>, statement: &TruncateStmt) -> Result<()> {
    let mut tables = BTreeSet::new();
    for node in &statement.relations {
        let Some(N::RangeVar(relation)) = &node.node else { return Err(malformed()) };
        tables.insert(lookup::table_with(change, Privileges::TRUNCATE, relation)?);
    }
    let mut queue: Vec<_> = tables.iter().copied().collect();
    while let Some(id) = queue.pop() {
        let table = change.table(id)?;
        for &child in table.referenced_by.iter().filter(|child| tables.insert(**child)) {
            let name = &change.draft().table(child)?.name;
            if statement.behavior() != DropBehavior::DropCascade {
                return Err(error!(
                    FEATURE_NOT_SUPPORTED,
                    "cannot truncate a table referenced in a foreign key constraint"
                )
                .with_detail(format!("Table \"{name}\" references \"{}\".", table.name))
                .with_hint(format!(
                    "Truncate table \"{name}\" at the same time, or use TRUNCATE ... CASCADE."
                )));
            }
            owner::require(change, child, Privileges::TRUNCATE)?;
            change.notice(format!("truncate cascades to table \"{name}\""), None);
            queue.push(child);
        }
    }
    for id in tables {
        change.check_settled(id, "TRUNCATE")?;
        let table = change.table(id)?;
        rows::replace_storage(change, &table).await?;
        if statement.restart_seqs {
            for sequence in owned_by(change.draft(), id) {
                owner::require_owner(change, sequence)?;
                sequence::restart_sequence(change, sequence, change.draft().sequence(sequence)?.start)
                    .await?;
            }
        }
    }
    Ok(())
}

//! `TRUNCATE`, which takes the same time for any number of rows.

use std::collections::BTreeSet;

use pg_query::NodeEnum as N;
use pg_query::protobuf::{DropBehavior, TruncateStmt};
use sql_catalog::Privileges;
use sql_types::{Result, error};

use crate::change::Change;
use crate::sequence::owned_by;
use crate::syntax::malformed;

impl Change<'_> {
    pub async fn truncate(&mut self, statement: &TruncateStmt) -> Result<()> {
        let mut tables = BTreeSet::new();
        for node in &statement.relations {
            let Some(N::RangeVar(relation)) = &node.node else { return Err(malformed()) };
            tables.insert(self.table_with(Privileges::TRUNCATE, relation)?);
        }
        let mut queue: Vec<_> = tables.iter().copied().collect();
        while let Some(id) = queue.pop() {
            let table = self.table(id)?;
            for &child in table.referenced_by.iter().filter(|child| tables.insert(**child)) {
                let name = &self.draft.table(child)?.name;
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
                self.require(child, Privileges::TRUNCATE)?;
                self.notice(format!("truncate cascades to table \"{name}\""), None);
                queue.push(child);
            }
        }
        for id in tables {
            self.check_settled(id, "TRUNCATE")?;
            let table = self.table(id)?;
            self.replace_storage(&table).await?;
            if statement.restart_seqs {
                for sequence in owned_by(&self.draft, id) {
                    self.require_owner(sequence)?;
                    self.restart_sequence(sequence, self.draft.sequence(sequence)?.start).await?;
                }
            }
        }
        Ok(())
    }
}

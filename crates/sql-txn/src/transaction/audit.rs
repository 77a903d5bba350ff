//! Compares the counters and the catalog with the stored data, for `kv_check` and `kv_repair`.

use std::sync::Arc;

use sql_types::{Oid, Result};

use super::Transaction;
use crate::Findings;
use crate::database::Survey;

impl Transaction {
    /// Looks at the committed rows of some tables. With `all_keys`, it also looks for keys that belong to no table.
    pub async fn audit(&mut self, tables: &[Oid], all_keys: bool) -> Result<Findings> {
        let survey = self.survey(Some(tables), all_keys).await?;
        self.database.findings(&survey).await
    }

    /// Mends what an audit of everything finds, and returns that. This is no part of the transaction.
    pub async fn repair(&mut self) -> Result<Findings> {
        self.check_may_write()?;
        self.database.secure_counters().await?;
        let survey = self.survey(None, true).await?;
        let findings = self.database.findings(&survey).await?;
        self.database.mend_and_discard(&survey).await.map(|()| findings)
    }

    async fn survey(&mut self, tables: Option<&[Oid]>, all_keys: bool) -> Result<Survey> {
        self.confirm().await?;
        let (snapshot, base) = (self.snapshot().await?, &self.this.base);
        let catalog = self.this.ahead.clone().unwrap_or_else(|| Arc::new(base.committed(base.version())));
        // A large commit writes its rows before it publishes their descriptors.
        if catalog.lock().is_some() {
            return Err(self.wait_for_unlock());
        }
        let mut survey = Survey::new(&self.database, catalog, Some(snapshot));
        if all_keys {
            survey.read_keys().await?;
        }
        survey.read_tables(tables, true).await.map(|()| survey)
    }
}

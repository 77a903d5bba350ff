//! Tells how long records have stayed the same. A gateway counts its own rounds, so clocks need not agree.

use std::collections::BTreeMap;

use bytes::Bytes;
use sql_types::Result;

use super::Database;
use crate::Span;

/// The value of each key with some prefix, and the number of rounds for which it has not changed.
#[derive(Default)]
pub struct Records(BTreeMap<Bytes, (Bytes, u32)>);

impl Records {
    /// Reads them for another round. A failure starts the count anew, because their owners may not get through either.
    pub async fn read(&mut self, database: &Database, prefix: &'static [u8]) -> Result<()> {
        let (earlier, mut rest) = (std::mem::take(&mut self.0), Some(Span::prefix(prefix)));
        while let Some(span) = rest {
            let (page, _) = database.store().scan(span, false, usize::MAX, None).await?;
            for (key, value) in page.rows {
                let before = earlier.get(&key).filter(|(before, _)| *before == value);
                self.0.insert(key, (value, before.map_or(0, |(_, rounds)| rounds.saturating_add(1))));
            }
            rest = page.rest;
        }
        Ok(())
    }

    /// Returns each key with its value and its rounds.
    #[must_use]
    pub fn all(&self) -> &BTreeMap<Bytes, (Bytes, u32)> {
        &self.0
    }
}

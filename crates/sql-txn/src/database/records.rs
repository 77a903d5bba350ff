//! Tells how long records have stayed the same. A gateway counts its own rounds, so clocks need not agree.

use std::collections::BTreeMap;

use bytes::Bytes;
use sql_types::Result;

use super::Database;
use crate::Span;

/// What is known of each key with some prefix, such as its value, and the number of rounds for which it has not changed.
#[derive(Default)]
pub struct Records<T = Bytes>(BTreeMap<Bytes, (T, u32)>);

impl Records {
    /// Reads them for another round. A failure starts the count anew, because their owners may not get through either.
    pub async fn read(&mut self, database: &Database, prefix: &'static [u8]) -> Result<()> {
        let mut present = BTreeMap::new();
        let result = scan(database, prefix, |key, value| _ = present.insert(key, value)).await;
        self.count(present);
        result
    }
}

impl<T: PartialEq> Records<T> {
    /// Counts a round that has found these.
    pub(super) fn count(&mut self, present: BTreeMap<Bytes, T>) {
        let counted = present.into_iter().map(|(key, value)| {
            let before = self.0.get(&key).filter(|(before, _)| *before == value);
            (key, (value, before.map_or(0, |(_, rounds)| rounds.saturating_add(1))))
        });
        self.0 = counted.collect();
    }

    /// Returns each key with its value and its rounds.
    #[must_use]
    pub fn all(&self) -> &BTreeMap<Bytes, (T, u32)> {
        &self.0
    }
}

/// Passes each key with a prefix to `take`, with its present value.
pub(super) async fn scan(
    database: &Database,
    prefix: &'static [u8],
    mut take: impl FnMut(Bytes, Bytes),
) -> Result<()> {
    let mut rest = Some(Span::prefix(prefix));
    while let Some(span) = rest {
        let (page, _) = database.store().scan(span, false, usize::MAX, None).await?;
        page.rows.into_iter().for_each(|(key, value)| take(key, value));
        rest = page.rest;
    }
    Ok(())
}

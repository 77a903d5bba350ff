//! Finds the duplicates among sorted entries. They are either neighbours, or one of them is stored already.

use bytes::Bytes;
use sql_spill::Sorted;
use sql_types::Result;

use crate::mutant::{Mutant, planted};
use crate::span::after;
use crate::{Span, Store};

/// Sorted entries on their way into storage that nobody else writes.
pub(super) struct Merging {
    sorted: Sorted,
    previous: Vec<u8>,
    /// The last page of the stored keys, which has all from the previous key up to `read_until`.
    stored: Vec<Bytes>,
    read_until: Bytes,
}

/// What has become of an entry.
pub(super) enum Next {
    Entry(Bytes, Bytes),
    /// It is the same as the one before.
    Repeated,
    /// Two rows have this key.
    Duplicate(Bytes),
}

impl Merging {
    pub fn new(sorted: Sorted) -> Self {
        let (previous, stored, read_until) = Default::default();
        Self { sorted, previous, stored, read_until }
    }

    /// Returns the key of the next entry, if there is one.
    pub fn key(&self) -> Option<&[u8]> {
        self.sorted.key()
    }

    /// Takes that entry. Its storage has no key above `highest`.
    pub async fn next(&mut self, highest: &[u8], store: &dyn Store) -> Result<Next> {
        let key = Bytes::copy_from_slice(self.sorted.key().unwrap_or_default());
        let value = self.sorted.pop()?.and_then(|(_, value)| value).unwrap_or_default();
        if key == self.previous {
            let is_harmless = value.is_empty() || planted(Mutant::LoadMissesNeighbours);
            return Ok(if is_harmless { Next::Repeated } else { Next::Duplicate(key) });
        }
        key[..].clone_into(&mut self.previous);
        if !value.is_empty() && key <= highest && !planted(Mutant::LoadMissesEarlierBatches) {
            while key >= self.read_until {
                let span = Span { start: key.clone(), end: after(highest) }.fit(store.limits().key_bytes);
                let page = store.scan_keys(span.clone(), usize::MAX).await?;
                self.stored = page.rows.into_iter().map(|(key, _)| key).collect();
                self.read_until = page.rest.map_or(span.end, |rest| rest.start);
            }
            if self.stored.binary_search(&key).is_ok() {
                return Ok(Next::Duplicate(key));
            }
        }
        Ok(Next::Entry(key, value))
    }
}

//! Rows that do not fit into one value of the store.
//!
//! Such a row is stored as a [`Stub`], and its largest values as *chunks* under keys that follow from the row's key. The
//! transaction keeps the row whole until its commit, and reads put it together again. So other code never sees a stub.

use bytes::Bytes;
use sql_catalog::{Build, ColumnId, Target, keys};
use sql_spill::Sorter;
use sql_types::row::{Pointer, Stub};
use sql_types::{Error, Result, bail};

use super::{Mark, Transaction};
use crate::mutant::{Mutant, planted};
use crate::{Change, Check, Limits, Span};

/// A chunk takes this fraction of a value of the store, which makes 256 KiB. The stored format depends on that size.
const CHUNK_SHARE: usize = 4;

/// Returns whether a key and its stored value are the stub of a row.
pub(super) fn is_stub(key: &[u8], value: &[u8]) -> bool {
    Stub::is_stub(value) && keys::storage_prefix_of(key).is_some() && !keys::is_chunk(key)
}

impl Transaction {
    /// Fails unless a value fits into the store, or is a row. A large row is noted for the commit.
    pub(super) fn admit_value(&mut self, key: &[u8], value: &[u8]) -> Result<()> {
        let (size, most) = (value.len(), self.database.limits().value_bytes);
        if size <= most {
            return Ok(());
        }
        if !self.holds_rows(key) {
            bail!(PROGRAM_LIMIT_EXCEEDED, "row is too big: size {size}, maximum size {most}");
        }
        self.note_large_row(key, None)
    }

    /// Returns whether a key belongs to the rows of a table. Only these are always read before they are replaced.
    fn holds_rows(&self, key: &[u8]) -> bool {
        let Some(table) = keys::table_of(key) else { return false };
        // A statement that creates a table or a storage has yet to put that into the catalog.
        let Ok(table) = self.catalog().table(table) else { return true };
        let built =
            table.builds.iter().filter(|build| matches!(build.target, Target::View(_))).map(Build::id);
        let mut views = table.views.iter().map(|view| view.storage).chain(built);
        views.all(|storage| !key.starts_with(&keys::storage_prefix(table.id, storage)))
    }

    /// Notes the pointers that a key has at the snapshot, or with `None` that the transaction has given it a large row.
    fn note_large_row(&mut self, key: &[u8], stub: Option<&[u8]>) -> Result<()> {
        self.this.large_rows.get_or_insert_with(|| Sorter::new(self.workspace.clone())).push(key, 0, stub)
    }

    /// Returns the row of a stub that was read at a timestamp, with some of its columns or with all.
    pub(super) async fn whole_row(
        &mut self,
        key: &[u8],
        stored: Bytes,
        columns: Option<&[ColumnId]>,
        at: Option<u64>,
    ) -> Result<Bytes> {
        let (stub, mut memory) = (Stub::decode(&stored)?, self.workspace.budget.reserve());
        let mut wanted = stub.pointers.clone();
        self.note_large_row(key, Some(&Stub { pointers: wanted.clone(), inline: Bytes::new() }.encode()))?;
        wanted.retain(|pointer| columns.is_none_or(|columns| columns.contains(&pointer.column)));
        memory.grow(wanted.iter().map(|pointer| pointer.length).sum())?;
        let (mut row, places) = stub.with_room_for(&wanted)?;
        let store = self.database.store();
        for (pointer, start) in places {
            let (value, mut filled) = (&mut row[start..start + pointer.length], 0);
            let mut rest = Some(Span::prefix(keys::chunks(key, pointer.column)));
            while let Some(span) = rest {
                let at = at.filter(|_| !planted(Mutant::ChunksAreReadInPresent));
                let (page, _) = store.scan(span, false, usize::MAX, at).await?;
                for (_, chunk) in page.rows {
                    value.get_mut(filled..filled + chunk.len()).ok_or_else(damaged)?.copy_from_slice(&chunk);
                    filled += chunk.len();
                }
                rest = page.rest;
            }
            if !pointer.matches(value) {
                return Err(damaged());
            }
        }
        Ok(row.into())
    }

    /// Replaces the large rows among the writes by their stubs and chunks, and deletes the chunks that are no longer used.
    /// Afterwards, the attempt must not read any more.
    pub(super) async fn store_large_rows(&mut self) -> Result<()> {
        let Some(sorter) = self.this.large_rows.take() else { return Ok(()) };
        let (mut sorted, limits, now) = (sorter.finish()?, self.database.limits(), self.this.now);
        while let Some(key) = sorted.key().map(Bytes::copy_from_slice) {
            let mut old = None;
            while sorted.key() == Some(&key) {
                old = sorted.pop()?.and_then(|(_, stub)| stub).or(old);
            }
            if let Some(row) = self.this.writes.get(&key, Mark::LATEST)? {
                // Its statements may have seen several versions of the row. The one that it replaces is locked.
                if self.is_weak()
                    && !self.is_new(&key)
                    && self.this.expected.get(&key)? != Some(Check::Absent)
                {
                    old = self
                        .database
                        .store()
                        .get(key.clone(), None)
                        .await?
                        .value
                        .filter(|value| is_stub(&key, value));
                }
                let old = old.as_ref().map(Stub::decode).transpose()?.map(|stub| stub.pointers);
                let changes = changes_of_row((key, row), &old.unwrap_or_default(), limits)?;
                changes.into_iter().try_for_each(|(key, change)| self.this.writes.set(key, change, now))?;
            }
        }
        Ok(())
    }
}

/// Returns the changes of the store that set or delete a row, whose key had a stub with the `old` pointers.
pub(super) fn changes_of_row((key, row): Change, old: &[Pointer], limits: Limits) -> Result<Vec<Change>> {
    let chunk_bytes = limits.value_bytes / CHUNK_SHARE;
    let (stored, new, values) = match row {
        Some(row) if row.len() > limits.value_bytes => {
            let (stub, values) = Stub::split(&row, chunk_bytes)?;
            (Some(stub.encode()), stub.pointers, values)
        }
        row => (row, Vec::new(), Vec::new()),
    };
    let chunk_key = |pointer: &Pointer, number: usize| {
        Bytes::from([&keys::chunks(&key, pointer.column)[..], &(number as u32).to_be_bytes()].concat())
    };
    let mut changes = Vec::new();
    // A later change of the same key replaces an earlier one.
    for pointer in old.iter().filter(|pointer| !new.contains(pointer) && !planted(Mutant::OldChunksStay)) {
        changes.extend(
            (0..pointer.length.div_ceil(chunk_bytes)).map(|number| (chunk_key(pointer, number), None)),
        );
    }
    for (pointer, value) in new.iter().zip(values).filter(|(pointer, _)| !old.contains(pointer)) {
        let chunks = value.chunks(chunk_bytes).map(|chunk| Some(value.slice_ref(chunk)));
        changes.extend(chunks.enumerate().map(|(number, chunk)| (chunk_key(pointer, number), chunk)));
    }
    changes.push((key, stored));
    Ok(changes)
}

fn damaged() -> Error {
    Error::corrupt("a large value")
}

//! What a transaction below SERIALIZABLE still depends on once its statements have ended.
//!
//! Its locks normally keep all of this true. Testing it at the commit keeps the data right even if a lock is lost, or if a
//! schema change has taken none. Each entry has the first mark that sees it, so that savepoints can undo it.

use std::collections::BTreeMap;

use sql_catalog::{Catalog, Object, TableMode};
use sql_types::{Oid, Result};

use super::{Mark, Temporary, Transaction};
use crate::mutant::{Mutant, planted};
use crate::{Snapshot, Span};

/// How many spans are kept of what one schema change has read.
const SPANS_PER_STATEMENT: usize = 16;

#[derive(Default)]
pub(super) struct Earlier {
    /// What schema changes have read, each with its snapshot.
    reads: Vec<(Span, u64, Mark)>,
    /// The point since which the transaction has collected the reads that are not here yet.
    collecting_since: Mark,
    /// Keeps the first of those snapshots from getting too old.
    held: Option<Snapshot>,
    /// The catalog that they have looked things up in, with their footprint.
    pub catalog: Option<Catalog>,
    /// The tables that it has written, which must stay [alike](is_written_alike).
    pub written: BTreeMap<Oid, Mark>,
    /// The storages whose keys it has locked or relied on, with their tables. Those must stay in use.
    storages: BTreeMap<(Oid, Oid), Mark>,
}

impl Earlier {
    pub fn reads(&self) -> impl ExactSizeIterator<Item = (&Span, u64)> {
        self.reads.iter().map(|(span, since, _)| (span, *since))
    }
}

impl Transaction {
    /// Notes that the running statement relies on what it locks or reads in a storage of a table.
    pub async fn rely_on(&mut self, table: Oid, storage: Oid) -> Result<()> {
        if self.is_weak() && !self.this.earlier.storages.contains_key(&(table, storage)) {
            self.this.earlier.storages.insert((table, storage), self.this.now);
            self.use_tables(&[(table, TableMode::RowShare)]).await?;
        }
        Ok(())
    }

    /// Sets aside the reads so far with their snapshot, so that later ones can have another.
    pub(super) fn retire_reads(&mut self) {
        let (this, most) = (&mut self.this, self.database.limits().operations / 4);
        let mark = std::mem::replace(&mut this.earlier.collecting_since, this.now);
        let Some(snapshot) = this.snapshot.filter(|_| this.reads.spans().len() > 0) else { return };
        let Earlier { reads, held, .. } = &mut this.earlier;
        held.get_or_insert_with(|| self.database.snapshot(snapshot));
        this.reads.coarsen(SPANS_PER_STATEMENT);
        reads.extend(this.reads.spans().map(|span| (span, snapshot, mark)));
        this.reads.clear();
        // They have to fit into a commit. Testing them from an earlier snapshot can only cause needless conflicts.
        if reads.len() > most.max(1) {
            let (since, mark) =
                reads.iter().fold((snapshot, mark), |(a, b), (_, since, mark)| (a.min(*since), b.min(*mark)));
            reads.drain(..).for_each(|(span, ..)| this.reads.add(span));
            this.reads.coarsen(most / 2);
            reads.extend(this.reads.spans().map(|span| (span, since, mark)));
            this.reads.clear();
        }
    }

    /// Forgets what only the statements after a mark depend on.
    pub(super) fn forget_after(&mut self, mark: Mark) {
        let Earlier { reads, catalog, written, storages, .. } = &mut self.this.earlier;
        if reads.extract_if(.., |(.., made)| *made > mark).count() > 0 {
            self.this.temporary.iter_mut().for_each(Temporary::forget_record);
        }
        written.retain(|_, made| *made <= mark);
        storages.retain(|_, made| *made <= mark);
        catalog.take_if(|_| self.this.edits.is_none());
    }

    /// Returns whether another catalog leaves its earlier statements valid.
    pub(super) fn earlier_fit(&self, other: &Catalog) -> bool {
        let Earlier { catalog, written, storages, .. } = &self.this.earlier;
        if written.is_empty() && storages.is_empty() && catalog.is_none() {
            return true;
        }
        // A lookup here would make the footprint stricter.
        let base = &self.this.base.untracked();
        let other = &base.moved_to(other, []);
        let has = |catalog: &Catalog, (table, storage): &(Oid, Oid)| {
            catalog.table(*table).is_ok_and(|table| table.storages().any(|own| own == *storage))
        };
        (written.keys().all(|table| is_written_alike(*table, base, other))
            || planted(Mutant::WrittenTableMayChange))
            && storages.keys().all(|storage| has(other, storage) || !has(base, storage))
            && catalog.as_ref().is_none_or(|catalog| catalog.agrees_with(other))
    }
}

/// Returns whether the writers of a table would do the same with a later catalog.
pub(super) fn is_written_alike(table: Oid, earlier: &Catalog, later: &Catalog) -> bool {
    let is_alike = match (earlier.object(table), later.object(table)) {
        (Some(Object::Table(a)), Some(Object::Table(b))) => a.is_written_like(b),
        (a, b) => a == b,
    };
    is_alike && keys_to(earlier, table) == keys_to(later, table)
}

/// Returns the ids of the foreign keys that refer to a table, including those that are being built.
fn keys_to(catalog: &Catalog, parent: Oid) -> Vec<Oid> {
    let children = catalog.table(parent).into_iter().flat_map(|parent| &parent.referenced_by);
    let keys = children.filter_map(|child| catalog.table(*child).ok()).flat_map(|child| &child.foreign_keys);
    let keys = keys.filter(|key| key.parent == parent).map(|key| key.id);
    keys.chain(catalog.pending_keys_to(parent).map(|(_, build)| build.id())).collect()
}

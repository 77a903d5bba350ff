//! Moves a try to a later catalog, if the schema changes in between have missed its footprint.
//!
//! The try has then done exactly what it would have done with that catalog, so it need not be replayed.

use std::sync::Arc;

use sql_catalog::{Catalog, keys};
use sql_types::Result;

use super::Transaction;
use crate::database::version_is;
use crate::mutant::{Mutant, planted};
use crate::{Condition, Span, conflict};

/// How often a commit is rebased before the transaction starts over.
const MAX_REBASES: u32 = 16;

impl Transaction {
    /// Returns the condition that its catalog is still the present one.
    pub(super) fn guard(&mut self) -> Condition {
        let version = self.this.base.version();
        // The next schema change of a busy stream raises the barrier before it waits for a claim.
        let guard = match self.changes_schema() || self.this.rebases > 0 {
            true => version_is(version),
            false => self.database.catalogs().still(version),
        };
        self.this.relies_on_barrier = matches!(guard, Condition::BarrierAtMost(_));
        guard
    }

    /// Prepares for another commit after one with a [guard](Transaction::guard) was rejected. It fails with a conflict
    /// if the guard was not the reason, or if a schema change has met the footprint. Look nothing up afterwards.
    pub(super) async fn rebase(&mut self) -> Result<()> {
        let database = self.database.clone();
        let (catalogs, version) = (database.catalogs(), self.this.base.version());
        let seen = catalogs.probe().await?;
        let was_barred = self.this.relies_on_barrier && catalogs.barrier() > version;
        if seen.version == version && !was_barred || self.this.rebases == MAX_REBASES {
            return Err(conflict());
        }
        self.move_to(&*catalogs.reach(seen).await?)?;
        self.this.rebases += 1;
        if self.this.rebases > 1 && !planted(Mutant::ResentCommitTakesNoClaim) {
            // Schema changes follow each other faster than it catches up, so they have to wait for it.
            let priority = self.priority_from(self.this.snapshot.unwrap_or(seen.timestamp));
            let claim = self.want(Span::key(keys::VERSION.into()), !self.changes_schema());
            self.acquire(priority, Vec::from_iter(claim)).await;
            self.move_to(&*catalogs.present().await?)?;
        }
        Ok(())
    }

    /// Makes a catalog the base of its commit, unless that is no later than its own.
    pub(super) fn move_to(&mut self, later: &Catalog) -> Result<()> {
        if later.version() <= self.this.base.version() {
            return Ok(());
        }
        let is_same = |id| self.this.base.object(id) == later.object(id);
        let is_excused = planted(Mutant::ResentCommitIgnoresChanges)
            || planted(Mutant::RebasedSchemaChangeChecksOnlyWrites)
                && self.changes_schema()
                && self.changed_ids(false).into_iter().all(is_same);
        if !is_excused && !self.fits(later) {
            return Err(conflict());
        }
        self.switch_to(later);
        Ok(())
    }

    /// Notes that the snapshot has a later catalog than the one that the try has picked.
    pub(super) fn fall_behind(&mut self, later: Arc<Catalog>) -> Result<()> {
        if !self.fits(&later) {
            return Err(conflict());
        }
        self.this.ahead = Some(later);
        Ok(())
    }

    /// Fails with a conflict unless all lookups so far hold for the catalog of the snapshot. A running statement may go on
    /// with its clone of the earlier catalog, so that stays the base, and is checked each time, until no such clone is left.
    pub(super) fn catch_up(&mut self) -> Result<()> {
        let Some(later) = self.this.ahead.clone() else { return Ok(()) };
        if !self.fits(&later) && !planted(Mutant::LateLookupIsNotChecked) {
            return Err(conflict());
        }
        if self.this.base.footprint_holders() == 1 + usize::from(self.this.edits.is_some()) {
            self.switch_to(&later);
        }
        Ok(())
    }

    /// Returns whether the try would have done the same with another catalog. A lock changes how tables are read.
    pub(super) fn fits(&self, other: &Catalog) -> bool {
        let base = &self.this.base;
        (base.lock().is_none() && other.lock().is_none() || planted(Mutant::RebaseIgnoresLock))
            && base.agrees_with(other)
            && self.earlier_fit(other)
    }

    fn switch_to(&mut self, later: &Catalog) {
        let changed = self.changed_ids(false);
        if let Some(edits) = &mut self.this.edits {
            edits.catalog = edits.catalog.moved_to(later, changed);
        }
        (self.this.base, self.this.ahead) = (self.this.base.moved_to(later, []), None);
    }
}

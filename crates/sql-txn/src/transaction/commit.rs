//! The end of a try: it commits, or the transaction starts over.

use std::sync::Arc;

use bytes::Bytes;
use sql_catalog::keys;
use sql_types::{Result, SqlState};

use super::claims::MAX_CLAIMS;
use super::staging::Decision;
use super::{Attempt, ChangeLock, Mark, Transaction};
use crate::database::{Observation, version_changes};
use crate::mutant::{Mutant, planted};
use crate::{Check, Condition, Locker, Obstacle, Priority, Span, Write, conflict, too_large};

/// How often a commit takes other slots before the transaction starts over.
const SLOT_TRIES: u32 = 8;
/// How often a commit below SERIALIZABLE is sent. While it has its locks, only chance rejects it.
const WEAK_TRIES: u32 = 8;

impl Transaction {
    /// Commits, or only confirms if there is nothing to write. Do not drop the future. To roll back, drop `self`.
    ///
    /// After any error but `08007`, nothing was written and nothing will be.
    pub async fn commit(&mut self) -> Result<()> {
        if self.this.writes.is_empty() && self.this.edits.is_none() {
            self.confirm().await?;
            if self.has_locks() && !planted(Mutant::ReaderIgnoresLostLock) {
                Box::pin(self.vouch_for_locks(None)).await?;
            }
            return Ok(());
        }
        // The box keeps the future of a transaction that only reads small.
        Box::pin(self.commit_writes()).await
    }

    async fn commit_writes(&mut self) -> Result<()> {
        self.check_may_commit()?;
        self.leave();
        // From here on, it changes its writes in ways that no checkpoint could undo.
        if self.checkpoint.is_some() {
            self.take_checkpoint();
            self.this.is_conflict_final = true;
        }
        if self.changes_schema() {
            // Only a job has no locks yet.
            self.take_for_change(self.changed_tables(None, ChangeLock::BetweenWriters)).await?;
        }
        self.store_large_rows().await?;
        self.store_new_sequences()?;
        let revision = self.record_temporaries()?;
        let result = self.commit_changes().await;
        if let Some(revision) = revision {
            self.settle_revision(revision, &result);
        }
        // A job goes on with its next transaction, and nothing else would tell the store.
        if let Some(locker) = self.locker.clone().filter(|_| result.is_ok() && self.changes_schema()) {
            self.unlock_all();
            locker.settle().await;
        }
        result
    }

    async fn commit_changes(&mut self) -> Result<()> {
        if self.lacks_record() {
            self.read_record().await?;
        }
        // Without a checkpoint, it is better to start over than to test the same reads again.
        let is_tested = self.this.has_assumed || self.this.edits.is_some() && self.checkpoint.is_none();
        let mut tries = if self.is_weak() && !is_tested { WEAK_TRIES } else { 1 };
        loop {
            if self.is_weak() {
                self.renew_snapshot();
            }
            tries -= 1;
            match self.commit_once().await {
                Err(error) if error.state.is_conflict() => {
                    self.vouch_for_locks(None).await?;
                    if tries == 0 || self.this.needs_unlock {
                        return Err(error);
                    }
                }
                result => return result,
            }
        }
    }

    async fn commit_once(&mut self) -> Result<()> {
        self.move_to(&self.database.catalogs().cached())?;
        if self.staging.is_none() {
            match self.commit_rebasing(None).await {
                Err(error) if error.state == SqlState::PROGRAM_LIMIT_EXCEEDED && self.may_stage => {}
                result => return result,
            }
        }
        Box::pin(self.commit_staged()).await
    }

    async fn commit_staged(&mut self) -> Result<()> {
        let decision = self.stage().await?;
        self.move_to(&self.database.catalogs().cached())?;
        let result = self.commit_rebasing(Some(&decision)).await;
        if result.as_ref().is_err_and(|error| error.state.is_conflict()) {
            self.check_locks().await?;
        } else {
            self.staging = None;
        }
        result
    }

    /// Commits in one write, which may be the decision of a staged commit. Unrelated schema changes do not stop it.
    async fn commit_rebasing(&mut self, decision: Option<&Decision>) -> Result<()> {
        loop {
            match self.commit_at_once(decision).await {
                Ok(None) => return Ok(()),
                // Nothing may have changed afterwards, if the other transaction aborts or has only read.
                Ok(Some(obstacle)) => self.await_obstacle(obstacle).await?,
                Err(error) if error.state.is_conflict() => self.rebase().await?,
                Err(error) => return Err(error),
            }
        }
    }

    /// Returns the lock that is in the way, unless it has committed.
    async fn commit_at_once(&mut self, decision: Option<&Decision>) -> Result<Option<Obstacle>> {
        self.vouch_for_tables().await?;
        let (database, version) = (self.database.clone(), self.this.base.version());
        let write = match decision {
            Some(Decision { condition, change }) => Write {
                conditions: Vec::from_iter(condition.clone()),
                changes: vec![change.clone()],
                ..Write::default()
            },
            None => self.whole_write()?,
        };
        let next = match self.changes_schema() {
            true => Some(database.catalogs().announce(version).await?),
            false => None,
        };
        let guard = self.guard();
        let tests_version = matches!(guard, Condition::Is(..));
        let timestamp = match self.send(write, guard, next).await? {
            Ok(timestamp) => timestamp,
            Err(obstacle) => return Ok(Some(obstacle)),
        };
        match next.and_then(|next| self.committed_catalog(next)) {
            Some(catalog) => {
                if planted(Mutant::BarrierIsRaisedLate) {
                    let _ = database.catalogs().raise_barrier(catalog.version()).await;
                }
                database.catalogs().install(Arc::new(catalog), timestamp);
            }
            None => database.catalogs().saw(Observation { version, timestamp }),
        }
        self.forget_row_locks();
        // The write has ended the claims in its ranges.
        let Attempt { reads, writes, .. } = &mut self.this;
        self.claims.retain(|key, _| {
            !(tests_version && key == keys::VERSION
                || reads.contains(key)
                || writes.has_changed(key, None) == Ok(true))
        });
        self.release_claims();
        Ok(None)
    }

    /// Sends the write, with a `guard` against other schemas, and the `next` version if it changes the schema.
    async fn send(
        &mut self,
        mut write: Write,
        guard: Condition,
        next: Option<u64>,
    ) -> Result<Result<u64, Obstacle>> {
        let is_ignored = match guard {
            Condition::BarrierAtMost(_) => planted(Mutant::CommitIgnoresBarrier),
            _ => planted(Mutant::CommitIgnoresVersion),
        };
        let differences = self.take_differences(&mut write.changes);
        write.conditions.splice(..0, (!is_ignored).then_some(guard));
        write.conditions.extend(self.lock_conditions());
        write
            .changes
            .extend(next.into_iter().flat_map(|next| version_changes(self.this.base.version(), next)));
        (write.priority, write.frees_space) = (self.commit_priority(), self.frees_space());
        let mut tries = 0;
        loop {
            let (additions, mut write) = (self.additions(&differences, tries > 0).await?, write.clone());
            write.conditions.extend(additions.iter().filter_map(|addition| addition.condition()));
            write.changes.extend(additions.iter().map(|addition| addition.change.clone()));
            tries += 1;
            match self.database.store().offer(write).await {
                Ok(Ok(timestamp)) => return Ok(Ok(timestamp)),
                // The lock may be on one of the slots.
                Ok(Err(Obstacle::Owner(_))) if tries < SLOT_TRIES && !additions.is_empty() => {}
                Ok(Err(obstacle)) if self.staging.is_none() => return Ok(Err(obstacle)),
                Ok(Err(_)) => return Err(conflict()),
                Err(error)
                    if error.state.is_conflict()
                        && tries < SLOT_TRIES
                        && self.has_lost_slot(&additions).await? => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// Returns the priority of its writes. One that has neither read nor claimed anything needs none.
    pub(super) fn commit_priority(&mut self) -> Option<Priority> {
        let age = self.this.snapshot.or(Some(self.this.locked_at).filter(|locked_at| *locked_at > 0));
        age.map(|age| self.priority_from(age)).or(self.priority)
    }

    /// Returns its changes with the conditions under which the results of this try hold, or fails with `54000` if one write
    /// cannot have them. That leaves room for the guard and the version.
    fn whole_write(&mut self) -> Result<Write> {
        let (limits, everything) = (self.database.limits(), Span::prefix(keys::PREFIX));
        let versions =
            if self.changes_schema() { version_changes(self.this.base.version(), 0).count() } else { 0 };
        self.this.writes.check_fit(versions)?;
        let changes = self.this.writes.all_in(everything.clone())?;
        let slots =
            if self.this.grouped.is_empty() { 0 } else { self.take_differences(&mut changes.clone()).len() };
        let (locks, lock_bytes) = self.locker.as_ref().map(Locker::volume).unwrap_or_default();
        let Attempt { snapshot, reads, writes, expected, earlier, .. } = &mut self.this;
        // One condition is for the guard, and one for the reads or else for asking the clock.
        let (keys, bytes) = expected.volume();
        let earlier_bytes: usize = earlier.reads().map(|(span, _)| span.start.len() + span.end.len()).sum();
        let (keys, bytes) = (keys + locks + earlier.reads().len(), bytes + lock_bytes + earlier_bytes);
        let room =
            limits.operations.checked_sub(2 + slots + keys).zip(writes.spare_bytes().checked_sub(bytes));
        let Some((spare, spare_bytes)) = room else {
            return Err(too_large(format!("It may depend on {} keys and groups in all.", limits.operations)));
        };
        let since = snapshot.unwrap_or_default();
        let condition = |(key, check): (Bytes, Check)| match check {
            Check::Exists => (!planted(Mutant::ParentIsNotTested)).then_some(Condition::Exists(key)),
            Check::Absent => (!planted(Mutant::AssumptionIsNotTested)).then_some(Condition::Is(key, None)),
            Check::Unchanged | Check::None => Some(Condition::Unchanged(Span::key(key), since)),
        };
        let mut conditions = Vec::from_iter(expected.all_in(everything)?.into_iter().filter_map(condition));
        let spans = reads.fitted(spare + 1, spare_bytes, self.workspace.budget.reserve());
        conditions.extend(spans.into_iter().map(|span| Condition::Unchanged(span, since)));
        conditions.extend(earlier.reads().map(|(span, since)| Condition::Unchanged(span.clone(), since)));
        Ok(Write { conditions, changes, ..Write::default() })
    }

    /// Begins the next try after a conflict: with the same age, under claims, and with the catalog of a new snapshot. It
    /// keeps its locks. If it has a checkpoint, it only returns to that.
    pub async fn start_over(&mut self) -> Result<()> {
        if self.checkpoint.is_some() && !self.this.needs_unlock {
            return self.return_to_checkpoint().await;
        }
        if self.has_lost_lock() {
            self.unlock_all();
            (self.staging, self.tables_vouched, self.has_lost_staged_locks) = (None, u64::MAX, false);
        }
        self.count_conflict();
        if self.this.needs_unlock {
            self.release_claims();
            self.release_locks();
            self.database.await_large_commit().await?;
            if self.checkpoint.is_some() {
                self.this.needs_unlock = false;
                return self.return_to_checkpoint().await;
            }
        } else if let Some(snapshot) = self.this.snapshot
            && self.staging.is_none()
            && !self.is_weak()
            && !(self.this.writes.is_empty() && self.claims.is_empty())
        {
            self.priority_from(snapshot);
            self.want_what_was_used()?;
        }
        let (earlier, picked) = (self.this.base.clone(), self.database.catalogs().cached());
        self.this = Attempt::new(&self.database, self.temporaries.as_ref(), &self.workspace, &picked);
        self.this.is_replay = true;
        self.drawn.rewind();

        let claims = self.claims.iter();
        let claims =
            claims.map(|(start, (end, shared))| (Span { start: start.clone(), end: end.clone() }, *shared));
        let claims = Vec::from_iter(claims);
        let claimed = match self.priority {
            Some(priority) => self.acquire(priority, claims).await,
            None => None,
        };
        let catalogs = self.database.catalogs();
        let (snapshot, mut base) = match claimed {
            Some(snapshot) => (snapshot, catalogs.at(snapshot, picked.version()).await?.unwrap_or(picked)),
            None => {
                let observation = catalogs.probe().await?;
                (observation.timestamp, catalogs.load(observation).await?)
            }
        };
        if planted(Mutant::OldSnapshotUsesNewestCatalog) {
            base = catalogs.present().await?;
        }
        self.has_met_schema_change |= base.version() != earlier.version() && !earlier.agrees_with(&base);
        self.this.base = self.this.base.moved_to(&base, []);
        self.set_snapshot(snapshot);
        Ok(())
    }

    fn want_what_was_used(&mut self) -> Result<()> {
        // Most conflicts have nothing to do with the schema, and the version lies in a range of its own.
        let version = (self.changes_schema() || self.has_met_schema_change)
            .then(|| (Span::key(keys::VERSION.into()), !self.changes_schema()));
        let (mut written, _) =
            self.this.writes.page(Span::prefix(keys::PREFIX), false, Mark::LATEST, MAX_CLAIMS / 2)?;
        self.take_differences(&mut written);
        let written = written.into_iter().map(|(key, _)| (Span::key(key), false));
        self.this.reads.coarsen(MAX_CLAIMS / 2 - 1);
        let read = self.this.reads.spans().map(|span| (span, true));
        for (span, shared) in Vec::from_iter(version.into_iter().chain(written).chain(read)) {
            self.want(span, shared);
        }
        Ok(())
    }
}

//! The end of a try: it commits, or the transaction starts over.

use std::sync::Arc;

use sql_catalog::keys;
use sql_types::{Result, SqlState};

use super::claims::MAX_CLAIMS;
use super::{Attempt, Mark, Transaction};
use crate::database::{Observation, version_changes};
use crate::mutant::{Mutant, planted};
use crate::{Condition, Priority, Span, Write, conflict, too_large};

/// How often a commit takes other slots before the transaction starts over.
const SLOT_TRIES: u32 = 8;

impl Transaction {
    /// Commits, or only confirms if there is nothing to write. Do not drop the future. To roll back, drop `self`.
    ///
    /// After any error but `08007`, nothing was written and nothing will be.
    pub async fn commit(&mut self) -> Result<()> {
        if self.this.writes.is_empty() && self.this.edits.is_none() {
            return self.confirm().await;
        }
        // The box keeps the future of a transaction that only reads small.
        Box::pin(self.commit_writes()).await
    }

    async fn commit_writes(&mut self) -> Result<()> {
        if self.is_blocked() {
            return Err(conflict());
        }
        self.store_new_sequences()?;
        let revision = self.record_temporaries()?;
        let result = self.commit_changes().await;
        if let Some(revision) = revision {
            self.settle_revision(revision, &result);
        }
        result
    }

    async fn commit_changes(&mut self) -> Result<()> {
        if self.lacks_record() {
            self.read_record().await?;
        }
        self.move_to(&self.database.catalogs().cached())?;
        while !self.has_lock() {
            match self.commit_at_once().await {
                Err(error) if error.state.is_conflict() => self.rebase().await?,
                Err(error) if error.state == SqlState::PROGRAM_LIMIT_EXCEEDED && self.may_be_large => break,
                result => return result,
            }
        }
        Box::pin(self.commit_large()).await
    }

    async fn commit_at_once(&mut self) -> Result<()> {
        let (database, version) = (self.database.clone(), self.this.base.version());
        self.this.writes.check_fit(if self.changes_schema() {
            version_changes(version, 0).count()
        } else {
            0
        })?;
        let next = match self.changes_schema() {
            true => Some(database.catalogs().announce(version).await?),
            false => None,
        };
        let guard = self.guard();
        let tests_version = matches!(guard, Condition::Is(..));
        let timestamp = self.send(guard, next).await?;
        match next.and_then(|next| self.committed_catalog(next)) {
            Some(catalog) => {
                if planted(Mutant::BarrierIsRaisedLate) {
                    let _ = database.catalogs().raise_barrier(catalog.version()).await;
                }
                database.catalogs().install(Arc::new(catalog), timestamp);
            }
            None => database.catalogs().saw(Observation { version, timestamp }),
        }
        // The write has ended the claims in its ranges.
        let Attempt { reads, writes, .. } = &self.this;
        self.claims.retain(|key, _| {
            !(tests_version && key == keys::VERSION
                || reads.contains(key)
                || writes.get(key, Mark::LATEST).is_some())
        });
        self.release_claims();
        Ok(())
    }

    /// Sends the write, with a `guard` against other schemas, and the `next` version if it changes the schema.
    async fn send(&mut self, guard: Condition, next: Option<u64>) -> Result<u64> {
        let is_ignored = match guard {
            Condition::BarrierAtMost(_) => planted(Mutant::CommitIgnoresBarrier),
            _ => planted(Mutant::CommitIgnoresVersion),
        };
        let mut tries = 0;
        loop {
            let additions = self.additions(tries > 0).await?;
            let mut conditions = Vec::from_iter((!is_ignored).then(|| guard.clone()));
            conditions.extend(additions.iter().filter_map(|addition| addition.condition()));
            let changes = (self.changes().chain(additions.iter().map(|addition| addition.change.clone())))
                .chain(next.into_iter().flat_map(|next| version_changes(self.this.base.version(), next)))
                .collect();
            let (conditions, priority) = (self.conditions(conditions)?, self.commit_priority());
            let write = Write { conditions, changes, priority, frees_space: self.frees_space() };
            tries += 1;
            match self.database.store().commit(write).await {
                Err(error)
                    if error.state.is_conflict()
                        && tries < SLOT_TRIES
                        && self.has_lost_slot(&additions).await? => {}
                result => return result,
            }
        }
    }

    /// Returns the priority of its writes. One that has neither read nor claimed anything needs none.
    pub(super) fn commit_priority(&mut self) -> Option<Priority> {
        self.this.snapshot.map(|snapshot| self.priority_from(snapshot)).or(self.priority)
    }

    /// Adds the conditions under which the results of this try hold at its commit.
    fn conditions(&mut self, mut conditions: Vec<Condition>) -> Result<Vec<Condition>> {
        let limits = self.database.limits();
        let Attempt { snapshot, reads, writes, expected, differences, .. } = &mut self.this;
        conditions.extend(expected.iter().filter_map(|(key, exists)| match exists {
            true => (!planted(Mutant::ParentIsNotTested)).then(|| Condition::Exists(key.clone())),
            false => (!planted(Mutant::AssumptionIsNotTested)).then(|| Condition::Is(key.clone(), None)),
        }));
        if !differences.is_empty() && conditions.len() >= limits.operations {
            return Err(too_large("It changes too many groups of materialized views.".to_owned()));
        }
        let Some(snapshot) = *snapshot else { return Ok(conditions) };

        let spare_bytes = writes.spare_bytes().saturating_sub(expected.keys().map(|key| key.len()).sum());
        let bytes = |span: Span| span.start.len() + if span.is_key() { 0 } else { span.end.len() };
        reads.coarsen(limits.operations.saturating_sub(conditions.len()));
        while reads.spans().len() > 1 && reads.spans().map(bytes).sum::<usize>() > spare_bytes {
            let count = reads.spans().len();
            reads.coarsen(count / 2);
        }
        conditions.extend(reads.spans().map(|span| Condition::Unchanged(span, snapshot)));
        Ok(conditions)
    }

    /// Begins the next try after a conflict: with the same age, under claims, and with the catalog of a new snapshot.
    pub async fn start_over(&mut self) -> Result<()> {
        self.count_conflict();
        if self.is_blocked() {
            self.release_claims();
            self.database.await_large_commit().await?;
        } else if let Some(snapshot) = self.this.snapshot
            && self.owner.is_none()
            && !(self.this.writes.is_empty() && self.claims.is_empty())
        {
            self.priority_from(snapshot);
            self.want_what_was_used();
        }
        let (earlier, picked) = (self.this.base.clone(), self.database.catalogs().cached());
        self.this = Attempt::new(&self.database, self.temporaries.as_ref(), &self.budget, &picked);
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
        (self.this.snapshot, self.this.base) = (Some(snapshot), self.this.base.moved_to(&base, []));
        Ok(())
    }

    fn want_what_was_used(&mut self) {
        // Most conflicts have nothing to do with the schema, and the version lies in a range of its own.
        let version = (self.changes_schema() || self.has_met_schema_change)
            .then(|| (Span::key(keys::VERSION.into()), !self.changes_schema()));
        let written =
            Vec::from_iter(self.changes().take(MAX_CLAIMS / 2).map(|(key, _)| (Span::key(key), false)));
        self.this.reads.coarsen(MAX_CLAIMS / 2 - 1);
        let read = self.this.reads.spans().map(|span| (span, true));
        for (span, shared) in Vec::from_iter(version.into_iter().chain(written).chain(read)) {
            self.want(span, shared);
        }
    }
}

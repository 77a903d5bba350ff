//! The end of a try: it commits, or the transaction starts over.

use std::sync::Arc;

use sql_catalog::keys;
use sql_types::{Result, SqlState};

use super::claims::MAX_CLAIMS;
use super::{Mark, Transaction, Try};
use crate::canary::{Canary, planted};
use crate::database::{Sighting, version_is, version_value};
use crate::{Condition, Span, Write, conflict};

impl Transaction {
    /// Commits, or only confirms if there is nothing to write. Do not drop the future. To roll back, drop `self`.
    ///
    /// After any error but `08007`, nothing was written and nothing will be.
    pub async fn commit(&mut self) -> Result<()> {
        if self.this.writes.is_empty() {
            return self.confirm().await;
        }
        // The box keeps the future of a transaction that only reads small.
        Box::pin(self.commit_writes()).await
    }

    async fn commit_writes(&mut self) -> Result<()> {
        if self.is_blocked() {
            return Err(conflict());
        }
        if self.changes_schema() {
            self.store_new_sequences()?;
        }
        if !self.has_lock() {
            match self.commit_at_once().await {
                Err(error) if error.state == SqlState::PROGRAM_LIMIT_EXCEEDED && self.may_be_large => {}
                result => return result,
            }
        }
        Box::pin(self.commit_large()).await
    }

    async fn commit_at_once(&mut self) -> Result<()> {
        let version = self.this.base.version();
        let next = self.changes_schema().then(|| version_value(version + 1));
        self.this.writes.check_fit(next.iter().len())?;
        let write = Write {
            conditions: self.conditions(),
            changes: self
                .this
                .writes
                .latest()
                .map(|(key, change)| (key.clone(), change.clone()))
                .chain(next)
                .collect(),
            priority: self.this.snapshot.map(|snapshot| self.priority_from(snapshot)),
        };
        let timestamp = self.database.store().commit(write).await?;
        match self.this.catalogs.pop() {
            Some((_, mut catalog)) => {
                catalog.set_version(version + 1);
                self.database.catalogs().install(Arc::new(catalog), timestamp);
            }
            None => self.database.catalogs().saw(Sighting { version, timestamp }),
        }
        // The write has ended the claims in its ranges.
        let Try { reads, writes, .. } = &self.this;
        self.claims.retain(|key, _| {
            key != keys::VERSION && !reads.contains(key) && writes.get(key, Mark::LATEST).is_none()
        });
        self.release_claims();
        Ok(())
    }

    /// Returns the conditions under which the results of this try hold at its commit.
    fn conditions(&mut self) -> Vec<Condition> {
        let limits = self.database.limits();
        let Try { snapshot, base, reads, writes, expected, .. } = &mut self.this;
        let mut conditions = Vec::new();
        if !planted(Canary::CommitIgnoresVersion) {
            conditions.push(version_is(base.version()));
        }
        conditions.extend(expected.iter().filter_map(|(key, exists)| match exists {
            true => (!planted(Canary::ParentIsNotTested)).then(|| Condition::Exists(key.clone())),
            false => (!planted(Canary::AssumptionIsNotTested)).then(|| Condition::Is(key.clone(), None)),
        }));
        let Some(snapshot) = *snapshot else { return conditions };

        let spare_bytes = writes.spare_bytes().saturating_sub(expected.keys().map(|key| key.len()).sum());
        let bytes = |span: Span| span.start.len() + if span.is_key() { 0 } else { span.end.len() };
        reads.coarsen(limits.operations.saturating_sub(conditions.len()));
        while reads.spans().len() > 1 && reads.spans().map(bytes).sum::<usize>() > spare_bytes {
            let count = reads.spans().len();
            reads.coarsen(count / 2);
        }
        conditions.extend(reads.spans().map(|span| Condition::Unchanged(span, snapshot)));
        conditions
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
        let picked = self.database.catalogs().cached();
        self.this = Try::new(&self.database, &self.budget, picked.clone(), None);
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
            Some(snapshot) => (snapshot, catalogs.at(snapshot, &picked).await?),
            None => {
                let sighting = catalogs.probe().await?;
                (sighting.timestamp, catalogs.load(sighting).await?)
            }
        };
        if planted(Canary::OldSnapshotUsesNewestCatalog) {
            base = catalogs.present().await?;
        }
        (self.this.snapshot, self.this.base) = (Some(snapshot), base);
        Ok(())
    }

    fn want_what_was_used(&mut self) {
        let version = (Span::key(keys::VERSION.into()), !self.changes_schema());
        let written =
            self.this.writes.latest().take(MAX_CLAIMS / 2).map(|(key, _)| (Span::key(key.clone()), false));
        self.this.reads.coarsen(MAX_CLAIMS / 2 - 1);
        let read = self.this.reads.spans().map(|span| (span, true));
        for (span, shared) in Vec::from_iter([version].into_iter().chain(written).chain(read)) {
            self.want(span, shared);
        }
    }
}

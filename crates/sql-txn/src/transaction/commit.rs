//! The end of a try: it commits, or the transaction starts over.

use std::sync::Arc;
use std::time::Duration;

use sql_catalog::keys;
use sql_types::{Error, Result, error};

use super::claims::MAX_CLAIMS;
use super::{Mark, Transaction, Try};
use crate::canary::{Canary, planted};
use crate::database::{Sighting, version_is, version_value};
use crate::{Condition, Outcome, Span, Write, conflict};

/// How often a commit of unknown outcome is asked about, and the pause between two questions.
const SETTLE_TRIES: u32 = 3;
const SETTLE_PAUSE: Duration = Duration::from_millis(200);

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
        let version = self.this.base.version();
        if self.changes_schema() {
            self.store_new_sequences()?;
            let (key, value) = version_value(version + 1);
            self.this.writes.set(key, value, self.this.now)?;
        }
        let write = Write {
            conditions: self.conditions(),
            changes: self.this.writes.latest().map(|(key, change)| (key.clone(), change.clone())).collect(),
            priority: self.this.snapshot.map(|snapshot| self.priority_from(snapshot)),
        };
        let timestamp = match self.database.store().write(write).await? {
            Outcome::Applied(timestamp) => timestamp,
            Outcome::Rejected => return Err(conflict()),
            Outcome::Unknown(_) if planted(Canary::UnknownOutcomeIsReplayed) => return Err(conflict()),
            Outcome::Unknown(name) => self.settle(name).await?,
        };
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

    /// Returns the timestamp of a commit whose outcome was unknown, or a conflict if it will never be applied.
    async fn settle(&self, name: Option<String>) -> Result<u64> {
        let Some(name) = name else { return Err(unknown()) };
        let store = self.database.store();
        for _ in 0..SETTLE_TRIES {
            match store.settle(name.clone()).await {
                Ok(Outcome::Applied(timestamp)) => return Ok(timestamp),
                Ok(Outcome::Rejected) => return Err(conflict()),
                Ok(Outcome::Unknown(_)) => return Err(unknown()),
                Err(_) => store.sleep(SETTLE_PAUSE).await,
            }
        }
        Err(unknown().with_hint(format!("Before you repeat it, find out with: kvctl settle {name}")))
    }

    /// Begins the next try after a conflict: with the same age, under claims, and with the catalog of a new snapshot.
    pub async fn start_over(&mut self) -> Result<()> {
        if let Some(snapshot) = self.this.snapshot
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

fn unknown() -> Error {
    error!(TRANSACTION_RESOLUTION_UNKNOWN, "it is unknown whether the transaction has committed")
        .with_detail("The cluster did not answer in time.")
        .with_hint("Before you repeat it, check whether its changes are there.")
}

//! What a statement may see of other sessions, and do to them.

use sql_catalog::TableMode;
use sql_functions::{Activity, SessionLock, Signal};
use sql_txn::{Listed, Patience};
use sql_types::{Oid, Result, bail};

use crate::lock;
use crate::peers::Question;
use crate::scope::{Identity, Scope};

impl Identity {
    /// Returns the rows of `pg_locks` for this session.
    pub(crate) fn locks(&self) -> impl Iterator<Item = SessionLock> + use<> {
        let (process_id, home) = (self.login.process_id, self.login.database);
        self.locker.list().into_iter().map(move |(listed, is_granted)| {
            let (kind, database, table, key, mode) = match listed {
                Listed::Table(table, mode) => ("relation", home, Some(table), None, mode),
                Listed::Row(table) => ("tuple", home, Some(table), None, TableMode::Exclusive),
                Listed::Transaction => ("transactionid", home, None, None, TableMode::Share),
                Listed::Advisory { database, arguments, bits, is_shared } => {
                    let mode = if is_shared { TableMode::Share } else { TableMode::Exclusive };
                    ("advisory", database, None, Some((arguments, bits)), mode)
                }
            };
            SessionLock {
                process_id,
                kind: kind.into(),
                database,
                table,
                key,
                mode: format!("{mode:?}Lock"),
                is_granted,
            }
        })
    }

    /// Returns the row of `pg_stat_activity` for this session.
    pub(crate) fn describe(&self) -> Activity {
        let awaited = self.locker.is_blocked().then(|| self.locks().find(|lock| !lock.is_granted)).flatten();
        Activity { awaited: awaited.map(|lock| lock.kind), ..lock(&self.activity).clone() }
    }
}

impl Scope {
    pub(crate) async fn gather_sessions(&self) -> Result<()> {
        if self.activity.get().is_none() {
            let all = self.ask(Question::Activity(None), Patience::Brief).await?;
            self.activity.get_or_init(|| all);
        }
        Ok(())
    }

    pub(crate) async fn gather_locks(&self) -> Result<()> {
        if self.locks.get().is_none() {
            let all = self.ask(Question::Locks, Patience::Brief).await?;
            self.locks.get_or_init(|| all);
        }
        Ok(())
    }

    pub(crate) async fn find_blockers(&self, process_id: i32) -> Result<Vec<i32>> {
        self.ask(Question::Blockers(process_id), Patience::Brief).await
    }

    pub(crate) fn gathered_sessions(&self) -> Vec<(Activity, bool)> {
        self.activity
            .get()
            .into_iter()
            .flatten()
            .map(|session| (session.clone(), self.acts_for(session.role)))
            .collect()
    }

    pub(crate) async fn find_sessions(&self, database: Oid) -> Result<Vec<i32>> {
        self.ask(Question::SessionsIn(database), Patience::Full).await
    }

    /// A replay does not send a signal again.
    pub(crate) async fn send_signal(&self, process_id: i32, signal: Signal) -> Result<bool> {
        if lock(&self.identity.inputs).repeats_signal(process_id, signal) {
            return Ok(true);
        }
        let found = self.ask::<Activity>(Question::Activity(Some(process_id)), Patience::Full).await?;
        let Some(other) = found.first().map(|session| session.role) else { return Ok(false) };
        let catalog = self.identity.gateway.database.refresh().await?;
        if !self.acts_for(other) || catalog.is_superuser(other) && !catalog.is_superuser(self.role) {
            bail!(INSUFFICIENT_PRIVILEGE, "permission denied to stop the session of another role");
        }
        let reached =
            self.ask::<i32>(Question::Signal { process_id, signal, secret: None }, Patience::Full).await?;
        if !reached.is_empty() {
            lock(&self.identity.inputs).note_signal(process_id, signal);
        }
        Ok(!reached.is_empty())
    }

    async fn ask<T: serde::de::DeserializeOwned>(
        &self,
        question: Question,
        patience: Patience,
    ) -> Result<Vec<T>> {
        self.identity.gateway.ask(&question, patience, self.budget()).await
    }

    /// Sessions are not part of any snapshot, so the newest catalog decides.
    fn acts_for(&self, other: Oid) -> bool {
        let catalog = self.identity.gateway.database.latest_catalog();
        catalog.acts_for(self.identity.login.role, self.role) && catalog.acts_for(self.role, other)
    }
}

//! Runs the jobs that build: those of a session, and those whose gateway has fallen silent.

use std::sync::Arc;

use bytes::Bytes;
use sql_catalog::{DEFAULT_DATABASE, JobStatement, Progress, keys};
use sql_functions::Environment;
use sql_schema::Job;
use sql_txn::{Mark, Records, Rules};
use sql_types::datetime::Timestamp;
use sql_types::text::quote_identifier;
use sql_types::{Error, Result, SqlState, error};

use crate::client::interruptible;
use crate::detached::Detached;
use crate::scope::Scope;
use crate::{Gateway, Login, Session};

/// The number of rounds in [`Limits::silence`](sql_txn::Limits::silence), after which a job is taken over.
const TIMEOUT_ROUNDS: u32 = 5;
/// The record of a job stays for this many rounds after its end, so that its first gateway can still learn the outcome.
const KEPT: u32 = 60;

impl Session {
    /// Returns a job for the statement that is running.
    pub(crate) fn new_job(&self, text: &str, is_temporary: bool, scope: &Scope) -> Job {
        let schemas = Vec::from_iter(scope.search_path().schemas.iter().map(|name| quote_identifier(name)));
        let zone = scope.setting("TimeZone").map(|zone| ("TimeZone".to_owned(), zone));
        let settings = [("search_path".to_owned(), schemas.join(", "))].into_iter().chain(zone).collect();
        let (text, database) = (text.to_owned(), scope.database().to_owned());
        let (role, time) = (scope.role, scope.transaction_time.0);
        let database_id = Some(self.identity.login.database);
        Job::new(
            scope.random(),
            JobStatement { text, role, database, database_id, settings, time, is_temporary, birth: None },
        )
    }

    /// Runs a job in place of the session's transaction.
    async fn run_job(&mut self, job: &mut Job) -> Result<Option<String>> {
        let (scope, client, mut notices) = (self.scope()?, self.identity.client.clone(), Vec::new());
        self.lift_default_timeout();
        let result = interruptible(&*client, job.run(&mut self.runtime(&scope)?.0, &mut notices)).await;
        self.discard_transaction();
        notices.iter().for_each(|notice| self.notify(notice));
        result
    }

    /// Runs the session's own job, and returns its command tag.
    pub(crate) async fn complete_job(&mut self, job: &mut Job) -> Result<String> {
        match self.run_job(job).await {
            Ok(tag) => tag.ok_or_else(|| Error::internal("a job has left its session")),
            Err(error) if self.identity.client.is_stopping() => {
                Err(error.with_detail("Another gateway will complete the statement."))
            }
            Err(error) => {
                let (temporaries, budget) = (&self.temporaries, &self.identity.budget);
                job.fail(error, &|| temporaries.begin(budget, None).with_rules(beside_writers())).await
            }
        }
    }
}

impl Gateway {
    /// Takes over the jobs of silent gateways, one at a time, and tidies up after all. It never returns. It reports the
    /// text of each statement that it has taken over, and what came of that.
    pub async fn watch_jobs(self: &Arc<Self>, report: impl Fn(&str, Result<()>)) {
        let mut records = Records::default();
        loop {
            self.database.sleep(self.database.limits().silence / TIMEOUT_ROUNDS).await;
            // The next round tries again, and clients hear of a store that fails.
            let _ = self.round(&mut records, &report).await;
        }
    }

    async fn round(
        self: &Arc<Self>,
        records: &mut Records,
        report: &impl Fn(&str, Result<()>),
    ) -> Result<()> {
        // Jobs wait for a large commit, so their silence means nothing.
        if self.database.latest_catalog().lock().is_some() {
            *records = Records::default();
            return Ok(());
        }
        records.read(&self.database, keys::PROGRESS).await?;
        let mut ended = Vec::from_iter(self.database.latest_catalog().builds().map(|(_, build)| build.job));
        for (key, (value, rounds)) in records.all() {
            let id = key[keys::PROGRESS.len()..].try_into().map(u64::from_be_bytes);
            let id = id.map_err(|_| Error::corrupt("the key of a build"))?;
            if let Progress::Running { .. } | Progress::Backfilling { .. } | Progress::Filled =
                Progress::decode(value)?
            {
                ended.retain(|job| *job != id);
                if *rounds >= TIMEOUT_ROUNDS {
                    return self.take_over(id, report).await;
                }
            } else if *rounds >= KEPT {
                self.forget(key, value).await?;
            }
        }
        for job in ended {
            sql_schema::drop_builds(job, &|| self.database.begin(&self.budget).with_rules(beside_writers()))
                .await?;
        }
        Ok(())
    }

    async fn forget(&self, key: &Bytes, value: &Bytes) -> Result<()> {
        let mut transaction = self.database.begin(&self.budget);
        if transaction.get(key.clone(), Mark::LATEST).await?.as_ref() == Some(value) {
            transaction.delete(key.clone())?;
        }
        transaction.commit().await
    }

    async fn take_over(self: &Arc<Self>, id: u64, report: &impl Fn(&str, Result<()>)) -> Result<()> {
        let stored = self.database.begin(&self.budget).get(keys::statement(id), Mark::LATEST).await?;
        let Some(statement) = stored.as_deref().map(JobStatement::decode).transpose()? else { return Ok(()) };
        let mut job = Job::take_over(id, statement.clone());
        let result = match self.detached_session(self.new_process_id().await?, &statement) {
            Ok(mut session) => session.run_job(&mut job).await,
            Err(error) => Err(error),
        };
        let outcome = match result {
            Ok(None) => return Ok(()),
            Ok(Some(_)) => Ok(()),
            // The job stays, and is taken over again.
            Err(error) if is_outage(&error) => Err(error),
            Err(error) => job
                .fail(error, &|| self.database.begin(&self.budget).with_rules(beside_writers()))
                .await
                .map(drop),
        };
        report(&statement.text, outcome);
        Ok(())
    }

    fn detached_session(self: &Arc<Self>, process_id: i32, statement: &JobStatement) -> Result<Session> {
        let JobStatement { text, role, database_id, settings, time, is_temporary, .. } = statement;
        if *is_temporary {
            return Err(error!(QUERY_CANCELED, "only its own session can change a temporary table"));
        }
        let catalog = self.database.latest_catalog();
        let login = Login {
            user: catalog.role(*role).map_or(sql_catalog::SUPERUSER_NAME, |role| &role.name).to_owned(),
            role: *role,
            database: database_id.unwrap_or(DEFAULT_DATABASE),
            settings: settings.clone(),
            process_id,
            ..Login::default()
        };
        let client =
            Detached { database: self.database.clone(), time: Timestamp(*time), is_canceled: false.into() };
        let session = Session::new(self.clone(), Arc::new(client), login)?;
        session.show_active(text);
        Ok(session)
    }
}

/// Returns the rules for dropping a build, which has to wait for the transactions that maintain it.
fn beside_writers() -> Rules {
    Rules { has_weak_neighbours: true, ..Rules::default() }
}

/// Returns whether an error is due to this gateway or to the cluster, and may pass. A full disk does not pass while a
/// build keeps its space.
fn is_outage(error: &Error) -> bool {
    error.state.is_transient()
        && ![SqlState::QUERY_CANCELED, SqlState::SERIALIZATION_FAILURE, SqlState::DISK_FULL]
            .contains(&error.state)
}

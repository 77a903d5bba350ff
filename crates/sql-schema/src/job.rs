//! Runs a schema change on a large table in many small transactions. Writers go on meanwhile.
//!
//! 1. The statement runs until it needs the rows. A schema change then adds a [`Build`] to the table, and every write
//!    that commits afterwards maintains that.
//! 2. Steps do the work for the older rows.
//! 3. The statement runs again, takes the build, and commits.
//!
//! Indexes take a faster way. Steps [fill them from a snapshot](Backfill) before the build is added, and afterwards only
//! the rows that have changed meanwhile are left to do.
//!
//! If a writer has violated the target, or a schema change has dropped the build, the statement asks for a new one. Each
//! of these transactions changes the [`Progress`] that it has read. So any gateway may go on, and no timer affects safety.

use std::ops::Range;
use std::sync::Arc;

use pg_query::protobuf::Node;
use sql_catalog::{Build, Catalog, JobStatement, Progress, Table, Target, keys};
use sql_exec::Runtime;
use sql_txn::{Mark, Page, Snapshot, Span, Transaction, conflict, unknown};
use sql_types::{Error, Notice, Oid, Result, SqlState, error};

use crate::backfill::Backfill;
use crate::build::Online;
use crate::catch_up::Step;
use crate::change::SchemaChange;
use crate::draft::Draft;
use crate::mutant::{Mutant, planted};
use crate::rows::Scan;
use crate::scope::Scope;
use crate::statement::execute;
use crate::syntax::malformed;
use crate::{Request, adapt_temporaries, build};

/// The most rows of a step. After a conflict it takes fewer.
const MAX_ROWS: usize = 2000;
/// How often a gateway starts the build of one job.
const MAX_STARTS: u32 = 8;
/// How many of these starts may use a snapshot. Until such a build has caught up, a writer that takes a unique value from
/// another row may seem to violate it, and that can go on for ever.
const BACKFILL_STARTS: u32 = 2;
/// How often it tries to record a failure, or to drop a build.
const TRIES: u32 = 5;

/// A schema change that needs a build, as one gateway runs it.
pub struct Job {
    id: u64,
    statement: JobStatement,
    /// Whether its record is known to have existed.
    is_open: bool,
    /// Whether another gateway has begun it.
    is_taken_over: bool,
    /// The progress that this gateway has last committed.
    committed: Option<Progress>,
    starts: u32,
    rows: usize,
    /// The id of a build with groups, and the timestamp from which on writers record their differences.
    origin: Option<(Oid, Snapshot)>,
    backfill: Option<Backfill>,
}

/// What has come of one transaction.
enum Round {
    Again,
    Done(String),
    /// Another gateway is at work.
    Yielded,
    /// The job fails with an error that would otherwise repeat the round.
    Failed(Error),
}

impl Job {
    /// Returns a new job. Its id is a random number.
    #[must_use]
    pub fn new(id: u64, statement: JobStatement) -> Self {
        let (is_open, is_taken_over, committed, starts, origin, backfill) = Default::default();
        Self { id, statement, is_open, is_taken_over, committed, starts, rows: MAX_ROWS, origin, backfill }
    }

    /// Returns a job whose gateway has fallen silent.
    #[must_use]
    pub fn take_over(id: u64, statement: JobStatement) -> Self {
        Self { is_open: true, is_taken_over: true, ..Self::new(id, statement) }
    }

    /// Runs it until its statement has committed, and returns the command tag. A job that was taken over returns `None`
    /// if another gateway goes on with it. The future may be dropped. After that or an error, call [`Job::fail`].
    pub async fn run(
        &mut self,
        runtime: &mut Runtime<'_>,
        notices: &mut Vec<Notice>,
    ) -> Result<Option<String>> {
        let node = sql_bind::parse(&self.statement.text)?.pop().ok_or_else(malformed)?.node;
        *runtime.transaction = runtime.transaction.successor();
        loop {
            notices.clear();
            // A step takes fewer rows rather than lock them, unless a single row is too large for one write.
            runtime.transaction.allow_staging(self.rows == 1);
            match self.round(&node, runtime, notices).await {
                Ok(Round::Done(tag)) => return Ok(Some(tag)),
                Ok(Round::Yielded) => return Ok(None),
                Ok(Round::Failed(error)) => return Err(error),
                Ok(Round::Again) => self.rows = (self.rows * 2).min(MAX_ROWS),
                Err(error) if error.state.is_conflict() => {
                    self.rows = self.rows.div_ceil(4);
                    match runtime.transaction.start_over().await {
                        Ok(()) => continue,
                        Err(error) if error.state.is_conflict() => {}
                        Err(error) => return Err(error),
                    }
                }
                // The next round finds out.
                Err(error) if error.state == SqlState::TRANSACTION_RESOLUTION_UNKNOWN => {
                    self.committed = None
                }
                Err(error) if self.rows > 1 && is_too_large(&error) => self.rows = self.rows.div_ceil(4),
                Err(error) => return Err(error),
            }
            *runtime.transaction = runtime.transaction.successor();
        }
    }

    /// Makes sure that the statement never commits, and returns the error. If it is too late, this returns the tag.
    /// It gets its transactions from `begin`.
    pub async fn fail(&mut self, error: Error, begin: &(dyn Fn() -> Transaction + Sync)) -> Result<String> {
        self.backfill = None;
        if !self.is_open {
            return Err(error);
        }
        for _ in 0..TRIES {
            match self.record_failure(&error, &mut begin()).await {
                Ok(Some(Progress::Done(tag))) => return Ok(tag),
                Ok(Some(_)) => {
                    // Otherwise the gateways drop them later.
                    let _ = drop_builds(self.id, begin).await;
                    return Err(error);
                }
                Err(error)
                    if error.state.is_conflict()
                        || error.state == SqlState::TRANSACTION_RESOLUTION_UNKNOWN => {}
                Ok(None) | Err(_) => break,
            }
        }
        Err(unknown()
            .with_detail(format!("A gateway may complete it. It has stopped here: {}.", error.message)))
    }

    /// Returns the progress that it has found.
    async fn record_failure(&self, error: &Error, transaction: &mut Transaction) -> Result<Option<Progress>> {
        let progress = read_progress(self.id, transaction).await?;
        if !matches!(progress, None | Some(Progress::Done(_) | Progress::Failed(_))) {
            transaction.delete(keys::statement(self.id))?;
            let before = transaction.growth();
            transaction.put(keys::progress(self.id), Progress::Failed(error.message.clone()).encode()?)?;
            // The build may have filled the disks, and is only dropped after this.
            transaction.excuse_since(before);
            transaction.commit().await?;
        }
        Ok(progress)
    }

    async fn commit(&mut self, progress: Progress, transaction: &mut Transaction) -> Result<()> {
        transaction.put(keys::progress(self.id), progress.encode()?)?;
        transaction.commit().await?;
        self.committed = Some(progress);
        Ok(())
    }

    async fn round(
        &mut self,
        node: &Node,
        runtime: &mut Runtime<'_>,
        notices: &mut Vec<Notice>,
    ) -> Result<Round> {
        let mut other = planted(Mutant::BuildIgnoresProgress)
            .then(|| runtime.transaction.database().begin(runtime.budget));
        runtime.transaction.confirm().await?;
        adapt_temporaries(runtime)?;
        let Some(progress) = read_progress(self.id, other.as_mut().unwrap_or(runtime.transaction)).await?
        else {
            // The record of a job is deleted some time after its end.
            if self.is_open {
                return Ok(Round::Failed(unknown()));
            }
            return self.commit(Progress::Opened, runtime.transaction).await.map(|()| Round::Again);
        };
        self.is_open = true;
        if self.is_taken_over && self.committed.as_ref().is_some_and(|own| *own != progress) {
            return Ok(Round::Yielded);
        }
        let catalog = runtime.transaction.catalog().clone();
        let scope = Scope::new(runtime.environment, &catalog);
        let runtime = &mut Runtime {
            transaction: runtime.transaction,
            environment: &scope,
            budget: runtime.budget,
            sequences: runtime.sequences,
        };
        let (mut filled, mark) = (None, runtime.transaction.mark());
        let is_backfilling = matches!(progress, Progress::Backfilling { .. });
        self.backfill.take_if(|backfill| !is_backfilling || !backfill.fits(&catalog));
        let (mut work, present) = (Ok(None), catalog.builds_of(self.id).next());
        let worked_on = match &self.backfill {
            Some(backfill) => Some((backfill.table.id, backfill.build.target.clone())),
            None => present.map(|(table, build)| (table.id, build.target.clone())),
        };
        match (progress, present) {
            (Progress::Done(tag), _) => return Ok(Round::Done(tag)),
            (Progress::Failed(message), _) => {
                return Err(error!(
                    QUERY_CANCELED,
                    "another gateway has taken over, and has stopped: {message}"
                ));
            }
            (Progress::Running { rest }, Some((table, build))) => {
                let mut change = SchemaChange::new(Request::default(), runtime, notices);
                work =
                    self.step(&mut change, table, build, rest).await.map(|next| next.map(|next| (next, 0)));
            }
            (Progress::Backfilling { steps, .. }, _) => {
                let mut change = SchemaChange::new(Request::default(), runtime, notices);
                work = Box::pin(self.backfill_step(&mut change, &catalog, steps + 1)).await;
            }
            (Progress::Filled, Some((table, build))) => {
                let violation =
                    runtime.transaction.get(keys::violation(table.id, build.id()), Mark::LATEST).await?;
                filled = (violation.is_none() || planted(Mutant::BuildIgnoresViolation)).then(|| build.id());
            }
            _ => {}
        }
        let failure = match work {
            Ok(Some((next, caught_up))) => {
                self.commit(next, runtime.transaction).await?;
                self.backfill.iter_mut().for_each(|backfill| backfill.catch_up.advance(caught_up));
                return Ok(Round::Again);
            }
            Ok(None) => None,
            Err(error) if error.state.is_transient() || is_too_large(&error) => return Err(error),
            // It only counts if the statement still wants this build, and finds nothing else to object to.
            Err(error) => Some(error),
        };
        runtime.transaction.roll_back_to(mark);

        let request = Request { node, text: &self.statement.text, ..Request::default() };
        let mut change = SchemaChange::new(request, runtime, notices);
        change.set_online(Online::Always { filled });
        let result = execute(&mut change).await;
        let Online::Wanted(table, target) = change.take_online() else {
            return self.publish(result?, runtime.transaction).await;
        };
        if let Some((error, (id, failed))) = failure.zip(worked_on) {
            if id == table && failed.is_like(&target) {
                return Err(error);
            }
            self.backfill = None;
        }
        runtime.transaction.roll_back_to(mark);
        self.start(table, *target, runtime.transaction).await
    }

    /// Commits the statement, which has run to its end.
    async fn publish(&mut self, tag: String, transaction: &mut Transaction) -> Result<Round> {
        without_builds(self.id, transaction)?.flush(transaction)?;
        transaction.delete(keys::statement(self.id))?;
        self.commit(Progress::Done(tag.clone()), transaction).await.map(|()| Round::Done(tag))
    }

    /// Begins a build in place of any earlier one of the job, or adds the build that has been backfilled to its table.
    async fn start(&mut self, table: Oid, target: Target, transaction: &mut Transaction) -> Result<Round> {
        let mut draft = without_builds(self.id, transaction)?;
        let table = draft.table(table)?.clone();
        if let Some(backfill) = &self.backfill
            && backfill.adopt(&table, &target, transaction).await?
        {
            draft.edit_table(table.id, |table| table.builds.push(backfill.build.clone()))?;
            draft.flush(transaction)?;
            let progress = Progress::Backfilling { build: backfill.build.id(), steps: 0 };
            return self.commit(progress, transaction).await.map(|()| Round::Again);
        }
        self.backfill = None;
        if self.starts == MAX_STARTS {
            return Ok(Round::Failed(conflict().with_detail(format!(
                "It has started over {MAX_STARTS} times, because others kept writing rows that violate it, or changing its table."
            ))));
        }
        let backfill = match self.starts < BACKFILL_STARTS {
            true => Backfill::begin(self.id, table.clone(), &target, transaction).await?,
            false => None,
        };
        let progress = match &backfill {
            Some(backfill) => Progress::Backfilling { build: backfill.build.id(), steps: 1 },
            None => {
                let count = target.storage_count(&table);
                let first = transaction.new_ids(count).await?;
                let build = Build { job: self.id, storages: first..first + count, target };
                draft.edit_table(table.id, |table| table.builds.push(build))?;
                Progress::Running { rest: None }
            }
        };
        draft.flush(transaction)?;
        let birth = transaction.database().written(keys::BIRTH.into()).await?;
        transaction
            .put(keys::statement(self.id), JobStatement { birth, ..self.statement.clone() }.encode()?)?;
        self.commit(progress, transaction).await?;
        (self.starts, self.backfill) = (self.starts + 1, backfill);
        Ok(Round::Again)
    }

    /// Fills the indexes from their snapshot, or catches up once their table has the build. Returns the progress, and for
    /// how many rows it has caught up. With `None`, the statement has to run, and then [start](Job::start).
    async fn backfill_step(
        &mut self,
        change: &mut SchemaChange<'_>,
        catalog: &Catalog,
        steps: u64,
    ) -> Result<Option<(Progress, usize)>> {
        let Some(backfill) = &mut self.backfill else { return Ok(None) };
        let id = backfill.build.id();
        let progress = Progress::Backfilling { build: id, steps };
        if let Some((table, build)) = catalog.builds_of(self.id).find(|(_, build)| build.id() == id) {
            // If the snapshot is lost, the start finds that these indexes have been adopted before.
            return Ok(match backfill.catch_up.step(change, table, build, self.rows).await? {
                Step::Rows(rows) => Some((progress, rows)),
                Step::Done => Some((Progress::Filled, 0)),
                Step::Lost => None,
            });
        }
        let Some(backfill) = self.backfill.take_if(|backfill| !backfill.is_filled()) else { return Ok(None) };
        self.backfill = match backfill.step(change).await {
            // The small transactions of a later start need no scratch space.
            Err(error) if error.state == SqlState::CONFIGURATION_LIMIT_EXCEEDED => return Ok(None),
            result => Some(result?),
        };
        Ok(Some((progress, 0)))
    }

    /// Does the work for the next rows, and returns the progress. With `None`, the build has to start over.
    async fn step(
        &mut self,
        change: &mut SchemaChange<'_>,
        table: &Arc<Table>,
        build: &Build,
        rest: Option<Range<Vec<u8>>>,
    ) -> Result<Option<Progress>> {
        let all = Span::prefix(keys::index_prefix(table, &table.primary));
        let rest = rest.map(|rest| Span { start: rest.start.into(), end: rest.end.into() });
        let is_grouped = match &build.target {
            Target::View(view) => sql_bind::view_rules(view, build.id(), change.session())?.is_grouped,
            _ => false,
        };
        let transaction = change.transaction();
        let page = match (rest, &build.target) {
            (rest, _) if is_grouped => {
                match self.original_rows(build, rest.unwrap_or(all), transaction).await? {
                    Some(page) => page,
                    None => return Ok(None),
                }
            }
            (None, _) => Page { rows: Vec::new(), rest: up_to_last_row(all, transaction).await? },
            (Some(rest), Target::Index(_) | Target::PrimaryKey(_) | Target::View(_))
                if !planted(Mutant::BuildDoesNotTestRows) =>
            {
                transaction.scan(rest, false, self.rows, Mark::LATEST).await?
            }
            // Whoever changes a row meanwhile tests it too.
            (Some(rest), _) => transaction.peek(rest, false, self.rows, None).await?,
        };
        let scan = Scan::new(change, table).of_page(page.rows)?;
        build::build_rows(change, table, build, scan).await?;
        let running = |rest: Span| Progress::Running { rest: Some(rest.start.to_vec()..rest.end.to_vec()) };
        Ok(Some(page.rest.map_or(Progress::Filled, running)))
    }

    /// Reads rows as they were when a build started, unless that is no longer possible. Writers add their differences.
    async fn original_rows(
        &mut self,
        build: &Build,
        span: Span,
        transaction: &mut Transaction,
    ) -> Result<Option<Page>> {
        let database = transaction.database().clone();
        let timestamp = match self.origin.as_ref().filter(|(id, ..)| *id == build.id()) {
            Some((_, snapshot)) => snapshot.timestamp(),
            None => {
                // An import changes all timestamps, so a build from before it has lost its origin.
                let birth = database.written(keys::BIRTH.into()).await?;
                if self.starts == 0 && (birth.is_none() || birth != self.statement.birth) {
                    return Ok(None);
                }
                let timestamp = database.written(keys::statement(self.id)).await?.ok_or_else(conflict)?;
                self.origin.insert((build.id(), database.old_snapshot(timestamp).await?)).1.timestamp()
            }
        };
        let at = (!planted(Mutant::GroupsAreBuiltFromPresent)).then_some(timestamp);
        match transaction.peek(span, false, self.rows, at).await {
            Err(error) if error.state.is_conflict() => Ok(None),
            page => page.map(Some),
        }
    }
}

/// Returns a span up to its last row, so that rows that are appended cannot keep a build going for ever.
async fn up_to_last_row(span: Span, transaction: &mut Transaction) -> Result<Option<Span>> {
    let mut rest = Some(span);
    while let Some(span) = rest {
        let page = transaction.peek(span.clone(), true, 1, None).await?;
        if let Some((last, _)) = page.rows.into_iter().next() {
            return Ok(Some(Span { end: Span::key(last).end, ..span }));
        }
        rest = page.rest;
    }
    Ok(None)
}

async fn read_progress(job: u64, transaction: &mut Transaction) -> Result<Option<Progress>> {
    transaction.get(keys::progress(job), Mark::LATEST).await?.as_deref().map(Progress::decode).transpose()
}

fn without_builds(job: u64, transaction: &Transaction) -> Result<Draft> {
    let mut draft = Draft::new(transaction.catalog());
    for (table, _) in transaction.catalog().builds_of(job) {
        draft.cancel_builds(table.id, |build| build.job == job)?;
    }
    Ok(draft)
}

/// Drops the builds of a job, if that has ended.
pub async fn drop_builds(job: u64, begin: &(dyn Fn() -> Transaction + Sync)) -> Result<()> {
    for _ in 0..TRIES {
        match try_drop(job, &mut begin()).await {
            Err(error) if error.state.is_conflict() => {}
            result => return result,
        }
    }
    Ok(())
}

async fn try_drop(job: u64, transaction: &mut Transaction) -> Result<()> {
    // Adapting them takes a session, whose next statement then drops the builds too.
    if transaction.outdated_temporaries().is_some() {
        return Ok(());
    }
    if let None | Some(Progress::Done(_) | Progress::Failed(_)) = read_progress(job, transaction).await? {
        without_builds(job, transaction)?.flush(transaction)?;
    }
    transaction.commit().await
}

fn is_too_large(error: &Error) -> bool {
    matches!(error.state, SqlState::PROGRAM_LIMIT_EXCEEDED | SqlState::OUT_OF_MEMORY)
}

//! Runs the steps of a session, and reports their errors.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use futures_util::FutureExt;
use sql_txn::Transaction;
use sql_types::datetime::Timestamp;
use sql_types::{Error, Reservation, Result, SqlState};
use sql_wire::{Kind, Request, Response, TransactionStatus};

use super::load::Loaded;
use super::log::unfold;
use super::{Block, Ending, Session};
use crate::client::interruptible;
use crate::output::Replay;
use crate::stretch::Stretch;
use crate::{Event, lock};

/// A simple query with several statements.
pub(super) struct Script {
    pub text: Arc<str>,
    pub _memory: Reservation,
}

/// The rows of `COPY FROM`.
#[derive(Clone)]
pub(super) enum Copied {
    InGateway(Stretch),
    InStore(Arc<Loaded>),
}

#[derive(Clone)]
pub(super) enum Action {
    /// A message, and whether the next message was known to be `Sync`.
    Request { request: Arc<Request>, precedes_sync: bool },
    /// A message that was not read.
    Refusal { kind: Kind, error: Error },
    /// One statement of a script.
    Statement { script: Arc<Script>, span: Range<usize>, is_last: bool },
    /// The data of `COPY FROM`, or why it has broken off.
    Copy { data: Result<Copied>, is_simple: bool },
    /// Makes sure that the responses until now may be sent.
    Confirm,
    /// Sends `ReadyForQuery`, after `Sync` or after a simple query.
    Ready { is_sync: bool },
    /// Stands for steps of a replay that are in scratch space.
    Spilled(Stretch),
}

impl Action {
    /// Returns whether it belongs to the simple protocol, in which no `Sync` follows an error.
    fn is_simple(&self) -> bool {
        let is_simple = |kind| matches!(kind, Kind::Query | Kind::FunctionCall);
        match self {
            Self::Request { request, .. } => is_simple(request.kind()),
            Self::Refusal { kind, .. } => is_simple(*kind),
            Self::Copy { is_simple, .. } => *is_simple,
            Self::Statement { .. } => true,
            Self::Confirm | Self::Ready { .. } | Self::Spilled(_) => false,
        }
    }
}

#[derive(Clone)]
pub(super) struct Step {
    pub action: Action,
    /// When its request arrived.
    pub time: Timestamp,
    /// Whether it has run before.
    pub is_repeated: bool,
}

impl Step {
    pub fn new(action: Action, time: Timestamp) -> Self {
        Self { action, time, is_repeated: false }
    }
}

/// What is ignored because of an error.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Skip {
    Nothing,
    RestOfQuery,
    UntilSync,
}

impl Session {
    /// Runs steps until there are none. An error ends the session.
    pub(super) async fn run_steps(&mut self) -> Result<()> {
        while self.has_step()
            && let Some(step) = self.queue.pop_front()
        {
            if let Action::Spilled(spilled) = step.action {
                unfold(spilled, step.time)?.into_iter().rev().for_each(|step| self.queue.push_front(step));
                continue;
            }
            self.log.record(&step, &self.state, &self.portals);
            if step.is_repeated && !self.output.has_rows_to_repeat() {
                self.discard_unseen_values();
            }
            if let Err(error) = self.run_step(&step).await {
                // This is rare, and would make the future of every request large.
                Box::pin(self.recover(step, error)).await?;
            }
            self.check_replay();
            let is_replaying = self.queue.front().is_some_and(|step| step.is_repeated);
            // A replay begins from an idle state, but has to keep the random numbers and clock readings of its transaction.
            if self.is_idle() && !is_replaying {
                self.forget_transaction();
            } else if !is_replaying {
                self.identity.locker.show_counts(false);
                self.take_checkpoint();
            }
            self.settle_locks().await;
        }
        self.transaction.iter_mut().for_each(Transaction::release_locks);
        self.settle_locks().await;
        Ok(())
    }

    /// Others must be able to take the locks that the session has given up, once its client hears of that.
    async fn settle_locks(&self) {
        if self.identity.locker.has_releases() {
            Box::pin(self.identity.locker.settle()).await;
        }
    }

    async fn run_step(&mut self, step: &Step) -> Result<()> {
        self.is_confirmed = false;
        if let Action::Ready { is_sync } = step.action {
            self.ready(is_sync);
            return Ok(());
        }
        if self.state.skip != Skip::Nothing {
            return Ok(());
        }
        (self.statement_time, self.source) = (step.time, None);
        self.begins_statement = matches!(step.action, Action::Request { .. } | Action::Statement { .. });
        let identity = self.identity.clone();
        // The time of a statement includes all that is repeated for it.
        if !step.is_repeated {
            identity.client.start_statement(self.state.settings.current.statement_timeout);
            identity.has_default_timeout.store(self.state.settings.current.has_default_timeout, Relaxed);
        }
        let mut result = interruptible(&*identity.client, self.perform(step)).await;
        let unused = self.transaction.as_mut().and_then(Transaction::end_statement);
        if let Some(giving_back) = unused.filter(|_| !result.as_ref().is_err_and(is_interrupt)) {
            result = interruptible(&*identity.client, giving_back.map(Ok)).await.and(result);
        }
        match result? {
            Some(ending) => self.end(ending).await,
            None => Ok(()),
        }
    }

    /// Does the part of a step that can be interrupted, and returns how it ends the transaction, if it does.
    async fn perform(&mut self, step: &Step) -> Result<Option<Ending>> {
        let (request, precedes_sync) = match &step.action {
            Action::Request { request, precedes_sync } if !matches!(**request, Request::Flush) => {
                (&**request, *precedes_sync)
            }
            Action::Statement { script, span, is_last } => {
                return Box::pin(self.script_statement(script, span.clone(), *is_last)).await;
            }
            Action::Copy { data, .. } => return Box::pin(self.insert_copied(data.clone()?)).await,
            Action::Refusal { error, .. } => return Err(error.clone()),
            _ => return self.confirm().await.map(|()| None),
        };
        self.state.began.get_or_insert(step.time);
        match request {
            Request::Query(text) => return self.query(text, !step.is_repeated).await,
            Request::Execute(execute) => {
                return self.execute(execute, precedes_sync, !step.is_repeated).await;
            }
            Request::Sync => return self.end_batch(None).await,
            Request::Parse(parse) => self.parse(parse)?,
            Request::Bind(bind) => self.bind(bind)?,
            Request::Describe(target) => self.describe(target)?,
            Request::Close(target) => self.close_target(target),
            Request::Malformed(_, error) => return Err(error.clone()),
            Request::FunctionCall => {
                return Err(Error::unsupported("calling a function through the fast-path interface"));
            }
            _ => return Err(Error::internal(format!("the message {:?} has become a step", request.kind()))),
        }
        Ok(None)
    }

    fn ready(&mut self, is_sync: bool) {
        if self.state.skip == Skip::UntilSync && !is_sync {
            return;
        }
        self.state.skip = Skip::Nothing;
        let values = match self.state.block {
            // For the client, the settings have already been rolled back.
            Block::Failed => {
                self.state.settings.rolled_back(self.state.savepoints.back().map(|last| &last.settings))
            }
            _ => &self.state.settings.current,
        };
        if !Arc::ptr_eq(values, &self.state.reported) {
            for (name, value) in values.news(Some(&self.state.reported)) {
                self.output.push(Response::ParameterStatus { name, value });
                if name == "application_name" {
                    value.clone_into(&mut lock(&self.identity.activity).application);
                }
            }
            self.state.reported = values.clone();
        }
        self.show_idle();
        self.push_notifications();
        lock(&self.identity.large_values).sweep();
        self.output.push(Response::ReadyForQuery(match self.state.block {
            Block::None | Block::Implicit => TransactionStatus::Idle,
            Block::Explicit => TransactionStatus::InBlock,
            Block::Failed => TransactionStatus::Failed,
        }));
    }

    /// Replays the transaction after a conflict, and reports other errors. It returns those that end the session.
    async fn recover(&mut self, step: Step, mut error: Error) -> Result<()> {
        let client = self.identity.client.clone();
        // The error may be due to a catalog that is out of date, or to an assumption. A cancellation never is, and a
        // replay would run without it.
        let has_waited = [SqlState::LOCK_NOT_AVAILABLE, SqlState::DEADLOCK_DETECTED].contains(&error.state);
        if !error.state.is_conflict() && !is_interrupt(&error) && !has_waited {
            error = interruptible(&*client, self.confirm()).await.err().unwrap_or(error);
        }
        if error.state.is_conflict() && self.output.replay() != Replay::Diverged {
            // A restart that fails may already have undone earlier statements.
            let survives = !self.may_start_over()
                && self.transaction.as_ref().is_some_and(Transaction::survives_conflict);
            match interruptible(&*client, self.start_over(&step)).await {
                Ok(()) => return Ok(()),
                Err(failure) if failure.state.is_conflict() => {}
                Err(failure) => error = failure,
            }
            if !survives {
                self.doom();
            }
        }
        if is_fatal(&error) {
            return Err(error);
        }
        match self.output.replay() {
            Replay::Behind(_) if self.is_doomed || error.state == SqlState::QUERY_CANCELED => {
                self.give_up(&error)
            }
            Replay::Done | Replay::Diverged if has_waited || error.state == SqlState::QUERY_CANCELED => {
                // After `ROLLBACK TO`, a replay would run the statement again, and nothing would stop it.
                self.log.abandon();
                self.fail(&step, &error);
            }
            _ => self.fail(&step, &error),
        }
        Ok(())
    }

    /// Returns the error for a client whose database runs all transactions as SERIALIZABLE, if that differs. Its programs
    /// retry `40001`, and may not know `40P01`.
    fn adapt_to_floor(&self, error: &Error) -> Option<Error> {
        let values = &self.state.settings.current;
        let mut adapted = (!values.rules.has_weak_neighbours).then(|| error.clone())?;
        if adapted.state == SqlState::DEADLOCK_DETECTED {
            adapted = adapted.with_state(SqlState::SERIALIZATION_FAILURE);
        } else if adapted.state.is_conflict() && values.is_level_raised {
            adapted = adapted.with_hint(
                "Run the transaction again. This database runs every transaction as SERIALIZABLE. For PostgreSQL's levels, \
                 use ALTER DATABASE … SET kv.minimum_isolation = 'read committed'.",
            );
        }
        Some(adapted)
    }

    /// Sends the error of a step, and fails the transaction.
    pub(super) fn fail(&mut self, step: &Step, error: &Error) {
        let adapted = self.adapt_to_floor(error);
        let error = adapted.as_ref().unwrap_or(error);
        let position = error
            .position
            .zip(self.source.take())
            .and_then(|(position, (text, start))| Some(text.get(..start + position)?.chars().count() + 1));
        self.output.push(Response::Notice { notice: error, position });
        if !step.is_repeated || self.output.replay() == Replay::Done {
            self.identity.client.note(Event::Error(error.state));
        }
        self.receiving = None;
        self.state.skip = if step.action.is_simple() { Skip::RestOfQuery } else { Skip::UntilSync };
        self.abort();
    }
}

pub(super) fn is_interrupt(error: &Error) -> bool {
    error.state == SqlState::QUERY_CANCELED || is_fatal(error)
}

fn is_fatal(error: &Error) -> bool {
    matches!(error.state, SqlState::CONNECTION_DOES_NOT_EXIST | SqlState::ADMIN_SHUTDOWN)
}

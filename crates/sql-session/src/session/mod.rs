//! The session of one client.
//!
//! Each request becomes one or more *steps*. A transaction logs its steps, and after a conflict it returns to the state
//! at its start and runs them again.

mod checkpoint;
mod copy_in;
mod extended;
mod load;
mod log;
mod planning;
mod replay;
mod run;
mod simple;
mod step;
mod transaction;

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use imbl::{OrdMap, Vector};
use sql_catalog::SearchPath;
use sql_exec::Runtime;
use sql_functions::Signal;
use sql_spill::Workspace;
use sql_system::Namespace;
use sql_txn::{Locker, Temporaries, Transaction};
use sql_types::datetime::Timestamp;
use sql_types::{Error, Notice, Oid, Result, Severity, SqlState, bail, error};
use sql_wire::{Kind, Request, Response, TransactionStatus};

pub(crate) use self::copy_in::CopyIn;
use self::copy_in::Receiving;
use self::log::Log;
use self::replay::Fallback;
pub(crate) use self::run::{Layout, Started};
use self::step::{Action, Skip, Step};
pub(crate) use self::transaction::{Block, Ending, Savepoint};
use crate::client::interruptible;
use crate::large_values::LargeValues;
use crate::notify::Outbox;
use crate::output::Output;
use crate::portal::Portal;
use crate::scope::{Identity, Scope};
use crate::sequences::SequenceValues;
use crate::settings::{Settings, Values};
use crate::statement::Prepared;
use crate::{Client, Gateway, Login, activity, lock, role};

pub(crate) type Portals = BTreeMap<String, Box<Portal>>;

/// What a replay returns to, apart from the portals. Clones are cheap.
#[derive(Clone)]
pub(crate) struct State {
    pub block: Block,
    pub savepoints: Vector<Savepoint>,
    pub settings: Settings,
    pub prepared: OrdMap<String, Arc<Prepared>>,
    pub sequences: SequenceValues,
    /// Whether the transaction has had a statement that fixes its modes.
    pub has_queried: bool,
    /// Whether the transaction may have changed something.
    pub has_written: bool,
    unnamed: Option<Arc<Prepared>>,
    /// When the transaction began.
    pub began: Option<Timestamp>,
    skip: Skip,
    /// The settings that the client was last told about.
    reported: Arc<Values>,
}

/// The session of one client.
pub struct Session {
    pub(crate) gateway: Arc<Gateway>,
    pub(crate) state: State,
    pub(crate) portals: Portals,
    pub(crate) output: Output,
    pub(crate) temporary_name: String,
    pub(crate) temporaries: Temporaries,
    pub(crate) identity: Arc<Identity>,
    /// It begins with the first statement that needs the catalog.
    transaction: Option<Transaction>,
    /// Whether a conflict has ended the transaction, although the client has not rolled it back yet.
    is_doomed: bool,
    /// Whether the present step has yet to tell the transaction that a statement begins.
    begins_statement: bool,
    /// Whether a statement has run since the last checkpoint, and whether the present step has confirmed its results.
    has_run: bool,
    is_confirmed: bool,
    /// How many things the transaction had done about notifications at that checkpoint.
    pub(crate) final_notifications: usize,
    /// When the request of the present step arrived.
    pub(crate) statement_time: Timestamp,
    /// The text that the position of an error refers to, and where the statement starts in it.
    source: Option<(Arc<str>, usize)>,
    queue: VecDeque<Step>,
    /// The `COPY` whose data the steps wait for.
    receiving: Option<Box<Receiving>>,
    log: Log,
    fallback: Option<Box<Fallback>>,
}

impl Session {
    /// Starts a session. [`Session::flush`] then tells the client its settings, and that the session is ready.
    pub fn new(gateway: Arc<Gateway>, client: Arc<dyn Client>, login: Login) -> Result<Self> {
        let budget = gateway.budget.for_session();
        let (catalog, home) = (gateway.database.latest_catalog(), login.database);
        let database = catalog
            .database(home)
            .map_err(|_| error!(INVALID_CATALOG_NAME, "the database has been dropped"))?;
        let settings = Settings::new(&login, database, gateway.connections, &budget)?;
        let mut output = Output::new(&budget);
        settings
            .current
            .news(None)
            .for_each(|(name, value)| output.push(Response::ParameterStatus { name, value }));
        output.push(Response::ReadyForQuery(TransactionStatus::Idle));
        output.settle();
        let terminated = client.clone();
        let identity = Arc::new(Identity {
            locker: Locker::new(&gateway.database, login.process_id.cast_unsigned(), move || {
                terminated.signal(Signal::Terminate)
            }),
            activity: Mutex::new(activity::new(&login, settings.get("application_name")?.1, client.now())),
            outbox: Mutex::new(Outbox::new(&login, &budget)),
            login,
            client,
            gateway: gateway.clone(),
            budget: budget.clone(),
            inputs: Mutex::default(),
            large_values: Mutex::new(LargeValues::new()),
            has_worked_hard: false.into(),
            has_default_timeout: false.into(),
        });
        let state = State {
            block: Block::None,
            savepoints: Vector::new(),
            reported: settings.current.clone(),
            settings,
            prepared: OrdMap::new(),
            sequences: SequenceValues::default(),
            has_queried: false,
            has_written: false,
            unnamed: None,
            began: None,
            skip: Skip::Nothing,
        };
        Ok(Self {
            temporary_name: gateway.register(identity.clone()),
            temporaries: Temporaries::new(&gateway.database, home, &budget),
            statement_time: identity.client.now(),
            source: None,
            // A statement that is interrupted must still be recorded, and the other half is for the statements themselves.
            log: Log::new(Workspace { budget: budget.for_session(), host: None, ..identity.workspace() }),
            identity,
            gateway,
            state,
            portals: Portals::new(),
            output,
            transaction: None,
            is_doomed: false,
            begins_statement: false,
            has_run: false,
            is_confirmed: false,
            final_notifications: 0,
            queue: VecDeque::new(),
            receiving: None,
            fallback: None,
        })
    }

    /// Handles a message, and sends the responses if the client waits for them. An error ends the session.
    ///
    /// `precedes_sync` says that the next message is known to be `Sync`. Then a lone `INSERT` needs no reads.
    ///
    /// Do not drop the future: it may be committing. [`Client::poll_interrupt`] stops a statement.
    pub async fn handle(&mut self, request: Request, precedes_sync: bool) -> Result<()> {
        if self.is_receiving() {
            return Box::pin(self.receive(Ok(request))).await;
        }
        self.respond(request.kind(), Action::Request { request: Arc::new(request), precedes_sync }).await
    }

    /// Like [`Session::handle`], for a message of this kind that fails before it is read.
    pub async fn refuse(&mut self, kind: Kind, error: Error) -> Result<()> {
        if self.is_receiving() {
            return self.receive(Err(error)).await;
        }
        self.respond(kind, Action::Refusal { kind, error }).await?;
        self.flush().await
    }

    async fn respond(&mut self, kind: Kind, action: Action) -> Result<()> {
        let time = self.identity.client.now();
        let next = match kind {
            Kind::Query | Kind::FunctionCall | Kind::Sync => {
                Some(Action::Ready { is_sync: kind == Kind::Sync })
            }
            Kind::Parse | Kind::Bind | Kind::Describe | Kind::Execute | Kind::Close | Kind::Flush => None,
            // A client may send the data for `COPY` before it learns that the statement has failed.
            Kind::CopyData | Kind::CopyDone | Kind::CopyFail => return Ok(()),
            Kind::Password | Kind::Terminate | Kind::Unknown(_) => {
                bail!(PROTOCOL_VIOLATION, "invalid frontend message type {}", u8::from(kind))
            }
        };
        let is_awaited = next.is_some() || kind == Kind::Flush;
        self.queue.extend([action].into_iter().chain(next).map(|action| Step::new(action, time)));
        self.run_steps().await?;
        if !is_awaited && !self.is_receiving() {
            if !self.output.is_full() {
                return Ok(());
            }
            self.queue.push_back(Step::new(Action::Confirm, time));
            self.run_steps().await?;
        }
        self.flush().await
    }

    /// Sends all responses.
    pub async fn flush(&mut self) -> Result<()> {
        let client = &*self.identity.client;
        // Nothing would tell a client that does not read why its statement has stopped.
        client.start_statement(None);
        loop {
            match interruptible(client, self.output.flush(client)).await {
                Err(error) if error.state == SqlState::QUERY_CANCELED => {}
                result => return result,
            }
        }
    }

    /// Returns whether no transaction is open.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.state.block == Block::None && self.state.began.is_none()
    }

    /// Returns whether the client may have got only a part of a message.
    #[must_use]
    pub fn is_sending(&self) -> bool {
        self.output.is_sending()
    }

    /// Returns how long the client may now be silent, and the error that ends the session after that.
    #[must_use]
    pub fn idle_timeout(&self) -> Option<(Duration, Error)> {
        let values = &self.state.settings.current;
        let (timeout, state, name) = match self.is_idle() {
            true => (values.idle_timeout?, "57P05", "idle-session"),
            false => (values.idle_in_transaction_timeout?, "25P03", "idle-in-transaction"),
        };
        Some((timeout, Error::new(SqlState(state), format!("terminating connection due to {name} timeout"))))
    }

    /// Rolls back the transaction, and discards the temporary tables.
    pub async fn close(mut self) {
        self.roll_back();
        self.portals.clear();
        self.identity.locker.unlock_all_for_session();
        self.identity.locker.show_counts(true);
        self.identity.locker.settle().await;
        // If this fails, or if the session is simply dropped, the gateway does it later.
        let _ = self.temporaries.clone().discard().await;
    }

    /// Returns the transaction, which it begins if need be.
    pub(crate) fn transaction(&mut self) -> Result<&mut Transaction> {
        if self.is_doomed {
            return Err(sql_txn::conflict());
        }
        Ok(self.transaction.get_or_insert_with(|| {
            let transaction = self.temporaries.begin(&self.identity.budget, Some(self.identity.clone()));
            transaction.with_locker(&self.identity.locker).with_rules(self.state.settings.current.rules)
        }))
    }

    pub(crate) fn discard_transaction(&mut self) {
        self.transaction = None;
    }

    /// Lets a statement whose time grows with a table run for long, unless the client has chosen a timeout.
    pub(crate) fn lift_default_timeout(&self) {
        if self.state.settings.current.has_default_timeout {
            self.identity.client.lift_timeout();
        }
    }

    /// Returns the id of the temporary schema, if it exists.
    pub(crate) fn temporary_schema(&self) -> Option<Oid> {
        self.transaction.as_ref()?.catalog().temporary_schema()
    }

    /// Makes the temporary objects fit the stored ones, if other sessions have changed those.
    pub(crate) fn adapt_temporaries(&mut self) -> Result<()> {
        if self.transaction()?.outdated_temporaries().is_none() {
            return Ok(());
        }
        let scope =
            self.scope_of(self.identity.login.role, self.state.settings.current.search_path.clone())?;
        sql_schema::adapt_temporaries(&mut self.runtime(&scope)?.0)
    }

    pub(crate) fn scope(&mut self) -> Result<Scope> {
        if std::mem::take(&mut self.begins_statement) {
            let rules = self.state.settings.current.rules;
            self.transaction()?.begin_statement(rules);
        }
        self.adapt_temporaries()?;
        let catalog = self.transaction.as_ref().ok_or_else(sql_txn::conflict)?.catalog();
        let values = &self.state.settings.current;
        let role = role::current(&self.identity.login, values.role.as_deref(), catalog)?;
        let mut search_path = values.search_path.clone();
        role::restrict(&mut search_path, role, catalog);
        self.scope_of(role, search_path)
    }

    fn scope_of(&mut self, role: Oid, mut search_path: Arc<SearchPath>) -> Result<Scope> {
        let transaction = self.transaction()?;
        let (catalog, version) = (transaction.catalog().clone(), transaction.catalog_version());
        if catalog.lacks_database() {
            bail!(ADMIN_SHUTDOWN, "terminating connection because its database has been dropped");
        }
        if let Some(schema) = catalog.temporary_schema() {
            Arc::make_mut(&mut search_path).temporary = Some(schema);
        }
        Ok(Scope {
            identity: self.identity.clone(),
            role,
            namespace: Namespace { catalog, search_path },
            version,
            values: self.state.settings.current.clone(),
            settings: Mutex::new(self.state.settings.clone()),
            prepared: self.state.prepared.clone(),
            transaction_time: self.state.began.unwrap_or(self.statement_time),
            statement_time: self.statement_time,
            cursor_budget: None,
            activity: Default::default(),
            locks: Default::default(),
            notices: Default::default(),
        })
    }

    /// Returns what a statement runs with, and where its rows go.
    pub(crate) fn runtime<'a>(&'a mut self, scope: &'a Scope) -> Result<(Runtime<'a>, &'a mut Output)> {
        let transaction = self.transaction.as_mut().ok_or_else(sql_txn::conflict)?;
        let sequences = &mut self.state.sequences;
        (sequences.is_read_only, sequences.role) = (scope.values.is_read_only, scope.role);
        Ok((Runtime { transaction, environment: scope, budget: scope.budget(), sequences }, &mut self.output))
    }

    /// Takes over what a statement has done to the settings.
    pub(crate) fn leave(&mut self, scope: Scope) {
        self.output.push_notices(&scope.notices);
        self.state.settings = scope.settings.into_inner().unwrap_or_else(std::sync::PoisonError::into_inner);
    }

    pub(crate) fn notify(&mut self, notice: &Notice) {
        if self.state.settings.current.shows(notice.severity) {
            self.output.push(Response::Notice { notice, position: None });
        }
    }

    pub(crate) fn warn(&mut self, state: SqlState, message: impl Into<String>) {
        self.notify(&Notice::new(Severity::Warning, state, message));
    }

    /// Refuses a statement in a transaction block that has failed.
    pub(crate) fn check_not_failed(&self) -> Result<()> {
        if self.state.block != Block::Failed {
            return Ok(());
        }
        Err(error!(
            IN_FAILED_SQL_TRANSACTION,
            "current transaction is aborted, commands ignored until end of transaction block"
        ))
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        self.gateway.unregister(&self.temporary_name);
        lock(&self.identity.outbox).close(&self.gateway.listeners);
    }
}

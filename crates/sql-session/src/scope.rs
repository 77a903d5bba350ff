//! What a statement sees of its session.

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use imbl::OrdMap;
use sql_catalog::{Catalog, Name, SearchPath};
use sql_functions::{
    Activity, Environment, Pause, PreparedStatement, SessionLock, Setting, Signal, Topic, Waiting,
};
use sql_spill::{Host, Workspace};
use sql_system::{Found, Namespace};
use sql_txn::Locker;
use sql_types::datetime::Timestamp;
use sql_types::{Budget, Context, Notice, Oid, Reservation, Result, Value, bail};

use crate::inputs::Inputs;
use crate::large_values::LargeValues;
use crate::notify::{Action, Outbox};
use crate::settings::{Settings, Values};
use crate::statement::Prepared;
use crate::{Client, Gateway, Login, lock, role};

/// The most notices that wait for one row of a result.
const MAX_NOTICES: usize = 1_000;

/// What stays the same for a whole session.
pub(crate) struct Identity {
    pub login: Login,
    pub client: Arc<dyn Client>,
    pub gateway: Arc<Gateway>,
    pub budget: Budget,
    pub locker: Locker,
    pub inputs: Mutex<Inputs>,
    pub activity: Mutex<Activity>,
    pub outbox: Mutex<Outbox>,
    pub large_values: Mutex<LargeValues>,
    pub has_worked_hard: AtomicBool,
    /// Whether the client has left the timeout of the running statement as it is by default.
    pub has_default_timeout: AtomicBool,
}

impl Identity {
    /// Returns the memory of the session, with the scratch space.
    pub fn workspace(self: &Arc<Self>) -> Workspace {
        let scratch = self.gateway.database.scratch().clone();
        Workspace { budget: self.budget.clone(), scratch, host: Some(self.clone()) }
    }
}

impl Host for Identity {
    fn block(&self, work: &mut dyn FnMut()) {
        self.client.block(work);
    }

    fn check_interrupt(&self) -> Result<()> {
        self.client.check_interrupt()
    }

    /// The default timeout is for statements that run away. One that keeps writing ends when the disks are full.
    fn note_progress(&self) {
        if self.has_default_timeout.load(Relaxed) {
            self.client.renew_timeout();
        }
    }
}

/// The session as it was when a statement started.
pub(crate) struct Scope {
    pub identity: Arc<Identity>,
    pub role: Oid,
    pub namespace: Namespace,
    /// The version of the catalog, unless that has temporary objects or changes of the transaction.
    pub version: Option<u64>,
    pub values: Arc<Values>,
    /// The settings with what `set_config` has done to them.
    pub settings: Mutex<Settings>,
    pub prepared: OrdMap<String, Arc<Prepared>>,
    pub transaction_time: Timestamp,
    pub statement_time: Timestamp,
    /// The budget of the cursor that is running, if one is.
    pub cursor_budget: Option<Budget>,
    /// The sessions of all gateways, once the statement has asked for them.
    pub activity: OnceLock<Vec<Activity>>,
    /// Their locks, likewise.
    pub locks: OnceLock<Vec<SessionLock>>,
    /// What functions have to tell the client.
    pub notices: Mutex<Vec<Notice>>,
}

impl Scope {
    /// Looks up the relation of a utility statement. It fails if the name has a schema that does not exist.
    pub(crate) fn find_relation(&self, name: &Name) -> Result<Option<Found>> {
        let (catalog, path) = (self.catalog(), self.search_path());
        match (sql_system::find_relation(catalog, path, name)?, &name.schema) {
            (None, Some(schema)) if catalog.schema_named(schema, path).is_none() => {
                bail!(INVALID_SCHEMA_NAME, "schema \"{schema}\" does not exist")
            }
            (found, _) => Ok(found),
        }
    }

    /// Returns the budget that the statement reserves memory from.
    pub fn budget(&self) -> &Budget {
        self.cursor_budget.as_ref().unwrap_or(&self.identity.budget)
    }
}

impl Environment for Scope {
    fn catalog(&self) -> &Catalog {
        &self.namespace.catalog
    }

    fn search_path(&self) -> &SearchPath {
        &self.namespace.search_path
    }

    fn context(&self) -> Context<'_> {
        Context {
            names: &self.namespace,
            time_zone: &self.values.time_zone,
            now: self.transaction_time,
            extra_float_digits: self.values.extra_float_digits,
            has_iso_intervals: self.values.has_iso_intervals,
        }
    }

    fn statement_time(&self) -> Timestamp {
        self.statement_time
    }

    fn clock_time(&self) -> Timestamp {
        lock(&self.identity.inputs).clock(self.identity.client.now())
    }

    fn random(&self) -> u64 {
        lock(&self.identity.inputs).random(&self.identity.login.seed)
    }

    fn setting(&self, name: &str) -> Option<String> {
        lock(&self.settings).get(name).ok().map(|(_, value)| value.to_owned())
    }

    fn set_setting(&self, name: &str, value: Option<&str>, local: bool) -> Result<String> {
        if name.eq_ignore_ascii_case("role") {
            role::current(&self.identity.login, value.filter(|role| *role != "none"), self.catalog())?;
        }
        let mut settings = lock(&self.settings);
        settings.check_late_change(name, value)?;
        settings.set(name, value, local)
    }

    fn settings(&self) -> Vec<Setting> {
        lock(&self.settings).list().into_iter().map(|(setting, _)| setting).collect()
    }

    fn prepared_statements(&self) -> Vec<PreparedStatement> {
        let describe = |(name, prepared): (&String, &Arc<Prepared>)| PreparedStatement {
            name: name.clone(),
            text: prepared.text.to_string(),
            time: prepared.time,
            parameters: prepared.parameters.clone(),
            results: prepared
                .columns
                .as_ref()
                .map(|columns| columns.iter().map(|column| column.ty).collect()),
            from_sql: prepared.is_from_sql,
        };
        self.prepared.iter().map(describe).collect()
    }

    fn gather(&self, topic: Topic) -> Waiting<'_, ()> {
        match topic {
            Topic::Sessions => Box::pin(self.gather_sessions()),
            Topic::Locks => Box::pin(self.gather_locks()),
        }
    }

    fn sessions(&self) -> Vec<(Activity, bool)> {
        self.gathered_sessions()
    }

    fn locks(&self) -> Vec<SessionLock> {
        self.locks.get().cloned().unwrap_or_default()
    }

    fn blockers(&self, process_id: i32) -> Waiting<'_, Vec<i32>> {
        Box::pin(self.find_blockers(process_id))
    }

    fn warn(&self, notice: Notice) {
        let mut notices = lock(&self.notices);
        if notices.len() < MAX_NOTICES && self.values.shows(notice.severity) {
            notices.push(notice);
        }
    }

    fn sessions_in(&self, database: Oid) -> Waiting<'_, Vec<i32>> {
        Box::pin(self.find_sessions(database))
    }

    fn signal(&self, process_id: i32, signal: Signal) -> Waiting<'_, bool> {
        Box::pin(self.send_signal(process_id, signal))
    }

    fn notify(&self, channel: &str, payload: &str) -> Result<()> {
        lock(&self.identity.outbox).add(Action::notify(channel, payload)?)
    }

    fn channels(&self) -> Vec<String> {
        lock(&self.identity.outbox).channels()
    }

    fn notification_queue_usage(&self) -> f64 {
        self.identity.gateway.listeners.usage()
    }

    fn sleep(&self, duration: Duration) -> Pause {
        self.identity.client.sleep(duration)
    }

    fn yield_now(&self) -> Pause {
        self.identity.client.yield_now()
    }

    fn check_interrupt(&self) -> Result<()> {
        self.identity.has_worked_hard.store(true, Relaxed);
        self.identity.client.check_interrupt()
    }

    fn block(&self, work: &mut dyn FnMut()) {
        self.identity.client.block(work);
    }

    fn count_value(&self, value: &Value, bytes: usize) -> Result<()> {
        self.check_interrupt()?;
        lock(&self.identity.large_values).add(value, bytes, self.budget())
    }

    fn reserve(&self) -> Reservation {
        self.budget().reserve()
    }

    fn has_worked_hard(&self) -> bool {
        // It is asked for each row, and a load is much cheaper than a swap.
        self.identity.has_worked_hard.load(Relaxed) && self.identity.has_worked_hard.swap(false, Relaxed)
    }

    fn user(&self) -> &str {
        &self.identity.login.user
    }

    fn session_role(&self) -> Oid {
        self.identity.login.role
    }

    fn role(&self) -> Oid {
        self.role
    }

    fn database(&self) -> &str {
        self.catalog().current_database().map_or("", |database| &database.name)
    }

    fn process_id(&self) -> i32 {
        self.identity.login.process_id
    }
}

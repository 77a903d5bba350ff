//! The session, with the catalog as a statement has changed it.

use std::sync::Arc;
use std::time::Duration;

use sql_catalog::{Catalog, SearchPath};
use sql_functions::{Activity, Environment, Pause, PreparedStatement, Setting, Signal, Topic, Waiting};
use sql_system::Namespace;
use sql_types::datetime::Timestamp;
use sql_types::{Context, Oid, Reservation, Result, Value};

/// A session with another catalog than the one at the start of its statement.
pub(crate) struct Scope<'a> {
    pub session: &'a dyn Environment,
    pub names: Namespace,
}

impl<'a> Scope<'a> {
    pub fn new(session: &'a dyn Environment, catalog: &Catalog) -> Self {
        let search_path = Arc::new(session.search_path().clone());
        Self { session, names: Namespace { catalog: catalog.clone(), search_path } }
    }
}

impl Environment for Scope<'_> {
    fn catalog(&self) -> &Catalog {
        &self.names.catalog
    }

    fn search_path(&self) -> &SearchPath {
        &self.names.search_path
    }

    fn context(&self) -> Context<'_> {
        Context { names: &self.names, ..self.session.context() }
    }

    fn statement_time(&self) -> Timestamp {
        self.session.statement_time()
    }

    fn clock_time(&self) -> Timestamp {
        self.session.clock_time()
    }

    fn random(&self) -> u64 {
        self.session.random()
    }

    fn setting(&self, name: &str) -> Option<String> {
        self.session.setting(name)
    }

    fn set_setting(&self, name: &str, value: Option<&str>, local: bool) -> Result<String> {
        self.session.set_setting(name, value, local)
    }

    fn settings(&self) -> Vec<Setting> {
        self.session.settings()
    }

    fn prepared_statements(&self) -> Vec<PreparedStatement> {
        self.session.prepared_statements()
    }

    fn gather(&self, topic: Topic) -> Waiting<'_, ()> {
        self.session.gather(topic)
    }

    fn locks(&self) -> Vec<sql_functions::SessionLock> {
        self.session.locks()
    }

    fn blockers(&self, process_id: i32) -> Waiting<'_, Vec<i32>> {
        self.session.blockers(process_id)
    }

    fn warn(&self, notice: sql_types::Notice) {
        self.session.warn(notice);
    }

    fn sessions(&self) -> Vec<(Activity, bool)> {
        self.session.sessions()
    }

    fn sessions_in(&self, database: Oid) -> Waiting<'_, Vec<i32>> {
        self.session.sessions_in(database)
    }

    fn signal(&self, process_id: i32, signal: Signal) -> Waiting<'_, bool> {
        self.session.signal(process_id, signal)
    }

    fn notify(&self, channel: &str, payload: &str) -> Result<()> {
        self.session.notify(channel, payload)
    }

    fn channels(&self) -> Vec<String> {
        self.session.channels()
    }

    fn notification_queue_usage(&self) -> f64 {
        self.session.notification_queue_usage()
    }

    fn sleep(&self, duration: Duration) -> Pause {
        self.session.sleep(duration)
    }

    fn yield_now(&self) -> Pause {
        self.session.yield_now()
    }

    fn check_interrupt(&self) -> Result<()> {
        self.session.check_interrupt()
    }

    fn block(&self, work: &mut dyn FnMut()) {
        self.session.block(work);
    }

    fn count_value(&self, value: &Value, bytes: usize) -> Result<()> {
        self.session.count_value(value, bytes)
    }

    fn reserve(&self) -> Reservation {
        self.session.reserve()
    }

    fn has_worked_hard(&self) -> bool {
        self.session.has_worked_hard()
    }

    fn user(&self) -> &str {
        self.session.user()
    }

    fn session_role(&self) -> Oid {
        self.session.session_role()
    }

    fn role(&self) -> Oid {
        self.session.role()
    }

    fn database(&self) -> &str {
        self.session.database()
    }

    fn process_id(&self) -> i32 {
        self.session.process_id()
    }
}

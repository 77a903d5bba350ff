//! What functions can see of their session.

use std::pin::Pin;
use std::time::Duration;

use sql_catalog::{Catalog, SearchPath};
use sql_types::datetime::Timestamp;
use sql_types::{Context, Error, Result, Type};

/// A future that ends after some time.
pub type Pause = Pin<Box<dyn Future<Output = ()> + Send>>;

/// The session in which a statement is bound or runs. What changes by itself comes from here, so that a replay sees the
/// same values again.
pub trait Environment: Send + Sync {
    /// Returns the catalog of the transaction.
    fn catalog(&self) -> &Catalog;

    /// Returns where to look for names.
    fn search_path(&self) -> &SearchPath;

    /// Returns what the text of values depends on, which includes the start of the transaction.
    fn context(&self) -> Context<'_>;

    /// Returns the start of the statement.
    fn statement_time(&self) -> Timestamp;

    /// Returns the present time.
    fn clock_time(&self) -> Timestamp;

    /// Returns random bits.
    fn random(&self) -> u64;

    /// Returns a setting as `SHOW` would, or `None` if there is no such setting.
    fn setting(&self, name: &str) -> Option<String>;

    /// Changes a setting from the next statement on, and returns its new value. `None` resets it.
    fn set_setting(&self, name: &str, value: Option<&str>, local: bool) -> Result<String>;

    /// Returns all settings, for `pg_settings`.
    fn settings(&self) -> Vec<Setting> {
        Vec::new()
    }

    /// Returns the prepared statements that have names, for `pg_prepared_statements`.
    fn prepared_statements(&self) -> Vec<PreparedStatement> {
        Vec::new()
    }

    /// Returns the sessions of this gateway, for `pg_stat_activity`.
    fn sessions(&self) -> Vec<Activity> {
        Vec::new()
    }

    /// Sends a signal to a session of this gateway, and returns whether there is one with this number.
    fn signal(&self, _process_id: i32, _signal: Signal) -> bool {
        false
    }

    /// Starts a pause.
    fn sleep(&self, _duration: Duration) -> Result<Pause> {
        Err(Error::unsupported("pg_sleep in this place"))
    }

    /// Returns the name of the user.
    fn user(&self) -> &str;

    /// Returns the name of the database.
    fn database(&self) -> &str;

    /// Returns the number that cancel requests name the session by.
    fn process_id(&self) -> i32;
}

/// A setting of a session.
#[derive(Clone, Debug)]
pub struct Setting {
    /// The name.
    pub name: String,
    /// The value, without its unit.
    pub value: String,
    /// The unit, such as `ms`.
    pub unit: Option<&'static str>,
    /// The value after `RESET`.
    pub default: String,
}

/// A prepared statement of a session.
#[derive(Clone, Debug)]
pub struct PreparedStatement {
    /// The name.
    pub name: String,
    /// The text, as the client sent it.
    pub text: String,
    /// When it was prepared.
    pub time: Timestamp,
    /// The types of its parameters.
    pub parameters: Vec<Type>,
    /// The types of its columns, if it returns rows.
    pub results: Option<Vec<Type>>,
    /// Whether it was made by `PREPARE`, and not by a message of the protocol.
    pub from_sql: bool,
}

/// What a session is doing.
#[derive(Clone, Debug)]
pub struct Activity {
    /// The number that cancel requests name it by.
    pub process_id: i32,
    /// The name of its user.
    pub user: String,
    /// The name of its database.
    pub database: String,
    /// Its `application_name`.
    pub application: String,
    /// When it began.
    pub session_start: Timestamp,
    /// When its transaction began.
    pub transaction_start: Option<Timestamp>,
    /// When its last query began.
    pub query_start: Option<Timestamp>,
    /// When it entered its state.
    pub state_change: Timestamp,
    /// Its state.
    pub state: SessionState,
    /// The start of the text of its last query.
    pub query: String,
}

/// Whether a session runs a statement, and otherwise how its transaction stands.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[expect(missing_docs, reason = "the names say it")]
pub enum SessionState {
    Active,
    Idle,
    IdleInTransaction,
    IdleInFailedTransaction,
}

/// What one session can ask of another.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Signal {
    /// To stop its statement.
    Cancel,
    /// To end.
    Terminate,
}

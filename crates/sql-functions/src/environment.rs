//! What functions can see of their session.

use std::pin::Pin;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use sql_catalog::{Catalog, SearchPath};
use sql_types::datetime::Timestamp;
use sql_types::{Context, Error, Notice, Oid, Reservation, Result, Type, Value};

/// A smaller value is not counted, in bytes. The expression that computes it has reserved about as much.
pub const LARGE_BYTES: usize = 4 << 10;
/// Before a function gets this many bytes of arguments, the statement looks for an interrupt.
const CHECKED_BYTES: usize = 1 << 10;
/// A function may take long if it gets this many.
const SLOW_BYTES: usize = 32 << 10;
/// A byte of a `numeric` counts as this many, because its arithmetic takes quadratic time.
const NUMERIC_WEIGHT: usize = 8;

/// A future that ends after some time.
pub type Pause = Pin<Box<dyn Future<Output = ()> + Send>>;

/// A result that other gateways have a part in.
pub type Waiting<'a, T> = Pin<Box<dyn Future<Output = Result<T>> + Send + 'a>>;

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
    fn settings(&self) -> Vec<Setting>;

    /// Returns the prepared statements that have names, for `pg_prepared_statements`.
    fn prepared_statements(&self) -> Vec<PreparedStatement>;

    /// Asks all gateways about a topic, unless the statement has done so already.
    fn gather(&self, topic: Topic) -> Waiting<'_, ()>;

    /// Returns the sessions that [`Topic::Sessions`] has found, each with whether the role may see what it does.
    fn sessions(&self) -> Vec<(Activity, bool)>;

    /// Returns the locks that [`Topic::Locks`] has found.
    fn locks(&self) -> Vec<SessionLock>;

    /// Returns the process ids of the sessions that a session of any gateway waits for.
    fn blockers(&self, process_id: i32) -> Waiting<'_, Vec<i32>>;

    /// Sends the client a notice before the next result of the statement.
    fn warn(&self, notice: Notice);

    /// Returns the process ids of the sessions in a database. It waits for every gateway that may be alive.
    fn sessions_in(&self, database: Oid) -> Waiting<'_, Vec<i32>>;

    /// Sends a signal to a session of any gateway, and returns whether there is one with this number.
    fn signal(&self, process_id: i32, signal: Signal) -> Waiting<'_, bool>;

    /// Sends a notification with the commit of the transaction.
    fn notify(&self, channel: &str, payload: &str) -> Result<()>;

    /// Returns the channels that the session listens on.
    fn channels(&self) -> Vec<String>;

    /// Returns how full the fullest queue of notifications on this gateway is, from 0 to 1.
    fn notification_queue_usage(&self) -> f64;

    /// Starts a pause.
    fn sleep(&self, duration: Duration) -> Pause;

    /// Starts a pause that ends when other sessions have had a turn.
    fn yield_now(&self) -> Pause;

    /// Fails if the statement has been canceled or has timed out. It is for long loops that cannot wait.
    fn check_interrupt(&self) -> Result<()>;

    /// Runs a long computation in such a way that other sessions go on.
    fn block(&self, work: &mut dyn FnMut());

    /// Counts a new value against the memory of the session, for as long as it is used.
    fn count_value(&self, value: &Value, bytes: usize) -> Result<()>;

    /// Returns an empty reservation of the session's memory.
    fn reserve(&self) -> Reservation;

    /// Returns whether something has looked for an interrupt since the last call, which only long computations do.
    fn has_worked_hard(&self) -> bool;

    /// Returns the name with which the user has logged in.
    fn user(&self) -> &str;

    /// Returns the role that the user has logged in as.
    fn session_role(&self) -> Oid;

    /// Returns the role whose privileges count. `SET ROLE` changes it.
    fn role(&self) -> Oid;

    /// Returns the name of the database.
    fn database(&self) -> &str;

    /// Returns the number that cancel requests name the session by.
    fn process_id(&self) -> i32;
}

impl dyn Environment + '_ {
    /// Runs the body of a function with these arguments.
    pub fn run<T>(&self, arguments: &[Value], mut body: impl FnMut() -> Result<T>) -> Result<T> {
        let weight = |value: &Value| if matches!(value, Value::Numeric(_)) { NUMERIC_WEIGHT } else { 1 };
        let bytes: usize = arguments.iter().map(|value| value.shallow_size() * weight(value)).sum();
        match bytes {
            ..CHECKED_BYTES => body(),
            CHECKED_BYTES..SLOW_BYTES => self.check_interrupt().and_then(|()| body()),
            SLOW_BYTES.. => self.run_long(body),
        }
    }

    /// Runs a computation that may take long, in such a way that other sessions go on.
    pub fn run_long<T>(&self, mut body: impl FnMut() -> Result<T>) -> Result<T> {
        self.check_interrupt()?;
        let mut result = None;
        self.block(&mut || result = Some(body()));
        result.unwrap_or_else(|| Err(Error::internal("a computation did not run")))
    }

    /// Returns a value that has just been computed, or fails with `53200` if there is no room for it.
    pub fn admit(&self, value: Value) -> Result<Value> {
        if value.is_unique()
            && let bytes @ LARGE_BYTES.. = value.size()
        {
            self.count_value(&value, bytes)?;
        }
        Ok(value)
    }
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

/// What a computed table needs to know of all gateways.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Topic {
    /// What their sessions are doing.
    Sessions,
    /// The locks that their sessions have or wait for.
    Locks,
}

/// A row of `pg_locks`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct SessionLock {
    /// The process id of its session.
    pub process_id: i32,
    /// What is locked, as the column `locktype` spells it.
    pub kind: String,
    /// The id of the database.
    pub database: Oid,
    /// The id of the table, if it concerns one.
    pub table: Option<Oid>,
    /// The number of the arguments that name an advisory lock, and their bits.
    pub key: Option<(u8, u64)>,
    /// Its mode, as the column `mode` spells it.
    pub mode: String,
    /// Whether the session has it. Otherwise the session waits for it.
    pub is_granted: bool,
}

/// What a session is doing. Gateways of different versions exchange it, so a new field needs a default.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Activity {
    /// The number that cancel requests name it by.
    pub process_id: i32,
    /// The name of its user.
    pub user: String,
    /// The role of that user.
    pub role: Oid,
    /// The id of its database.
    pub database: Oid,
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
    /// The kind of the lock that it waits for.
    pub awaited: Option<String>,
}

/// Whether a session runs a statement, and otherwise how its transaction stands.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the names say it")]
pub enum SessionState {
    Active,
    Idle,
    IdleInTransaction,
    IdleInFailedTransaction,
}

/// What one session can ask of another.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Signal {
    /// To stop its statement.
    Cancel,
    /// To end.
    Terminate,
}

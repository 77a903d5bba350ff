//! What functions can see of their session.

use sql_catalog::{Catalog, SearchPath};
use sql_types::datetime::Timestamp;
use sql_types::{Context, Result, Type};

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

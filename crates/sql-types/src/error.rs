//! Errors and notices, with the fields that PostgreSQL's clients read.

use std::fmt::Display;
use std::ops::Deref;

use crate::SqlState;

/// The result of anything that can fail a statement.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// Why a statement failed. It is boxed to keep results small.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{}: {}", .0.state.0, .0.message)]
pub struct Error(Box<Notice>);

/// How serious a message is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Severity {
    /// The statement worked, and this may be of interest.
    Notice,
    /// The statement worked, but is probably a mistake.
    Warning,
    /// The statement failed.
    Error,
}

/// A message for the client.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Notice {
    /// How serious it is.
    pub severity: Severity,
    /// The code.
    pub state: SqlState,
    /// What is wrong, in lower case and without a full stop.
    pub message: String,
    /// More about it, in whole sentences.
    pub detail: Option<String>,
    /// What to do, in whole sentences.
    pub hint: Option<String>,
    /// Where in the text of the statement, in bytes from 0.
    pub position: Option<usize>,
    /// Where in the data of `COPY`.
    pub context: Option<String>,
    /// The schema and the name of the table that it is about.
    pub table: Option<(String, String)>,
    /// The column that it is about.
    pub column: Option<String>,
    /// The constraint that it is about.
    pub constraint: Option<String>,
    /// The function of PostgreSQL that reports it. It is set only where clients tell errors apart by that.
    pub routine: Option<&'static str>,
}

impl Notice {
    /// Returns a message without further fields.
    pub fn new(severity: Severity, state: SqlState, message: impl Into<String>) -> Self {
        let message = message.into();
        let (detail, hint, position, context, table, column, constraint, routine) = Default::default();
        Self { severity, state, message, detail, hint, position, context, table, column, constraint, routine }
    }
}

impl Error {
    /// Returns an error without further fields.
    pub fn new(state: SqlState, message: impl Into<String>) -> Self {
        Self(Box::new(Notice::new(Severity::Error, state, message)))
    }

    /// Refuses something that PostgreSQL can do. The message is "`what` is not supported".
    pub fn unsupported(what: impl Display) -> Self {
        Self::new(SqlState::FEATURE_NOT_SUPPORTED, format!("{what} is not supported"))
    }

    /// Reports a bug in the gateway, in place of a panic.
    pub fn internal(what: impl Display) -> Self {
        Self::new(SqlState::INTERNAL_ERROR, format!("internal error: {what}"))
    }

    /// Reports stored data that cannot be decoded.
    pub fn corrupt(what: impl Display) -> Self {
        Self::new(SqlState::DATA_CORRUPTED, format!("{what} is damaged, or was written by a newer kv-sql"))
    }

    /// Reports a division by zero.
    #[must_use]
    pub fn division_by_zero() -> Self {
        Self::new(SqlState::DIVISION_BY_ZERO, "division by zero")
    }

    /// Adds a detail.
    #[must_use]
    pub fn with_detail(mut self, detail: impl Into<String>) -> Self {
        self.0.detail = Some(detail.into());
        self
    }

    /// Replaces its SQLSTATE.
    #[must_use]
    pub fn with_state(mut self, state: SqlState) -> Self {
        self.0.state = state;
        self
    }

    /// Adds a hint.
    #[must_use]
    pub fn with_hint(mut self, hint: impl Into<String>) -> Self {
        self.0.hint = Some(hint.into());
        self
    }

    /// Adds a location of the parser, unless that is negative or the error has one.
    #[must_use]
    pub fn at(mut self, location: i32) -> Self {
        self.0.position = self.0.position.or(usize::try_from(location).ok());
        self
    }

    /// Moves its position, which was counted in a text that had byte `from` where the statement has byte `to`.
    #[must_use]
    pub fn moved(mut self, from: usize, to: usize) -> Self {
        self.0.position = self.0.position.map(|position| position.saturating_sub(from) + to);
        self
    }

    /// Says where in the data of `COPY` it is.
    #[must_use]
    pub fn in_context(mut self, context: String) -> Self {
        self.0.context = Some(context);
        self
    }

    /// Names the table.
    #[must_use]
    pub fn in_table(mut self, schema: &str, table: &str) -> Self {
        self.0.table = Some((schema.to_owned(), table.to_owned()));
        self
    }

    /// Names the column.
    #[must_use]
    pub fn in_column(mut self, column: &str) -> Self {
        self.0.column = Some(column.to_owned());
        self
    }

    /// Names the constraint.
    #[must_use]
    pub fn in_constraint(mut self, constraint: &str) -> Self {
        self.0.constraint = Some(constraint.to_owned());
        self
    }

    /// Names the function that reports this error in PostgreSQL.
    #[must_use]
    pub fn in_routine(mut self, routine: &'static str) -> Self {
        self.0.routine = Some(routine);
        self
    }
}

impl Deref for Error {
    type Target = Notice;

    fn deref(&self) -> &Notice {
        &self.0
    }
}

/// Returns an [`Error`] with a formatted message: `error!(DIVISION_BY_ZERO, "division by zero")`.
#[macro_export]
macro_rules! error {
    ($state:ident, $($message:tt)+) => {
        $crate::Error::new($crate::SqlState::$state, format!($($message)+))
    };
}

/// Returns from the function with an [`error!`].
#[macro_export]
macro_rules! bail {
    ($state:ident, $($message:tt)+) => {
        return Err($crate::error!($state, $($message)+))
    };
}

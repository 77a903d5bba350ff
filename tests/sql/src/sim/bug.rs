//! The bugs that can be planted in the gateways.

use std::fmt::{self, Display, Formatter};

/// A known bug of any crate.
#[derive(Clone, Copy, Debug)]
pub enum Bug {
    /// One of transactions.
    Txn(sql_txn::canary::Canary),
    /// One of the executor.
    Exec(sql_exec::canary::Canary),
    /// One of schema changes.
    Schema(sql_schema::canary::Canary),
    /// One of sessions.
    Session(sql_session::canary::Canary),
}

impl Bug {
    /// Returns all known bugs.
    pub fn all() -> impl Iterator<Item = Self> {
        (sql_txn::canary::Canary::ALL.iter().copied().map(Self::Txn))
            .chain(sql_exec::canary::Canary::ALL.iter().copied().map(Self::Exec))
            .chain(sql_schema::canary::Canary::ALL.iter().copied().map(Self::Schema))
            .chain(sql_session::canary::Canary::ALL.iter().copied().map(Self::Session))
    }

    /// Returns the bug with this name.
    pub fn named(name: &str) -> Result<Self, String> {
        let names = || Vec::from_iter(Self::all().map(|bug| bug.to_string())).join(", ");
        Self::all().find(|bug| bug.to_string() == name).ok_or_else(|| format!("the bugs are {}", names()))
    }

    /// Plants it in this thread until the result is dropped.
    pub(super) fn plant(self) -> Box<dyn fmt::Debug> {
        match self {
            Self::Txn(canary) => Box::new(sql_txn::canary::Planted::new(Some(canary))),
            Self::Exec(canary) => Box::new(sql_exec::canary::Planted::new(Some(canary))),
            Self::Schema(canary) => Box::new(sql_schema::canary::Planted::new(Some(canary))),
            Self::Session(canary) => Box::new(sql_session::canary::Planted::new(Some(canary))),
        }
    }
}

impl Display for Bug {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Txn(canary) => canary.name(),
            Self::Exec(canary) => canary.name(),
            Self::Schema(canary) => canary.name(),
            Self::Session(canary) => canary.name(),
        })
    }
}

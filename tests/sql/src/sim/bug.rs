//! The bugs that can be planted in the gateways.

use std::fmt::{self, Display, Formatter};

/// A known bug of any crate.
#[derive(Clone, Copy, Debug)]
pub enum Bug {
    /// One of the catalog.
    Catalog(sql_catalog::mutant::Mutant),
    /// One of spilling.
    Spill(sql_spill::mutant::Mutant),
    /// One of transactions.
    Txn(sql_txn::mutant::Mutant),
    /// One of the executor.
    Exec(sql_exec::mutant::Mutant),
    /// One of schema changes.
    Schema(sql_schema::mutant::Mutant),
    /// One of sessions.
    Session(sql_session::mutant::Mutant),
}

impl Bug {
    /// Returns all known bugs.
    pub fn all() -> impl Iterator<Item = Self> {
        (sql_txn::mutant::Mutant::ALL.iter().copied().map(Self::Txn))
            .chain(sql_exec::mutant::Mutant::ALL.iter().copied().map(Self::Exec))
            .chain(sql_schema::mutant::Mutant::ALL.iter().copied().map(Self::Schema))
            .chain(sql_session::mutant::Mutant::ALL.iter().copied().map(Self::Session))
            .chain(sql_catalog::mutant::Mutant::ALL.iter().copied().map(Self::Catalog))
            .chain(sql_spill::mutant::Mutant::ALL.iter().copied().map(Self::Spill))
    }

    /// Returns the bug with this name.
    pub fn named(name: &str) -> Result<Self, String> {
        let names = || Vec::from_iter(Self::all().map(|bug| bug.to_string())).join(", ");
        Self::all().find(|bug| bug.to_string() == name).ok_or_else(|| format!("the bugs are {}", names()))
    }

    /// Plants it in this thread until the result is dropped.
    pub(super) fn plant(self) -> Box<dyn fmt::Debug> {
        match self {
            Self::Catalog(mutant) => Box::new(sql_catalog::mutant::Planted::new(Some(mutant))),
            Self::Spill(mutant) => Box::new(sql_spill::mutant::Planted::new(Some(mutant))),
            Self::Txn(mutant) => Box::new(sql_txn::mutant::Planted::new(Some(mutant))),
            Self::Exec(mutant) => Box::new(sql_exec::mutant::Planted::new(Some(mutant))),
            Self::Schema(mutant) => Box::new(sql_schema::mutant::Planted::new(Some(mutant))),
            Self::Session(mutant) => Box::new(sql_session::mutant::Planted::new(Some(mutant))),
        }
    }
}

impl Display for Bug {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Catalog(mutant) => mutant.name(),
            Self::Spill(mutant) => mutant.name(),
            Self::Txn(mutant) => mutant.name(),
            Self::Exec(mutant) => mutant.name(),
            Self::Schema(mutant) => mutant.name(),
            Self::Session(mutant) => mutant.name(),
        })
    }
}

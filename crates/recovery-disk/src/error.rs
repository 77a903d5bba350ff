//! Why a step has failed.

use recovery::plan::InvalidPlan;
use storage::engine::EngineError;
use storage::log_store::LogStoreError;
use store::range::etcd::Failure;
use store::range::{ApplyError, StateError};
use store::replica::StoreFault;
use thiserror::Error;

/// Why a step has failed.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum Error {
    /// The disk has failed, or its data cannot be read.
    #[error(transparent)]
    Store(#[from] StoreFault),
    /// The plan is invalid.
    #[error(transparent)]
    Plan(#[from] InvalidPlan),
    /// The plan was made from another survey.
    #[error("this disk has no copy of range {0} as the plan describes it: release the nodes, and plan again")]
    NoCopy(u64),
    /// A row cannot be loaded.
    #[error("a row {0}")]
    Row(&'static str),
    /// The etcd keyspace cannot be read or built.
    #[error("the etcd keyspace cannot be copied: {0}")]
    Etcd(#[from] store::command::etcd::Error),
    /// An older program has made the plan.
    #[error("the plan would drop the etcd keyspace: cancel the recovery, and plan again with a newer kvctl")]
    DropsEtcd,
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::Refused(error) => error.into(),
            Failure::Fatal(error) => error.into(),
        }
    }
}

macro_rules! from_store {
    ($($error:ty),*) => {$(
        impl From<$error> for Error {
            fn from(error: $error) -> Self {
                Self::Store(error.into())
            }
        }
    )*};
}

from_store!(ApplyError, EngineError, LogStoreError, StateError);

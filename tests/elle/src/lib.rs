//! Checks histories of list appends for strict serializability, by the method of Jepsen's Elle.

#![allow(clippy::unwrap_used, reason = "a test may fail")]

mod check;
mod history;
#[cfg(test)]
mod known;

pub use check::{Anomaly, Dependency, Kind, check};
pub use history::{History, Id, Outcome, Transaction};

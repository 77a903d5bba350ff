//! The intents of [staged commits](crate::command::intent) in a range.
//!
//! ```text
//!   apply    stores and removes them
//!   stored   their values in the engine
//!   pending  those in flight on the leader
//!   read     finds them
//! ```

mod apply;
mod pending;
mod read;
mod stored;

pub(super) use pending::PendingIntents;
pub(crate) use read::{Intents, stored_intents};
pub(super) use stored::StoredIntent;

//! One range as a deterministic state machine, independent of Raft: log indexes and terms come from the caller.
//!
//! ```text
//! leader:   Write ─► evaluate ──(applied state + overlay)──► effects ─► log      or an immediate reply
//! everyone: log ─► apply ─► one batch: changes and the applied position
//! readers:  view ─► read at a timestamp
//! ```
//!
//! Only the leader makes decisions; every replica applies their effects as they are. What a range knows about itself is
//! in its [`RangeState`], and what a leader knows in addition is in its [`Overlay`]. Both are rebuilt from the engine
//! and the log alone.

mod apply;
mod bounds;
mod effort;
mod error;
mod evaluate;
mod flushed;
pub mod gc;
mod hash;
mod kind;
mod merge;
mod middle;
mod overlay;
pub mod read;
mod split;
mod state;
#[cfg(test)]
mod tests;
mod weighing;

pub use apply::{AppliedCommand, AppliedEntries, ApplyError, ApplyFault, apply};
pub(crate) use effort::{ReadBudget, effort};
pub use error::{RangeError, StateError};
pub use evaluate::{Evaluated, Evaluator, Proposal, Survey, Tick};
pub(crate) use evaluate::{LIMITED, Voted};
pub use flushed::{applied_in, flushed_applied};
pub use hash::state_hash;
pub use kind::RangeKind;
pub(crate) use middle::middle_key;
pub use overlay::Overlay;
pub use split::{FIRST_CHILD, runs};
pub use state::{Applied, Birth, Descriptor, Hold, Merging, Policy, RangeState, Recorded, Session};
pub(crate) use weighing::Weighing;

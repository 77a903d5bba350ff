//! One range as a deterministic state machine, independent of Raft: log indexes and terms come from the caller.
//!
//! ```text
//! leader:   Write ─► evaluate ──(applied state + overlay)──► effects ─► log      or an immediate response
//! everyone: log ─► apply ─► one batch with the applied position, and the typed changes of keys
//! readers:  view ─► read at a timestamp
//! ```
//!
//! Only the leader makes decisions; every replica applies their effects as they are. What a range knows about itself is
//! in its [`RangeState`], and what a leader knows in addition is in its [`Overlay`]. Both are rebuilt from the engine
//! and the log alone.

mod apply;
mod bookmarks;
mod bounds;
mod error;
pub mod etcd;
mod evaluate;
mod flushed;
mod intents;
mod kind;
mod leases;
mod merge;
mod mvcc;
mod new_cluster;
mod overlay;
mod recent;
mod row_locks;
mod split;
mod state;
#[cfg(test)]
mod tests;

pub use apply::{
    AppliedChange, AppliedCommand, AppliedEntries, AppliedIntent, ApplyError, ApplyFault, apply,
};
pub use error::{RangeError, StateError};
pub(crate) use evaluate::{Candidate, Obstruction, Voted, Wanted};
pub use evaluate::{Evaluated, Evaluator, Prescan, Proposal, Tick};
pub use flushed::{applied_in, flushed_applied};
pub(crate) use intents::{Intents, stored_intents};
pub use kind::RangeKind;
pub(crate) use mvcc::effort::{ReadBudget, effort};
pub use mvcc::hash::state_hash;
pub(crate) use mvcc::histogram::Histogram;
pub(crate) use mvcc::middle::middle_key;
pub(crate) use mvcc::size_scan::SizeScan;
pub use mvcc::tombstones::{SkippingView, TombstoneSpans};
pub use mvcc::{gc, read};
pub use new_cluster::{NewCluster, NewRange};
pub use overlay::Overlay;
pub(crate) use recent::RecentChanges;
pub(crate) use row_locks::{RowLocks, Standing, Turn};
pub use split::{FIRST_USER_RANGE, runs};
pub use state::{
    Applied, Descriptor, Hold, Lease, Merging, Policy, RangeState, Recorded, Session, SplitOrigin,
};

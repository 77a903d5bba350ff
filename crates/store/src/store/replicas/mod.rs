//! The replicas of a node, from their creation to their removal.

mod counts;
mod create;
mod merges;
mod removals;
mod remove;
mod snapshots;
mod state;
mod unowned;

pub use counts::RangeCounts;
pub use snapshots::StoreCall;
pub(super) use state::Replicas;

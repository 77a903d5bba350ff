//! The storage of a node: the log store and the data engine, and what is on its way to becoming durable in them.

mod flushing;
mod log_writes;
pub(super) mod mirror;
pub(super) mod replay;
mod state;

pub use log_writes::BatchSeq;
pub(super) use state::Disk;

/// The number of log bytes that a start reads at a time.
pub(super) const PAGE_BYTES: usize = 4 << 20;

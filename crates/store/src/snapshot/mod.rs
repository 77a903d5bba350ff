//! Snapshots of a range. The sender cuts them from a view, table by table, while writes continue. The receiver collects
//! the tables, across restarts of either side, and installs them under a durable intent.
//!
//! A snapshot is a list of tables with the hashes of their content. The receiver puts the tables into a staging area.
//! It does not fetch what it already has from an earlier transfer or in its copy of the range, neither whole tables nor
//! parts of them.
//!
//! # Protocol
//!
//! Each replica has a [`Snapshots`]. The [`SnapshotWorker`](crate::snapshot_worker::SnapshotWorker) drives all of those
//! on a node and reports to the store. No call blocks or reads a clock; the caller decides how much work is done at a
//! time.
//!
//! ```text
//! start        convert_intent and finish_intent if the log has an intent, then Snapshots::new
//! wanted       reusable(base), or else export(view, meta); then offered(to, id)
//! request      serve, and send the response; if it is Gone, make and offer another snapshot
//! unwanted     withdraw(to)
//! export due   export_step(budget)
//!
//! fetch        fetch, and send take_requests()
//! response     on_response (or on_offer, or tick), then receive_step(budget, free) while it is Busy
//! received     end_install if it is not needed, otherwise write Install::intent to the log
//! intent       once durable: intent_persisted, then Install::step until it returns the state of the range
//! log reset    once durable: log_reset_persisted, end_install
//! caught up    clear_leftovers
//! ```

pub(crate) mod allowance;
mod checksum;
mod error;
mod fetching;
pub mod head;
mod install;
mod listing;
mod manifest;
mod message;
mod outgoing;
pub mod pace;
mod receipt;
mod released;
mod replica;
mod source;
mod staging;
#[cfg(test)]
pub(crate) mod tests;

pub use error::FormatError;
pub use head::Head;
pub use install::{Install, InstallError, Stage, finish_intent};
pub use message::{ChunkContent, ChunkRequest, ChunkResponse, Piece};
pub use receipt::{Arrived, Failure};
pub use released::{ReadFile, convert_intent};
pub use replica::{Receiving, Snapshots};
pub use staging::staged_ranges;

/// The settings for snapshots.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Settings {
    /// The approximate size of a table. Several tables at a time are held in memory.
    pub table_bytes: u64,
    /// The size of the blocks in which tables are sent.
    pub block_bytes: u32,
    /// The approximate size of the parts of a table. If the receiver has similar data, it fetches their hashes, of 16
    /// bytes each, and then the parts that differ.
    pub part_bytes: u32,
    /// Received tables are held in memory until they have this size, and are then written to the staging area together.
    pub staged_bytes: u64,
    /// The maximum number of snapshots to offer at the same time. Each of them holds a view of the engine.
    pub kept: usize,
    /// The number of pieces that may be in flight.
    pub window: usize,
    /// The size of the tables that may be fetched at the same time, unless it is a single one.
    pub held_bytes: u64,
    /// How many ticks to wait for a piece before requesting it again.
    pub resend_ticks: u32,
    /// How many ticks without any data end a transfer, unless another snapshot is offered.
    pub give_up_ticks: u32,
    /// How many ticks without a request end an offer.
    pub offer_ticks: u32,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            table_bytes: 1 << 20,
            // Most tables fit into a single block.
            block_bytes: 4 << 20,
            part_bytes: 2 << 10,
            staged_bytes: 16 << 20,
            kept: 2,
            window: 16,
            held_bytes: 32 << 20,
            resend_ticks: 5,
            give_up_ticks: 150,
            offer_ticks: 6_000,
        }
    }
}

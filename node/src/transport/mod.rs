//! The addresses of nodes, and the messages between them: Raft messages, pieces of snapshots, and requests that are
//! forwarded to the leader.
//!
//! ```text
//!   store loop ──► Senders ── one queue and one stream for each peer ──► RaftService ──► store loop
//!   background ──► Senders ── one call for each piece ────────────────► SnapshotService ─► background
//!   services   ──► Forwarder ─ one stream for each leader ────────────► the services there
//! ```

mod address_book;
mod address_check;
mod channel;
mod failure_detector;
mod fetch;
mod forward;
mod hello;
mod introduce;
mod peer;
mod raft_service;
mod senders;
mod snapshot_service;

use std::sync::{Mutex, MutexGuard, PoisonError};

pub use address_book::{AddressBook, Mine, PeerAddresses};
pub(crate) use channel::{Encrypt, connect, connect_to, with_causes};
pub use forward::Forwarder;
pub(crate) use forward::{DETOUR, RECEIVER, receiver};
pub use introduce::introduce;
pub use raft_service::RaftService;
pub use senders::{Senders, TransportCounters};
pub use snapshot_service::SnapshotService;

/// Locks a mutex, even if it is poisoned.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

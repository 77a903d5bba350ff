//! The storage of a node, as traits. Nodes implement them with RocksDB, and simulations with the models in [`memory`].
//!
//! ```text
//!   engine       storage for the data
//!   log_store    storage for the Raft logs
//!   key          keys of the engine, for MVCC: order-preserving, newest version first
//!   garbage      what the compactions of an engine may drop
//!   table        runs of sorted entries, cut so that equal data have equal hashes
//!   memory       in-memory models of both kinds of storage, which lose unsynced data in a crash
//!   conformance  the tests that every implementation of the traits must pass
//! ```

pub mod conformance;
pub mod engine;
pub mod garbage;
pub mod key;
pub mod log_store;
mod lookup_map;
pub mod memory;
mod range_id;
pub mod table;
mod ttl;

pub use lookup_map::LookupMap;
pub use range_id::FIRST_RANGE;
pub use ttl::Ttl;

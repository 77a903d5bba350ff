//! The storage of a node, as traits. `node` implements them with RocksDB.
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
pub mod memory;
pub mod table;

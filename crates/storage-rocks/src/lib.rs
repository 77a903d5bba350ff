//! Implements the traits of the crate `storage` on a real file system.
//!
//! ```text
//!   engine      keys and values, in a RocksDB database
//!   log_store   the Raft logs, in segment files
//!   database    opens a RocksDB database, and writes to it; the remaining modules serve this one
//!   disk        durable folders, marks, and failures of storage
//! ```
//!
//! Log events have targets that begin with `node::`, because users select them by those names in `log_level`.

mod chunks;
mod copy;
mod database;
pub mod disk;
mod engine;
mod levels;
pub mod log_store;
mod pieces;
mod space;
mod tables;
mod tail;

pub use copy::{DATABASE_PARTS, link_copy};
pub use engine::{EngineSettings, RocksCursor, RocksEngine, RocksView, STAGED};
pub use levels::{Gauge, Levels};
pub use pieces::{MEMTABLES, Pieces, WAITING_MEMTABLES};

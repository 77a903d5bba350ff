//! The storage of a node on a real file system. State machine data are in a RocksDB database, and files for snapshot
//! transfers are in a folder. The logs begin in a second database: see [`crate::log_store`].

mod chunks;
mod copy;
mod database;
mod engine;
mod levels;
mod log;
mod pieces;
mod space;
mod tables;
mod tail;

pub(crate) use copy::{DATABASE_PARTS, link_copy};
pub(crate) use engine::STAGED;
pub use engine::{EngineSettings, MaxScale, RocksCursor, RocksEngine, RocksView};
pub use levels::{Gauge, Levels};
pub(crate) use log::{RocksLogReader, RocksLogStore, record as log_record};
pub use pieces::{MEMTABLES, Pieces, WAITING_MEMTABLES};

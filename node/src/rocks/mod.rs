//! The storage of a node on a real file system. State machine data are in a RocksDB database, and files for snapshot
//! transfers are in a folder. The logs begin in a second database: see [`crate::log_store`].
//!
//! Every failure is permanent: after a failed write, flush or sync, a handle refuses all further changes with the
//! same error, because nobody knows what is on the disk.

mod copy;
mod database;
mod engine;
mod failure;
mod levels;
mod log;
mod mark;
mod pieces;
mod space;
mod tables;
mod tail;

pub(crate) use copy::{DATABASE_PARTS, link_copy};
pub(crate) use database::{create_folder, sync_folder};
pub(crate) use engine::STAGED;
pub use engine::{EngineSettings, RocksCursor, RocksEngine, RocksView};
pub(crate) use failure::{Cause, Failed};
pub use levels::{Gauge, Levels};
pub(crate) use log::{RocksLogReader, RocksLogStore, record as log_record};
pub(crate) use mark::Mark;
pub use pieces::{MEMTABLES, Pieces};
pub use space::free_bytes;

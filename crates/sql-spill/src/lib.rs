//! Collections that move to scratch space when memory runs short: a [`Sorter`], a [`Tape`], a [`Queue`] and a [`Tree`].
//!
//! All of them write *runs*: immutable sequences of entries in the order of their keys. Each gives the same results in the
//! same order whether it has spilled or not, because a replay of a transaction may find more or less memory than the first
//! attempt. Files are reached through the trait [`Disk`], so this crate runs unchanged in the simulation.

mod block;
mod cursor;
mod filter;
mod memory_disk;
mod merge;
pub mod mutant;
mod run;
mod scratch;
mod sorter;
mod tape;
mod tree;
mod workspace;

pub use cursor::Cursor;
pub use memory_disk::MemoryDisk;
pub use run::Run;
pub use scratch::{Disk, File, Limits, Scratch};
pub use sorter::{Sorted, Sorter};
pub use tape::{Item, Position, Queue, Tape};
pub use tree::{Changes, Tree};
pub use workspace::{Allowance, Host, Workspace};

//! The status of a KvCluster: its content, and how it is written.

mod build;
mod conditions;
mod members;
mod news;
mod ranges;
mod recorded;
mod recovery;
mod write;

pub use build::{Source, build};
pub use conditions::{merged, value};
pub use news::news;
pub use recorded::recorded;
pub use write::{refuse, write};

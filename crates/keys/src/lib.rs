//! Spans of keys and timestamps. Nodes, clients and tools all use these definitions.

mod bounds;
mod position;
mod timestamp;

pub use bounds::{Bounds, prefix_end};
pub use position::{KeyPosition, LOWEST_KEY};
pub use timestamp::Timestamp;

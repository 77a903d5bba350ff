//! Splits and merges, and the measurements that lead to them.
//!
//! ```text
//!   split, merge   proposes and applies them
//!   size           splits by size; load_splitter: by load and by layout
//!   describing     reports bounds, members, size and load to the directory
//! ```

mod describing;
mod load_splitter;
mod merge;
mod size;
mod split;

pub(super) use describing::Describing;
pub(super) use load_splitter::LoadSplitter;
pub(super) use merge::MergeAttempt;
pub(super) use size::Size;
pub(super) use split::RESHAPING;
pub(crate) use split::SplitChild;
pub use split::{MAX_RANGES, MAX_REPLICAS};

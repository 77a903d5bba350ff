//! The load generator that runs in a pod: its clients write and read until stopped, then check all answers.

pub mod check;
mod fill;
pub mod history;
mod report;
mod scan;
mod writer;

pub use fill::fill;
pub use report::Report;
pub(crate) use writer::say_progress;
pub use writer::{Options, SCANNED_KEYS, own_prefix, run, shared_key};

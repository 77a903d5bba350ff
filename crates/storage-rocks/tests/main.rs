//! Tests of the data engine and the log store on real files.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test may fail")]

mod log_store;
mod rocks;
mod strace;

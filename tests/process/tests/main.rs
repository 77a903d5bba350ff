//! Tests of whole clusters of real processes.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test may fail")]

mod elle;
mod faults;
mod security;

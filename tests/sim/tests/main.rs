//! Tests of the simulator and its checker of histories.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test may fail")]

mod history_checker;
mod simulator;

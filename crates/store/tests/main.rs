//! Tests of the store through its public interface, and of its layers.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test may fail")]

mod cluster;
mod effects;
mod layers;

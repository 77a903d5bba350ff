//! Tests of the client, against real nodes and against scripted servers.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test may fail")]

mod cluster;
mod wire;

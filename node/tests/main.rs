//! Tests of the node and its parts, with real databases, sockets and processes.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test may fail")]

mod api;
mod ops;
mod store_loop;
mod transport;

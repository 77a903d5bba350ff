//! Tests of TLS on real sockets.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test may fail")]

mod handshakes;
mod refusals;

//! Tests what the client sends and how it reacts to answers, silence and broken connections, against a mock node whose
//! answers are scripted by the test. The tests in `tests/cluster` use real nodes.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test may fail")]

mod attempts;
mod multiplexing;
mod node;
mod ranges;
mod released;
mod transactions;

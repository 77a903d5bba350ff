//! Tests of the services on the client port of real nodes, over real connections.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "tests")]

mod batch;
mod placement;
mod random;
mod ranges;
mod refusals;
mod rig;
mod routing;
mod sessions;
mod tools;
mod transactions;
mod unary;

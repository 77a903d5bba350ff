//! Tests of TLS, names and rights against real processes.

#![allow(clippy::unwrap_used, reason = "a test may fail")]

mod changes;
mod dates;
mod isolation;
mod matrix;
mod members;
mod methods;
mod ranges;
mod site;

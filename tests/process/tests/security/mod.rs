//! Tests of TLS, names and rights against real processes.

mod changes;
mod dates;
mod isolation;
mod matrix;
mod members;
mod methods;
mod ranges;
pub mod site;
mod watches;

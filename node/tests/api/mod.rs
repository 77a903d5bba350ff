//! Tests of the services on the client port of real nodes, over real connections.

mod batch;
mod placement;
mod random;
mod ranges;
mod refusals;
mod rig;
mod routing;
mod sessions;
mod sql_keys;
mod tools;
mod transactions;
mod unary;

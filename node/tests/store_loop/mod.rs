//! Tests of the threads of a node's store, with real RocksDB databases.

mod cluster;
mod congestion;
mod growth;
mod one_node;
mod prefetch;
pub(crate) mod rig;
mod snapshots;

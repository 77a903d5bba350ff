//! Tests of `kv-node` as a process: configuration, health, administration and failures.

mod clones;
mod cluster;
mod cluster_identity;
mod dev;
mod documents;
mod ends;
mod membership;
mod memory;
mod start;

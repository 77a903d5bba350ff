//! Tests of `kv-node` as a process: configuration, health, administration and failures.

mod belonging;
mod clones;
mod cluster;
mod dev;
mod documents;
mod ends;
mod membership;
mod start;

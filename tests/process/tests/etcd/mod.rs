//! Tests of etcd's API against real processes.

pub mod calls;
mod freshness;
pub mod json;
mod kv;
mod leases;
mod locks;
mod port;
mod restarts;
mod rights;
mod service;
mod watches;

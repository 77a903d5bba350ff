//! Tests of etcd's API against real processes.

pub mod calls;
mod json;
mod kv;
mod leases;
mod locks;
mod port;
mod restarts;
mod rights;
mod watches;

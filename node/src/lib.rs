//! A KvCluster node: keeps the ranges of the store on real disks and serves them.
//!
//! Each folder depends only on those below it:
//!
//! ```text
//!   command                 the commands of `kv-node`
//!   server                  a whole node: services and ports, startup and shutdown
//!   metrics                 metrics for Prometheus
//!   api, etcd, admin        the calls of clients, of etcd's clients, and of administrators
//!   halted                  a node that a restore or a recovery has halted
//!   health, transport       readiness; messages between nodes
//!   net                     connections, and limits on the memory that they use
//!   guard                   certificates, the names of callers, and their rights
//!   process                 threads, locks, exit codes, logging
//!   store_loop              the thread that owns the store, and the threads that wait for the disk
//!   config                  settings, and how memory and disk are divided
//! ```

#![allow(clippy::result_large_err, reason = "a `Termination` is returned once, when the process ends")]

pub mod admin;
pub mod api;
pub mod command;
pub mod config;
mod errors;
pub mod etcd;
pub mod guard;
mod halted;
pub mod health;
mod hex;
pub mod metrics;
pub mod net;
pub mod process;
pub mod server;
pub mod store_loop;
pub mod transport;

//! Tests on a real Kubernetes. They create, change and break `KvCluster`s while clients write, then check the history
//! of the clients.
//!
//! ```text
//!   load     the load generator kv-load, which runs in a pod: clients, their history, and its check
//!   bank     kv-load's transactions: transfers between accounts, and the checks of their total
//!   kube     helpers for Kubernetes: kubectl and helm, namespaces, KvClusters, the audit log
//! ```
//!
//! The tests themselves are in `tests/kubernetes`; `dev/e2e` runs them.

pub mod bank;
pub mod kube;
pub mod load;

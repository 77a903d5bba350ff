//! The Rust client of KvCluster.
//!
//! ```no_run
//! # async fn example() -> Result<(), kvcluster::Error> {
//! use kvcluster::{Client, Test};
//!
//! let client = Client::connect(["127.0.0.1:7400"]).await?;
//! client.put("greeting", "hello").await?;
//! if let Some(found) = client.get("greeting").await?.value {
//!     println!("{:?}, version {}", found.value, found.version);
//! }
//! let taken = client.put_if("greeting", "hi", Test::Absent).await?;
//! assert!(taken.failure.is_some());
//! # Ok(())
//! # }
//! ```
//!
//! A [`Client`] is cheap to clone. All clones share one connection to each node, which carries any number of concurrent
//! calls. The client finds the leader and retries failed attempts until the deadline of the call. It numbers its
//! writes, so that a write takes effect at most once, however often it is retried. If the attempts leave the outcome of
//! a write open, the client asks the cluster what became of it. Only if no node can tell does the call fail with an
//! [unknown outcome](Error::outcome_unknown). [`Client::transaction`] reads and writes any keys atomically.
//! [`Client::watch`] follows their changes, [`Client::put_with_ttl`] lets a key expire, and [`Client::lock`] takes a
//! lock or elects a leader.
//!
//! In the source, `client` has the calls, `call` retries them, `verdict` decides what the result of an attempt means,
//! `session` numbers the writes, `settle` identifies writes with an unknown outcome, `link` is the connection to a
//! node, `router` chooses a node, and `discover` finds the nodes. On a cluster that has been split into ranges, `target`
//! says where a request is served, `routes` who leads there, and `lane` keeps the calls for different leaders apart.
//! `distance` estimates how far away a node is, and `timeout` lets the default timeouts grow with that.

mod backoff;
mod budget;
mod builder;
mod call;
mod client;
mod discover;
mod distance;
mod endpoints;
mod error;
mod lane;
mod link;
mod locks;
mod query;
mod response;
mod router;
mod routes;
mod row_locks;
mod scan;
mod session;
mod settle;
mod stage;
mod target;
mod timeout;
mod token;
mod transaction;
mod verdict;
mod watch;

pub use builder::Builder;
pub use client::Client;
pub use error::{Error, status_detail, status_message};
pub use locks::{Lock, Observer};
pub use proto::v1::lock_rows_request::{IfLocked, Takes};
pub use proto::v1::renew_locks_response::Renewal;
pub use proto::v1::{
    ClaimResponse, ClusterMember, DeleteRangeResponse, DeleteResponse, GetClusterResponse, Priority,
    PutResponse, RequestLimits, VersionedValue,
};
pub use proto::v1::{
    GrantedLock, Held, KeyToLock, LockMode, LockRowsRequest, LockRowsResponse, LockedRow, RenewLocksRequest,
    RenewLocksResponse, UnlockRowsRequest, UnlockRowsResponse,
};
pub use query::{Consistency, ReadFrom, Scan, Test, Write};
pub use response::{ConditionFailure, ConditionalPutResponse, GetResponse, Row, ScanResponse, WriteResponse};
pub use scan::Pages;
pub use settle::Unsettled;
pub use stage::{Check, Intent, Locks, Owner, Stage, Staged, StagedKey};
pub use tls::ClientSettings as Tls;
pub use token::authorization;
pub use transaction::{Committed, Snapshot, Transaction};
pub use watch::{Changes, ChangesPage, Event, Watch, Watcher};

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Locks a mutex even if it is poisoned: the data behind every mutex in this crate is consistent after each statement.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

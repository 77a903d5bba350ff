//! The services for clients, and the one for requests that other nodes forward.
//!
//! ```text
//!   Kv (unary) ─┐                 ┌─ for another leader ───► Forwarder ─► Forward service of the leader
//!   Kv.Batch   ─┼─► Executor ─────┤
//!   Forward    ─┘   one request   └─ all others ───────────► RequestSender ► store loop
//! ```
//!
//! Every native call becomes an item of a batch, so that all of them take the same path. `router` picks the
//! first node by a copy of the directory, and `dispatch` follows the hints of the stores if that was out of date.
//! `Kv.Watch` makes reads of its own, which take that path as well.

mod batch;
mod cluster;
mod convert;
mod dispatch;
mod etcd;
mod executor;
mod forward;
mod kv;
mod method;
mod outgoing;
mod router;
mod routes;
pub(crate) mod row_locks;
mod sql_keys;
mod staging;
mod times;
mod unary;
mod watch;

pub use batch::Batches;
pub use cluster::ClusterService;
pub use executor::{ApiSettings, Executor};
pub use forward::ForwardService;
pub(crate) use kv::KvMethod;
pub use kv::KvService;
pub(crate) use method::Method;
pub(crate) use routes::shown_start;
pub use times::RequestTimes;
pub(crate) use watch::{Driver, Machine};
pub use watch::{WatchStream, Watching};

//! What etcd's API asks of the first range, and what that puts into the log. Names and meanings are those of etcd 3.7.
//!
//! ```text
//!   request   commands, and the parts of a transaction
//!   check     what makes a transaction invalid, whatever the keys hold
//!   response  their results
//!   error     why they fail
//!   update    their effects in the log
//! ```

mod check;
mod error;
mod request;
mod response;
mod update;

pub use error::Error;
pub use request::{
    Command, Compare, Delete, Import, KeyRange, Operation, Put, Range, Relation, Sort, SortTarget, Target,
    Txn,
};
pub use response::{Answer, KeyValue, OperationResult, RangeResult, Response, TxnResult};
pub use update::{Change, EventId, Grant, Metadata, Previous, Revisions, Update};

/// Counts the requests that have changed keys. It is signed, like all numbers of etcd's API.
pub type Revision = i64;

/// The lease of a key that has none.
pub const NO_LEASE: i64 = 0;
/// The maximum size of a request in bytes, as encoded. A watch also cuts its fragments to this size.
pub const MAX_REQUEST_BYTES: usize = 3 << 19;
/// How far the revision jumps when keys arrive from another history. Otherwise a watcher that saw later revisions there
/// would resume here.
pub const REVISION_JUMP: Revision = 1_000_000_000;
/// The highest revision that a keyspace may begin with. As many again can follow.
pub const MAX_FIRST_REVISION: Revision = 1 << 42;

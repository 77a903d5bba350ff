//! What clients ask for, what the log holds, and what nodes tell each other, with the encodings.
//!
//! ```text
//!   request      requests, responses and errors
//!   effects      the effects of a command, as stored in the log
//!   etcd         requests and effects of etcd's API
//!   transaction  locks, commits, and the messages of two-phase commit
//!   intent       the locks and changes of staged commits
//!   row_lock     the locks that SQL statements take and wait for
//!   directory    where each range is
//!   layout       where administrators want ranges to be
//!   control      control messages: what nodes tell each other outside of Raft
//! ```

pub mod bookmark;
pub mod control;
pub mod directory;
pub mod effects;
pub mod etcd;
pub mod intent;
pub mod layout;
pub mod request;
pub mod row_lock;
pub mod transaction;
